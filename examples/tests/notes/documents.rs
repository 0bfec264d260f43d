//! The commands for documents and filters.

use super::*;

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
    let notes = concat!(
        r#"[{"text": "b", "color": "red"}, {"text": "盆栽\n", "color": "red"}, "#,
        r#"{"text": "a", "color": "green"}]"#
    );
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
        folder.text_of(
            &["shell"],
            "admin user create ada\nadmin group create all --allow-all\nadmin user add-group ada \
             all",
        );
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
