//! Tests of the pluggable index interface. They implement a minimal full-text index, and check that the engine builds,
//! maintains and verifies it.

use std::collections::BTreeSet;
use std::sync::{Arc, Mutex};

use bonsaidb_core::document::DocumentId;
use bonsaidb_core::schema::{
    Collection, CollectionName, Name, Schematic, SerializedCollection, ViewName,
};
use bonsaidb_store::{Plan, Read, Scope, Snapshot, TableId};
use serde::{Deserialize, Serialize};

use crate::changeset::{key_of, split_key};
use crate::context::Context;
use crate::documents::change_log::{self, ChangePosition};
use crate::index::{Batch, Changed, IndexPosition};
use crate::index::{Index, IndexKind, StoredIndex, TableUpdate};
use crate::statistics::{BEHIND_MAX, ViewCounters, ViewStatistics};
use crate::sync::lock;
use crate::tables::{scan, table_name};
use crate::testing::TestDatabase;
use crate::{Error, drop_indexes, is_packed_table, stored_indexes};

/// The only collection that has a word index.
#[derive(Debug, Serialize, Deserialize, Collection)]
#[collection(name = "articles")]
struct Article(String);

/// Word ‖ `00` ‖ document id -> nothing, and one row with the cursor.
const TABLE: &str = "words";
const CURSOR_KEY: &[u8] = b"cursor";

pub(super) struct Words;

struct WordIndex {
    name: ViewName,
    table: TableId,
    updating: Mutex<()>,
}

struct Progress(IndexPosition);

impl AsMut<IndexPosition> for Progress {
    fn as_mut(&mut self) -> &mut IndexPosition {
        &mut self.0
    }
}

fn put_cursor(plan: &mut Plan<'_>, table: TableId, cursor: &IndexPosition) {
    let mut row = Vec::new();
    cursor.push(&mut row);
    plan.put(table, CURSOR_KEY.to_vec(), row);
}

impl WordIndex {
    fn find(snapshot: &Snapshot) -> Option<Self> {
        Some(Self {
            name: ViewName {
                collection: Article::collection_name(),
                name: Name::new("words"),
            },
            table: snapshot.find_table(TABLE, Scope::Node)?,
            updating: Mutex::default(),
        })
    }

    fn cursor(&self, snapshot: &Snapshot) -> IndexPosition {
        let row = snapshot.get(self.table, CURSOR_KEY).unwrap().unwrap();
        let mut rest = &row[..];
        IndexPosition {
            scan_from: IndexPosition::split_scan_position(&mut rest).unwrap(),
            next_change: ChangePosition::decode(rest).unwrap(),
        }
    }

    fn postings(&self, reader: &impl Read) -> Vec<(String, DocumentId)> {
        let keys = scan(reader, self.table).unwrap().map(|row| row.unwrap().0);
        keys.filter_map(|key| {
            split_key(&key).map(|(word, id)| (word.to_owned(), id.try_into().unwrap()))
        })
        .collect()
    }

    fn apply(&self, plan: &mut Plan<'_>, batch: &Batch<Progress>) -> Result<(), Error> {
        let changed = batch
            .documents
            .iter()
            .map(Changed::id)
            .collect::<BTreeSet<_>>();
        for (word, id) in self.postings(plan) {
            if changed.contains(&id) {
                plan.delete(self.table, key_of(&word, &id));
            }
        }
        for document in &batch.documents {
            if let Changed::Present(document) = document {
                for word in Article::document_contents(document)?.0.split(' ') {
                    plan.put(self.table, key_of(word, &document.header.id), Vec::new());
                }
            }
        }
        put_cursor(plan, self.table, &batch.next.0);
        Ok(())
    }
}

impl IndexKind for Words {
    fn packs_table(&self, name: &str) -> bool {
        name == TABLE
    }

    fn follows_changes(&self, _: &Schematic, collection: &CollectionName) -> bool {
        *collection == Article::collection_name()
    }

    fn table_update(&self, schematic: Option<&Schematic>) -> TableUpdate {
        let is_wanted = schematic.is_some_and(|schema| {
            schema
                .collections()
                .any(|name| self.follows_changes(schema, name))
        });
        Box::new(move |plan, scope| {
            match plan.find_table(TABLE, scope) {
                Some(table) if !is_wanted => plan.drop_table(table)?,
                None if is_wanted && scope == Scope::Node => {
                    let table = plan.table(TABLE, scope)?;
                    put_cursor(plan, table, &IndexPosition::restart(plan.index()));
                }
                _ => {}
            }
            Ok(())
        })
    }

    fn open(&self, _: &Context, snapshot: &Snapshot) -> Result<Vec<Arc<dyn Index>>, Error> {
        Ok(Vec::from_iter(
            WordIndex::find(snapshot).map(|index| Arc::new(index) as _),
        ))
    }

    fn stored(&self, snapshot: &Snapshot) -> Result<Vec<Box<dyn StoredIndex>>, Error> {
        Ok(Vec::from_iter(
            WordIndex::find(snapshot).map(|index| Box::new(index) as _),
        ))
    }
}

impl Index for WordIndex {
    fn name(&self) -> &ViewName {
        &self.name
    }

    fn catch_up(&self, context: &Context) -> Result<(), Error> {
        let _updating = lock(&self.updating);
        let collection = context.collection(&self.name.collection)?;
        loop {
            context.check_open()?;
            let snapshot = context.store.snapshot()?;
            let batch = Batch::read(&snapshot, collection, Progress(self.cursor(&snapshot)))?;
            context.store.derive(|plan| self.apply(plan, &batch))?;
            if batch.is_last {
                return Ok(());
            }
        }
    }

    fn needs_long_build(&self, context: &Context) -> Result<bool, Error> {
        Ok(self.cursor(&context.store.snapshot()?).scan_from.is_some())
    }

    fn first_change_needed(&self, context: &Context) -> Result<Option<ChangePosition>, Error> {
        Ok(Some(self.cursor(&context.store.snapshot()?).next_change))
    }

    fn position(&self, snapshot: &Snapshot) -> Result<Option<IndexPosition>, Error> {
        Ok(Some(self.cursor(snapshot)))
    }

    fn statistics(&self, snapshot: Option<&Snapshot>) -> ViewStatistics {
        let behind = snapshot.map(|one| self.backlog(one, BEHIND_MAX).unwrap());
        ViewCounters::default().statistics(&self.name, behind)
    }

    fn repair(
        &self,
        _: &Context,
        _: &mut bonsaidb_store::DamagedPage,
    ) -> crate::Result<Vec<TableId>> {
        Ok(Vec::new())
    }

    fn follows_writes(&self) -> bool {
        false
    }

    fn follow(&self, _: &Context, _: u64) -> crate::Result<bool> {
        Ok(true)
    }

    fn wait_until_idle(&self) {
        drop(lock(&self.updating));
    }
}

impl StoredIndex for WordIndex {
    fn name(&self) -> &ViewName {
        &self.name
    }

    fn bytes(&self, snapshot: &Snapshot) -> Result<u64, Error> {
        Ok(snapshot.table_bytes(self.table)?)
    }

    fn documents_behind(&self, snapshot: &Snapshot, limit: u64) -> Result<u64, Error> {
        self.cursor(snapshot)
            .documents_behind(snapshot, &self.name.collection, true, limit)
    }

    fn verify(
        &self,
        snapshot: &Snapshot,
        _: Option<&Schematic>,
        _: &mut dyn FnMut(u64),
        problems: &mut Vec<String>,
    ) -> Result<(), Error> {
        let documents = snapshot.find_table(&table_name(&self.name.collection), Scope::Replicated);
        for (word, id) in self.postings(snapshot) {
            if snapshot.get(documents.unwrap(), &id)?.is_none() {
                problems.push(format!("`{word}` has no document"));
            }
        }
        Ok(())
    }
}

/// Waits for the builds that opening has started.
fn wait_for_builds(db: &TestDatabase) {
    let (sender, receiver) = std::sync::mpsc::channel();
    db.options
        .jobs
        .spawn_long(std::time::Instant::now(), move || sender.send(()).unwrap());
    receiver.recv().unwrap();
}

fn two_articles() -> TestDatabase {
    let db = TestDatabase::open::<Article>();
    wait_for_builds(&db);
    db.overwrite([
        (1, Article("old pine".into())),
        (2, Article("old maple".into())),
    ]);
    db
}

fn search(db: &TestDatabase, wanted: &str) -> Vec<u64> {
    let index = db.indexes.of_type::<WordIndex>().next().unwrap();
    index.catch_up(db).unwrap();
    let postings = index.postings(&db.store.snapshot().unwrap()).into_iter();
    postings
        .filter(|(word, _)| word == wanted)
        .map(|(_, id)| id.deserialize().unwrap())
        .collect()
}

#[test]
fn the_change_log_is_retained_until_the_index_has_caught_up() {
    let db = two_articles();
    let retained = || {
        db.housekeeper.trimmer.trim().unwrap();
        let log = db.collection(&Article::collection_name()).unwrap().changes;
        change_log::count(
            &db.store.snapshot().unwrap(),
            log,
            ChangePosition::default(),
        )
        .unwrap()
    };
    assert_eq!(retained(), 2);
    assert_eq!(db.index_statistics()[0].behind_documents, 2);
    assert_eq!(search(&db, "old"), [1, 2]);
    assert_eq!(retained(), 0);

    db.apply(db.deletion::<Article>(&1));
    db.overwrite([(2, Article("young pine".into()))]);
    assert!(search(&db, "old").is_empty());
    assert_eq!(search(&db, "pine"), [2]);
}

#[test]
fn a_dropped_index_is_rebuilt_in_the_background() {
    let db = two_articles();
    db.options.jobs.stop();
    db.store
        .derive(|plan| drop_indexes(plan, Scope::Node))
        .unwrap();
    assert!(
        stored_indexes(&db.store.snapshot().unwrap())
            .unwrap()
            .is_empty()
    );
    let db = db.reopen::<Article>();
    wait_for_builds(&db);
    assert_eq!(db.index_statistics()[0].behind_documents, 0);
    assert_eq!(search(&db, "maple"), [2]);
}

#[test]
fn a_successor_engine_shares_the_index() {
    let db = two_articles();
    let successor = db.successor::<Article>();
    let [old, new] =
        [&db.indexes, &successor.indexes].map(|indexes| indexes.iter().next().unwrap());
    assert!(Arc::ptr_eq(old, new));
}

#[test]
fn tools_measure_and_verify_the_index_without_the_schema() {
    let db = two_articles();
    assert_eq!(search(&db, "pine"), [1]);
    let table = db.indexes.of_type::<WordIndex>().next().unwrap().table;
    db.store
        .derive(|plan| {
            plan.put(table, key_of("oak", &[9]), Vec::new());
            Ok::<_, Error>(())
        })
        .unwrap();
    db.housekeeper.compact().unwrap();
    let (snapshot, mut problems) = (db.store.snapshot().unwrap(), Vec::new());
    let index = stored_indexes(&snapshot).unwrap().remove(0);
    index
        .verify(&snapshot, None, &mut |_| {}, &mut problems)
        .unwrap();
    assert_eq!(problems, ["`oak` has no document"]);
    assert!(index.bytes(&snapshot).unwrap() > 0);
    assert!(is_packed_table(TABLE));
}
