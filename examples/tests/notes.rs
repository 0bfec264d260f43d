//! End-to-end tests of all commands of `notes`, on a folder and through a running server.

use std::fs;
use std::io::{BufRead, BufReader, Read, Write};
use std::net::{TcpListener, TcpStream};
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
        let port = || {
            let listener = TcpListener::bind("127.0.0.1:0").unwrap();
            listener.local_addr().unwrap().to_string()
        };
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
        "{head} HTTP/1.1\r\nHost: localhost\r\nConnection: close\r\nContent-Length: {length}\r\n\r\n{body}"
    )
    .unwrap();
    let mut response = String::new();
    connection.read_to_string(&mut response).unwrap();
    response
}

#[test]
fn a_link_makes_the_first_administrator_once() {
    let folder = Folder::new();
    let port = TcpListener::bind("127.0.0.1:0")
        .unwrap()
        .local_addr()
        .unwrap()
        .to_string();
    let serve = ["serve", "-l", "127.0.0.1:0", "--http", &port];
    let mut process = folder.command(&serve).spawn().unwrap();
    let errors = BufReader::new(process.stderr.take().unwrap());
    let server = Server {
        process,
        quic: String::new(),
    };
    let mut lines = errors.lines().map(Result::unwrap);
    // Standard error is a log here, so the link is in a file that others cannot read.
    let announcement = lines
        .find(|line| line.contains("first administrator"))
        .unwrap();
    assert!(
        announcement.contains("first_administrator.txt") && !announcement.contains("#first="),
        "{announcement}"
    );
    let file = folder
        .0
        .path()
        .join("notes.bonsaidb/first_administrator.txt");
    #[cfg(unix)]
    assert_eq!(
        std::os::unix::fs::MetadataExt::mode(&file.metadata().unwrap()) & 0o777,
        0o600
    );
    let link = std::fs::read_to_string(file).unwrap();
    let (page, secret) = link.trim().split_once("#first=").unwrap();
    assert_eq!(page, format!("http://{port}/admin/"));
    assert!(lines.any(|line| line.contains("serving over HTTP")));
    std::thread::spawn(move || lines.for_each(drop));
    while TcpStream::connect(&port).is_err() {
        std::thread::yield_now();
    }
    let body = json!({"secret": secret, "username": "ada", "password": "secret"}).to_string();
    let first = || request(&port, "POST /api/login/first", &body);
    let (made, again) = (first(), first());
    assert!(
        made.starts_with("HTTP/1.1 200") && made.contains("HttpOnly"),
        "{made}"
    );
    assert!(
        again.starts_with("HTTP/1.1 403") && again.contains("link-expired"),
        "{again}"
    );
    drop(server);
}

impl Drop for Server {
    fn drop(&mut self) {
        let _ = self.process.kill();
        let _ = self.process.wait();
    }
}

const WATER: &str = r#"{"text":"Water the tree","color":"green"}"#;

/// The commands that behave the same with and without a server.
fn use_documents(folder: &Folder) {
    let added = &folder.json(&["add", "notes", WATER])[0];
    let id = added["id"].to_string();
    assert_eq!(folder.text(&["get", "notes", &id]).trim_end(), WATER);
    folder.text(&["patch", "notes", &id, r#"{"color": "red"}"#]);
    folder.fails(
        &["patch", "notes", &id, "{}", "--rev", "0"],
        4,
        "its revision is 1-",
    );
    folder.text_of(&["put", "notes", "50"], r#"{"text": "from the input"}"#);
    let red = folder.json(&["query", "notes/by-color", "--key", "red", "--docs"]);
    assert_eq!(
        (red.len(), &red[0]["doc"]["text"]),
        (1, &json!("Water the tree"))
    );
    let groups = folder.json(&["query", "notes/by-color", "--group"]);
    assert_eq!(
        groups,
        [json!([{"key": "", "value": 1}, {"key": "red", "value": 1}])]
    );
    assert_eq!(
        folder.json(&["list", "notes", "--desc", "--limit", "1"])[0]["id"],
        50
    );
    let found = folder.json(&["list", "notes", "--where", "@.color == 'red'"]);
    assert_eq!((found.len(), &found[0]["id"]), (1, &added["id"]));
    folder.fails(&["list", "notes", "--where", "color = red"], 2, "column 7");
    folder.text(&["delete", "notes", &id]);
    folder.text(&["delete", "notes", "50"]);
    folder.fails(&["get", "notes", &id], 3, "there is no document");
    let nested = format!("{}@.a{}", "(".repeat(2_000), ")".repeat(2_000));
    folder.fails(&["list", "notes", "--where", &nested], 2, "brackets");
    folder.fails(&["list", "nots"], 3, "there are `notes`");
    folder.fails(
        &["add", "notes", r#"{"txt": 1}"#],
        1,
        "missing field `text`",
    );

    folder.text(&["kv", "set", "greeting", "hello"]);
    assert_eq!(folder.text(&["kv", "get", "greeting"]), "\"hello\"\n");
    assert_eq!(folder.text(&["kv", "incr", "count", "-2"]), "-2\n");
    for (number, by, expected) in [
        ("1.5", "1", "2.5"),
        ("18446744073709551614", "1", "18446744073709551615"),
        ("18446744073709551615", "-1", "18446744073709551614"),
    ] {
        folder.text(&["kv", "set", "number", number]);
        assert_eq!(
            folder.text(&["kv", "incr", "number", by]).trim_end(),
            expected
        );
    }
    folder.text(&["kv", "delete", "number"]);
    assert_eq!(folder.text(&["kv", "list"]), "\"count\"\n\"greeting\"\n");
    folder.text(&["kv", "delete", "count"]);
    folder.fails(&["kv", "get", "count"], 3, "count");

    folder.text(&["put", "notes", "7", WATER]);
    let info = || folder.json(&["info"]).remove(0);
    let behind = || info()["collections"][0]["views"][0]["behind"].clone();
    assert_ne!(behind(), 0);
    folder.text(&["query", "notes/by-color"]);
    assert_eq!(behind(), 0);
    folder.text(&["delete", "notes", "7"]);
    let info = info();
    assert_eq!(info["collections"][0]["documents"], 0);
    assert!(
        info["bytes"].as_u64().is_some_and(|bytes| bytes > 0),
        "{info}"
    );
    folder.text(&["publish", "weather", "rain"]);
    folder.text(&["compact"]);
    assert_eq!(folder.text(&["verify"]), "");
    folder.text(&["ping"]);
    assert!(folder.text(&["schema"]).contains("private.notes"));
}

#[test]
fn documents_are_changed_on_a_folder() {
    use_documents(&Folder::new());
}

/// Reads and writes by filter.
fn use_filters(folder: &Folder) {
    let words = |line: &'static str| line.split(' ').collect::<Vec<_>>();
    let text = |line| folder.text(&words(line));
    let notes = r#"[{"text": "b", "color": "red"}, {"text": "盆栽\n", "color": "red"}, {"text": "a", "color": "green"}]"#;
    folder.text_of(&["import", "notes"], notes);
    assert_eq!(
        text("find notes --where color=='red' --order -text --fields text --table"),
        "id  text\n--  ------\n 2  盆栽\\n\n 1  b\n"
    );
    assert_eq!(
        text("list notes --group color --table"),
        "color  count\n-----  -----\ngreen      1\nred        2\n"
    );
    assert_eq!(
        text("list notes --reduce min(text)"),
        "{\"value\":{\"min(text)\":\"a\"}}\n"
    );
    assert_eq!(
        folder.json(&words("list notes --where color=='red' --explain"))[0]["indexes"],
        json!(["by-color"])
    );
    for (line, expected) in [
        (
            "list notes --where text=='a' --require-index",
            "#[index(text)]",
        ),
        ("list notes --order colour", "`color`"),
        ("delete notes", "`--all`"),
        ("delete notes --where=", "column 1"),
        ("delete notes 1 --where color=='red'", "one way"),
        ("delete notes 1 --dry-run", "--where"),
        ("delete notes 1 --rev 0 --dry-run", "--where"),
        ("delete notes --all --rev 0", "`--rev`"),
        ("patch notes 1 {} --all", "one way"),
    ] {
        folder.fails(&words(line), 2, expected);
    }
    assert_eq!(
        text("delete notes --all --dry-run"),
        "{\"matched\":3,\"dry_run\":true}\n"
    );
    folder.text_of(
        &["shell"],
        r#"patch notes --where 'text < "c"' {"color": "dark blue"}"#,
    );
    assert_eq!(
        text("list notes --where color.contains('blue') --count"),
        "2\n"
    );
    text("delete notes --where color!='red' --order text --limit 1");
    assert_eq!(
        text("list notes --fields color --table"),
        "id  color\n--  ---------\n 1  dark blue\n 2  red\n"
    );
}

#[test]
fn filters_work_on_a_folder_and_through_its_server() {
    use_filters(&Folder::new());
    if cfg!(unix) {
        let folder = Folder::new();
        let server = Server::start(&folder);
        use_filters(&folder);
        // The scan budget of 2 binds clients, and not the owner of the folder.
        folder.text(&["add", "notes", WATER]);
        folder.text_of(&["shell"], "admin user create ada\nadmin group create all --allow-all\nadmin user add-group ada all");
        let token = folder.text(&["admin", "token", "create", "ada"]);
        let list = format!(
            "--url bonsaidb://{} -c notes.bonsaidb/pinned-certificate.der list notes --order text",
            server.quic
        );
        let output = folder
            .command(&list.split(' ').collect::<Vec<_>>())
            .env("BONSAIDB_TOKEN", token)
            .output()
            .unwrap();
        assert!(
            String::from_utf8_lossy(&output.stderr).contains("scan budget of 2"),
            "{output:?}"
        );
    }
}

#[cfg(unix)]
#[test]
fn a_flag_accepts_the_loss_of_the_wal() {
    let folder = Folder::new();
    folder.text(&["add", "notes", WATER]);
    let server = Server::start(&folder);
    folder.text(&["add", "notes", WATER]);
    drop(server);
    fs::remove_dir_all(folder.path().join("notes.bonsaidb/_log")).unwrap();
    folder.fails(&["list", "notes"], 1, "`--accept-missing-log`");
    folder.fails(
        &["ws://localhost:1", "--accept-missing-log", "verify"],
        2,
        "for a folder",
    );
    folder.text(&["--accept-missing-log", "verify"]);
    assert_eq!(folder.text(&["get", "notes", "1"]).trim_end(), WATER);
}

#[test]
fn a_permission_on_a_misspelt_name_warns() {
    let folder = Folder::new();
    folder.text(&["add", "notes", WATER]);
    for (resource, expected) in [
        ("bonsaidb.notes.ntoes", "no collection `private.ntoes`"),
        ("bonsaidb.ntoes.notes", "no database `ntoes`"),
        ("bonsaidb.notes.notes.view.by-colour", "`by-color`"),
        ("bonsaidb.*.notes.document.1", ""),
        ("bonsaidb.notes.keyvalue", ""),
        ("bonsaidb.vault.key", ""),
    ] {
        let output = folder.run(
            &[
                "admin",
                "group",
                "create",
                resource,
                "--allow-all",
                "--on",
                resource,
            ],
            "",
        );
        let warning = String::from_utf8(output.stderr).unwrap();
        assert!(
            output.status.success()
                && warning.contains(expected)
                && warning.is_empty() == expected.is_empty(),
            "{resource}: {warning}"
        );
    }
}

#[cfg(unix)]
#[test]
fn commands_go_to_the_server_that_has_the_folder_open() {
    let folder = Folder::new();
    let server = Server::start(&folder);
    use_documents(&folder);
    folder.text(&["add", "notes", WATER]);
    folder.text(&["admin", "user", "create", "ada"]);

    let mut subscriber = folder.command(&["subscribe", "weather"]).spawn().unwrap();
    let mut messages = BufReader::new(subscriber.stdout.take().unwrap());
    // It may take a moment until it has subscribed.
    let publishing = std::thread::scope(|scope| {
        let received = scope.spawn(move || {
            let mut line = String::new();
            messages.read_line(&mut line).unwrap();
            line
        });
        while !received.is_finished() {
            folder.text(&["publish", "weather", r#"{"degrees": 20}"#]);
        }
        received.join().unwrap()
    });
    assert_eq!(
        publishing,
        "{\"topic\":\"weather\",\"message\":{\"degrees\":20}}\n"
    );
    subscriber.kill().unwrap();
    subscriber.wait().unwrap();

    folder.text(&["backup", "path", "copies"]);
    folder.fails(&["certificate", "install-self-signed"], 6, "stop it, then");
    drop(server);
    let other = Folder::new();
    let copies = folder.path().join("copies");
    other.text(&["restore", "path", copies.to_str().unwrap()]);
    let restored = &other.json(&["list", "notes"])[0]["doc"];
    assert_eq!(*restored, serde_json::from_str::<Value>(WATER).unwrap());
}

#[test]
fn an_import_names_the_first_bad_line_and_continues_from_there() {
    let folder = Folder::new();
    let line = |number: usize| json!({"text": number.to_string(), "color": "red"}).to_string();
    let mut lines = (1..=2_500).map(line).collect::<Vec<_>>();
    lines[1_203] = r#"{"text": "a", "color": 5}"#.to_owned();
    let file = folder.path().join("notes.jsonl");
    fs::write(&file, lines.join("\n")).unwrap();
    let (status, error) = folder.error(&["import", "notes", "notes.jsonl"], "");
    assert_eq!(status, 1);
    let expected = "error: line 1204: color: invalid type: integer `5`, expected a string\n\
        1,000 documents are stored. Continue with --resume\n";
    assert_eq!(error, expected);

    lines[1_203] = line(1_204);
    fs::write(&file, lines.join("\n")).unwrap();
    folder.text(&["import", "notes", "notes.jsonl", "--resume"]);
    let listed = folder.json(&["list", "notes"]);
    let texts = listed
        .iter()
        .map(|note| note["doc"]["text"].as_str().unwrap().parse::<u32>());
    assert!(texts.map(Result::unwrap).eq(1..=2_500));

    // An export can be imported.
    folder.text(&["export", "--to", "files"]);
    let other = Folder::new();
    let exported = fs::read_to_string(folder.path().join("files/notes.jsonl")).unwrap();
    other.text_of(&["import", "notes"], &exported);
    assert_eq!(other.text(&["export", "notes"]), exported);
    let (status, error) = other.error(&["import", "notes"], &exported);
    assert!(
        status == 4 && error.contains("line 1: conflict on document 1"),
        "{error}"
    );
    other.text_of(&["import", "notes", "--existing", "skip"], &exported);

    // The same id twice, and one that a line without an id would get.
    let twice = r#"{"text": "new"}
{"id": 1, "doc": {"text": "first"}}
{"id": 1, "doc": {"text": "second"}}"#;
    let third = Folder::new();
    third.text_of(&["import", "notes", "--existing", "skip"], twice);
    let texts = third.json(&["list", "notes"]);
    let texts = texts
        .iter()
        .map(|note| note["doc"]["text"].as_str().unwrap());
    assert_eq!(texts.collect::<Vec<_>>(), ["first", "new"]);
}

#[test]
fn a_folder_argument_overrides_the_default() {
    let folder = Folder::new();
    folder.text(&["add", "notes", WATER]);
    fs::rename(
        folder.path().join("notes.bonsaidb"),
        folder.path().join("my copy"),
    )
    .unwrap();
    assert_eq!(
        folder.text(&["my copy", "get", "notes", "1"]).trim_end(),
        WATER
    );
    folder.fails(&["my copy", "lst", "notes"], 2, "'list'");
    folder.fails(&["list", "notes"], 3, "there is no storage notes.bonsaidb");
}

#[cfg(target_os = "linux")]
#[test]
fn output_that_cannot_be_written_is_an_error() {
    let folder = Folder::new();
    folder.text(&["add", "notes", WATER]);
    let full = fs::OpenOptions::new()
        .write(true)
        .open("/dev/full")
        .unwrap();
    let status = folder
        .command(&["list", "notes"])
        .stdout(full)
        .status()
        .unwrap();
    assert_eq!(status.code(), Some(1));
}

#[test]
fn the_shell_runs_commands_one_by_one() {
    let folder = Folder::new();
    let commands = format!(
        "add notes '{WATER}'\nget notes 1\nget notes '2\nget notes 2\nnonsense\nexit\nget notes 1\n"
    );
    let output = folder.run(&["shell"], &commands);
    let (text, errors) = (
        String::from_utf8(output.stdout).unwrap(),
        String::from_utf8(output.stderr).unwrap(),
    );
    // The exit code is that of the first failed command.
    assert_eq!(output.status.code(), Some(3), "{errors}");
    assert_eq!(text.matches("Water the tree").count(), 1, "{text}");
    for expected in ["quotation mark", "there is no document 2", "nonsense"] {
        assert!(errors.contains(expected), "{errors}");
    }
}

/// Regression: the shell passed its database to every command, so those without `--database` were refused.
#[test]
fn the_shell_runs_commands_that_take_no_database() {
    Folder::new().text_of(&["shell"], "ping\ncreate-database more private.notes\n");
}

#[test]
fn a_login_to_a_remote_server_is_saved() {
    let folder = Folder::new();
    let create = folder.text_of(
        &["admin", "user", "create", "ada", "--password"],
        "secret\n",
    );
    assert!(create.contains("ada"));
    folder.text(&["admin", "group", "create", "administrators", "--allow-all"]);
    folder.text(&["admin", "user", "add-group", "ada", "administrators"]);
    folder.text(&["add", "notes", WATER]);
    folder.fails(&["login", "home"], 2, "--url");
    folder.fails(
        &["--url", "ws://localhost:1", "info"],
        6,
        "no server responds",
    );
    folder.fails(&["home", "list", "notes"], 3, "`home` is not a folder");
    // An unrelated folder with the name of a saved login.
    fs::create_dir(folder.path().join("home")).unwrap();
    folder.fails(
        &["--url", "bonsaidb://localhost", "-t", "1", "info"],
        1,
        "BONSAIDB_TOKEN_SECRET",
    );

    let server = Server::start(&folder);
    let certificate = "notes.bonsaidb/pinned-certificate.der";
    let address = format!("bonsaidb://{}", server.quic);
    let elsewhere = [&*address, "-c", certificate];
    folder.fails(
        &[&elsewhere[..], &["list", "notes"]].concat(),
        5,
        "name one by `--database`",
    );
    let login = [&elsewhere[..], &["-u", "ada", "login", "home"]].concat();
    folder.text_of(&login, "secret\n");
    assert_eq!(
        folder.text(&["home", "get", "notes", "1"]).trim_end(),
        WATER
    );
    assert!(
        fs::read_dir(folder.path().join("home"))
            .unwrap()
            .next()
            .is_none()
    );
    // A user who may not create tokens keeps one that was made for them.
    let ben = "admin user create ben --password";
    folder.text_of(&ben.split(' ').collect::<Vec<_>>(), "other\n");
    let login = [&elsewhere[..], &["-u", "ben", "login", "ben"]].concat();
    let (status, error) = folder.error(&login, "other\n");
    assert!(
        status == 5 && error.contains("admin token create ben"),
        "{error}"
    );
    let token = folder.text(&["admin", "token", "create", "ben"]);
    let login = [&elsewhere[..], &["login", "ben"]].concat();
    let output = folder.command(&login).env("BONSAIDB_TOKEN", token).output();
    assert!(output.unwrap().status.success());
    folder.fails(
        &["ben", "get", "notes", "1", "-d", "notes"],
        5,
        "not allowed",
    );

    let token = folder.text(&["admin", "token", "create", "ada"]);
    let get = [&elsewhere[..], &["get", "notes", "1"]].concat();
    let output = folder.command(&get).env("BONSAIDB_TOKEN", token).output();
    assert_eq!(
        String::from_utf8(output.unwrap().stdout)
            .unwrap()
            .trim_end(),
        WATER
    );
}

#[test]
fn groups_grant_permissions_to_users() {
    let folder = Folder::new();
    let admin = |words: &str| {
        let words = words.split(' ');
        folder.text(&["admin"].into_iter().chain(words).collect::<Vec<_>>())
    };
    admin("user create ada");
    admin("group create readers --allow Database.Document.Get --on bonsaidb.notes.notes");
    admin("role create reporter");
    admin("role add-group reporter readers");
    admin("user add-role ada reporter");
    assert_eq!(admin("user list"), "ada  groups:   roles: reporter\n");
    assert_eq!(admin("role list"), "reporter  groups: readers\n");
    let can = admin("can ada Database.Document.Get bonsaidb.notes.notes.document.1");
    let expected = "yes\n  the group `readers` allows Database.Document.Get on \
        bonsaidb.notes.private.notes, by the role `reporter`\n";
    assert_eq!(can, expected);
    let delete = ["admin", "can", "ada", "Database.Document.Delete"];
    folder.fails(
        &[&delete[..], &["bonsaidb.notes.notes"]].concat(),
        5,
        "not allowed",
    );
    folder.fails(
        &["admin", "can", "ada", "Database.Gt", "*"],
        2,
        "Database.Document",
    );
    admin("group allow readers Database.Document.Delete *");
    assert!(admin("can ada Database.Document.Delete bonsaidb.notes.notes").starts_with("yes"));

    let token = admin("token create ada");
    let id = token
        .strip_prefix("bdb_")
        .unwrap()
        .split('_')
        .next()
        .unwrap();
    assert!(admin("token list").starts_with(&format!("{id}  user `ada`")));
    admin(&format!("token delete {id}"));
    assert_eq!(admin("token list"), "");
    folder.fails(&["admin", "token", "create", "eve"], 3, "no user `eve`");
    admin("group delete readers");
    admin("role delete reporter");
    admin("user delete ada");
    assert_eq!(admin("user list") + &admin("group list"), "");
}

#[test]
fn an_incremental_backup_restores_deleted_documents() {
    let folder = Folder::new();
    folder.text(&["add", "notes", WATER]);
    assert_eq!(
        folder.text(&["backups", "add", "copies"]),
        "added backup 1\n"
    );
    folder.text(&["delete", "notes", "1"]);
    folder.text(&["backups", "add", "copies", "--keep", "5"]);
    assert_eq!(
        folder.text(&["backups", "list", "copies"]).lines().count(),
        2
    );
    let verified = folder.text(&["backups", "verify", "copies"]);
    assert_eq!(verified, "all 2 backups can be restored\n");
    let before = ["--backup", "1", "--only", "notes", "--as", "before"];
    folder.text(&[&["backups", "restore", "copies"][..], &before].concat());
    let restored = folder.text(&["get", "notes", "1", "--database", "before"]);
    assert_eq!(restored.trim_end(), WATER);
    let other = Folder::new();
    let place = folder.path().join("copies");
    other.fails(
        &["backups", "add", place.to_str().unwrap()],
        1,
        "another storage",
    );
    folder.fails(&["backups", "list", "copy"], 1, "there is no folder copy");
    folder.fails(
        &["backup", "path", "notes.bonsaidb"],
        2,
        "the folder of this storage",
    );
}

/// An existing database would limit the size of the restore.
#[test]
fn restoring_does_not_create_the_database_first() {
    let folder = Folder::new();
    folder.text(&["add", "notes", WATER]);
    folder.text(&["backups", "add", "copies"]);
    fs::create_dir(folder.path().join("new")).unwrap();
    folder.text(&["new", "backups", "list", "copies"]);
    folder.error(&["new", "restore", "path", "nowhere"], "");
    folder.error(&["new", "backups", "restore", "nowhere"], "");
    assert!(!folder.path().join("new/notes").exists());
    folder.text(&["new", "backups", "restore", "copies"]);
    assert_eq!(folder.text(&["new", "get", "notes", "1"]).trim_end(), WATER);
}

#[test]
fn a_database_is_deleted() {
    let folder = Folder::new();
    folder.text(&["add", "notes", WATER]);
    folder.text(&["delete-database", "notes"]);
    folder.fails(&["delete-database", "notes"], 3, "notes");
    folder.fails(&["list", "notes"], 3, "no database");
}

#[test]
fn a_new_group_needs_its_permissions_named() {
    Folder::new().fails(&["admin", "group", "create", "readers"], 2, "--allow-all");
}

#[test]
fn the_environment_sets_the_log_level() {
    let folder = Folder::new();
    // The server ends, since its port is taken.
    let taken = TcpListener::bind("127.0.0.1:0").unwrap();
    let address = taken.local_addr().unwrap().to_string();
    for (levels, is_logged) in [
        ("", true),
        ("warn", false),
        ("warn,bonsaidb_server=info", true),
    ] {
        let mut serve = folder.command(&["serve", "--http", &address]);
        let output = serve.env("RUST_LOG", levels).output().unwrap();
        let log = String::from_utf8(output.stderr).unwrap();
        assert_eq!(log.contains("serving over QUIC"), is_logged, "{log}");
    }
}

#[test]
fn usage_is_explained() {
    let folder = Folder::new();
    for (arguments, expected) in [
        (&["help"][..], "Query a view"),
        (&["list", "--help"], "Print them again when they change"),
        (&["completions", "bash"], "complete"),
    ] {
        assert!(folder.text(arguments).contains(expected), "{arguments:?}");
    }
    folder.fails(&["lst", "notes"], 2, "list");
    folder.fails(&["query", "by-color"], 2, "notes/by-color");
    assert!(!folder.path().join("notes.bonsaidb").exists());
}

#[test]
fn an_import_reads_arrays_and_byte_order_marks_and_keeps_ids() {
    let folder = Folder::new();
    let array = "\u{feff}[\n  {\"id\": 3,\n   \"text\": \"a\"},\n  {\"id\": 7, \"text\": \"b\", \"colour\": \"red\"}\n]\n";
    let message = String::from_utf8(folder.run(&["import", "notes"], array).stderr).unwrap();
    assert!(
        message.starts_with("2 documents are stored") && message.contains("colour"),
        "{message}"
    );
    assert_eq!(folder.json(&["get", "notes", "7"])[0]["text"], "b");

    let foreign = r#"{"_id": "a1", "text": "c"}"#;
    assert!(
        folder
            .error(&["import", "notes"], foreign)
            .1
            .contains("--renumber")
    );
    folder.text_of(&["import", "notes", "--renumber"], foreign);
    assert_eq!(folder.json(&["get", "notes", "8"])[0]["text"], "c");
}

#[test]
fn a_killed_import_of_csv_resumes_on_a_folder_and_through_a_server() {
    const ROWS: usize = 9_000;
    let rows = (0..ROWS)
        .map(|number| format!("{number:0200};red"))
        .collect::<Vec<_>>();
    let csv = format!("text;colour\n{}\n", rows.join("\n"));
    let import = [
        "import",
        "notes",
        "--csv",
        "--delimiter",
        ";",
        "--rename",
        "colour=color",
        "--resume",
    ];
    for has_server in [false, true] {
        let folder = Folder::new();
        let _server = has_server.then(|| Server::start(&folder));
        let mut process = folder.command(&import).spawn().unwrap();
        // The pipe and the pipeline hold fewer rows than these, and the last batch waits for the end of the input.
        let mut input = process.stdin.take().unwrap();
        input.write_all(csv.as_bytes()).unwrap();
        process.kill().unwrap();
        process.wait().unwrap();
        let (status, error) = folder.error(&import[..7], &csv);
        assert!(
            status == 4 && error.contains("continue it with `--resume`"),
            "{error}"
        );
        // The server may still be storing the last batch that it received, which stops one run.
        folder.run(&import, &csv);
        folder.text_of(&import, &csv);
        let notes = folder.json(&["export", "notes"]);
        assert!(
            notes
                .iter()
                .map(|note| note["doc"]["text"].as_str().unwrap())
                .eq(rows.iter().map(|row| &row[..200]))
        );
    }
}

#[test]
fn an_import_does_not_skip_or_replace_its_own_lines() {
    let lines = "{\"text\": \"a\"}\n".repeat(1_000) + r#"{"id": 3, "text": "b"}"#;
    for existing in ["skip", "replace"] {
        let (_, message) =
            Folder::new().error(&["import", "notes", "--existing", existing], &lines);
        assert!(
            message.contains("line 1001") && message.contains("ids first"),
            "{message}"
        );
    }
}

#[test]
fn commands_that_read_create_no_storage_and_no_database() {
    let folder = Folder::new();
    let reads: [&[&str]; 5] = [
        &["list", "notes"],
        &["query", "notes/by-color"],
        &["schema"],
        &["admin", "user", "list"],
        &["backup", "path", "copy"],
    ];
    for read in reads {
        folder.fails(read, 3, "there is no storage");
    }
    for read in ["list", "verify"] {
        folder.error(&["backups", read, "missing"], "");
    }
    assert_eq!(folder.path().read_dir().unwrap().count(), 0);

    folder.text(&["create-database", "other", "private.notes"]);
    folder.text(&["add", "notes", r#"{"text": "a"}"#]);
    for read in reads {
        folder.text(read);
    }
    let names = folder
        .json(&["info"])
        .into_iter()
        .map(|database| database["name"].clone());
    assert_eq!(names.collect::<Vec<_>>(), ["other"]);
}

#[test]
fn flags_that_would_be_ignored_are_refused() {
    let folder = Folder::new();
    folder.text(&["add", "notes", r#"{"text": "a"}"#]);
    fs::write(folder.path().join("pinned.der"), "").unwrap();
    folder.fails(&["-u", "ada", "-t", "1", "info"], 2, "cannot be used with");
    folder.fails(&["-c", "pinned.der", "info"], 2, "--pinned-certificate");
    folder.fails(
        &["ws://localhost:1", "--url", "ws://localhost:2", "info"],
        2,
        "--url",
    );
    folder.fails(&["-u", "ada", "backups", "list", "series"], 2, "--username");
    folder.fails(
        &["delete-database", "notes", "-d", "other"],
        2,
        "--database",
    );
    assert_eq!(folder.json(&["list", "notes"]).len(), 1);
}

#[test]
fn notes_go_from_mongodb_through_sqlite_and_csv() {
    let folder = Folder::new();
    let note =
        r#"{"_id": {"$numberLong": "7"}, "text": {"$date": {"$numberLong": "0"}}, "color": "red"}"#;
    folder.text_of(&["import", "notes", "--mongodb"], note);
    let csv = "id,text,color\r\n7,1970-01-01T00:00:00Z,red\r\n";
    let file = folder.path().join("notes.db");
    let file = file.to_str().unwrap();
    for is_served in [false, true] {
        let copy = Folder::new();
        let _servers = is_served.then(|| [&folder, &copy].map(Server::start));
        folder.text(&["export", "--sqlite", file, "--overwrite"]);
        folder.fails(&["export", "--sqlite", file], 4, "`--overwrite`");
        copy.text(&["import", "--sqlite", file]);
        assert_eq!(copy.text(&["export", "--csv"]), csv);
        copy.fails(&["import", "--sqlite", file], 4, "table `notes`: rowid 7");
    }
}

#[test]
fn a_chosen_table_of_sqlite_takes_options() {
    let folder = Folder::new();
    let file = concat!(
        env!("CARGO_MANIFEST_DIR"),
        "/../crates/transfer/tests/fixtures/library.db"
    );
    let import = |options: &'static str| {
        ["import", "--sqlite", file]
            .into_iter()
            .chain(options.split_whitespace())
            .collect::<Vec<_>>()
    };
    folder.fails(&import(""), 1, "no table (`Books`");
    folder.fails(
        &import("--table visits=notes --ignore Books.rowid"),
        2,
        "`Books.rowid`",
    );
    folder.text(&import("--table visits=notes --rename visits.rowid=text"));
    assert_eq!(folder.json(&["get", "notes", "8"])[0]["text"], "second");
}
