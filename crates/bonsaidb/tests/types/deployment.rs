//! Tests of deploying a release: `schema check`, the report of `serve`, and the routes of the console.

use std::collections::BTreeMap;
use std::io::{BufRead, BufReader};
use std::path::{Path, PathBuf};
use std::process::{Child, Command, ExitCode, Stdio};
use std::sync::mpsc::{Receiver, channel};
use std::time::Duration;

use bonsaidb::app::App;
use bonsaidb::core::permissions::bonsai::{
    BonsaiAction, DatabaseAction, DocumentAction, ServerAction,
};
use bonsaidb::core::permissions::{Permissions, Statement};
use bonsaidb::core::transaction::Steps;
use bonsaidb::http::internal::gateway::{Access, Body, Method, Request, respond};
use bonsaidb::prelude::*;
use bonsaidb_testkit::ports::free_address;
use bonsaidb_testkit::process;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};
use tempfile::TempDir;

#[derive(Debug, Serialize, Deserialize, Collection)]
#[collection(name = "notes")]
#[index(text)]
struct First {
    text: String,
    tel: Option<String>,
}

/// The alias is missing.
#[derive(Debug, Serialize, Deserialize, Collection)]
#[collection(name = "notes")]
struct Renamed {
    text: String,
    phone: Option<String>,
}

#[derive(Debug, Serialize, Deserialize, Collection)]
#[collection(name = "notes")]
#[index(tel)]
struct Indexed {
    text: String,
    tel: Option<String>,
}

/// Only its values show that it cannot read a note.
#[derive(Debug, Serialize, Deserialize, Collection)]
#[collection(name = "notes")]
struct Hidden {
    text: Number,
    tel: Option<String>,
}

#[derive(Debug, Serialize, Deserialize)]
#[serde(untagged)]
enum Number {
    Whole(u8),
}

#[derive(Debug, Serialize, Deserialize, Collection)]
#[collection(name = "memos")]
struct Memo {
    text: String,
    tel: Option<String>,
}

#[derive(Debug, Schema)]
#[schema(name = "notes", collections = [Indexed], steps = failing)]
struct Failing;

fn failing(steps: &mut Steps) {
    steps.each::<Indexed>("trim", |note, _| Err(note.contents.text.clone().into()));
}

#[derive(Debug, Schema)]
#[schema(name = "notes", collections = [Memo], steps = moving)]
struct Moved;

fn moving(steps: &mut Steps) {
    steps.rename_collection("move", "notes", Memo::collection_name());
}

/// In the child of a test, runs a release of the program and exits. A test calls this first.
fn run_if_child() {
    let Ok(line) = std::env::var("RELEASE") else {
        return;
    };
    let words = line.split(' ');
    let code = match words.clone().next().unwrap() {
        "first" => App::<First>::new("notes").run_from(words),
        "renamed" => App::<Renamed>::new("notes").run_from(words),
        "hidden" => App::<Hidden>::new("notes").run_from(words),
        "failing" => App::<Failing>::new("notes").run_from(words),
        "moved" => App::<Moved>::new("notes").run_from(words),
        _ => App::<Memo>::new("notes").run_from(words),
    };
    let status = (0..=u8::MAX).find(|status| ExitCode::from(*status) == code);
    std::process::exit(status.unwrap().into());
}

/// The working directory of all releases.
struct Home(TempDir);

impl Home {
    /// Has a note in `notes` and in the sharded `big`, and none in `empty`.
    fn new() -> Self {
        let home = Self(tempfile::tempdir().unwrap());
        let configuration = home.configuration().with_schema::<First>().unwrap();
        let storage = Storage::open(configuration).unwrap();
        let notes = storage.create_database::<First>("notes", false).unwrap();
        let big = storage.create_sharded_database::<First>("big", 3, false);
        for database in [notes, big.unwrap()] {
            let (text, tel) = ("secret".to_owned(), Some("110".to_owned()));
            First { text, tel }.push_into(&database).unwrap();
        }
        drop(storage.create_database::<First>("empty", false).unwrap());
        storage.close().unwrap();
        home
    }

    fn configuration(&self) -> StorageConfiguration {
        StorageConfiguration::new(self.0.path().join("notes.bonsaidb"))
    }

    /// The first word of `line` is the release.
    fn command(&self, line: &str) -> Command {
        let mut command = process::this_test();
        command.env("RELEASE", line).env_remove("RUST_LOG");
        command.current_dir(self.0.path());
        command
    }

    /// Returns the status, and all that is printed.
    fn run(&self, line: &str) -> (i32, String) {
        let output = self.command(line).output().unwrap();
        let text = String::from_utf8([output.stdout, output.stderr].concat()).unwrap();
        (output.status.code().unwrap(), text)
    }

    #[track_caller]
    fn expect(&self, line: &str, status: i32, parts: &[&str]) -> String {
        let (actual, text) = self.run(line);
        let has_all = parts.iter().all(|part| text.contains(part));
        assert!(actual == status && has_all, "{line}: {actual}: {text}");
        text
    }

    /// Starts `serve`, and waits until its log has had lines with all of these texts.
    fn serve(&self, release: &str, awaited: &[&str]) -> Serving {
        let mut command = self.command(&serve_line(release));
        command.stdout(Stdio::null()).stderr(Stdio::piped());
        let mut process = command.spawn().unwrap();
        let lines = BufReader::new(process.stderr.take().unwrap()).lines();
        let (sender, log) = channel();
        std::thread::spawn(move || lines.map_while(Result::ok).try_for_each(|l| sender.send(l)));
        let (serving, mut seen) = (Serving(process, log), String::new());
        while !(awaited.iter().all(|text| seen.contains(text)) && seen.contains("over HTTP")) {
            let line = serving.1.recv_timeout(Duration::from_secs(60));
            seen += &line.unwrap_or_else(|_| panic!("{seen}"));
        }
        serving
    }
}

fn serve_line(release: &str) -> String {
    let (quic, http) = (free_address(), free_address());
    format!("{release} serve --listen-on {quic} --http {http}")
}

struct Serving(Child, Receiver<String>);

impl Drop for Serving {
    fn drop(&mut self) {
        let _ = self.0.kill();
        let _ = self.0.wait();
    }
}

fn files(path: &Path) -> BTreeMap<PathBuf, Vec<u8>> {
    if path.is_file() {
        return [(path.to_owned(), std::fs::read(path).unwrap())].into();
    }
    let entries = std::fs::read_dir(path).unwrap();
    entries
        .flat_map(|entry| files(&entry.unwrap().path()))
        .collect()
}

/// The answers are the same for a folder and for its server.
fn check_all_releases(home: &Home) {
    home.expect(
        "first schema check notes --table",
        0,
        &["notes: opens, and nothing changes"],
    );
    let verdicts = ["notes: refused", "big: refused", "empty: opens"];
    let text = home.expect("renamed schema check --table", 8, &verdicts);
    let remedies = text.matches("#[serde(alias = \"tel\")]");
    assert_eq!(remedies.count(), 2, "{text}");
    home.expect("renamed schema check empty", 0, &[r#""opens":true"#]);
    let effects = [
        "build       collection `private.notes`: index `by-tel`",
        "drop        collection `private.notes`: the schema lacks index `by-text`",
        "step        `trim` will run",
    ];
    home.expect("failing schema check big --table", 0, &effects);
    let text = home.expect("moved schema check notes --table", 0, &["`move` will run"]);
    assert!(!text.contains("warning"), "{text}");
    home.expect(
        "other schema check notes",
        8,
        &["`#[schema(name = \\\"notes"],
    );
    home.expect("first schema check nothing", 3, &["nothing"]);
}

#[test]
fn a_folder_is_checked_without_changing_a_byte() {
    run_if_child();
    let home = Home::new();
    let before = files(home.0.path());
    check_all_releases(&home);
    assert!(before == files(home.0.path()));

    home.expect("moved reindex -d notes", 0, &[]);
    home.expect("first schema check notes", 8, &["was renamed to"]);
    home.expect("first schema private.notes", 0, &["private.notes"]);
}

#[test]
fn a_running_server_is_checked_and_keeps_its_release() {
    run_if_child();
    let home = Home::new();
    let serving = home.serve("first", &[]);
    check_all_releases(&home);
    home.expect("first query notes/by-text -d notes", 0, &["secret"]);
    // The folder of a killed server has a WAL to replay.
    drop(serving);
    std::fs::remove_file(home.0.path().join("notes.bonsaidb/_control")).unwrap();
    let before = files(home.0.path());
    home.expect("renamed schema check", 8, &["refuse 2 databases"]);
    assert!(before == files(home.0.path()));
}

#[test]
fn serve_reports_a_refused_database_and_serves_the_others() {
    run_if_child();
    let home = Home::new();
    let serving = home.serve("renamed", &["the database is refused", "alias"]);
    home.expect("renamed list notes -d empty --count", 0, &[]);
    home.expect("renamed list notes -d notes", 1, &["alias"]);
    for other in ["big", "empty"] {
        home.expect(&format!("renamed delete-database {other}"), 0, &[]);
    }
    drop(serving);
    home.expect(&serve_line("renamed"), 1, &["alias"]);
}

#[test]
fn serve_reports_documents_that_no_description_shows_to_be_unreadable() {
    run_if_child();
    let awaited = "cannot read document 1 of collection `private.notes`";
    Home::new().serve("hidden", &[awaited]);
}

#[test]
fn serve_reports_a_failed_step_and_serves_the_others() {
    run_if_child();
    let home = Home::new();
    let _serving = home.serve("failing", &["step `trim` has failed"]);
    home.expect("failing list notes -d empty --count", 0, &[]);
    let parts = ["`trim` will run again", "secret"];
    home.expect("failing schema check notes --table", 0, &parts);
}

async fn send(storage: &AsyncStorage, request: Request) -> (u16, Value) {
    let response = respond(storage, Access::default(), request).await;
    let Body::Whole(body) = response.body else {
        panic!("the response is a stream");
    };
    (response.status, serde_json::from_slice(&body).unwrap())
}

#[tokio::test(flavor = "multi_thread")]
async fn the_error_of_a_step_is_only_for_those_who_may_list_all_documents() {
    let home = tokio::task::block_in_place(Home::new);
    let configuration = home.configuration().with_schema::<Failing>().unwrap();
    let storage = AsyncStorage::open(configuration).await.unwrap();
    storage.database::<Failing>("notes").await.unwrap_err();
    let schemas = BonsaiAction::Server(ServerAction::ListAvailableSchemas);
    let [count, list] = [DocumentAction::Count, DocumentAction::List]
        .map(|action| BonsaiAction::Database(DatabaseAction::Document(action)));
    for (actions, expected) in [
        ([list, count], (403, Value::Null, false)),
        ([schemas, count], (200, json!("failed"), false)),
        ([schemas, list], (200, json!("failed"), true)),
    ] {
        let statement = actions
            .iter()
            .fold(Statement::for_any(), Statement::allowing);
        let session = storage.with_effective_permissions(Permissions::from(statement));
        let request = Request::new(Method::Get, ["db", "notes", "schema"]);
        let (status, body) = send(&session.unwrap(), request.with_query("recorded", "true")).await;
        let state = body["steps"][0]["state"].clone();
        let is_quoted = body.to_string().contains("secret");
        assert_eq!((status, state, is_quoted), expected, "{body}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn the_example_of_a_collection_has_its_required_fields_and_is_accepted() {
    #[derive(Debug, Serialize, Deserialize, Collection)]
    #[collection(name = "orders")]
    struct Order {
        #[serde(rename = "No")]
        number: u32,
        place: (f32, char),
        tags: Vec<String>,
        note: Option<String>,
        #[serde(default)]
        is_paid: bool,
        created: std::time::SystemTime,
        price: Price,
        payment: Payment,
    }
    #[derive(Debug, Serialize, Deserialize)]
    enum Price {
        Sum(Box<Self>, Box<Self>),
        Free,
    }
    #[derive(Debug, Serialize, Deserialize)]
    enum Payment {
        Card { owner: String },
    }

    let configuration = StorageConfiguration::default().memory_only();
    let storage = AsyncStorage::open(configuration.with_schema::<Order>().unwrap());
    let storage = storage.await.unwrap();
    drop(storage.create_database::<Order>("a", false).await.unwrap());
    let request = Request::new(Method::Get, ["db", "a", "example", "orders"]);
    let (_, example) = send(&storage, request).await;
    let expected = json!({
        "No": 0, "place": [0, "a"], "tags": [], "created": example["created"],
        "price": "Free", "payment": { "Card": { "owner": "" } },
    });
    assert_eq!(example, expected);
    assert!(example["created"]["secs_since_epoch"].as_u64() > Some(0));
    let request = Request::new(Method::Post, ["db", "a", "docs", "orders"]);
    let (status, body) = send(&storage, request.with_body(example.to_string())).await;
    assert_eq!(status, 201, "{body}");
}
