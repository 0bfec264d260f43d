//! A browser test of the to-do example, with two tabs and a server restart.

use std::net::TcpListener;
use std::path::Path;
use std::process::{Child, Command};

use bonsaidb_browser::{Chromium, pages};

/// The program, which is stopped when this is dropped.
struct Server(Child);

impl Server {
    fn start(pages: &Path, address: &str, data: &Path) -> Self {
        let server = Command::new(env!("CARGO_BIN_EXE_todo"))
            .arg(pages)
            .arg(address)
            .arg(data)
            .spawn();
        Self(server.unwrap())
    }
}

impl Drop for Server {
    fn drop(&mut self) {
        self.0.kill().unwrap();
        self.0.wait().unwrap();
    }
}

/// Lists the tasks on the page, with an x before completed ones.
const TASKS: &str = "[...document.querySelectorAll('li')].map(item => \
                     (item.querySelector('input').checked ? 'x ' : '') + \
                     item.querySelector('span').textContent).join(', ')";

const STATUS: &str = "document.querySelector('#status').textContent";

#[tokio::test]
#[ignore = "slow: needs Chromium, and the page that `.ci/ignored` compiles"]
async fn two_tabs_show_the_same_list() -> anyhow::Result<()> {
    let pages = pages();
    let data = tempfile::tempdir()?;
    let address = TcpListener::bind("127.0.0.1:0")?.local_addr()?.to_string();
    let server = Server::start(&pages, &address, data.path());
    while std::net::TcpStream::connect(&address).is_err() {
        tokio::time::sleep(std::time::Duration::from_millis(10)).await;
    }
    let mut chromium = Chromium::start().await?;
    let one = chromium.open(&format!("http://{address}/")).await?;
    let two = chromium.open(&format!("http://{address}/")).await?;
    let summary = "document.querySelector('#summary').textContent";
    for tab in [&one, &two] {
        chromium.expect(tab, summary, "Nothing to do yet.").await?;
    }

    for task in ["Water the tree", "Buy <b>bread</b>", "Sleep"] {
        // The field for new tasks has the focus from the beginning.
        chromium.type_text(&one, task).await?;
        chromium.press(&one, "Enter", 13, "\r").await?;
        chromium
            .expect(&one, "document.querySelector('#text').value", "")
            .await?;
    }
    let all = "Water the tree, Buy <b>bread</b>, Sleep";
    chromium.expect(&two, TASKS, all).await?;
    chromium.expect(&two, summary, "3 of 3 to do").await?;

    chromium
        .evaluate(&two, "document.querySelector('li input').focus()")
        .await?;
    chromium.press(&two, " ", 32, " ").await?;
    chromium
        .expect(&one, TASKS, "x Water the tree, Buy <b>bread</b>, Sleep")
        .await?;
    chromium
        .evaluate(&one, "document.querySelectorAll('li button')[1].click()")
        .await?;
    chromium
        .expect(&two, TASKS, "x Water the tree, Sleep")
        .await?;

    drop(server);
    for tab in [&one, &two] {
        chromium
            .expect(tab, STATUS, "The connection is lost. Trying again…")
            .await?;
    }
    let _server = Server::start(&pages, &address, data.path());
    for tab in [&one, &two] {
        chromium.expect(tab, STATUS, "").await?;
    }
    chromium
        .evaluate(&one, "document.querySelectorAll('li input')[1].click()")
        .await?;
    chromium
        .expect(&two, TASKS, "x Water the tree, x Sleep")
        .await?;
    chromium.expect(&two, summary, "All is done.").await?;
    Ok(())
}
