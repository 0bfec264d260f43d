//! Tests of the warnings about data that a backup or a restore omits.

use std::sync::{Arc, Mutex};

use bonsaidb_core::connection::StorageConnection;
use bonsaidb_core::schema::SerializedCollection;
use bonsaidb_local::{IncrementalBackups, RestoreOptions};

use super::fixtures::{Office, Tag, note, open};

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
