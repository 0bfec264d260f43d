//! The commands that back up, restore and delete databases, and the loss of the WAL.

use super::*;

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
fn an_incremental_backup_restores_deleted_documents() {
    let folder = Folder::new();
    folder.text(&["add", "notes", WATER]);
    assert_eq!(
        folder.text(&["backup", "add", "copies"]),
        "added backup 1\n"
    );
    folder.text(&["delete", "notes", "1"]);
    folder.text(&["backup", "add", "copies", "--keep", "5"]);
    assert_eq!(
        folder.text(&["backup", "list", "copies"]).lines().count(),
        2
    );
    let verified = folder.text(&["backup", "verify", "copies"]);
    assert_eq!(verified, "all 2 backups can be restored\n");
    let before = ["--backup", "1", "--only", "notes", "--as", "before"];
    folder.text(&[&["backup", "restore", "copies"][..], &before].concat());
    let restored = folder.text(&["get", "notes", "1", "--database", "before"]);
    assert_eq!(restored.trim_end(), WATER);
    let other = Folder::new();
    let place = folder.path().join("copies");
    other.fails(
        &["backup", "add", place.to_str().unwrap()],
        1,
        "another storage",
    );
    folder.fails(&["backup", "list", "copy"], 1, "there is no folder copy");
    folder.fails(
        &["backup", "path", "notes.bonsaidb"],
        1,
        "the folder of this storage",
    );
}

/// An existing database would limit the size of the restore.
#[test]
fn restoring_does_not_create_the_database_first() {
    let folder = Folder::new();
    folder.text(&["add", "notes", WATER]);
    folder.text(&["backup", "add", "copies"]);
    fs::create_dir(folder.path().join("new")).unwrap();
    folder.text(&["new", "backup", "list", "copies"]);
    folder.error(&["new", "restore", "path", "nowhere"], "");
    folder.error(&["new", "backup", "restore", "nowhere"], "");
    assert!(!folder.path().join("new/notes").exists());
    folder.text(&["new", "backup", "restore", "copies"]);
    folder.fails(&["new", "restore", "path", "copies"], 4, "a new folder");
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
