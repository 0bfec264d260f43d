//! `--watch` with a join.

use std::io::{BufRead, BufReader};
use std::process::Child;
use std::sync::mpsc::{Receiver, channel};
use std::time::Duration;

use bonsaidb::app::App;
use bonsaidb::prelude::*;
use bonsaidb_testkit::ports::free_address;
use bonsaidb_testkit::process;

use super::club::{Club, Result, fill};

/// A command, and the lines that it prints.
struct Running(Child, Receiver<String>);

impl Running {
    fn wait_for(&self, part: &str) -> Result {
        while !self.1.recv_timeout(Duration::from_secs(60))?.contains(part) {}
        Ok(())
    }
}

impl Drop for Running {
    fn drop(&mut self) {
        let _ = self.0.kill();
        let _ = self.0.wait();
    }
}

#[test]
fn a_watched_list_follows_the_other_collection() -> Result {
    if let Ok(line) = std::env::var("CLUB_COMMAND") {
        let _ = App::<Club>::new("club").run_from(line.split(' '));
        return Ok(());
    }
    let folder = tempfile::tempdir()?;
    let configuration = StorageConfiguration::new(folder.path().join("club.bonsaidb"));
    let storage = Storage::open(configuration.with_schema::<Club>()?)?;
    drop(fill(storage.create_database::<Club>("club", false)?)?);
    storage.close()?;

    let start = |line: &str| -> Result<Running> {
        let ((output, input), (sender, lines)) = (std::io::pipe()?, channel());
        let mut command = process::this_test();
        command
            .env("CLUB_COMMAND", line)
            .env_remove("RUST_LOG")
            .current_dir(&folder);
        let child = command.stdout(input.try_clone()?).stderr(input).spawn()?;
        let mut printed = BufReader::new(output)
            .lines()
            .map_while(std::io::Result::ok);
        std::thread::spawn(move || printed.try_for_each(|line| sender.send(line)));
        Ok(Running(child, lines))
    };
    let server = start(&format!(
        "club serve --listen-on {} --http {}",
        free_address(),
        free_address()
    ))?;
    server.wait_for("over HTTP")?;
    let list = start("club list bookings --fields member.name --watch")?;
    list.wait_for("Ada")?;
    start(r#"club patch members --all {"name":"Ann"}"#)?
        .0
        .wait()?;
    list.wait_for("Ann")
}
