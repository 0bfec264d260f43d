//! Tests of the warnings about data that a backup or a restore omits.

use std::sync::{Arc, Mutex};

use bonsaidb_core::connection::StorageConnection;
use bonsaidb_core::schema::{Schema, SerializedCollection};
use bonsaidb_local::config::{Builder, StorageConfiguration};
use bonsaidb_local::{RestoreOptions, Storage};
use bonsaidb_maintenance::IncrementalBackups;

use super::fixtures::{Note, Office, Tag, note, open};

/// Collects the fields of warnings.
#[derive(Clone, Default)]
struct Warnings(Arc<Mutex<Vec<String>>>);

impl tracing::Subscriber for Warnings {
    fn enabled(&self, metadata: &tracing::Metadata<'_>) -> bool {
        *metadata.level() == tracing::Level::WARN
    }

    fn event(&self, event: &tracing::Event<'_>) {
        let mut fields = Vec::new();
        event.record(
            &mut |_: &tracing::field::Field, value: &dyn std::fmt::Debug| {
                fields.push(format!("{value:?}"));
            },
        );
        self.0.lock().unwrap().push(fields.join(" "));
    }

    fn new_span(&self, _: &tracing::span::Attributes<'_>) -> tracing::Id {
        tracing::Id::from_u64(1)
    }

    fn record(&self, _: &tracing::Id, _: &tracing::span::Record<'_>) {}

    fn record_follows_from(&self, _: &tracing::Id, _: &tracing::Id) {}

    fn enter(&self, _: &tracing::Id) {}

    fn exit(&self, _: &tracing::Id) {}
}

/// Counts this thread's warnings that contain all these words.
fn count_warnings(words: &[&str], work: impl FnOnce()) -> usize {
    // With one subscriber alone, a thread without any can turn a warning off for all.
    let _second = tracing::Dispatch::new(Warnings::default());
    let warnings = Warnings::default();
    tracing::subscriber::with_default(warnings.clone(), work);
    let warnings = warnings.0.lock().unwrap();
    let has_words = |warning: &&String| words.iter().all(|word| warning.contains(word));
    warnings.iter().filter(has_words).count()
}

/// Regression: backups and restores skipped its documents silently.
#[test]
fn a_collection_missing_from_the_schema_is_backed_up_and_its_omission_is_logged() {
    #[derive(Debug, Schema)]
    #[schema(name = "office", collections = [Note])]
    struct WithoutTags;

    let folder = tempfile::tempdir().unwrap();
    let path = |name: &str| folder.path().join(name);
    let without_tags = |name: &str| {
        let configuration = StorageConfiguration::new(path(name)).with_schema::<WithoutTags>();
        Storage::open(configuration.unwrap()).unwrap()
    };
    let storage = open(&path("storage"));
    let db = storage.create_database::<Office>("work", false).unwrap();
    for id in ["a", "b"] {
        Tag(1).insert_into(&id.to_owned(), &db).unwrap();
    }
    IncrementalBackups::new(&storage, path("whole"))
        .add()
        .unwrap();
    storage.close().unwrap();

    let repository = IncrementalBackups::new(&without_tags("restored"), path("whole"));
    let restore = || repository.restore().unwrap();
    assert_eq!(
        count_warnings(&["not restored", "work", "tags"], restore),
        1
    );

    let downgraded = without_tags("storage");
    for _ in 0..2 {
        IncrementalBackups::new(&downgraded, path("later"))
            .add()
            .unwrap();
        downgraded.backup(&path("full")).unwrap();
    }
    let staged = path("full/private.office/work/_next-private.tags");
    assert_eq!(staged.read_dir().unwrap().count(), 0);
    let restore = || without_tags("part").restore(&path("full")).unwrap();
    assert_eq!(
        count_warnings(&["not restored", "work", "tags"], restore),
        1
    );
    let [one, other] = ["one", "other"].map(|name| open(&path(name)));
    one.restore(&path("full")).unwrap();
    IncrementalBackups::new(&other, path("later"))
        .restore()
        .unwrap();
    for storage in [one, other] {
        let db = storage.database::<Office>("work").unwrap();
        assert_eq!(Tag::all(&db).count().unwrap(), 2);
        assert_eq!(Tag::get("b", &db).unwrap().unwrap().contents.0, 1);
    }
}

/// Regression: the other shards stayed empty without a warning.
#[test]
fn restoring_one_shard_logs_a_warning() {
    let folder = tempfile::tempdir().unwrap();
    let path = |name: &str| folder.path().join(name);
    let storage = open(&path("storage"));
    storage
        .create_sharded_database::<Tag>("tags", 2, false)
        .unwrap();
    let backup = IncrementalBackups::new(&storage, path("backups"))
        .add()
        .unwrap();
    let repository = IncrementalBackups::new(&open(&path("restored")), path("backups"));
    let options = RestoreOptions::default().only("tags_1of2");
    let restore = || repository.restore_backup(backup.number, &options).unwrap();
    assert_eq!(count_warnings(&["other shards", "tags"], restore), 1);
}

/// Regression: the newest backup was chosen silently, even from a lagging node.
#[test]
fn a_later_transaction_in_an_older_backup_logs_a_warning() {
    let folder = tempfile::tempdir().unwrap();
    let restored = open(&folder.path().join("restored"));
    // Ids grow with the time at which a database is created.
    let [behind, ahead] = ["behind", "ahead"].map(|name| {
        let storage = open(&folder.path().join(name));
        note("text")
            .push_into(&storage.create_database::<Office>("work", false).unwrap())
            .unwrap();
        (name, storage)
    });
    let [ahead, behind] = [ahead, behind].map(|(name, storage)| {
        let backups = folder.path().join(format!("{name}-backups"));
        IncrementalBackups::new(&storage, backups.clone())
            .add()
            .unwrap();
        IncrementalBackups::new(&restored, backups)
    });
    let options = RestoreOptions::default().only("work");
    let restore = || behind.restore_together(&[ahead], &options).unwrap();
    assert_eq!(count_warnings(&["later transaction", "work"], restore), 1);
}
