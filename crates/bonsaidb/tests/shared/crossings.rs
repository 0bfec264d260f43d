//! Other features, used by a guest and across a takeover.

use std::time::{Duration, SystemTime};

use bonsaidb::access::{self, Audience};
use bonsaidb::core::admin::PermissionGroup;
use bonsaidb::core::connection::IdentityReference;
use bonsaidb::core::document::{Emit, KeyId};
use bonsaidb::core::find::Find;
use bonsaidb::core::keyvalue::KeyValue;
use bonsaidb::core::permissions::Statement;
use bonsaidb::core::permissions::bonsai::{BonsaiAction, DatabaseAction, ViewAction};
use bonsaidb::core::pubsub::{PubSub, Subscriber};
use bonsaidb::core::schema::{CollectionMapReduce, View, ViewMapResult, ViewSchema};
use bonsaidb::files::{BonsaiFiles, FileConfig, FilesSchema};
use bonsaidb::local::RestoreOptions;
use bonsaidb::prelude::*;
use bonsaidb::server::{Server, ServerConfiguration};
use serde::{Deserialize, Serialize};
use tempfile::tempdir;

use super::{Result, Task, fails_with, open, shared, task};

const TIMEOUT: Duration = Duration::from_secs(20);

/// Returns an owner and two guests.
fn three<S: Schema>(configuration: &StorageConfiguration) -> [Database; 3] {
    [(); 3].map(|()| Database::open::<S>(configuration.clone()).unwrap())
}

#[test]
fn a_closure_that_begins_after_the_owners_exit_keeps_its_snapshot() -> Result {
    let folder = tempdir()?;
    let (owner, guest) = (open(&folder)?, open(&folder)?);
    Task::push_all([task("prune"), task("water")], &guest)?;
    drop(owner);
    let both = guest.transact_read_only(|tx| Ok([Task::get(&1, tx)?, Task::get(&2, tx)?]))?;
    assert!(both.iter().all(Option::is_some));
    Ok(())
}

#[test]
fn an_id_that_a_former_owner_has_reserved_overwrites_nothing() -> Result {
    let folder = tempdir()?;
    let [owner, guest, other] = three::<Task>(&shared(&folder));
    let mut owner = Some(owner);
    guest.transact(|tx| {
        task("prune").push_into(tx)?;
        if owner.take().is_some() {
            task("water").push_into(&other)?;
        }
        Ok(())
    })?;
    assert_eq!(Task::find(&guest).count()?, 2);
    Ok(())
}

#[test]
fn keys_rotate_under_guests() -> Result {
    let folder = tempdir()?;
    let [owner, next, guest] =
        three::<Task>(&shared(&folder).default_encryption_key(KeyId::Master));
    for owner in [owner, next] {
        owner.storage().change_master_key()?;
        owner.storage().change_vault_key()?;
        task("prune").push_into(&guest)?;
    }
    assert_eq!(Task::find(&guest).count()?, 2);
    Ok(())
}

#[test]
fn shards_outlast_their_owners() -> Result {
    let folder = tempdir()?;
    let [owner, next, guest] = three::<Task>(&shared(&folder));
    let db = guest
        .storage()
        .create_sharded_database::<Task>("many", 3, false)?;
    let mut count = Task::find(&db).watch_with(Find::count);
    for _ in 0..30 {
        task(&"a".repeat(100_000)).push_into(&db)?;
    }
    assert_eq!(count.next_timeout(TIMEOUT)?, Some(30));
    let mut stream = Task::find(&db).stream()?;
    stream.next().unwrap()?;
    drop(owner);
    next.storage().health()?;
    assert_eq!(
        stream.collect::<std::result::Result<Vec<_>, _>>()?.len(),
        29
    );
    task("prune").push_into(&db)?;
    assert_eq!(count.next_timeout(TIMEOUT)?, Some(31));
    assert!(db.verify()?.is_empty());
    Ok(())
}

#[test]
fn access_rules_hold_with_each_owner() -> Result {
    #[derive(Debug, Serialize, Deserialize, Collection)]
    #[collection(name = "notes")]
    #[access(scope = user, read = owner, write = owner)]
    struct Note {
        user: u64,
    }

    let folder = tempdir()?;
    let permissions = access::statements(&Note::schematic()?, "default", Audience::Users);
    let [owner, next, guest] =
        three::<Note>(&shared(&folder).authenticated_permissions(permissions));
    let storage = guest.storage();
    let (ada, ben) = (storage.create_user("ada")?, storage.create_user("ben")?);
    let as_ada = storage
        .assume_identity(IdentityReference::user(ada)?)?
        .database::<Note>("default")?;
    for (owner, count) in [owner, next, guest].into_iter().zip(1..) {
        Note { user: ben }.push_into(&owner)?;
        as_ada.transact(|tx| Ok(Note { user: ada }.push_into(tx)?))?;
        assert!(Note { user: ben }.push_into(&as_ada).is_err());
        assert!(as_ada.verify().is_err());
        assert_eq!(Note::find(&as_ada).count()?, count);
    }
    storage.delete_user(ada)?;
    assert!(Note::find(&as_ada).count().is_err());
    Ok(())
}

#[test]
fn the_stream_of_an_operator_ends_with_the_demotion() -> Result {
    #[derive(Debug, Serialize, Deserialize, Collection)]
    #[collection(name = "notes")]
    #[access(scope = user, read = owner, write = owner)]
    struct Note {
        user: u64,
        text: String,
    }

    let folder = tempdir()?;
    let permissions = access::statements(&Note::schematic()?, "default", Audience::Users);
    let [owner, guest, _other] =
        three::<Note>(&shared(&folder).authenticated_permissions(permissions));
    for _ in 0..30 {
        let text = "a".repeat(100_000);
        Note { user: 999, text }.push_into(&owner)?;
    }
    let storage = guest.storage();
    let everything = Statement::for_any().allowing_all();
    let group = PermissionGroup::named("support").with_group_ids([everything]);
    let group = group.push_into(&storage.admin())?.header.id;
    let sam = storage.create_user("sam")?;
    storage.add_permission_group_to_user(sam, group)?;
    let as_sam = storage
        .assume_identity(IdentityReference::user(sam)?)?
        .database::<Note>("default")?;
    let mut stream = Note::find(&as_sam).stream()?;
    stream.next().unwrap()?;
    storage.remove_permission_group_from_user(sam, group)?;
    let rest = stream.collect::<std::result::Result<Vec<_>, _>>();
    fails_with("Bypass", rest.as_ref().map(Vec::len));
    Ok(())
}

#[test]
fn a_view_stream_ends_with_the_permission_to_get_its_documents() -> Result {
    #[derive(Clone, Debug, Serialize, Deserialize, Collection)]
    #[collection(name = "notes", views = [ById])]
    struct Note {
        text: String,
    }

    #[derive(Clone, Debug, View, ViewSchema)]
    #[view(collection = Note, key = u64, name = "by-id")]
    struct ById;

    impl CollectionMapReduce for ById {
        fn map<'doc>(&self, note: CollectionDocument<Note>) -> ViewMapResult<'doc, Self> {
            note.header.emit_key(note.header.id)
        }
    }

    let folder = tempdir()?;
    let query = BonsaiAction::Database(DatabaseAction::View(ViewAction::Query));
    let permissions = vec![Statement::for_any().allowing(&query)];
    let [owner, guest, _other] =
        three::<Note>(&shared(&folder).authenticated_permissions(permissions));
    for _ in 0..30 {
        let text = "a".repeat(100_000);
        Note { text }.push_into(&owner)?;
    }
    let storage = guest.storage();
    let everything = Statement::for_any().allowing_all();
    let group = PermissionGroup::named("support").with_group_ids([everything]);
    let group = group.push_into(&storage.admin())?.header.id;
    let sam = storage.create_user("sam")?;
    storage.add_permission_group_to_user(sam, group)?;
    let as_sam = storage
        .assume_identity(IdentityReference::user(sam)?)?
        .database::<Note>("default")?;
    let mut stream = as_sam.view::<ById>().stream_with_docs()?;
    let _first = stream.next().unwrap()?;
    storage.remove_permission_group_from_user(sam, group)?;
    let rest = stream.collect::<std::result::Result<Vec<_>, _>>();
    fails_with("Get", rest.as_ref().map(Vec::len));
    Ok(())
}

#[test]
fn references_expiry_search_and_files_outlast_the_owner() -> Result {
    #[derive(Debug, Serialize, Deserialize, Collection)]
    #[collection(name = "notes")]
    #[search(text)]
    struct Note {
        #[references(on_delete = cascade)]
        task: Ref<Task>,
        text: String,
        #[expires]
        until: Option<SystemTime>,
    }
    #[derive(Schema)]
    #[schema(name = "all", collections = [Task, Note], include = [FilesSchema])]
    struct All;

    let folder = tempdir()?;
    let [owner, next, guest] = three::<All>(&shared(&folder));
    let note = |task, until| {
        Note {
            task: Ref::new(task),
            text: "tree".into(),
            until,
        }
        .push_into(&guest)
        .map_err(|refused| refused.error)
    };
    let (target, bytes) = (task("prune").push_into(&guest)?, vec![7; 2 << 20]);
    let file = BonsaiFiles::build("/a").contents(&bytes).create(&guest)?;
    let contents = file.contents()?;
    note(1, None)?;
    note(1, Some(SystemTime::now() + Duration::from_millis(500)))?;
    let mut count = Note::find(&guest).watch_with(Find::count);
    drop(owner);
    next.storage().health()?;
    while count.next_timeout(TIMEOUT)?.unwrap() != 1 {}
    assert_eq!(Note::search(&guest, "tree").hits()?.len(), 1);
    assert!(contents.into_vec()? == bytes && note(9, None).is_err());
    target.delete(&guest)?;
    assert_eq!(count.next_timeout(TIMEOUT)?, Some(0));
    Ok(())
}

#[test]
fn a_server_has_guests_and_is_none() -> Result {
    let (folder, runtime) = (tempdir()?, tokio::runtime::Runtime::new()?);
    let mut configuration = ServerConfiguration::new(&folder).with_schema::<Task>()?;
    (
        configuration.storage.shared,
        configuration.storage.lock_wait,
    ) = (true, Duration::ZERO);
    let mut second = ServerConfiguration::new(&folder);
    second.storage = configuration.storage.clone();
    let server = runtime.block_on(Server::open(configuration))?;
    let guest = open(&folder)?;
    task("prune").push_into(&guest)?;
    runtime.block_on(server.shutdown(None))?;
    drop(server);
    assert_eq!(Task::find(&guest).count()?, 1);
    fails_with("process", runtime.block_on(Server::open(second)));
    Ok(())
}

#[test]
fn a_handle_does_not_reach_a_later_database_of_its_name() -> Result {
    let folder = tempdir()?;
    let (owner, guest) = (open(&folder)?, open(&folder)?);
    task("prune").push_into(&guest)?;
    owner.storage().delete_database("default")?;
    owner.storage().create_database::<Task>("default", false)?;
    for db in [&owner, &guest] {
        fails_with("there is no database", task("water").push_into(db));
    }
    Ok(())
}

#[test]
fn a_subscriber_ends_with_its_database() -> Result {
    let folder = tempdir()?;
    let (owner, guest) = (open(&folder)?, open(&folder)?);
    let subscribers = [owner.create_subscriber()?, guest.create_subscriber()?];
    owner.storage().delete_database("default")?;
    let ended = subscribers.map(|subscriber| {
        let (sender, ended) = std::sync::mpsc::channel();
        std::thread::spawn(move || sender.send(subscriber.receiver().receive().is_err()));
        ended.recv_timeout(TIMEOUT / 4)
    });
    assert_eq!(ended, [Ok(true); 2]);
    Ok(())
}

#[test]
fn a_handle_and_its_live_query_follow_a_restore() -> Result {
    let (folder, backup) = (tempdir()?, tempdir()?);
    let [owner, guest, idle] = three::<Task>(&shared(&folder));
    guest.storage().backup(backup.path())?;
    task("prune").push_into(&guest)?;
    let mut count = Task::find(&guest).watch_with(Find::count);
    assert_eq!(count.next_timeout(TIMEOUT)?, Some(1));
    owner.storage().restore_with(
        backup.path(),
        &RestoreOptions::default().only("default").replace(),
    )?;
    assert_eq!(count.next_timeout(TIMEOUT)?, Some(0));
    task("water").push_into(&guest)?;
    assert_eq!(count.next_timeout(TIMEOUT)?, Some(1));
    drop(owner);
    assert_eq!(Task::find(&idle).count()?, 1);
    Ok(())
}

#[test]
fn a_reader_gets_the_message_of_a_brief_writer() -> Result {
    let folder = tempdir()?;
    drop(open(&folder)?);
    let reader = Database::open::<Task>(shared(&folder).read_only())?;
    let subscriber = reader.create_subscriber()?;
    subscriber.subscribe_to(&"news")?;
    // The writer waits only briefly for the reader, which may be too short on a busy machine.
    let message = (0..5).find_map(|_| {
        open(&folder).unwrap().publish(&"news", &7_u8).unwrap();
        subscriber.subscribe_to(&"other").unwrap(); // It fetches the messages.
        subscriber.receiver().try_receive().ok()
    });
    assert_eq!(message.unwrap().payload::<u8>()?, 7);
    Ok(())
}

#[test]
fn each_call_of_a_closed_guest_fails() -> Result {
    for has_taken_over in [false, true] {
        let folder = tempdir()?;
        let (owner, db) = (open(&folder)?, open(&folder)?);
        let _owner = (!has_taken_over).then_some(owner);
        task("prune").push_into(&db)?;
        db.storage().close()?;
        fails_with("closed", task("water").push_into(&db));
        fails_with("closed", Task::get(&1, &db));
        fails_with("closed", db.set_key("a", &1).execute());
        fails_with("closed", db.create_subscriber());
        fails_with("closed", db.verify());
        fails_with("closed", db.storage().statistics());
        assert!(format!("{db:?} {:?}", db.storage()).contains("default"));
        db.storage().close()?;
        assert_eq!(Task::find(&open(&folder)?).count()?, 1);
    }
    Ok(())
}

#[test]
fn a_guest_has_more_live_queries_than_the_owner_has_connections() -> Result {
    let folder = tempdir()?;
    let (_owner, guest) = (open(&folder)?, open(&folder)?);
    let mut counts = Vec::new();
    counts.resize_with(530, || Task::find(&guest).watch_with(Find::count));
    for count in &mut counts {
        assert_eq!(count.next_timeout(TIMEOUT)?, Some(0));
    }
    std::thread::scope(|scope| {
        for mut count in counts {
            scope.spawn(move || assert_eq!(count.next_timeout(6 * TIMEOUT).unwrap(), Some(1)));
        }
        std::thread::sleep(Duration::from_secs(1)); // All are waiting then.
        Ok(task("prune").push_into(&open(&folder)?).map(drop)?)
    })
}

#[test]
#[cfg(target_os = "linux")]
fn an_owner_writes_no_backup_where_its_guest_could_not() -> Result {
    use super::child::{Process, hold};

    if bonsaidb_testkit::process::is_child() {
        return hold(open("db")?);
    }
    let (home, elsewhere) = (tempdir()?, tempdir()?);
    let (_owner, guest) = (Process::start(&home), open(home.path().join("db"))?);
    // Each process finds something else at this path.
    let folder = std::fs::File::open(&elsewhere)?;
    let path = format!(
        "/proc/self/fd/{}/backup",
        std::os::fd::AsRawFd::as_raw_fd(&folder)
    );
    fails_with(
        "both processes see",
        guest.storage().backup(std::path::Path::new(&path)),
    );
    Ok(())
}
