//! End-to-end tests of all commands of `notes`, on a folder and through a running server, and their fixtures.

mod accounts;
mod databases;
mod documents;
mod search;
mod shared;
mod transfer;
mod usage;

use std::fs;
use std::io::{BufRead, BufReader, Read, Write};
use std::net::TcpStream;
use std::path::Path;
use std::process::{Child, Command, Output, Stdio};

use serde_json::{Value, json};
use tempfile::TempDir;

struct Folder(TempDir);

impl Folder {
    fn new() -> Self {
        Self(tempfile::tempdir().unwrap())
    }

    fn path(&self) -> &Path {
        self.0.path()
    }

    fn command(&self, arguments: &[&str]) -> Command {
        let mut command = Command::new(env!("CARGO_BIN_EXE_notes"));
        command
            .args(arguments)
            .current_dir(self.path())
            .env("XDG_CONFIG_HOME", self.path().join("configuration"))
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .stderr(Stdio::piped());
        command
    }

    fn run(&self, arguments: &[&str], input: &str) -> Output {
        let mut process = self.command(arguments).spawn().unwrap();
        let mut stdin = process.stdin.take().unwrap();
        let _ = stdin.write_all(input.as_bytes()); // It may have ended already.
        drop(stdin);
        process.wait_with_output().unwrap()
    }

    /// Returns what a command prints, which has to succeed.
    fn text(&self, arguments: &[&str]) -> String {
        self.text_of(arguments, "")
    }

    fn text_of(&self, arguments: &[&str], input: &str) -> String {
        let output = self.run(arguments, input);
        let errors = String::from_utf8_lossy(&output.stderr);
        assert!(output.status.success(), "{arguments:?}: {errors}");
        String::from_utf8(output.stdout).unwrap()
    }

    fn json(&self, arguments: &[&str]) -> Vec<Value> {
        let text = self.text(arguments);
        let lines = text.lines().map(serde_json::from_str::<Value>);
        lines.map(Result::unwrap).collect()
    }

    /// Returns the status and the error of a command that has to fail.
    fn error(&self, arguments: &[&str], input: &str) -> (i32, String) {
        let output = self.run(arguments, input);
        assert!(!output.status.success(), "{arguments:?}");
        let errors = String::from_utf8(output.stderr).unwrap();
        (output.status.code().unwrap(), errors)
    }

    #[track_caller]
    fn fails(&self, arguments: &[&str], status: i32, expected: &str) {
        let (found, error) = self.error(arguments, "");
        assert!(
            found == status && error.contains(expected),
            "{found}: {error}"
        );
    }
}

/// A server process on the folder. Dropping it stops the server.
struct Server {
    process: Child,
    /// Its QUIC address.
    quic: String,
}

impl Server {
    fn start(folder: &Folder) -> Self {
        let port = || bonsaidb_testkit::ports::free_address().to_string();
        let (quic, http) = (port(), port());
        let process = folder
            .command(&["serve", "-l", &quic, "--http", &http, "--scan-budget", "2"])
            .spawn();
        let process = process.unwrap();
        let mut server = Self { process, quic };
        let errors = server.process.stderr.take().unwrap();
        std::thread::spawn(move || BufReader::new(errors).lines().for_each(drop));
        while !folder
            .path()
            .join("notes.bonsaidb")
            .join("_control")
            .exists()
        {
            assert!(
                server.process.try_wait().unwrap().is_none(),
                "the server has ended"
            );
            std::thread::yield_now();
        }
        server
    }
}

/// Sends an HTTP request, and returns the raw response.
fn request(address: &str, head: &str, body: &str) -> String {
    let mut connection = TcpStream::connect(address).unwrap();
    let length = body.len();
    write!(
        connection,
        "{head} HTTP/1.1\r\nHost: localhost\r\nConnection: close\r\nContent-Length: \
         {length}\r\n\r\n{body}"
    )
    .unwrap();
    let mut response = String::new();
    connection.read_to_string(&mut response).unwrap();
    response
}

impl Drop for Server {
    fn drop(&mut self) {
        let _ = self.process.kill();
        let _ = self.process.wait();
    }
}

const WATER: &str = r#"{"text":"Water the tree","color":"green"}"#;
