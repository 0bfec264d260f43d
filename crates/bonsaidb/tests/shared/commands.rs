//! The binary `bonsaidb` beside a program that shares its folder.

use std::process::Command;

use bonsaidb::prelude::*;

use super::{Result, Task, open, task};

#[test]
fn the_binary_prints_the_same_beside_an_owner_as_alone() -> Result {
    let home = tempfile::tempdir()?;
    let run = |arguments: &str| {
        let mut command = Command::new(env!("CARGO_BIN_EXE_bonsaidb"));
        let output = command
            .current_dir(&home)
            .args(arguments.split(' '))
            .output()
            .unwrap();
        assert!(output.status.success(), "{arguments}: {output:?}");
        String::from_utf8(output.stdout).unwrap()
    };
    let owner = open(home.path().join("db.bonsaidb"))?;
    Task::push_all(
        [
            task("prune"),
            Task {
                votes: 2,
                ..task("water")
            },
        ],
        &owner,
    )?;
    run("backup add backups");
    run("info");
    let reads = ["list tasks", "list tasks --where votes>1"];
    let beside = reads.map(run);
    assert!(beside[1].contains("water") && !beside[1].contains("prune"));
    drop(owner);
    assert_eq!(beside, reads.map(run));
    assert!(run("backup list backups").contains("default"));
    Ok(())
}
