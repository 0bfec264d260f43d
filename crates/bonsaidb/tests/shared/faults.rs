//! Writing processes that are killed and suspended.

use std::collections::BTreeSet;
use std::fs::{self, File};
use std::hash::{BuildHasher, RandomState};
use std::io::Write;
use std::path::Path;
use std::thread::sleep;
use std::time::{Duration, Instant};

use bonsaidb::prelude::*;
use bonsaidb_testkit::process::is_child;
use bonsaidb_testkit::seeds::effort;

use super::child::Process;
use super::{Result, Task, open, task};

/// Inserts tasks, and logs each that is acknowledged. Every other one is counted in a task of its writer, by a closure.
fn write_forever() -> Result {
    let (db, name) = (open("db")?, RandomState::new().hash_one(()));
    let mut log = File::create(format!("acknowledged/{name}"))?;
    let counter = task(&name.to_string()).push_into(&db)?.header.id;
    for number in 0..u64::MAX {
        let title = format!(
            "{name} {number} {}",
            ["plain", "counted"][usize::from(number % 2 == 1)]
        );
        if number % 2 == 0 {
            task(&title).push_into(&db)?;
        } else {
            db.transact(|tx| {
                tx.get_mut::<Task>(&counter)?.votes += 1;
                Ok(task(&title).push_into(tx)?)
            })?;
        }
        log.write_all(format!("{title}\n").as_bytes())?;
    }
    Ok(())
}

/// Waits until `find` has a result.
fn eventually<T>(mut find: impl FnMut() -> Option<T>) -> T {
    let begun = Instant::now();
    loop {
        if let Some(found) = find() {
            return found;
        }
        assert!(
            begun.elapsed().as_secs() < 120,
            "the writers make no progress"
        );
        sleep(Duration::from_millis(2));
    }
}

fn owner(home: &Path, writers: &mut [Process]) -> usize {
    eventually(|| {
        for writer in &mut *writers {
            assert!(writer.0.try_wait().unwrap().is_none(), "a call has failed");
        }
        let holder = fs::read_to_string(home.join("db/lock_holder")).ok()?;
        let id = holder.lines().next()?.parse::<u32>().ok()?;
        writers.iter().position(|writer| writer.0.id() == id)
    })
}

fn logs(home: &Path) -> impl Iterator<Item = fs::DirEntry> {
    fs::read_dir(home.join("acknowledged")).unwrap().flatten()
}

fn await_progress(home: &Path) {
    let bytes = || {
        logs(home)
            .map(|log| log.metadata().unwrap().len())
            .sum::<u64>()
    };
    let before = bytes();
    eventually(|| (bytes() > before).then_some(()));
}

#[test]
fn nothing_acknowledged_is_lost_or_doubled() -> Result {
    if is_child() {
        return write_forever();
    }
    let folder = tempfile::tempdir()?;
    let (home, random) = (folder.path(), |limit| {
        RandomState::new().hash_one(()) % limit
    });
    fs::create_dir(home.join("acknowledged"))?;
    let mut writers = [(); 8].map(|()| Process::spawn(home));
    for takeover in 0..effort(16, 1_000) {
        let (owner, other) = (owner(home, &mut writers), usize::try_from(random(8))?);
        // The others are killed during their recovery.
        if takeover % 4 > 0 {
            await_progress(home);
        }
        writers[other].signal("STOP");
        sleep(Duration::from_millis(random(20)));
        writers[owner] = Process::spawn(home);
        sleep(Duration::from_millis(random(10)));
        writers[other].signal("CONT");
        if random(8) == 0 {
            writers[other] = Process::spawn(home);
        }
    }
    drop(writers);
    let db = open(home.join("db"))?;
    let titles = Task::find(&db).select(|t| t.title).rows()?;
    let distinct = titles.iter().map(String::as_str).collect::<BTreeSet<_>>();
    println!("{} tasks", titles.len());
    assert_eq!(distinct.len(), titles.len(), "a write is doubled");
    for log in logs(home) {
        let log = fs::read_to_string(log.path())?;
        for title in log
            .split_inclusive('\n')
            .filter_map(|line| line.strip_suffix('\n'))
        {
            assert!(distinct.contains(title), "{title} is lost");
        }
    }
    let counted = titles.iter().filter(|title| title.ends_with("counted"));
    assert_eq!(Task::find(&db).sum(|t| t.votes)?, counted.count() as u128);
    assert!(db.verify()?.is_empty());
    Ok(())
}

#[test]
#[cfg(unix)]
fn a_suspended_owner_is_named_and_stays_the_owner() -> Result {
    use bonsaidb::core::connection::IdentityReference;
    use bonsaidb::core::find::Find;
    use bonsaidb::core::permissions::Permissions;

    use super::{fails_with, shared};

    if is_child() {
        return write_forever();
    }
    let folder = tempfile::tempdir()?;
    let home = folder.path();
    fs::create_dir(home.join("acknowledged"))?;
    let owner = Process::spawn(home);
    await_progress(home);
    let impatient = shared(home.join("db"))
        .lock_wait(Duration::ZERO)
        .authenticated_permissions(Permissions::allow_all());
    let guest = eventually(|| Database::open::<Task>(impatient.clone()).ok());
    let user = open(home.join("db"))?.storage().create_user("ada")?;
    let session = eventually(|| {
        guest
            .storage()
            .assume_identity(IdentityReference::user(user).ok()?)
            .ok()
    });
    let mut count = Task::find(&guest)
        .filter(|t| t.title.eq("none"))
        .watch_with(Find::count);
    eventually(|| count.next()?.ok());
    owner.signal("STOP");
    let name = format!("process {}", owner.0.id());
    fails_with(
        &name,
        Err::<(), _>(eventually(|| Task::get(&1, &guest).err())),
    );
    fails_with(&name, Storage::open(impatient));
    fails_with(&name, session.list_databases());
    fails_with(&name, count.next().unwrap());
    owner.signal("CONT");
    assert_eq!(
        eventually(|| count.next_timeout(Duration::from_secs(5)).ok()),
        Some(0)
    );
    eventually(|| Task::get(&1, &guest).ok());
    fails_with(&name, guest.storage().health());
    Ok(())
}
