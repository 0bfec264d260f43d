//! Tests of view builds over existing data: progress reports, and deadlock prevention in map functions.

use std::sync::{Arc, Mutex};

use bonsaidb_core::Error;
use bonsaidb_core::connection::{Connection, LowLevelConnection};
use bonsaidb_core::document::{CollectionDocument, Emit};
use bonsaidb_core::schema::view::ViewUpdatePolicy;
use bonsaidb_core::schema::{
    Collection, CollectionMapReduce, CollectionName, DefaultSerialization,
    DefaultViewSerialization, Name, Qualified, Schematic, SerializedCollection, View,
    ViewMapResult, ViewSchema,
};
use bonsaidb_local::Database;
use bonsaidb_local::config::{Builder, IndexingProgress, StorageConfiguration};
use serde::{Deserialize, Serialize};

/// More than one batch.
const DOCUMENTS: u64 = 9_000;

/// A collection with a view of a version and policy, as successive releases of a program have it.
#[derive(Debug, Serialize, Deserialize)]
struct Numbers<const VERSION: u64, const EAGER: bool> {
    number: u64,
}

impl<const VERSION: u64, const EAGER: bool> Collection for Numbers<VERSION, EAGER> {
    type PrimaryKey = u64;

    fn collection_name() -> CollectionName {
        CollectionName::private("numbers")
    }

    fn define_views(schema: &mut Schematic) -> Result<(), Error> {
        if VERSION > 0 {
            schema.define_view(ByVersion::<VERSION, EAGER>)?;
        }
        Ok(())
    }
}

impl<const VERSION: u64, const EAGER: bool> DefaultSerialization for Numbers<VERSION, EAGER> {}

#[derive(Clone, Debug)]
struct ByVersion<const VERSION: u64, const EAGER: bool>;

impl<const VERSION: u64, const EAGER: bool> View for ByVersion<VERSION, EAGER> {
    type Collection = Numbers<VERSION, EAGER>;
    type Key = u64;
    type Value = ();

    fn name(&self) -> Name {
        Name::new("by-version")
    }
}

impl<const V: u64, const EAGER: bool> DefaultViewSerialization for ByVersion<V, EAGER> {}

impl<const VERSION: u64, const EAGER: bool> ViewSchema for ByVersion<VERSION, EAGER> {
    type MappedKey<'doc> = u64;
    type View = Self;

    fn version(&self) -> u64 {
        VERSION
    }

    fn update_policy(&self) -> ViewUpdatePolicy {
        if EAGER {
            ViewUpdatePolicy::Eager
        } else {
            ViewUpdatePolicy::Lazy
        }
    }
}

impl<const VERSION: u64, const EAGER: bool> CollectionMapReduce for ByVersion<VERSION, EAGER> {
    fn map<'doc>(
        &self,
        document: CollectionDocument<Numbers<VERSION, EAGER>>,
    ) -> ViewMapResult<'doc, Self> {
        document.header.emit_key(document.contents.number * VERSION)
    }
}

/// Opens the database with one release's schema, and records the progress reports.
fn release<const VERSION: u64, const EAGER: bool>(
    folder: &std::path::Path,
) -> (Database, Arc<Mutex<Vec<IndexingProgress>>>) {
    let reports = Arc::<Mutex<Vec<_>>>::default();
    let sink = Arc::clone(&reports);
    let configuration = StorageConfiguration::new(folder)
        .on_indexing_progress(move |progress| sink.lock().unwrap().push(progress.clone()));
    let db = Database::open::<Numbers<VERSION, EAGER>>(configuration).unwrap();
    (db, reports)
}

fn check<const VERSION: u64, const EAGER: bool>(folder: &std::path::Path) {
    let (db, reports) = release::<VERSION, EAGER>(folder);
    let view = db.view::<ByVersion<VERSION, EAGER>>();
    let mappings = view.query().unwrap();
    let keys = mappings.iter().map(|mapping| mapping.key);
    assert!(keys.eq((1..=DOCUMENTS).map(|number| number * VERSION)));
    let reports = reports.lock().unwrap();
    assert!(reports.len() > 1, "more than one batch");
    assert!(reports.is_sorted_by_key(|progress| progress.documents));
    let last = reports.last().unwrap();
    assert!(last.is_complete);
    assert_eq!(last.documents, DOCUMENTS);
    assert_eq!(last.view.to_string(), "private.numbers.by-version");
}

#[test]
fn views_are_built_from_existing_documents_and_report_progress() {
    let folder = tempfile::tempdir().unwrap();
    let (db, reports) = release::<0, false>(folder.path());
    let numbers = (1..=DOCUMENTS).map(|number| Numbers { number });
    Numbers::<0, false>::push_all(numbers, &db).unwrap();
    drop(db);
    assert!(reports.lock().unwrap().is_empty());
    check::<1, false>(folder.path()); // new
    check::<2, false>(folder.path()); // another version
    check::<2, true>(folder.path()); // another policy
    check::<3, true>(folder.path());
    drop(release::<0, false>(folder.path())); // removed
    check::<3, true>(folder.path()); // and back
    // A complete index is not rebuilt.
    let (db, reports) = release::<3, true>(folder.path());
    assert_eq!(
        db.view::<ByVersion<3, true>>().query().unwrap().len() as u64,
        DOCUMENTS
    );
    assert!(reports.lock().unwrap().is_empty());
}

/// Regression: a listener that stored a document deadlocked on the view that its own thread was building.
fn use_the_database_from_the_listener<const EAGER: bool>() {
    let folder = tempfile::tempdir().unwrap();
    let (db, _) = release::<0, EAGER>(folder.path());
    Numbers::<0, EAGER>::push_all((1..=3).map(|number| Numbers { number }), &db).unwrap();
    drop(db);

    let used = Arc::<Mutex<Option<Database>>>::default();
    let taken = Arc::clone(&used);
    let configuration = StorageConfiguration::new(folder.path()).on_indexing_progress(move |_| {
        if let Some(db) = taken.lock().unwrap().take() {
            Numbers::<1, EAGER> { number: 4 }.push_into(&db).unwrap();
            assert_eq!(db.view::<ByVersion<1, EAGER>>().query().unwrap().len(), 4);
        }
    });
    let db = Database::open::<Numbers<1, EAGER>>(configuration).unwrap();
    *used.lock().unwrap() = Some(db.clone());
    let view = || db.view::<ByVersion<1, EAGER>>();
    assert!(view().query().unwrap().len() >= 3);
    assert!(used.lock().unwrap().is_none(), "the listener was called");
    assert_eq!(view().query().unwrap().len(), 4);
}

#[test]
fn a_listener_can_use_the_database_while_a_view_is_built() {
    use_the_database_from_the_listener::<false>();
    use_the_database_from_the_listener::<true>();
}

#[derive(Debug, Serialize, Deserialize, Collection)]
#[collection(name = "reentrant", views = [Reentrant])]
struct Item;

/// A view whose map function queries the view itself.
#[derive(Clone, Debug, View, ViewSchema)]
#[view(collection = Item, key = u64)]
struct Reentrant;

static DATABASE: Mutex<Option<Database>> = Mutex::new(None);

impl CollectionMapReduce for Reentrant {
    fn map<'doc>(&self, document: CollectionDocument<Item>) -> ViewMapResult<'doc, Self> {
        let db = DATABASE.lock().unwrap().clone().unwrap();
        let others = db.view::<Self>().query()?;
        document.header.emit_key(others.len() as u64)
    }
}

#[test]
fn a_map_function_that_waits_for_its_own_view_is_an_error() {
    let folder = tempfile::tempdir().unwrap();
    let db = Database::open::<Item>(StorageConfiguration::new(folder.path())).unwrap();
    *DATABASE.lock().unwrap() = Some(db.clone());
    Item.push_into(&db).unwrap();
    let error = db.view::<Reentrant>().query().unwrap_err();
    assert!(
        error.to_string().contains("private.reentrant.Reentrant"),
        "{error}"
    );
    *DATABASE.lock().unwrap() = None;
    assert_eq!(Item::all(&db).count().unwrap(), 1);
    assert!(db.get::<Item, u64>(&1).unwrap().is_some());
}
