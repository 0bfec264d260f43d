//! The test of an application with a schema and a `CommandLine`. It is this executable, started again.

use std::process::Command;
use std::{env, thread};

use bonsaidb::AnyServerConnection;
use bonsaidb::cli::{CommandLine, NoSubcommand};
use bonsaidb::core::async_trait::async_trait;
use bonsaidb::core::connection::StorageConnection;
use bonsaidb::core::permissions::Permissions;
use bonsaidb::core::schema::{Collection, SerializedCollection};
use bonsaidb::local::config::Builder;
use bonsaidb::server::{NoBackend, ServerConfiguration};
use bonsaidb_testkit::process::{is_child, this_test};
use serde::{Deserialize, Serialize};

use crate::machine::{Machine, output};

/// The stack of the main thread on Windows, where `#[tokio::main]` runs a `CommandLine`.
const STACK_BYTES: usize = 1 << 20;

#[derive(Debug, Serialize, Deserialize, Collection)]
#[collection(name = "notes")]
#[index(number)]
struct Note {
    number: u64,
    text: String,
}

struct Notes;

#[async_trait]
impl CommandLine for Notes {
    type Backend = NoBackend;
    type Subcommand = NoSubcommand;

    async fn configuration(&mut self) -> anyhow::Result<ServerConfiguration> {
        let configuration = ServerConfiguration::new(env::var("FOLDER")?);
        Ok(configuration
            .default_permissions(Permissions::allow_all())
            .with_schema::<Note>()?)
    }

    async fn execute(
        &mut self,
        command: NoSubcommand,
        _: AnyServerConnection<NoBackend>,
    ) -> anyhow::Result<()> {
        match command {}
    }
}

#[tokio::main]
async fn run_notes() -> anyhow::Result<()> {
    Notes.run_from(env::var("WORDS")?.split(' ')).await
}

fn notes(machine: &Machine, words: &str) -> Command {
    let mut command = this_test();
    command
        .env("FOLDER", &machine.folder)
        .env("WORDS", format!("notes {words}"));
    command
}

#[test]
fn documents_survive_a_kill_a_compaction_and_a_restore() {
    if is_child() {
        let main = thread::Builder::new()
            .stack_size(STACK_BYTES)
            .spawn(run_notes);
        return main.unwrap().join().unwrap().unwrap();
    }
    let mut machine = Machine::with_long_path();
    let mut serve = notes(
        &machine,
        &format!("serve -l {0} --http {0}", machine.address),
    );
    machine.start(&mut serve);
    let token = machine.create_administrator();
    machine.run("create-database notes private.notes");
    machine.run(r#"add notes {"number":0,"text":""}"#);
    // Each document takes many packets.
    let text = "text".repeat(50_000);
    for (number, scheme) in [(1, "bonsaidb"), (2, "ws")] {
        let database = machine
            .log_in(scheme, &token)
            .database::<Note>("notes")
            .unwrap();
        let note = Note {
            number,
            text: text.clone(),
        };
        let id = note.push_into(&database).unwrap().header.id;
        assert!(Note::get(&id, &database).unwrap().unwrap().contents.text == text);
    }
    let exported = machine.run("export notes");
    assert_eq!(exported.lines().count(), 3);

    machine.kill();
    machine.start(&mut serve);
    machine.run("compact");
    assert!(machine.run("export notes") == exported);
    machine.run("backup path copy");

    let restored = Machine::new();
    for words in [
        "restore path copy",
        "list notes --where number<1 --require-index",
        "verify",
    ] {
        output(notes(&restored, words).current_dir(&machine.home)).unwrap();
    }
    let list = "list notes --fields number,text";
    assert!(restored.run(list) == machine.run(list));
}
