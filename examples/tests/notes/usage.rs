//! Arguments, output, logging and the shell.

use super::*;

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
        "add notes '{WATER}'\nget notes 1\nget notes 2\nget notes '2\nnonsense\nexit\nget notes \
         1\n"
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

#[test]
fn a_script_fails_for_a_missing_quotation_mark() {
    let output = Folder::new().run(&["shell"], "add notes '{\nping\n");
    assert_eq!(output.status.code(), Some(2));
}

/// Regression: the shell passed its database to every command, so those without `--database` were refused.
#[test]
fn the_shell_runs_commands_that_take_no_database() {
    Folder::new().text_of(&["shell"], "ping\ncreate-database more private.notes\n");
}

#[test]
fn the_environment_sets_the_log_level() {
    // The server ends, since its port is taken.
    let taken = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
    let address = taken.local_addr().unwrap().to_string();
    for (levels, is_logged) in [
        ("", true),
        ("warn", false),
        ("warn,bonsaidb_server=info", true),
    ] {
        let folder = Folder::new();
        let mut serve = folder.command(&["serve", "--http", &address]);
        let output = serve.env("RUST_LOG", levels).output().unwrap();
        let log = String::from_utf8(output.stderr).unwrap();
        assert_eq!(log.contains("generated a certificate"), is_logged, "{log}");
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
        folder.error(&["backup", read, "missing"], "");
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
    folder.fails(&["-u", "ada", "backup", "list", "series"], 2, "--username");
    folder.fails(
        &["delete-database", "notes", "-d", "other"],
        2,
        "--database",
    );
    assert_eq!(folder.json(&["list", "notes"]).len(), 1);
}
