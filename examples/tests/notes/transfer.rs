//! The commands that import and export.

use super::*;

#[test]
fn an_import_names_the_first_bad_line_and_continues_from_there() {
    let folder = Folder::new();
    let line = |number: usize| json!({"text": number.to_string(), "color": "red"}).to_string();
    let mut lines = (1..=2_500).map(line).collect::<Vec<_>>();
    lines[1_203] = r#"{"text": "a", "color": true}"#.to_owned();
    let file = folder.path().join("notes.jsonl");
    fs::write(&file, lines.join("\n")).unwrap();
    let (status, error) = folder.error(&["import", "notes", "notes.jsonl"], "");
    assert_eq!(status, 1);
    let expected = "error: line 1204: color: invalid type: boolean `true`, expected a string\n\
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
fn an_import_reads_arrays_and_byte_order_marks_and_keeps_ids() {
    let folder = Folder::new();
    let array = "\u{feff}[\n  {\"id\": 3,\n   \"text\": \"a\"},\n  {\"id\": 7, \"text\": \"b\", \
                 \"colour\": \"red\"}\n]\n";
    let message = String::from_utf8(folder.run(&["import", "notes"], array).stderr).unwrap();
    assert!(
        message.ends_with("\"colour\"\n2 documents are stored\n"),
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
            message.contains("line 1001") && message.contains("nothing is skipped"),
            "{message}"
        );
    }
}

#[test]
fn notes_go_from_mongodb_through_sqlite_and_csv() {
    let folder = Folder::new();
    let note =
        r#"{"_id": {"$numberLong": "7"}, "text": {"$date": {"$numberLong": "0"}}, "color": "red"}"#;
    folder.text_of(&["import", "notes", "--mongodb"], note);
    let csv = "id,text,color\r\n7,1970-01-01T00:00:00.000Z,red\r\n";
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
