//! A test of `docs/guide/http.md`: runs each `sh` block against `notes`, and compares the responses.

use std::fmt::Write as _;
use std::fs;
use std::io::{BufRead, BufReader, Write};
use std::path::Path;
use std::process::{Child, Command, Stdio};

use serde_json::{Deserializer, Value};

const PAGE: &str = include_str!("../../docs/guide/http.md");
/// The server address in the guide.
const ADDRESS: &str = "localhost:5645";
/// The separator before the output of each example.
const MARK: &str = "\n--- example ";

/// An example, and its documented responses.
struct Example {
    commands: String,
    answers: Option<(String, String)>,
}

fn examples() -> Vec<Example> {
    let mut examples = Vec::<Example>::new();
    // Every second part is within a block.
    for block in PAGE.split("```").skip(1).step_by(2) {
        let (language, text) = block.split_once('\n').unwrap();
        match (language, examples.last_mut()) {
            ("sh", _) => examples.push(Example {
                commands: text.to_owned(),
                answers: None,
            }),
            // The tests of the guide run the tour and the program.
            ("console" | "html" | "js" | "rust" | "ts", _) => {}
            (language, Some(example)) => {
                example.answers = Some((language.to_owned(), text.to_owned()));
            }
            (language, None) => panic!("a block of {language} answers nothing"),
        }
    }
    examples
}

/// Whether a response has at least the documented fields. A documented text that ends in `..` is a prefix.
fn matches_pattern(expected: &Value, found: &Value) -> bool {
    match (expected, found) {
        (Value::Object(expected), Value::Object(found)) => expected.iter().all(|(name, value)| {
            found
                .get(name)
                .is_some_and(|found| matches_pattern(value, found))
        }),
        (Value::Array(expected), Value::Array(found)) => {
            let mut pairs = expected.iter().zip(found);
            expected.len() == found.len()
                && pairs.all(|(expected, found)| matches_pattern(expected, found))
        }
        (Value::String(expected), Value::String(found)) => match expected.strip_suffix("..") {
            Some(beginning) => found.starts_with(beginning),
            None => expected == found,
        },
        (expected, found) => expected == found,
    }
}

fn values(text: &str) -> Vec<Value> {
    let values = Deserializer::from_str(text).into_iter::<Value>();
    let values = values.collect::<Result<Vec<_>, _>>();
    values.unwrap_or_else(|error| panic!("{error}: {text}"))
}

/// The program, which serves until this is dropped.
struct Server {
    process: Child,
    address: String,
}

impl Server {
    /// Begins with a user, as the page does.
    fn start(folder: &Path) -> Self {
        let mut create = notes(folder, &["admin", "user", "create", "ada", "--password"]);
        let mut create = create.stdin(Stdio::piped()).spawn().unwrap();
        let password = "correct horse\n";
        create
            .stdin
            .take()
            .unwrap()
            .write_all(password.as_bytes())
            .unwrap();
        assert!(create.wait().unwrap().success());
        for arguments in [
            &["admin", "group", "create", "administrators", "--allow-all"][..],
            &["admin", "user", "add-group", "ada", "administrators"],
        ] {
            assert!(notes(folder, arguments).status().unwrap().success());
        }
        let port = || bonsaidb_testkit::ports::free_address().to_string();
        let (quic, address) = (port(), port());
        let mut serve = notes(folder, &["serve", "-l", &quic, "--http", &address]);
        let process = serve.stderr(Stdio::piped()).spawn().unwrap();
        let mut server = Self { process, address };
        let errors = server.process.stderr.take().unwrap();
        std::thread::spawn(move || BufReader::new(errors).lines().for_each(drop));
        while std::net::TcpStream::connect(&server.address).is_err() {
            let ended = server.process.try_wait().unwrap();
            assert!(ended.is_none(), "the server has ended");
            std::thread::yield_now();
        }
        server
    }
}

impl Drop for Server {
    fn drop(&mut self) {
        let _ = self.process.kill();
        let _ = self.process.wait();
    }
}

fn notes(folder: &Path, arguments: &[&str]) -> Command {
    let mut command = Command::new(env!("CARGO_BIN_EXE_notes"));
    command.args(arguments).current_dir(folder);
    command
}

#[test]
#[ignore = "needs curl and bash"]
fn responses_match_the_guide() {
    let folder = tempfile::tempdir().unwrap();
    let server = Server::start(folder.path());
    let examples = examples();
    assert!(examples.len() > 15);
    let mut script = String::new();
    for (place, example) in examples.iter().enumerate() {
        let commands = example.commands.replace(ADDRESS, &server.address);
        // Endless streams are read only briefly.
        let commands = commands.replace("curl -N", "curl -N --max-time 2");
        write!(script, "printf '%s' '{MARK}{place}'; echo\n{commands}").unwrap();
    }
    let path = folder.path().join("examples.sh");
    fs::write(&path, script).unwrap();
    let mut run = Command::new("bash");
    let output = run.arg(&path).current_dir(folder.path()).output().unwrap();
    let output = String::from_utf8(output.stdout).unwrap();

    let found = output.split(MARK).skip(1).collect::<Vec<_>>();
    assert_eq!(found.len(), examples.len());
    for (example, found) in examples.iter().zip(found) {
        let (_, found) = found.split_once('\n').unwrap();
        let Some((language, expected)) = &example.answers else {
            continue;
        };
        let is_right = match &**language {
            "json" => {
                let (expected, found) = (values(expected), values(found));
                matches_pattern(&Value::Array(expected), &Value::Array(found))
            }
            _ => expected
                .lines()
                .flat_map(|line| line.split(".."))
                .all(|part| found.contains(part)),
        };
        assert!(
            is_right,
            "{}\n{found}\ninstead of\n{expected}",
            example.commands
        );
    }
}
