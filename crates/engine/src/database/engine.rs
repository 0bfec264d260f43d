//! The state that all handles of a database share: its tables and views.

use std::collections::BTreeMap;
use std::fmt::{self, Debug};
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex, TryLockError, Weak};

use bonsaidb_core as core;
use bonsaidb_core::schema::{CollectionName, Schematic, ViewName};
use bonsaidb_store::{self as store, Scope, TableId};

use super::housekeeping::Tidying;
use crate::Error;
use crate::compression::Compression;
use crate::database::replica::Observed;
use crate::database::schema;
use crate::database::unrepaired;
use crate::description;
use crate::documents::once::OUTCOMES_TABLE;
use crate::documents::{self, ABSENT, Collection, META_TABLE};
use crate::encryption;
use crate::ids::IdPartition;
use crate::jobs::Jobs;
use crate::keyvalue::KeyValuePersistence;
use crate::keyvalue::{EXPIRATIONS_TABLE, KEYS_TABLE, KeyValueStore};
use crate::progress::{
    CompactionProgress, IndexingProgress, ProgressListener, VerificationProgress,
};
use crate::sync::lock;
use crate::transactions::epoch;
use crate::transactions::follow::Commits;
use crate::transactions::kept::Retention;
use crate::transactions::{TRANSACTIONS_TABLE, history};
use crate::views::{self, LAZY_VIEWS_TABLE, STRICT_VIEWS_TABLE, ViewIndex, ViewTables};

/// After how many changed documents old records are trimmed.
const TRIM_EVERY: u64 = 16_384;
/// After how many documents written or indexed it is looked for what views need not keep.
const CHANGES_STEP: u64 = 1_024;

/// An open database.
pub struct Engine {
    pub name: String,
    pub schematic: Arc<Schematic>,
    pub store: store::Database,
    pub jobs: Arc<Jobs>,
    /// One-row records: the greatest ids.
    pub meta: TableId,
    /// The [epoch](crate::transactions::epoch).
    pub epoch: u64,
    /// Sequence -> record of an executed transaction.
    pub transactions: TableId,
    /// What was there before each transaction, if that is kept.
    pub history: Option<TableId>,
    /// How long it was when that was told last.
    pub history_told_bytes: AtomicU64,
    /// The [outcomes](crate::documents::once) of writes that may be repeated.
    pub outcomes: TableId,
    pub view_states: ViewTables,
    /// How many threads map documents in one run.
    pub parallelization: usize,
    pub progress: ProgressListener<IndexingProgress>,
    pub verification: ProgressListener<VerificationProgress>,
    pub compaction: ProgressListener<CompactionProgress>,
    /// What is done to new data.
    pub compression: Option<Compression>,
    pub(super) transactions_kept: Retention,
    /// Held by the thread that trims.
    pub(super) trimming: Mutex<()>,
    pub(super) collections: BTreeMap<CollectionName, Collection>,
    pub(super) views: BTreeMap<ViewName, Arc<ViewIndex>>,
    /// Those collections alone that have any.
    strict: BTreeMap<CollectionName, Vec<Arc<ViewIndex>>>,
    /// Entries under text keys.
    pub key_value: KeyValueStore,
    /// Writes keys of all databases when it is time.
    pub key_writer: Arc<Jobs>,
    /// Wakes those who follow the executed transactions.
    pub commits: Arc<Commits>,
    /// This, or what took its place.
    pub in_use: Arc<Mutex<Weak<Self>>>,
    pub is_read_only: bool,
    pub(super) observed: Observed,
    changed_documents: AtomicU64,
    pub(super) tidying: Tidying,
    /// How many documents were written or indexed.
    change_count: AtomicU64,
}

/// What an open database takes from its storage.
pub struct EngineOptions {
    pub id_partition: Option<IdPartition>,
    pub key_writer: Arc<Jobs>,
    pub key_value_persistence: KeyValuePersistence,
    pub jobs: Arc<Jobs>,
    pub parallelization: usize,
    pub transactions_kept: Retention,
    pub keeps_history: bool,
    pub progress: ProgressListener<IndexingProgress>,
    pub verification: ProgressListener<VerificationProgress>,
    pub compaction: ProgressListener<CompactionProgress>,
    pub read_only: bool,
    pub compression: Option<Compression>,
}

impl Engine {
    pub fn open(
        name: &str,
        schematic: Arc<Schematic>,
        store: store::Database,
        options: EngineOptions,
        outdated: Option<&Self>,
    ) -> Result<Self, Error> {
        unrepaired::refuse(name, &store.snapshot()?)?;
        description::check_keys(name, &store.snapshot()?, &schematic)?;
        let is_replica = store.is_replicated() && !options.read_only;
        if !is_replica && !options.read_only {
            update_tables(&store, &schematic)?;
            history::update(&store, options.keeps_history)?;
        }
        let observed = Observed::new(&store.snapshot()?, options.keeps_history);
        if is_replica {
            // Changes are noted before a view begins to rely on that: entries of the leader come meanwhile.
            store.derive(|plan| documents::update(plan, &schematic, Scope::Node))?;
            update_own_tables(&store, &schematic)?;
        }
        let snapshot = store.snapshot()?;
        let table = |name, scope| snapshot.find_table(name, scope).unwrap_or(ABSENT);
        let meta = table(META_TABLE, Scope::Replicated);
        let transactions = table(TRANSACTIONS_TABLE, Scope::Replicated);
        let outcomes = table(OUTCOMES_TABLE, Scope::Replicated);
        let key_value = KeyValueStore::new(
            table(KEYS_TABLE, Scope::Replicated),
            table(EXPIRATIONS_TABLE, Scope::Replicated),
            options.key_value_persistence,
            store.memory().reserve(store::Usage::Entries),
        );
        let view_states = ViewTables {
            lazy: table(LAZY_VIEWS_TABLE, Scope::Node),
            strict: table(STRICT_VIEWS_TABLE, Scope::Replicated),
        };
        let compression = options.compression;
        let collections = schematic
            .collections()
            .map(|name| {
                Ok((
                    name.clone(),
                    Collection::open(
                        &snapshot,
                        name,
                        &schematic,
                        compression,
                        options.id_partition,
                        store.memory().bytes(),
                    )?,
                ))
            })
            .collect::<Result<BTreeMap<_, _>, Error>>()?;
        let mut views = views::open_all(&snapshot, &schematic, &collections, view_states)?;
        if let Some(outdated) = outdated {
            outdated.hand_over(&mut views);
        }
        let strict = schematic
            .collections()
            .map(|name| {
                let views = schematic
                    .eager_views_in_collection(name)
                    .filter_map(|view| views.get(&view.view_name()).cloned());
                (name.clone(), views.collect::<Vec<_>>())
            })
            .filter(|(_, views)| !views.is_empty())
            .collect();
        Ok(Self {
            name: name.to_owned(),
            schematic,
            store,
            jobs: options.jobs,
            meta,
            epoch: epoch::read(&snapshot, meta)?,
            transactions,
            history: history::find(&snapshot),
            history_told_bytes: AtomicU64::new(0),
            outcomes,
            view_states,
            parallelization: options.parallelization.max(1),
            progress: options.progress,
            verification: options.verification,
            compaction: options.compaction,
            compression,
            transactions_kept: options.transactions_kept,
            trimming: Mutex::default(),
            key_value,
            key_writer: options.key_writer,
            commits: outdated
                .map(|data| Arc::clone(&data.commits))
                .unwrap_or_default(),
            in_use: outdated
                .map(|data| Arc::clone(&data.in_use))
                .unwrap_or_default(),
            is_read_only: options.read_only,
            observed,
            collections,
            views,
            strict,
            // The first change trims what was left by programs that did not run for long.
            changed_documents: AtomicU64::new(TRIM_EVERY - 1),
            change_count: AtomicU64::new(0),
            tidying: Tidying::default(),
        })
    }

    /// Makes this the current engine of its database, subscribes to the events of the store, and replays the key-value journal.
    ///
    /// `on_idle` runs when the store closes the file of an idle database, and `on_commit` after each commit.
    pub fn start(
        self: &Arc<Self>,
        on_idle: impl Fn() + Send + Sync + 'static,
        on_commit: impl Fn() + Send + Sync + 'static,
    ) -> Result<(), Error> {
        *lock(&self.in_use) = Arc::downgrade(self);
        // The store keeps only the first listener of each kind, so a listener also serves the successors of this engine.
        let in_use = Arc::clone(&self.in_use);
        self.store.on_idle(move || {
            let data = lock(&in_use).upgrade();
            if let Some(data) = data {
                data.release_snapshots();
                data.key_value.release();
                on_idle();
            }
        });
        let in_use = Arc::clone(&self.in_use);
        self.store.on_checkpoint(move || {
            let data = lock(&in_use).upgrade();
            data.inspect(|data| data.release_snapshots());
        });
        let commits = Arc::clone(&self.commits);
        self.store.on_commit(move || {
            commits.notify();
            on_commit();
        });
        self.key_value.begin(self)
    }

    #[inline]
    pub fn collection(&self, name: &CollectionName) -> Result<&Collection, Error> {
        let collection = self
            .collections
            .get(name)
            .ok_or(Error::Core(core::Error::CollectionNotFound))?;
        encryption::check_key(&collection.encryption_key)?;
        Ok(collection)
    }

    pub fn view(&self, name: &ViewName) -> Result<&Arc<ViewIndex>, Error> {
        let view = self
            .views
            .get(name)
            .ok_or(Error::Core(core::Error::ViewNotFound))?;
        encryption::check_key(&view.encryption_key)?;
        if self.store.is_replicated() && !self.is_read_only && view.tables().is_err() {
            let text = format!(
                "the program of the leader lacks view `{name}`, or has another version of it"
            );
            return Err(core::Error::unavailable(text).into());
        }
        Ok(view)
    }

    pub fn views(&self) -> impl Iterator<Item = &Arc<ViewIndex>> {
        self.views.values()
    }

    /// The eager and unique views of a collection.
    pub fn strict_views(&self, collection: &CollectionName) -> &[Arc<ViewIndex>] {
        self.strict.get(collection).map_or(&[], Vec::as_slice)
    }

    /// How many documents were written or indexed.
    pub fn change_count(&self) -> u64 {
        self.change_count.load(Ordering::Relaxed)
    }

    /// Takes note of documents that were written or indexed, and releases view snapshots that are too
    /// far behind.
    pub fn count_changes(&self, documents: u64) {
        let before = self.change_count.fetch_add(documents, Ordering::Relaxed);
        let now = before + documents;
        if before / CHANGES_STEP != now / CHANGES_STEP {
            for view in self.views.values() {
                view.release_before(now.saturating_sub(views::CHANGES_MAX));
            }
        }
    }

    /// Releases the snapshots that views keep, until they make others.
    pub fn release_snapshots(&self) {
        for view in self.views.values() {
            view.release_before(u64::MAX);
        }
    }

    /// Waits until no index is written, for one who has stopped all that writes any.
    pub fn wait_for_runs(&self) {
        for view in self.views.values() {
            view.wait_for_run();
        }
    }

    /// Releases the snapshots that views keep, for good.
    pub fn close(&self) {
        for view in self.views.values() {
            view.close();
        }
    }

    /// Takes note of changed documents; now and then, what is not needed any more is trimmed in
    /// the background.
    pub fn changed(self: &Arc<Self>, documents: u64) {
        self.count_changes(documents);
        self.tidy_when_idle();
        let before = self
            .changed_documents
            .fetch_add(documents, Ordering::Relaxed);
        if before / TRIM_EVERY != (before + documents) / TRIM_EVERY {
            if before >= TRIM_EVERY {
                self.views().for_each(|view| view.follow_if_used(self));
            }
            let data = Arc::clone(self);
            self.jobs.spawn(move || {
                if let Err(TryLockError::WouldBlock) = data.trimming.try_lock() {
                    return; // Threads that wait for the one that trims would be missing elsewhere.
                }
                data.warn_if_failed("trimming", data.trim());
            });
        }
    }
}

/// Creates the tables that a schema needs, and brings those of its views in line: first what is
/// replicated, then what belongs to this node. Writes nothing where there is nothing to do.
pub fn update_tables(store: &store::Database, schematic: &Schematic) -> Result<(), Error> {
    update_replicated_tables(store, schematic)?;
    update_own_tables(store, schematic)
}

pub(super) fn update_replicated_tables(
    store: &store::Database,
    schematic: &Schematic,
) -> Result<(), Error> {
    let wanted = views::Wanted::all(schematic, store.is_replicated());
    store.transact(|plan| {
        let is_new = plan.find_table(META_TABLE, Scope::Replicated).is_none();
        let meta = plan.table(META_TABLE, Scope::Replicated)?;
        if is_new {
            epoch::begin(plan, meta);
        }
        schema::store(plan, meta, &schematic.name)?;
        for name in [
            TRANSACTIONS_TABLE,
            KEYS_TABLE,
            EXPIRATIONS_TABLE,
            OUTCOMES_TABLE,
        ] {
            plan.table(name, Scope::Replicated)?;
        }
        documents::update(plan, schematic, Scope::Replicated)?;
        description::update(plan, meta, schematic)?;
        views::update(plan, &wanted, Scope::Replicated)
    })?;
    Ok(())
}

/// The same for the tables that belong to this node.
fn update_own_tables(store: &store::Database, schematic: &Schematic) -> Result<(), Error> {
    let wanted = views::Wanted::all(schematic, store.is_replicated());
    store.derive(|plan| {
        documents::update(plan, schematic, Scope::Node)?;
        views::update(plan, &wanted, Scope::Node)
    })
}

impl Debug for Engine {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Engine")
            .field("name", &self.name)
            .field("schematic", &self.schematic)
            .finish_non_exhaustive()
    }
}
