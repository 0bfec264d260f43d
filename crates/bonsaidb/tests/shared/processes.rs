//! Owners and guests in processes of their own, which are blocked, killed or forked.

use std::io::{Write, stdout};

use bonsaidb::core::keyvalue::KeyValue;
use bonsaidb::prelude::*;
use bonsaidb_testkit::process::{is_child, isolated};
use tempfile::tempdir;

use super::child::{Process, hold};
use super::{Result, Task, open, task};

/// Blocks on a full pipe, within a stream and a closure.
fn block_on_output() -> Result {
    let db = open("db")?;
    Task::push_all(vec![task(&"a".repeat(100_000)); 30], &db)?;
    let mut stream = Task::find(&db).stream()?;
    stream.next().unwrap()?;
    Ok(db.transact(|tx| {
        tx.get_mut::<Task>(&1)?.votes += 100;
        println!("ready");
        stdout().write_all(&vec![0; 8 << 20]).unwrap();
        Ok(())
    })?)
}

fn vote(db: &Database) -> Result<u64> {
    Ok(db.transact(|tx| {
        let task = tx.get_mut::<Task>(&1)?;
        task.votes += 1;
        Ok(task.votes)
    })?)
}

#[test]
fn an_owner_that_is_blocked_on_a_pipe_serves() -> Result {
    if is_child() {
        return block_on_output();
    }
    let home = tempdir()?;
    let (_owner, guest) = (Process::start(&home), open(home.path().join("db"))?);
    assert_eq!(vote(&guest)?, 1);
    guest.compact()?;
    guest.storage().backup(&home.path().join("backup"))?;
    Ok(())
}

#[test]
fn a_guest_that_stops_in_a_closure_and_a_stream_delays_nobody() -> Result {
    if is_child() {
        return block_on_output();
    }
    for is_killed in [false, true] {
        let home = tempdir()?;
        let (owner, guest) = (open(home.path().join("db"))?, Process::start(&home));
        guest.signal("STOP");
        let _guest = (!is_killed).then_some(guest);
        assert_eq!(vote(&owner)?, 1);
        owner.compact()?;
        drop(owner);
        assert_eq!(vote(&open(home.path().join("db"))?)?, 2);
    }
    Ok(())
}

#[test]
fn ten_processes_create_the_folder_at_once() -> Result {
    if is_child() {
        hold(())?;
        let db = open("db")?;
        task("prune").push_into(&db)?;
        return Ok(db.increment_key_by("count", 1_u64).execute().map(drop)?);
    }
    // The second is too long for the address of a socket.
    for length in [1, 120] {
        let above = tempdir()?;
        let home = above.path().join("a".repeat(length));
        std::fs::create_dir(&home)?;
        let mut all = [(); 10].map(|()| Process::start(&home));
        for one in &mut all {
            one.0.stdin = None;
        }
        assert!(all.iter_mut().all(|one| one.0.wait().unwrap().success()));
        let db = open(home.join("db"))?;
        assert_eq!(
            (Task::find(&db).count()?, db.get_key("count").into_u64()?),
            (10, Some(10))
        );
    }
    Ok(())
}

#[test]
fn a_guest_writes_from_the_destructor_of_a_thread_local() {
    struct Saver(Database);
    impl Drop for Saver {
        fn drop(&mut self) {
            save(&self.0).unwrap();
        }
    }
    fn save(db: &Database) -> Result<u64> {
        task("prune").push_into(db)?;
        Ok(Task::find(db).filter(|t| t.votes.eq(0_u64)).count()?)
    }
    thread_local!(static SAVER: std::cell::OnceCell<Saver> = const { std::cell::OnceCell::new() });

    isolated(|| {
        let folder = tempdir().unwrap();
        let both = [(); 2].map(|()| open(&folder).unwrap());
        for db in both.iter().rev().cloned() {
            let work = || SAVER.with(|saver| save(&saver.get_or_init(|| Saver(db)).0));
            std::thread::spawn(work).join().unwrap().unwrap();
        }
        assert_eq!(Task::find(&both[0]).count().unwrap(), 4);
    });
}

#[test]
#[cfg(unix)]
fn a_child_of_fork_must_open_the_folder_itself() {
    isolated(|| {
        let folder = tempdir().unwrap();
        let both = [(); 2].map(|()| open(&folder).unwrap());
        let fork::Fork::Parent(child) = fork::fork().unwrap() else {
            let refused = both.map(|db| task("no").push_into(&db).is_err());
            let has_written = open(&folder).is_ok_and(|db| task("child").push_into(&db).is_ok());
            std::process::exit(i32::from(refused != [true; 2] || !has_written));
        };
        assert_eq!(fork::waitpid(child).unwrap(), 0);
        assert_eq!(both.map(|db| Task::find(&db).count().unwrap()), [1, 1]);
    });
}
