//! The state that all components of one open database share: the handle to its tables, its schema, its open collections
//! and its options. It also counts writes, to trigger background maintenance.

use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Arc, OnceLock, Weak};

use bonsaidb_collections::LiteMap;
use bonsaidb_core as core;
use bonsaidb_core::internal::request::page::{Binding, Token};
use bonsaidb_core::schema::{CollectionName, Schematic};
use bonsaidb_store::{self as store, TableId};

use crate::changes::{TransactionLog, Waiters};
use crate::documents::{Collection, Fill, IdShare};
use crate::mismatch::Mismatches;
use crate::options::EngineOptions;
use crate::replica::ReplicaState;
use crate::sync::lock;
use crate::{Error, Result, encryption};

/// The number of written or indexed documents between two calls of [`ChangeObserver::on_change_count`].
const CHANGES_STEP: u64 = 1_024;

/// The receiver of write activity, which schedules background work.
pub trait ChangeObserver: Send + Sync {
    /// Called after a transaction has changed `count` documents or keys.
    fn on_write(self: Arc<Self>, count: u64);

    /// Called after a transaction has added `count` changes to the change log of a collection. If it `may_wait`, this applies
    /// back-pressure.
    fn on_logged(self: Arc<Self>, collection: &CollectionName, count: u64, may_wait: bool);

    /// Returns whether the indexes of a collection are so far behind that its writers should wait.
    fn has_full_backlog(&self, collection: &CollectionName) -> bool;

    /// Called periodically with the current [`Context::change_count`].
    fn on_change_count(&self, change_count: u64);
}

/// The tables and settings of an open database.
pub struct Context {
    /// The name of the database.
    pub name: String,
    /// The schema.
    pub schematic: Arc<Schematic>,
    /// The tables.
    pub store: store::Database,
    /// The settings and thread pools of the storage.
    pub options: EngineOptions,
    /// The executed transactions.
    pub transaction_log: TransactionLog,
    /// The long polls.
    pub waiters: Arc<Waiters>,
    /// The table of single-row records, such as id counters.
    pub(crate) meta: TableId,
    /// The table of idempotency records.
    pub(crate) idempotency_table: TableId,
    pub(crate) collections: LiteMap<CollectionName, Collection>,
    /// The collections that wait for their rename, each with the error for its uses.
    pub(crate) awaited: Vec<(CollectionName, core::Error)>,
    /// Each former name of a collection, with the present one.
    pub(crate) former_names: Vec<(CollectionName, CollectionName)>,
    /// Whether there may be payers or queued cascades. Those outlast the access rules, as after a rollback.
    pub(crate) was_governed: AtomicBool,
    pub(crate) mismatches: Mismatches,
    pub(crate) replica: ReplicaState,
    pub(crate) change_count: AtomicU64,
    /// Set when the engine opens. The observer owns this context, so the reference is weak.
    pub(crate) observer: OnceLock<Weak<dyn ChangeObserver>>,
}

impl Context {
    #[inline]
    pub(crate) fn was_governed(&self) -> bool {
        self.was_governed.load(Ordering::Acquire)
    }

    /// In a replicated database, returns the function that asks the cluster which ids a collection may assign.
    pub(crate) fn id_share(
        &self,
        collection: &Collection,
    ) -> Option<impl FnOnce() -> Result<IdShare>> {
        self.store.is_replicated().then_some(move || {
            let Some(cluster) = lock(&self.options.cluster_hooks)
                .as_ref()
                .and_then(Weak::upgrade)
            else {
                return Ok(IdShare::All);
            };
            Ok(cluster.id_share(&self.name, &collection.name)?)
        })
    }

    /// Returns a collection. Fails if the schema lacks it, it waits for its rename or for a [fill](Fill), or its encryption key is unavailable.
    #[inline]
    pub fn collection(&self, name: &CollectionName) -> Result<&Collection> {
        self.check_renamed(name)?;
        let collection = self.stored_collection(name)?;
        if let Some(fill) = &collection.fill {
            self.check_filled(collection, fill)?;
        }
        Ok(collection)
    }

    #[inline(never)]
    fn check_filled(&self, collection: &Collection, fill: &Fill) -> Result<()> {
        if fill.is_settled(&self.store) {
            return Ok(());
        }
        let Some(field) = fill.due(collection, &self.store)? else {
            return Ok(());
        };
        let reason = if field.is_id {
            "which holds their id"
        } else {
            "whose default differs at each read"
        };
        let subject = format!(
            "documents of `{}` may lack the field `{}`, {reason}",
            collection.name, field.path
        );
        let failure = lock(&fill.failure).clone();
        Err(Error::Core(match failure {
            Some(failure) if self.store.is_replicated() => core::Error::unavailable(format!(
                "{subject}. The last attempt of this node to store it has failed: {failure}"
            )),
            Some(failure) => failure,
            None if self.options.read_only => core::Error::Storage {
                kind: core::StorageErrorKind::ReadOnly,
                message: format!(
                    "{subject}, and a read-only storage cannot store it: open it for writing once"
                ),
            },
            None => core::Error::unavailable(format!(
                "{subject}. The leader stores it first: try again, and update the leader's \
                 program if it lacks the field"
            )),
        }))
    }

    /// Fails if the documents of a collection still have its former name.
    #[inline]
    pub(crate) fn check_renamed(&self, name: &CollectionName) -> Result<()> {
        match self.awaited.iter().find(|(awaited, _)| awaited == name) {
            Some((_, error)) => Err(error.clone().into()),
            None => Ok(()),
        }
    }

    /// Like [`collection`](Self::collection), for a fill, and for a backup, which also copies the former collection of a rename.
    #[inline]
    pub fn stored_collection(&self, name: &CollectionName) -> Result<&Collection> {
        let not_found = || {
            self.schematic
                .not_found(name, core::Error::CollectionNotFound)
        };
        let collection = self.collections.get(name);
        let collection = collection.ok_or_else(|| Error::from(not_found()))?;
        encryption::check_key(&collection.encryption_key)?;
        Ok(collection)
    }

    /// Parses the page token of a query, if it has one. Fails for the token of another query, or of another history of the database.
    pub(crate) fn check_token(&self, text: &str, binding: Binding) -> Result<Option<Token>> {
        let token = Token::parse_for(text, binding)?;
        if let Some(token) = &token {
            let now = self.store.snapshot()?;
            self.transaction_log.check_ancestor(&now, &token.snapshot)?;
        }
        Ok(token)
    }

    /// Returns whether replication has changed the tables, so that the engine must be reopened.
    #[inline]
    pub fn is_outdated(&self) -> bool {
        self.replica.is_outdated(&self.store)
    }

    /// Returns whether the database is replicated and this replica does not lead.
    pub fn is_follower(&self) -> bool {
        self.store.is_replicated() && !self.store.takes_writes()
    }

    /// Fails once the storage is closing. Long work calls this between its steps.
    pub fn check_open(&self) -> Result<()> {
        self.options.jobs.check_open()
    }

    /// Logs the failure of background work, unless the storage is closing, or the work waits for a fill.
    pub fn warn_if_failed(&self, work: &str, outcome: Result<()>) {
        if let (Err(error), Ok(())) = (outcome, self.check_open())
            && !(matches!(&error, Error::Core(error) if error.is_unavailable())
                && self.awaits_fill())
        {
            tracing::warn!(db.namespace = %self.name, %error, "{work} failed");
        }
    }

    #[cold]
    fn awaits_fill(&self) -> bool {
        self.collections.values().any(|collection| {
            let due = |fill: &Fill| fill.due(collection, &self.store);
            matches!(collection.fill.as_deref().map(due), Some(Ok(Some(_))))
        })
    }

    /// Returns the number of documents written or indexed since opening.
    pub fn change_count(&self) -> u64 {
        self.change_count.load(Ordering::Relaxed)
    }

    /// Counts written or indexed documents.
    pub fn count_changes(&self, count: u64) {
        let before = self.change_count.fetch_add(count, Ordering::Relaxed);
        if before / CHANGES_STEP != (before + count) / CHANGES_STEP
            && let Some(observer) = self.observer()
        {
            observer.on_change_count(before + count);
        }
    }

    /// Counts the documents or keys that a transaction changed, and notifies the observer.
    pub fn count_writes(&self, count: u64) {
        self.count_changes(count);
        if let Some(observer) = self.observer() {
            observer.on_write(count);
        }
    }

    pub(crate) fn observer(&self) -> Option<Arc<dyn ChangeObserver>> {
        self.observer.get()?.upgrade()
    }
}
