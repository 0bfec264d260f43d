//! Tests of how an `#[index]` follows writes: in the background, past unrelated changes, and without a reverse index.

use std::path::Path;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering::Relaxed};

use bonsaidb_core::connection::Connection;
use bonsaidb_core::document::CollectionDocument;
use bonsaidb_core::find::Findable;
use bonsaidb_core::schema::{Collection, SerializedCollection, SerializedView};
use bonsaidb_core::search::Searchable;
use bonsaidb_core::transaction::{Operation, Transaction};
use bonsaidb_local::Database;
use bonsaidb_local::config::{Builder, StorageConfiguration};
use bonsaidb_store::{DiskFolder, Options, Read, Scope, Store};
use bonsaidb_testkit::disk::Random;
use bonsaidb_testkit::seeds::with_seeds;
use serde::{Deserialize, Deserializer, Serialize};

use super::{
    Status, Ticket, TicketByProject, TicketByReference, Unindexed, behind, file_bytes, open, push,
    ticket, wait_until,
};

/// Compares both indexes with the documents, by their entries and by their counts.
fn check(db: &Database) {
    let documents = Ticket::all(db).query().unwrap();
    let keys = |key: fn(&Ticket) -> u32| {
        let keys = documents
            .iter()
            .map(|one| (key(&one.contents), one.header.id));
        let mut keys = keys.collect::<Vec<_>>();
        keys.sort_unstable();
        keys
    };
    // Revisions would hide the entries of deleted documents.
    let counts = [
        TicketByProject::entries(db).count().unwrap(),
        TicketByReference::entries(db).count().unwrap(),
    ];
    assert_eq!(counts, [documents.len() as u64; 2]);
    let entries = TicketByProject::entries(db).query().unwrap();
    assert!(
        entries
            .iter()
            .map(|one| (one.key, one.source.id))
            .eq(keys(|one| one.project))
    );
    let entries = TicketByReference::entries(db).query().unwrap();
    assert!(
        entries
            .iter()
            .map(|one| (one.key, one.source.id))
            .eq(keys(|one| one.reference))
    );
    assert_eq!(db.verify().unwrap().len(), 0);
}

#[test]
fn an_index_follows_writes_without_a_query() {
    let folder = tempfile::tempdir().unwrap();
    let db = open::<Ticket>(folder.path());
    for first in (0..12_000).step_by(1_000) {
        push(&db, first..first + 1_000);
    }
    wait_until(|| behind(&db) < 2_048);
    check(&db);
}

static DECODED: AtomicU64 = AtomicU64::new(0);

fn count_decoding<'de, D: Deserializer<'de>>(deserializer: D) -> Result<u32, D::Error> {
    DECODED.fetch_add(1, Relaxed);
    u32::deserialize(deserializer)
}

#[derive(Clone, Debug, Serialize, Deserialize, Collection)]
#[collection(name = "posts")]
#[index(author)]
#[search(title)]
struct Post {
    #[serde(deserialize_with = "count_decoding")]
    author: u32,
    title: String,
    likes: u32,
}

#[test]
fn a_change_of_another_field_costs_an_index_nothing() {
    let folder = tempfile::tempdir().unwrap();
    let db = &open::<Post>(folder.path());
    let post = |author| Post {
        author,
        title: "ferns".to_owned(),
        likes: 0,
    };
    let mut posts = Post::push_all((0..100).map(post), db).unwrap();
    let counts = || {
        let found = Post::search(db, "ferns").count().unwrap();
        (Post::by_author(db).with_key(&7).count().unwrap(), found)
    };
    assert_eq!(counts(), (1, 100));
    let decoded_after = |posts: &mut [CollectionDocument<Post>], change: fn(&mut Post)| {
        for post in posts {
            change(&mut post.contents);
            post.update(db).unwrap();
        }
        let before = DECODED.load(Relaxed);
        (counts(), DECODED.load(Relaxed) - before)
    };
    let ((_, found), unrelated) = decoded_after(&mut posts, |post| post.likes += 1_000);
    assert!(found == 100 && unrelated < 10, "{unrelated}");
    let (after, related) = decoded_after(&mut posts, |post| post.author = 7);
    assert!(after == (100, 100) && related >= 99, "{related}");
    assert_eq!(
        decoded_after(&mut posts, |post| post.title.clear()).0,
        (100, 0)
    );
}

/// Each document changes several times between two queries, and crosses the length from which it has a row in the reverse index.
#[test]
fn entries_follow_any_sequence_of_changes_across_batches() {
    with_seeds(2, |seed| {
        let (random, folder) = (&mut Random::new(seed), tempfile::tempdir().unwrap());
        let configuration = StorageConfiguration::new(folder.path()).memory_bytes(2 << 20);
        let db = &Database::open::<Ticket>(configuration).unwrap();
        push(db, 0..5_000);
        check(db);
        let mut references = 10_000..;
        for _ in 0..4 {
            for _ in 0..=random.below(4) {
                let mut transaction = Transaction::new();
                for _ in 0..[3, 500][random.below(2)] {
                    let (id, mut ticket) = (random.number() % 400, ticket(0));
                    ticket.reference = references.next().unwrap();
                    ticket.project = u32::try_from(random.below(3)).unwrap();
                    ticket.long_description = "x".repeat([1, 900, 1_100][random.below(3)]);
                    let overwrite = Operation::overwrite_serialized::<Ticket, _>(&id, &ticket);
                    transaction.push(overwrite.unwrap());
                }
                transaction.apply(db).unwrap();
                let some = || {
                    Ticket::find(db)
                        .filter(|one| one.reference.ge(10_000))
                        .limit(60)
                };
                match random.below(3) {
                    0 => some().delete(),
                    1 => some().update(|one| one.long_description.set("y".repeat(1_200))),
                    _ => some().update(|one| one.status.set(Status::Closed { at: 1 })),
                }
                .unwrap();
            }
            check(db);
        }
    });
}

/// Set for the later release of a program, which reads one document with other keys, and another not at all.
static IS_LATER_RELEASE: AtomicBool = AtomicBool::new(false);

#[derive(Clone, Debug, Serialize, Deserialize, Collection)]
#[collection(name = "parts")]
#[index(bin)]
#[index(serial, unique)]
struct Part {
    #[serde(deserialize_with = "renumber")]
    bin: u32,
    #[serde(deserialize_with = "renumber")]
    serial: u32,
}

/// The sample after opening misses these documents.
fn renumber<'de, D: Deserializer<'de>>(deserializer: D) -> Result<u32, D::Error> {
    match (
        u32::deserialize(deserializer)?,
        IS_LATER_RELEASE.load(Relaxed),
    ) {
        (number @ (501 | 503 | 8_001), true) => Ok(100_000 + number),
        (502, true) => Err(serde::de::Error::custom("a retired number")),
        (number, _) => Ok(number),
    }
}

#[test]
fn entries_go_with_a_document_whose_former_keys_cannot_be_derived() {
    let folder = tempfile::tempdir().unwrap();
    let configuration = || StorageConfiguration::new(folder.path()).memory_bytes(2 << 20);
    let db = Database::open::<Part>(configuration()).unwrap();
    Part::push_all((1..=9_000).map(|bin| Part { bin, serial: bin }), &db).unwrap();
    assert_eq!(Part::by_bin(&db).count().unwrap(), 9_000);
    db.storage().close().unwrap();
    IS_LATER_RELEASE.store(true, Relaxed);
    let db = &Database::open::<Part>(configuration()).unwrap();
    assert_eq!(Part::by_bin(db).with_key(&501).count().unwrap(), 1);
    let headers = db.collection::<Part>().all().headers().unwrap();
    for header in &headers[500..502] {
        db.collection::<Part>().delete(header).unwrap();
    }
    // Both of its revisions have the new keys in this release.
    let id = headers[502].id.deserialize::<u64>().unwrap();
    Part::get(&id, db).unwrap().unwrap().update(db).unwrap();
    assert_eq!(Part::by_bin(db).with_key(&100_503).count().unwrap(), 1);
    assert_eq!(Part::by_serial(db).with_key(&100_503).count().unwrap(), 1);
    // The last of these is in a second batch, which is not exact.
    let mut transaction = Transaction::new();
    for header in &headers[6_501..8_001] {
        transaction.push(Operation::delete(Part::collection_name(), header.clone()));
    }
    transaction.apply(db).unwrap();
    assert_eq!(Part::by_bin(db).count().unwrap(), 7_498);
    assert_eq!(Part::by_serial(db).count().unwrap(), 7_498);
    assert_eq!(db.verify().unwrap().len(), 0);
}

/// Returns the number of rows in the node-local or replicated tables whose names begin with `prefix`.
fn rows(folder: &Path, prefix: &str) -> usize {
    let options = Options::default().read_only(true);
    let store = Store::open(std::sync::Arc::new(DiskFolder::new(folder)), options).unwrap();
    let snapshot = store.database("default").unwrap().snapshot().unwrap();
    assert!(snapshot.find_table("meta", Scope::Replicated).is_some());
    let tables = snapshot
        .tables()
        .filter(|(name, _)| name.starts_with(prefix));
    let counts = tables.map(|(_, table)| snapshot.range_from(table, &[]).unwrap().count());
    counts.sum()
}

#[test]
fn only_long_documents_have_rows_in_a_reverse_index_and_compaction_keeps_no_replaced_rows() {
    let folder = tempfile::tempdir().unwrap();
    let db = open::<Ticket>(folder.path());
    push(&db, 0..100);
    let mut long = ticket(100);
    long.long_description = "x".repeat(2_000);
    long.push_into(&db).unwrap();
    check(&db);
    let deleted = Ticket::find(&db)
        .filter(|one| one.reference.lt(10))
        .delete();
    assert_eq!(deleted.unwrap(), 10);
    db.compact().unwrap();
    db.storage().close().unwrap();
    let found = ["entries/", "emitted/", "replaced/"].map(|prefix| rows(folder.path(), prefix));
    assert_eq!(found, [2 * 91, 2, 0]);
}

/// The buffer of the sort takes about 4,000 entries.
#[test]
fn a_build_that_exceeds_the_memory_sorts_in_a_file() {
    let folder = tempfile::tempdir().unwrap();
    let configuration = || StorageConfiguration::new(folder.path()).memory_bytes(2 << 20);
    let db = Database::open::<Unindexed>(configuration()).unwrap();
    let tickets = (0..15_000_u32).map(|number| Unindexed(ticket(number.wrapping_mul(0x9e37_79b9))));
    Unindexed::push_all(tickets, &db).unwrap();
    let twin = Unindexed(ticket(0x9e37_79b9)).push_into(&db).unwrap();
    db.storage().close().unwrap();
    let db = Database::open::<Ticket>(configuration()).unwrap();
    let error = TicketByReference::entries(&db).count().unwrap_err();
    assert!(
        error.is_unique_key_error::<TicketByReference, _>(&db),
        "{error}"
    );
    db.collection::<Ticket>().delete(&twin.header).unwrap();
    check(&db);
}

#[test]
fn scattered_updates_do_not_double_the_file() {
    let folder = tempfile::tempdir().unwrap();
    let db = open::<Unindexed>(folder.path());
    let document = |reference, letter: &str| {
        let mut ticket = ticket(reference);
        ticket.long_description = letter.repeat(3_800);
        Unindexed(ticket)
    };
    let mut documents = Unindexed::push_all((0..4_000).map(|one| document(one, "x")), &db).unwrap();
    db.storage().close().unwrap();
    let (before, db) = (file_bytes(folder.path()), open::<Unindexed>(folder.path()));
    let mut transaction = Transaction::new();
    for (reference, one) in (0..).zip(&mut documents) {
        one.contents = document(reference, "y");
        one.update_in_transaction(&mut transaction).unwrap();
    }
    transaction.apply(&db).unwrap();
    db.storage().close().unwrap();
    let after = file_bytes(folder.path());
    assert!(after < before + before / 6, "{before} to {after}");
}
