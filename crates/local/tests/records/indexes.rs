//! Tests of `#[index]` indexes: entries without stored revisions, counts, and background builds.

use std::sync::Arc;

use bonsaidb_core::Error;
use bonsaidb_core::connection::{AccessPolicy, Connection};
use bonsaidb_core::schema::{Collection, SerializedCollection, SerializedView, View};
use bonsaidb_core::transaction::Transaction;
use bonsaidb_local::config::{Builder, StorageConfiguration};
use bonsaidb_local::internal::Databases;
use bonsaidb_local::{Database, Storage};
use bonsaidb_testkit::disk::{FaultyFolder, Random};
use bonsaidb_testkit::seeds::with_seeds;
use serde::{Deserialize, Serialize};

use super::{
    Ticket, TicketByProject, TicketByReference, Unindexed, open, push, ticket, wait_until,
};

fn check(db: &Database, random: &mut Random) {
    let documents = Ticket::all(db).query().unwrap();
    let mut expected: Vec<_> = documents
        .iter()
        .map(|one| (one.contents.project, one.header))
        .collect();
    expected.sort_by_key(|(project, _)| *project);
    for _ in 0..10 {
        let first = u32::try_from(random.below(100)).unwrap();
        let projects = first..first + 1 + u32::try_from(random.below(100)).unwrap();
        let count = expected
            .iter()
            .filter(|(project, _)| projects.contains(project))
            .count();
        assert_eq!(
            TicketByProject::entries(db)
                .with_key_range(projects)
                .count()
                .unwrap(),
            count as u64
        );
    }
    let entries = TicketByProject::entries(db).query().unwrap();
    assert!(
        entries
            .iter()
            .map(|entry| (entry.key, entry.source))
            .eq(expected)
    );
    let entries = TicketByReference::entries(db).query().unwrap();
    assert!(
        entries
            .iter()
            .map(|entry| entry.source)
            .eq(documents.iter().map(|one| one.header))
    );
    assert_eq!(
        TicketByReference::entries(db).count().unwrap(),
        documents.len() as u64
    );
}

#[test]
fn entries_revisions_and_counts_follow_any_changes_and_power_losses() {
    with_seeds(2, |seed| {
        let (random, folder) = (&mut Random::new(seed), tempfile::tempdir().unwrap());
        let open = |disk: &FaultyFolder| {
            let configuration = StorageConfiguration::new(folder.path()).memory_bytes(2 << 20);
            Database::open::<Ticket>(configuration.on_folder(Arc::new(disk.clone()))).unwrap()
        };
        let mut disk = FaultyFolder::new(seed);
        let mut db = open(&disk);
        for round in 0..12 {
            push(
                &db,
                round * 2_000..round * 2_000 + [1, 40, 1_500][random.below(3)],
            );
            let (mut transaction, percent) = (Transaction::new(), [1, 10, 90][random.below(3)]);
            for mut document in Ticket::all(&db).query().unwrap() {
                match random.chance(percent).then(|| random.below(3)) {
                    None => continue,
                    Some(0) => {
                        document.delete_in_transaction(&mut transaction).unwrap();
                        continue;
                    }
                    Some(1) => document.contents.long_description.push('!'),
                    Some(_) => document.contents.project = round,
                }
                document.update_in_transaction(&mut transaction).unwrap();
            }
            transaction.apply(&db).unwrap();
            if random.chance(30) {
                let acknowledged = super::tickets(&db);
                disk.power_off();
                drop(db);
                disk = disk.restart(seed);
                db = open(&disk);
                assert_eq!(super::tickets(&db), acknowledged);
            }
            if random.chance(70) {
                check(&db, random);
            }
        }
        assert_eq!(db.verify().unwrap().len(), 0);
    });
}

#[test]
fn a_new_index_is_built_without_a_query_and_is_small() {
    let folder = tempfile::tempdir().unwrap();
    let db = open::<Unindexed>(folder.path());
    Unindexed::push_all((0..5_000).map(ticket).map(Unindexed), &db).unwrap();
    db.storage().close().unwrap();
    let db = open::<Ticket>(folder.path());
    let views = [TicketByProject.view_name(), TicketByReference.view_name()];
    for view in &views {
        wait_until(|| {
            bonsaidb_maintenance::inspect::Inspection::new(&db.storage(), "default")
                .unwrap()
                .documents_behind(view)
                .unwrap()
                == Some(0)
        });
    }
    check(&db, &mut Random::new(0));
    db.storage().close().unwrap();
    let inspection = bonsaidb_maintenance::inspect::Inspection::new(
        &open::<Ticket>(folder.path()).storage(),
        "default",
    )
    .unwrap();
    for view in &views {
        let bytes = inspection.index_bytes(view).unwrap() / 5_000;
        assert!(
            (3..20).contains(&bytes),
            "{view}: {bytes} bytes for each entry"
        );
    }
}

#[derive(Clone, Debug, Serialize, Deserialize, Collection)]
#[collection(name = "tickets", previous = [Ticket])]
#[index(project)]
#[index(reference, unique)]
struct Second {
    project: u32,
    reference: u32,
}

impl From<Ticket> for Second {
    fn from(old: Ticket) -> Self {
        // Each reference is one that another document had.
        Self {
            project: old.project.max(9),
            reference: old.reference + 1,
        }
    }
}

#[test]
fn a_new_document_version_moves_the_entries_that_change() {
    for count in [100, 3_000] {
        let folder = tempfile::tempdir().unwrap();
        let db = open::<Ticket>(folder.path());
        push(&db, 0..count);
        check(&db, &mut Random::new(0));
        db.storage().close().unwrap();
        let db = open::<Second>(folder.path());
        assert_eq!(
            SecondByProject::entries(&db)
                .with_key_range(..9)
                .count()
                .unwrap(),
            0
        );
        assert_eq!(
            SecondByProject::entries(&db).with_key(&9).count().unwrap(),
            u64::from(count / 10)
        );
        let entries = SecondByReference::entries(&db).query().unwrap();
        assert!(entries.iter().map(|entry| entry.key).eq(1..=count));
        assert_eq!(db.verify().unwrap().len(), 0);
    }
}

#[test]
fn a_write_that_relies_on_a_stale_entry_conflicts() {
    let folder = tempfile::tempdir().unwrap();
    let db = open::<Ticket>(folder.path());
    let mut documents = Ticket::push_all([ticket(1), ticket(101)], &db).unwrap();
    assert_eq!(TicketByProject::entries(&db).count().unwrap(), 2);
    documents[0].contents.project = 2;
    documents[0].update(&db).unwrap();
    db.storage().close().unwrap();
    let db = open::<Ticket>(folder.path());
    let stale = TicketByProject::entries(&db)
        .with_key(&1)
        .with_access_policy(AccessPolicy::NoUpdate)
        .query()
        .unwrap();
    let delete = |place: usize| db.collection::<Ticket>().delete(&stale[place].source);
    assert!(matches!(delete(0), Err(Error::DocumentConflict(..))));
    delete(1).unwrap();
}

#[test]
fn a_page_has_the_newest_state_of_cached_documents() {
    let folder = tempfile::tempdir().unwrap();
    push(&open::<Ticket>(folder.path()), 0..4_000);
    let db = open::<Ticket>(folder.path());
    let page = || {
        TicketByProject::entries(&db)
            .with_key(&7)
            .documents()
            .unwrap()
    };
    let mut expected = page();
    assert!(
        expected
            .iter()
            .map(|one| one.contents.reference)
            .eq((7..4_000).step_by(100))
    );
    assert_eq!(page(), expected);
    for place in [3, 35] {
        expected[place].contents.long_description.push('!');
        expected[place].update(&db).unwrap();
    }
    expected.remove(9).delete(&db).unwrap();
    assert_eq!(page(), expected);
}

/// Regression: the query returned documents under keys that they no longer had.
#[cfg(feature = "async")]
#[tokio::test]
async fn a_tool_without_types_gets_no_documents_from_an_index_that_is_far_behind() {
    use bonsaidb_core::connection::{LowLevelConnection, Sort};

    // An index does not follow writes while the disk is nearly full.
    let disk = FaultyFolder::new(0);
    disk.set_faults(bonsaidb_testkit::disk::Faults {
        capacity_bytes: Some(15 << 20),
        ..bonsaidb_testkit::disk::Faults::default()
    });
    let configuration =
        || StorageConfiguration::new("far-behind").on_folder(Arc::new(disk.clone()));
    let db = Database::open::<Ticket>(configuration()).unwrap();
    let mut moved = ticket(1).push_into(&db).unwrap();
    assert_eq!(TicketByProject::entries(&db).count().unwrap(), 1);
    drop(db);
    let db = Database::open::<Ticket>(configuration()).unwrap();
    moved.contents.project = 2;
    let mut transaction = Transaction::new();
    moved.update_in_transaction(&mut transaction).unwrap();
    for reference in 2..17_000 {
        ticket(reference)
            .push_in_transaction(&mut transaction)
            .unwrap();
    }
    transaction.apply(&db).unwrap();
    db.compact().unwrap();
    drop(db);
    let storage = Storage::open(configuration().read_only()).unwrap();
    let db = storage
        .to_async()
        .database_by_name("default")
        .await
        .unwrap()
        .to_blocking();
    let found = db.query_by_name_with_docs(
        &TicketByProject.view_name(),
        None,
        Sort::Ascending,
        None,
        AccessPolicy::NoUpdate,
    );
    let error = found.unwrap_err().to_string();
    assert!(error.contains("`reindex`"), "{error}");
}

#[test]
fn a_server_builds_indexes_before_the_first_request() {
    let folder = tempfile::tempdir().unwrap();
    Unindexed::push_all(
        (0..2_000).map(ticket).map(Unindexed),
        &open::<Unindexed>(folder.path()),
    )
    .unwrap();
    let (sender, progress) = std::sync::mpsc::channel();
    let configuration =
        StorageConfiguration::new(folder.path()).on_indexing_progress(move |progress| {
            let _ = sender.send(progress.is_complete);
        });
    let storage = Storage::open(configuration.with_schema::<Ticket>().unwrap()).unwrap();
    Databases(&storage).open_all(|| false);
    wait_until(|| progress.try_recv() == Ok(true));
}
