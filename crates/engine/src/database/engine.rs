//! `Engine`: the top-level object of one open database. It opens and owns the indexes, the key-value store, the write
//! path and the background maintenance.
//!
//! An engine holds table ids. When replication changes the tables it is *outdated*, and its owner opens a successor, which
//! [`Engine::newest`] finds.

use std::ops::Deref;
use std::sync::{Arc, Mutex, OnceLock, Weak};

use bonsaidb_collections::{IteratorExt, LiteMap};
use bonsaidb_core as core;
use bonsaidb_core::internal::request::query::{Query, Yields};
use bonsaidb_core::schema::{Schematic, ViewName};
use bonsaidb_store::{self as store, Scope};

use super::recovery_marker;
use super::step_lock::StepLock;
use crate::catalog::index_kinds::KINDS;
use crate::catalog::step_records::StepRecords;
use crate::catalog::table_setup::{
    drop_damaged_indexes, plan_replicated_tables, update_local_tables, update_tables,
};
use crate::catalog::{comparison, renames};
use crate::changes::live::Dispatcher;
use crate::changes::{Topic, TransactionLog, history};
use crate::context::Context;
use crate::documents::{self, Collection};
use crate::housekeeping::Housekeeper;
use crate::idempotency::IDEMPOTENCY_TABLE;
use crate::index::Indexes;
use crate::index::single_flight::SingleFlight;
use crate::kv::KeyValueStore;
use crate::mismatch::Mismatches;
use crate::options::EngineOptions;
use crate::query::Prepared;
use crate::replica::ReplicaState;
use crate::schema_change::SchemaChangeKind;
use crate::statistics::ViewStatistics;
use crate::sync::lock;
use crate::tables::{META_TABLE, replicated_table};
use crate::views::ViewIndex;
use crate::write::{PendingWrite, Writer};
use crate::{Error, Result, SchemaChange, encryption};

/// An open database. It dereferences to the [`Context`] that its parts share.
pub struct Engine {
    context: Arc<Context>,
    /// The indexes of all kinds.
    pub indexes: Indexes,
    views: LiteMap<ViewName, Arc<ViewIndex>>,
    /// The key-value store.
    pub key_value: Arc<KeyValueStore>,
    /// The write path.
    pub writer: Writer,
    /// Serializes the fills.
    pub(super) fill_flight: SingleFlight<()>,
    /// The live queries.
    pub(crate) live: Arc<Dispatcher>,
    /// The runs of the steps.
    pub(crate) step_lock: Arc<StepLock>,
    /// The background work.
    pub housekeeper: Arc<Housekeeper>,
    /// The current engine of the database, shared with all predecessors and successors.
    pub current: Arc<Mutex<Weak<Self>>>,
    /// The changes that the first engine found when it opened. A failure to list them does not fail the opening.
    pub schema_changes: core::Result<Vec<SchemaChange>>,
}

impl Engine {
    /// Migrates the tables to `schematic` and opens them, as the successor of `outdated` if there is one. Call [`start`](Self::start) next.
    pub fn open(
        name: &str,
        schematic: &Arc<Schematic>,
        store: &store::Database,
        options: &EngineOptions,
        outdated: Option<&Self>,
    ) -> Result<Self> {
        if let Some(outdated) = outdated {
            outdated.housekeeper.trimmer.retire();
        }
        if outdated.is_none() && store.lacks_last_writes()? {
            tracing::warn!(
                db.namespace = name,
                "the last writes may be missing: their loss was accepted"
            );
        }
        let may_repair = outdated.is_none() && !options.read_only;
        loop {
            match Self::try_open(
                name,
                Arc::clone(schematic),
                store.clone(),
                options.clone(),
                outdated,
            ) {
                Err(error)
                    if may_repair && error.is_damaged_page() && drop_damaged_indexes(store)? => {}
                Ok(engine) if !options.read_only && !store.is_replicated() => {
                    engine.fill_at_opening();
                    return Ok(engine);
                }
                opened => return opened,
            }
        }
    }

    fn try_open(
        name: &str,
        schematic: Arc<Schematic>,
        store: store::Database,
        options: EngineOptions,
        outdated: Option<&Self>,
    ) -> Result<Self> {
        if !cfg!(feature = "access") && schematic.is_governed() {
            return Err(core::Error::unsupported(format!(
                "database `{name}` has access rules or validators: enable the feature `access` of \
                 `bonsaidb-local`"
            ))
            .into());
        }
        recovery_marker::check_absent(name, &store.snapshot()?)?;
        let mut steps = StepRecords::read_for(&store.snapshot()?, &schematic)?;
        let mut schema_changes =
            comparison::at_opening(name, &store.snapshot()?, &schematic, &steps)?;
        match (outdated, &schema_changes) {
            (Some(old), _) => schema_changes.clone_from(&old.schema_changes),
            (None, Ok(changes)) => comparison::log(name, changes),
            (None, Err(_)) => {}
        }
        let is_replica = store.is_replicated() && !options.read_only;
        if !is_replica && !options.read_only {
            renames::run_at_opening(name, &store, &schematic, &options, &mut steps)?;
            update_tables(&store, &schematic)?;
            store.transact(|plan| history::update(plan, options.keeps_history))?;
        }
        let replica = ReplicaState::new(&store.snapshot()?);
        if is_replica {
            // Only a rename after this read makes the engine outdated.
            steps = StepRecords::read_for(&store.snapshot()?, &schematic)?;
            steps.check_names(&schematic)?;
            renames::reset_local_tables(&store, &schematic, &steps)?;
            // The leader's entries keep arriving, so the change logs must exist before an index relies on them.
            store.derive(|plan| documents::update(plan, &schematic, Scope::Node))?;
            update_local_tables(&store, &schematic)?;
        }

        let snapshot = store.snapshot()?;
        let table = |name| replicated_table(&snapshot, name);
        let mut collections = LiteMap::new();
        for name in schematic.collections() {
            let has_lazy_views = KINDS
                .iter()
                .any(|kind| kind.follows_changes(&schematic, name));
            let mut collection = Collection::open(
                &snapshot,
                name,
                &schematic,
                options.compression,
                options.id_filter.clone(),
                store.memory().bytes(),
                has_lazy_views,
            )?;
            collection.types.store = Some(store.clone());
            collections.insert(name.clone(), collection);
        }
        let transaction_log = TransactionLog::open(&snapshot, &schematic)?;
        let awaited = renames::awaited(&snapshot, &schematic, &steps, &options, is_replica)?;
        let former_names = steps.former_names();
        let former_names = former_names.map(|(former, new)| (former.clone(), new.clone()));
        // The leader of a replica may be of another release.
        let was_governed = schematic.is_governed()
            || is_replica
            || crate::usage::has_payers(&snapshot)
            || !crate::cascades::read(&snapshot, None, 1).is_ok_and(|queued| queued.is_empty());
        let context = Context {
            name: name.to_owned(),
            schematic,
            store,
            options,
            transaction_log,
            waiters: outdated.map_or_else(Arc::default, |old| Arc::clone(&old.waiters)),
            meta: table(META_TABLE),
            idempotency_table: table(IDEMPOTENCY_TABLE),
            collections,
            awaited,
            former_names: former_names.collect_vec(),
            was_governed: was_governed.into(),
            mismatches: Mismatches::default(),
            replica,
            change_count: 0.into(),
            observer: OnceLock::new(),
        };
        let engine = Self::assemble(Arc::new(context), &snapshot, outdated, schema_changes)?;
        engine.step_lock.note_pending(&engine, &steps);
        Ok(engine)
    }

    fn assemble(
        context: Arc<Context>,
        snapshot: &store::Snapshot,
        outdated: Option<&Self>,
        schema_changes: core::Result<Vec<SchemaChange>>,
    ) -> Result<Self> {
        let previous = match outdated {
            // A Raft snapshot has replaced all tables.
            Some(old) if old.store.is_replaced() => {
                old.release_snapshots();
                None
            }
            old => old.map(|old| &old.indexes),
        };
        let indexes = Indexes::open(KINDS, &context, snapshot, previous)?;
        let views = indexes.of_type::<ViewIndex>();
        let views = views
            .map(|view| (view.name.clone(), view))
            .collect_lite_map();
        let key_value = Arc::new(KeyValueStore::new(&context, snapshot));
        Ok(Self {
            writer: Writer::new(
                Arc::clone(&context),
                Arc::clone(&key_value),
                &views,
                outdated.map(|old| &old.writer),
            ),
            housekeeper: Housekeeper::new(
                &context,
                &indexes,
                outdated.map(|old| &*old.housekeeper),
            ),
            live: outdated.map_or_else(
                || Dispatcher::new(&context.options.live_jobs),
                |old| Arc::clone(&old.live),
            ),
            step_lock: outdated.map_or_else(Arc::default, |old| Arc::clone(&old.step_lock)),
            current: outdated.map_or_else(Arc::default, |old| Arc::clone(&old.current)),
            context,
            indexes,
            views,
            key_value,
            fill_flight: SingleFlight::default(),
            schema_changes,
        })
    }

    /// Makes this the current engine of its database, subscribes to the events of the store, and replays the key-value journal.
    ///
    /// `on_idle` runs when the store closes the file of an idle database, and `on_commit` after each commit.
    pub fn start(
        self: &Arc<Self>,
        on_idle: impl Fn() + Send + Sync + 'static,
        on_commit: impl Fn() + Send + Sync + 'static,
    ) -> Result<()> {
        *lock(&self.current) = Arc::downgrade(self);
        // The store keeps only the first listener of each kind, so a listener also serves the successors of this engine.
        let current = Arc::clone(&self.current);
        self.store.on_idle(move || {
            let engine = lock(&current).upgrade();
            if let Some(engine) = engine {
                engine.indexes.release_before(u64::MAX);
                engine
                    .indexes
                    .iter()
                    .for_each(|index| index.release_memory());
                engine.key_value.release();
                on_idle();
            }
        });
        let current = Arc::clone(&self.current);
        self.store.on_checkpoint(move || {
            let engine = lock(&current).upgrade();
            engine.inspect(|engine| engine.indexes.release_before(u64::MAX));
        });
        let waiters = Arc::clone(&self.waiters);
        let live = Arc::clone(&self.live);
        self.store.on_commit(move || {
            on_commit(); // First, so that the long polls see changed permissions.
            waiters.wake(Topic::Commits);
            live.on_commit();
        });
        let (current, jobs) = (Arc::clone(&self.current), Arc::clone(&self.options.jobs));
        self.store.on_damage(move || {
            let current = Arc::clone(&current);
            jobs.spawn(move || {
                let engine = lock(&current).upgrade();
                engine.inspect(|engine| engine.housekeeper.repairer.repair());
            });
        });
        self.housekeeper.repairer.repair(); // The opening may have met some.
        self.live.attach(self);
        self.key_value.start()?;
        super::sweeper::start(self);
        Ok(())
    }

    /// Returns the [changes at the opening](Self::schema_changes), without the steps that have run since.
    pub fn remaining_changes(&self) -> Result<Vec<SchemaChange>> {
        let steps = StepRecords::read_for(&self.store.snapshot()?, &self.schematic)?;
        let mut changes = self.schema_changes.clone()?;
        changes.retain(|change| match &change.kind {
            SchemaChangeKind::PendingStep(name) => steps
                .pending(&self.schematic)
                .any(|step| step.name == *name),
            _ => true,
        });
        Ok(changes)
    }

    /// Returns a view. Fails if the schema lacks it, or it is unavailable on this replica.
    pub fn view(&self, name: &ViewName) -> Result<&Arc<ViewIndex>> {
        let not_found = || {
            self.schematic
                .not_found(&name.collection, core::Error::ViewNotFound)
        };
        let view = self
            .views
            .get(name)
            .ok_or_else(|| Error::from(not_found()))?;
        self.check_renamed(&name.collection)?;
        encryption::check_key(&view.encryption_key)?;
        view.check_replicated(self)?;
        Ok(view)
    }

    /// Whether it follows a leader whose program has other indexes than those that its own access rules may need.
    #[cfg(feature = "access")]
    pub fn lacks_rule_indexes(&self) -> bool {
        self.is_follower()
            && self.views.values().any(|view| {
                let name = &view.name.collection;
                view.policy.is_eager()
                    && view.tables().is_err()
                    && (self.schematic.rules(name).is_some()
                        || self.schematic.membership(name).is_some())
            })
            && !self.is_outdated()
    }

    /// Plans a query by filter, and takes its snapshot.
    pub fn prepare(&self, query: Query, yields: Yields<'_>) -> Result<Prepared> {
        if query.search.is_some() {
            #[cfg(feature = "search")]
            return Prepared::search(&self.context, (&self.indexes, &self.views), query, yields);
            #[cfg(not(feature = "search"))]
            return Err(crate::query::search_disabled(&query));
        }
        Prepared::new(&self.context, &self.views, query, yields)
    }

    /// Drops the snapshots of its indexes and of the closures of clients, which keep the files open.
    pub fn release_snapshots(&self) {
        self.indexes.close();
        self.writer.close();
    }

    /// Returns all views, by name.
    pub fn views(&self) -> impl Iterator<Item = &Arc<ViewIndex>> {
        self.views.values()
    }

    /// Returns the current engine of the database: this one or a successor.
    pub fn newest(self: &Arc<Self>) -> Arc<Self> {
        let newest = lock(&self.current).upgrade();
        newest.unwrap_or_else(|| Arc::clone(self))
    }

    /// Submits the migration of the tables to the schema of this node, which must lead. Its commit may leave the engine outdated, and
    /// returns the argument for [`set_migrated`](Self::set_migrated).
    pub fn submit_migration(&self) -> Result<PendingWrite<u64>> {
        if !self.store.takes_writes() {
            let database = self.name.clone();
            return Err(store::Error::NotLeading { database }.into());
        }
        let remote_writes = self.store.foreign_writes();
        self.compare_schema()?;
        self.key_value.disable_cache()?;
        let pending = self.store.submit(|plan| {
            plan_replicated_tables(plan, &self.schematic)?;
            history::update(plan, self.options.keeps_history)
        })?;
        Ok(PendingWrite::Submitted(pending).map(|_| remote_writes))
    }

    /// Whether [`check_types`](Self::check_types) would return at once.
    pub fn are_types_checked(&self, version: u64) -> bool {
        self.replica.is_accepted(version)
    }

    /// Fails if an opening would now refuse the schema. `version` changes when another leader changes the recorded types, and is
    /// zero until then.
    pub fn check_types(&self, version: u64) -> Result<()> {
        if !self.are_types_checked(version) {
            self.compare_schema()?;
            self.replica.set_accepted(Some(version));
        }
        Ok(())
    }

    /// Repeats the comparison of the opening: other leaders may have recorded types since.
    fn compare_schema(&self) -> Result<()> {
        let snapshot = self.store.snapshot()?;
        let steps = StepRecords::read_for(&snapshot, &self.schematic)?;
        let changes = comparison::at_opening(&self.name, &snapshot, &self.schematic, &steps);
        changes
            .map(drop)
            .inspect_err(|_| self.replica.set_accepted(None))
    }

    /// Records a committed migration, and starts the background work of a leader.
    pub fn set_migrated(&self, remote_writes: u64) {
        // The successor of an outdated engine starts its own.
        if self.replica.set_migrated(remote_writes) && !self.is_outdated() {
            self.start_fills();
            self.housekeeper.start();
            // Other leaders may have stored documents that expire.
            self.writer.expiry_alarm.request(std::time::Duration::ZERO);
        }
    }

    /// Counts the writes of other nodes as changes, so that this node's indexes follow them, and it trims its logs.
    pub fn count_remote_writes(&self) {
        let count = self.replica.take_remote_writes(&self.store);
        if count > 0 {
            for index in self.indexes.iter() {
                index.count_remote_writes(count);
            }
            self.count_writes(count);
            self.warn_if_failed("indexing", self.housekeeper.count_backlogs());
        }
    }

    /// Returns whether no other node has written since the last [migration](Self::submit_migration).
    pub fn is_migrated(&self) -> bool {
        self.replica.is_migrated(&self.store)
    }

    /// Returns the counters of all indexes, without opening the file of an idle database.
    pub fn index_statistics(&self) -> Vec<ViewStatistics> {
        let snapshot = self.store.snapshot_if_open().ok().flatten();
        self.indexes
            .iter()
            .map(|index| index.statistics(snapshot.as_ref()))
            .collect_vec()
    }
}

impl Deref for Engine {
    type Target = Arc<Context>;

    #[inline]
    fn deref(&self) -> &Self::Target {
        &self.context
    }
}
