//! The commands of `notes` on the folder of a program that embeds the database.

use bonsaidb::prelude::*;
use serde::{Deserialize, Serialize};

use super::{BufRead, BufReader, Folder, Write};

#[derive(Debug, Default, Serialize, Deserialize, Collection)]
#[collection(name = "notes")]
struct Note {
    text: String,
    #[serde(default)]
    color: String,
}

#[test]
fn a_shell_does_not_lock_out_the_program() -> anyhow::Result<()> {
    let folder = Folder::new();
    let add = || {
        let configuration = StorageConfiguration::new(folder.path().join("notes.bonsaidb"));
        let storage = Storage::open(configuration.shared(true).with_schema::<Note>()?)?;
        anyhow::Ok(Note::default().push_into(&storage.create_database::<Note>("notes", true)?)?)
    };
    add()?;
    let mut shell = folder.command(&["shell"]).spawn()?;
    let mut output = BufReader::new(shell.stdout.take().unwrap()).lines();
    for id in [2, 4] {
        writeln!(
            shell.stdin.as_ref().unwrap(),
            r#"add notes '{{"text": "a"}}'"#
        )?;
        assert!(output.next().unwrap()?.contains(&format!(r#""id":{id}"#)));
        add()?;
    }
    assert!(shell.wait()?.success());
    Ok(())
}

#[test]
fn a_backup_creates_no_second_database() -> anyhow::Result<()> {
    let folder = Folder::new();
    let configuration = StorageConfiguration::new(folder.path().join("notes.bonsaidb"));
    Note::default().push_into(&Database::open::<Note>(configuration)?)?;
    folder.text(&["backup", "add", "copies"]);
    assert_eq!(folder.json(&["list", "notes"]).len(), 1);
    Ok(())
}

#[test]
fn commands_keep_the_history_of_the_program() -> anyhow::Result<()> {
    let folder = Folder::new();
    let configuration = StorageConfiguration::new(folder.path().join("notes.bonsaidb"));
    let db = Database::open::<Note>(configuration.keep_history(true))?;
    let note = Note::default().push_into(&db)?;
    let before_mistake = db.last_transaction_id()?.unwrap();
    note.delete(&db)?;
    drop(db);

    assert!(folder.json(&["list", "notes"]).is_empty());
    folder.text(&["add", "notes", r#"{"text": "later"}"#]);
    folder.text(&["backup", "add", "copies"]);
    let restore = format!("backup restore copies --only default --as old --until {before_mistake}");
    folder.text(&restore.split(' ').collect::<Vec<_>>());
    let restored = folder.json(&["list", "notes", "--database", "old"]);
    assert_eq!(restored.len(), 1);
    assert_eq!(restored[0]["id"], note.header.id);
    Ok(())
}
