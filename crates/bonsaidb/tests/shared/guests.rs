//! The calls of a guest whose owner exits, only reads, or is of another release.

use std::time::Duration;

use bonsaidb::core::keyvalue::KeyValue;
use bonsaidb::core::pubsub::{PubSub, Subscriber};
use bonsaidb::local::vault::LocalVaultKeyStorage;
use bonsaidb::prelude::*;
use serde::{Deserialize, Serialize};
use tempfile::tempdir;

use super::{Result, Task, fails_with, open, shared, task};

#[test]
fn closures_live_queries_and_subscribers_outlast_the_owner() -> Result {
    // The second is too long for the address of a socket.
    for length in [1, 120] {
        let above = tempdir()?;
        let folder = above.path().join("a".repeat(length));
        let (mut owner, reader, writer) = (Some(open(&folder)?), open(&folder)?, open(&folder)?);
        let subscriber = reader.create_subscriber()?;
        subscriber.subscribe_to(&"news")?;
        let mut votes = Task::find(&reader).watch_with(|q| q.sum(|t| t.votes));
        assert_eq!(votes.next().unwrap()?, 0);
        task("prune").push_into(&writer)?;
        let attempts = writer.transact(|tx| {
            tx.get_mut::<Task>(&1)?.votes += 1;
            owner = None;
            Ok(tx.attempt())
        })?;
        assert_eq!((attempts, votes.next().unwrap()?), (2, 1));
        writer.publish(&"news", &7_u8)?;
        assert_eq!(subscriber.receiver().receive()?.payload::<u8>()?, 7);
        assert_eq!(subscriber.receiver().lost(), 1);
    }
    Ok(())
}

#[test]
fn a_stream_resumes_unless_its_returned_rows_have_changed() -> Result {
    for is_changed in [false, true] {
        let folder = tempdir()?;
        let (owner, guest) = (open(&folder)?, open(&folder)?);
        Task::push_all(vec![task(&"a".repeat(10_000)); 200], &guest)?;
        let mut stream = Task::find(&guest).stream()?;
        let first = stream.next().unwrap()?;
        if is_changed {
            first.delete(&owner)?;
        }
        drop(owner);
        let rest = stream
            .map(|row| Ok(row?.header.id))
            .collect::<Result<Vec<_>>>();
        if is_changed {
            fails_with("lost its snapshot", rest);
        } else {
            assert_eq!(rest?, (2..=200).collect::<Vec<_>>());
        }
    }
    Ok(())
}

#[test]
fn ten_create_the_folder_at_once_and_no_exit_costs_a_change_of_a_key() -> Result {
    let above = tempdir()?;
    let folder = above.path().join("new");
    std::thread::scope(|scope| {
        for _ in 0..10 {
            scope.spawn(|| {
                for _ in 0..3 {
                    let db = open(&folder).unwrap();
                    for _ in 0..20 {
                        db.increment_key_by("count", 1_u64).execute().unwrap();
                    }
                }
            });
        }
    });
    assert_eq!(open(&folder)?.get_key("count").into_u64()?, Some(600));
    Ok(())
}

#[test]
fn a_reader_yields_to_a_writer() -> Result {
    let folder = tempdir()?;
    drop(open(&folder)?);
    let reader = Database::open::<Task>(shared(&folder).read_only())?;
    assert!(!folder.path().join("_control").exists());
    for count in 1..=2 {
        let writer = open(&folder)?;
        task("prune").push_into(&writer)?;
        assert_eq!(Task::find(&reader).count()?, count);
        fails_with("read-only", task("no").push_into(&reader));
        drop(writer);
        assert_eq!(Task::find(&reader).count()?, count);
    }
    Ok(())
}

#[test]
fn an_owner_that_does_not_share_is_named() -> Result {
    let folder = tempdir()?;
    let _owner = Database::open::<Task>(StorageConfiguration::new(&folder))?;
    let opened = Storage::open(shared(&folder).lock_wait(Duration::ZERO));
    fails_with(&format!("process {}", std::process::id()), opened);
    Ok(())
}

#[test]
fn a_new_constraint_needs_a_new_owner_which_serves_the_old_release() -> Result {
    #[derive(Debug, Serialize, Deserialize, Collection)]
    #[collection(name = "tasks")]
    #[index(title, unique)]
    struct Newer {
        title: String,
        votes: u64,
        color: Option<u8>,
    }

    let folder = tempdir()?;
    let older = open(&folder)?;
    fails_with(
        "lacks this program's unique index",
        Database::open::<Newer>(shared(&folder)),
    );
    drop(older);
    let (newer, older) = (Database::open::<Newer>(shared(&folder))?, open(&folder)?);
    Newer {
        title: "prune".into(),
        votes: 0,
        color: Some(3),
    }
    .push_into(&newer)?;
    task("water").overwrite_into(&1, &older)?;
    assert_eq!(Newer::get(&1, &newer)?.unwrap().contents.color, Some(3));
    Ok(())
}

#[test]
fn a_guest_needs_the_vault_key() -> Result {
    let (folder, keys) = (tempdir()?, tempdir()?);
    let with_key = shared(&folder).vault_key_storage(LocalVaultKeyStorage::new(keys.path())?);
    let _owner = Storage::open(with_key.clone())?;
    fails_with("vault key", Storage::open(shared(&folder)));
    assert_eq!(Storage::open(with_key)?.list_databases()?.len(), 1);
    Ok(())
}

#[test]
fn maintenance_is_done_by_the_owner_or_refused_by_name() -> Result {
    let (folder, backups) = (tempdir()?, tempdir()?);
    let (owner, guest) = (open(&folder)?, open(&folder)?);
    let storage = guest.storage();
    task("prune").push_into(&guest)?;
    guest.wait_for_steps()?;
    assert!(guest.verify()?.is_empty() && storage.verify()?.is_empty());
    assert_eq!(guest.schema_changes()?, owner.schema_changes()?);
    storage.backup(backups.path())?;
    fails_with("`restore` works only", storage.restore(backups.path()));
    fails_with("`statistics`", storage.statistics());
    fails_with("`health`", storage.health());
    fails_with("`change_master_key`", storage.change_master_key());
    fails_with("`change_vault_key`", storage.change_vault_key());
    fails_with("`abandon_restores`", storage.abandon_restores());
    fails_with("`unfinished_restores`", storage.unfinished_restores());
    fails_with("`unreadable_documents`", guest.unreadable_documents());
    drop(owner);
    storage.delete_database("default")?;
    storage.restore(backups.path())?;
    assert_eq!(
        Task::find(&storage.database::<Task>("default")?).count()?,
        1
    );
    Ok(())
}

#[test]
#[cfg(target_os = "linux")]
fn a_reader_that_does_not_share_is_named() -> Result {
    let folder = tempdir()?;
    drop(open(&folder)?);
    let _reader = Storage::open(StorageConfiguration::new(&folder).read_only())?;
    let opened = Storage::open(shared(&folder).lock_wait(Duration::ZERO));
    fails_with(&format!("process {}", std::process::id()), opened);
    Ok(())
}

#[test]
fn a_tool_that_has_yielded_evicts_no_other() -> Result {
    let folder = tempdir()?;
    let tool = |seconds| {
        let mut configuration = shared(&folder).lock_wait(Duration::from_secs(seconds));
        configuration.role = bonsaidb::local::internal::Role::Tool;
        Storage::open(configuration)
    };
    let (first, second) = (tool(0)?, tool(60)?);
    fails_with("is in use", first.verify());
    drop(second);
    Ok(first.verify().map(drop)?)
}

#[test]
#[cfg(target_os = "linux")] // Elsewhere, a copy may have the time of creation of its original.
fn a_guest_does_not_take_over_a_copy_of_its_folder() -> Result {
    let folder = tempdir()?;
    let (owner, guest) = (open(&folder)?, open(&folder)?);
    drop(owner);
    let [id, copy] = ["storage-id", "copy"].map(|name| folder.path().join(name));
    if id.metadata()?.created().is_ok() {
        std::thread::sleep(Duration::from_millis(20)); // a tick of the clock of files
        std::fs::copy(&id, &copy)?;
        std::fs::rename(&copy, &id)?;
        fails_with("was replaced", Task::find(&guest).count());
    }
    Ok(())
}
