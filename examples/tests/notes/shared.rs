//! The commands of `notes` on the folder of a program that shares it.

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
