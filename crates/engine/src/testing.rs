//! The fixture of unit tests: an engine in memory, with typed shortcuts.

use std::ops::Deref;
use std::sync::Arc;
use std::time::Duration;

use bonsaidb_core::connection::{AccessPolicy, Sort};
use bonsaidb_core::document::DocumentId;
use bonsaidb_core::internal::request::Request;
use bonsaidb_core::internal::request::query::ViewQuery;
use bonsaidb_core::key::{ByteSource, Key};
use bonsaidb_core::schema::{Schema, SerializedCollection, SerializedView, View};
use bonsaidb_core::transaction::{Operation, Transaction};
use bonsaidb_store::{MemoryFolder, Options, Store};

use crate::changes::retention::Retention;
use crate::jobs::Jobs;
use crate::options::KeyValuePersistence;
use crate::progress::ProgressListener;
use crate::{Access, Engine, EngineOptions, Error, update_tables};

#[derive(Clone)]
pub struct TestDatabase {
    engine: Arc<Engine>,
    pub storage: Store,
}

impl TestDatabase {
    pub fn open<S: Schema>() -> Self {
        Self::open_with::<S>(|_| {})
    }

    pub fn open_with<S: Schema>(configure: impl FnOnce(&mut EngineOptions)) -> Self {
        let storage = Store::open(Arc::new(MemoryFolder::default()), Options::default()).unwrap();
        Self::open_in::<S>(storage, configure)
    }

    /// Closes the engine, and opens another one on the same tables.
    pub fn reopen<S: Schema>(self) -> Self {
        self.options.jobs.stop();
        self.release_snapshots();
        Self::open_in::<S>(self.storage, |_| {})
    }

    /// Opens the successor of the engine, whose background work goes on.
    pub fn successor<S: Schema>(&self) -> Self {
        let schematic = Arc::new(S::schematic().unwrap());
        let engine = Engine::open("test", &schematic, &self.store, &self.options, Some(self));
        Self {
            engine: Arc::new(engine.unwrap()),
            storage: self.storage.clone(),
        }
    }

    pub fn open_in<S: Schema>(storage: Store, configure: impl FnOnce(&mut EngineOptions)) -> Self {
        let mut options = EngineOptions {
            id_filter: None,
            cluster_hooks: Arc::default(),
            live_jobs: Arc::new(Jobs::new(2)),
            kv_flusher: Arc::new(Jobs::new(1)),
            timers: Arc::new(Jobs::new(1)),
            key_value_persistence: KeyValuePersistence::lazy([]),
            jobs: Arc::new(Jobs::new(4)),
            parallelization: 2,
            scan_budget: u64::MAX,
            transactions_kept: Retention {
                count: 1_000_000,
                bytes: 64 << 20,
                recent: Duration::from_secs(600),
                recent_bytes: 1 << 30,
            },
            keeps_history: None,
            progress: ProgressListener::default(),
            verification: ProgressListener::default(),
            compaction: ProgressListener::default(),
            step_progress: ProgressListener::default(),
            defers_steps: false,
            read_only: false,
            compression: None,
        };
        configure(&mut options);
        let schematic = Arc::new(S::schematic().unwrap());
        let store = storage
            .database_or_create("test", false, |store: &_| update_tables(store, &schematic))
            .unwrap();
        let engine = Arc::new(Engine::open("test", &schematic, &store, &options, None).unwrap());
        engine.start(|| {}, || {}).unwrap();
        engine.housekeeper.start();
        Self { engine, storage }
    }

    pub fn access(&self) -> Access<'_> {
        Access::new(self)
    }

    pub fn apply(&self, operations: impl IntoIterator<Item = Operation>) {
        let operations = operations.into_iter().collect();
        self.access()
            .execute(Request::write(Transaction { operations }))
            .unwrap();
    }

    pub fn push<C: SerializedCollection<Contents = C>>(
        &self,
        documents: impl IntoIterator<Item = C>,
    ) {
        self.apply(
            documents
                .into_iter()
                .map(|contents| Operation::push_serialized::<C>(&contents).unwrap()),
        );
    }

    pub fn overwrite<C: SerializedCollection<Contents = C>>(
        &self,
        documents: impl IntoIterator<Item = (C::PrimaryKey, C)>,
    ) {
        self.apply(documents.into_iter().map(|(id, contents)| {
            Operation::overwrite_serialized::<C, C::PrimaryKey>(&id, &contents).unwrap()
        }));
    }

    /// Returns the operation that deletes a document, if the document exists.
    pub fn deletion<C: SerializedCollection>(&self, id: &C::PrimaryKey) -> Option<Operation> {
        let id = DocumentId::new::<C::PrimaryKey, _>(id).unwrap();
        let document = self.access().get(&C::collection_name(), &id).unwrap()?;
        Some(Operation::delete(C::collection_name(), document.header))
    }

    /// Returns the key and the source of each mapping.
    pub fn query<V: View>(
        &self,
        view: &V,
        policy: AccessPolicy,
    ) -> Result<Vec<(V::Key, DocumentId)>, Error> {
        let mappings = self
            .access()
            .select(all(view, policy).select(Sort::Ascending, None, false))?
            .mappings;
        let decode = |key: &[u8]| V::Key::from_ord_bytes(ByteSource::Ephemeral(key)).unwrap();
        Ok(mappings
            .into_iter()
            .map(|mapping| (decode(&mapping.key), mapping.source.id))
            .collect())
    }

    pub fn keys<V: View>(&self, view: &V, policy: AccessPolicy) -> Vec<V::Key> {
        self.query(view, policy)
            .unwrap()
            .into_iter()
            .map(|(key, _)| key)
            .collect()
    }

    pub fn reduce<V: SerializedView>(&self, query: ViewQuery) -> V::Value {
        V::deserialize(&self.access().total(query).unwrap()).unwrap()
    }
}

/// Returns the query for all mappings of a view.
pub fn all(view: &impl View, policy: AccessPolicy) -> ViewQuery {
    ViewQuery::new(&view.view_name(), None, policy)
}

impl Deref for TestDatabase {
    type Target = Arc<Engine>;

    fn deref(&self) -> &Self::Target {
        &self.engine
    }
}
