//! The entry point for executing a request on one open database. It dispatches reads, transactions and deletions by
//! query to the documents, the indexes and the key-value store.

mod change;
#[cfg(feature = "access")]
mod restricted;

use std::sync::Arc;

use bonsaidb_core as core;
use bonsaidb_core::document::{DocumentId, OwnedDocument};
use bonsaidb_core::internal::request::page::{Page, Selection};
use bonsaidb_core::internal::request::query::{Aggregation, Group, GroupLevel, Query, ViewQuery};
use bonsaidb_core::internal::request::write::WriteToken;
use bonsaidb_core::internal::request::{CompactionTarget, PAGE_BYTES, Request, Response};
use bonsaidb_core::keyvalue::{Command, KeyOperation, Timestamp};
use bonsaidb_core::schema::CollectionName;
use bonsaidb_core::schema::view::map::MappedSerializedValue;
use bonsaidb_core::transaction::{Operation, OperationResult, Transaction};
use bonsaidb_store::Snapshot;

#[cfg(feature = "access")]
use self::restricted::Restricted;
use crate::cursor::{distinct, documents};
use crate::database::Engine;
use crate::limits::{Budget, PageCapacity};
use crate::query::IdScan;
#[cfg(feature = "access")]
use crate::rules::Actor;
use crate::sync::WaitPolicy;
use crate::tables::{META_TABLE, greatest_id_key, read_row};
use crate::views::{Expired, Reads};
use crate::write::{PendingWrite, Submitted, Write};
use crate::{Cursor, Error, Fold, Result};

/// The limits of a caller that can be applied only while a request runs.
pub trait Policy {
    /// Authorizes the deletion of documents that a view query has selected.
    fn check_deletions(&self, _: &CollectionName, _: &[DocumentId]) -> core::Result<()> {
        Ok(())
    }

    /// Returns the size limit of an unpaged response.
    fn response_budget(&self) -> Budget {
        Budget::UNLIMITED
    }

    /// Removes the ids of documents that are hidden from the caller.
    fn retain_visible(
        &self,
        _: &Snapshot,
        _: &CollectionName,
        _: &mut Vec<DocumentId>,
    ) -> Result<()> {
        Ok(())
    }

    /// Returns the caller, if it has a session, and the database has access rules or validators.
    #[cfg(feature = "access")]
    fn actor(&self) -> Option<Actor> {
        None
    }
}

/// The policy without limits.
pub struct Unrestricted;

impl Policy for Unrestricted {}

/// The optimistic retries of a deletion by query: if a selected document has changed, the query runs again.
#[derive(Default)]
pub struct DeletionRetries(u32);

impl DeletionRetries {
    const MAX: u32 = 64;

    /// Counts a failed attempt, and returns whether to make another.
    pub fn allows(&mut self, error: &core::Error) -> bool {
        use core::Error::{DocumentConflict, DocumentNotFound};
        self.0 += 1;
        self.0 < Self::MAX && matches!(error, DocumentConflict(..) | DocumentNotFound(..))
    }
}

/// An engine, with the policy and the idempotency token of its caller.
pub struct Access<'a> {
    /// The database.
    pub engine: &'a Arc<Engine>,
    /// The limits of the caller.
    pub policy: &'a dyn Policy,
    /// The idempotency token of a write.
    pub token: Option<&'a WriteToken>,
    /// The waits that transactions and key-value operations may incur.
    pub wait: WaitPolicy,
}

impl<'a> Access<'a> {
    /// Returns the access without limits and without a token.
    pub const fn new(engine: &'a Arc<Engine>) -> Self {
        Self {
            engine,
            policy: &Unrestricted,
            token: None,
            wait: WaitPolicy::Block,
        }
    }

    /// Returns the access with another wait policy.
    #[must_use]
    pub const fn waiting(self, wait: WaitPolicy) -> Self {
        Self { wait, ..self }
    }

    /// Executes an authorized request on the calling thread. A transaction returns when it is durable.
    pub fn execute(&self, request: Request) -> Result<Response> {
        self.engine.housekeeper.repairer.run_once(|| {
            #[cfg(feature = "access")]
            if let Some(actor) = self.restricted_actor() {
                return Restricted::new(self, &actor)?.execute(request);
            }
            self.dispatch(request)
        })
    }

    fn dispatch(&self, mut request: Request) -> Result<Response> {
        let engine = self.engine;
        let kv = &engine.key_value;
        Ok(match request {
            Request::Transaction(transaction) => self.submit(&transaction)?.wait()?.into(),
            Request::KeyOperation(mut operation) => kv.execute(&mut operation, self.wait)?.into(),
            Request::TransactionWithKeys(..)
            | Request::KeyTransaction(_)
            | Request::KeyExpiration(..) => self.submit_kv(&mut request)?.wait()?,
            Request::ListKeys(range) => kv.list(&range)?.into(),
            Request::Get(collection, id) => self.get(&collection, &id)?.into(),
            Request::GetMultiple(collection, ids) => self.get_multiple(&collection, ids)?.into(),
            Request::IdCounter(collection) => {
                let id = read_row(
                    &engine.store.snapshot()?,
                    META_TABLE,
                    &greatest_id_key(&collection),
                )?;
                Response::Id(id.as_deref().map(DocumentId::try_from).transpose()?)
            }
            Request::Select(selection) => self.select(selection)?.into(),
            Request::Aggregate(query, aggregation) => self.aggregate(*query, aggregation)?.into(),
            Request::Include(query, includes) => Box::new(crate::include::read(
                engine,
                *query,
                includes,
                self.policy.response_budget(),
                &|snapshot, collection, ids| self.policy.retain_visible(snapshot, collection, ids),
            )?)
            .into(),
            Request::Explain(mut query, aggregation) => {
                if let Some(search) = &mut query.search {
                    search.snippet_words = 0;
                }
                engine.prepare(*query, aggregation)?.explain(engine)?.into()
            }
            #[cfg(feature = "search")]
            Request::PinSearch(query, pin) => engine
                .prepare(*query, None)?
                .pin_search(engine, pin)?
                .into(),
            #[cfg(not(feature = "search"))]
            Request::PinSearch(query, _) => return Err(crate::query::search_disabled(&query)),
            Request::Reduce(query, level) => self.reduce(query, level)?.into(),
            Request::DeleteSelected(query) => self.delete_selected(&query)?.into(),
            Request::Change(request) => self.change(&request)?.into(),
            Request::Compact(target) => self.compact(&target)?.into(),
            Request::Publish(..) | Request::CountShards => {
                let text = format!("`{}` is not an operation of the engine", request.name());
                return Err(core::Error::internal(text).into());
            }
        })
    }

    /// Reads a document by id.
    #[inline]
    pub fn get(
        &self,
        collection: &CollectionName,
        id: &DocumentId,
    ) -> Result<Option<OwnedDocument>> {
        #[cfg(feature = "access")]
        if let Some(actor) = self.restricted_actor() {
            return Restricted::new(self, &actor)?.get(collection, id);
        }
        self.get_at(&self.engine.store.snapshot()?, collection, id)
    }

    #[inline]
    fn get_at(
        &self,
        snapshot: &Snapshot,
        collection: &CollectionName,
        id: &DocumentId,
    ) -> Result<Option<OwnedDocument>> {
        let documents = documents(self.engine, snapshot, collection)?;
        if Expired::is_expired(documents.collection, snapshot, id)? {
            return Ok(None);
        }
        documents.get(id)
    }

    fn get_multiple(
        &self,
        collection: &CollectionName,
        ids: Vec<DocumentId>,
    ) -> Result<Vec<OwnedDocument>> {
        let snapshot = self.engine.store.snapshot()?;
        let documents = documents(self.engine, &snapshot, collection)?;
        let mut ids = Expired::remove_from(ids, documents.collection, &snapshot)?;
        self.policy
            .retain_visible(&snapshot, collection, &mut ids)?;
        documents.get_multiple(&ids, self.policy.response_budget())
    }

    /// Reads a whole selection.
    #[inline]
    pub fn select(&self, selection: Selection) -> Result<Page> {
        #[cfg(feature = "access")]
        if let Some(actor) = self.restricted_actor() {
            return self
                .engine
                .housekeeper
                .repairer
                .run_once(|| Restricted::new(self, &actor)?.select(selection));
        }
        Cursor::read_all(self.engine, selection)
    }

    /// Opens the cursor of a selection.
    pub fn scan(&self, selection: Selection) -> Result<Cursor> {
        self.engine.housekeeper.repairer.run_once(|| {
            #[cfg(feature = "access")]
            if let Some(actor) = self.restricted_actor() {
                return Restricted::new(self, &actor)?.scan(selection);
            }
            Cursor::open(self.engine, selection)
        })
    }

    fn aggregate(&self, query: Query, aggregation: Aggregation) -> Result<Vec<Group>> {
        let engine = self.engine;
        if let Some(ids) = query.as_counted_list(&aggregation) {
            return IdScan::open(engine, ids)?.count(engine);
        }
        let mut prepared = engine.prepare(query, Some(aggregation))?;
        prepared.current_groups(engine)
    }

    /// Plans a transaction, and enqueues its commit.
    #[inline]
    pub fn submit(&self, transaction: &Transaction) -> Result<PendingWrite<Vec<OperationResult>>> {
        if transaction.operations.is_empty() {
            return Ok(PendingWrite::Done(Some(Vec::new())));
        }
        let pending = self.submit_write(self.write(transaction))?;
        Ok(pending.map(|applied| applied.map_or_else(Vec::new, |applied| applied.documents)))
    }

    /// Executes a request that names key-value entries, up to its commit. The request stays intact if the wait policy refuses it.
    pub fn submit_kv(&self, request: &mut Request) -> Result<PendingWrite<Response>> {
        let kv = &self.engine.key_value;
        if let Request::TransactionWithKeys(_, keys) | Request::KeyTransaction(keys) = request
            && self.wait != WaitPolicy::Block
        {
            kv.check_unlocked(keys)?;
        }
        Ok(PendingWrite::Done(Some(match request {
            Request::TransactionWithKeys(transaction, keys) => {
                let mut write = self.write(transaction);
                write.kv = Some(keys);
                return Ok(self.submit_write(write)?.map(Response::from));
            }
            Request::KeyOperation(operation) => kv.execute(operation, self.wait)?.into(),
            Request::KeyTransaction(keys) => kv.execute_all(keys, self.wait)?.into(),
            Request::KeyExpiration(namespace, key) => {
                self.expiration(namespace.clone(), key.clone())?.into()
            }
            _ => return Err(Error::InternalCommunication),
        })))
    }

    /// Makes one attempt to delete the documents of a query. See [`DeletionRetries`].
    pub fn submit_deletions(&self, query: &ViewQuery) -> Result<PendingWrite<u64>> {
        #[cfg(feature = "access")]
        if self
            .actor()
            .is_some_and(|actor| self.engine.writer.concerns(&actor, &query.view.collection))
        {
            // Each attempt is another transaction, so the token does not apply.
            let pending = Self {
                token: None,
                ..*self
            }
            .submit(&self.deletions(query)?)?;
            return Ok(pending.map(|results| results.len() as u64));
        }
        let ((ids, snapshot), writer) = (self.select_deletions(query)?, &self.engine.writer);
        writer.submit_deletions(&query.view.collection, &ids, &snapshot)
    }

    /// Returns the transaction that deletes the documents of a query.
    pub fn deletions(&self, query: &ViewQuery) -> Result<Transaction> {
        let ((ids, snapshot), collection) = (self.select_deletions(query)?, &query.view.collection);
        let documents = documents(self.engine, &snapshot, collection)?;
        let mut transaction = Transaction::new();
        for id in ids {
            if let Some((header, _)) = documents.header_and_size(&id)? {
                transaction.push(Operation::delete(collection.clone(), header));
            }
        }
        Ok(transaction)
    }

    #[cfg(feature = "access")]
    #[inline]
    fn actor(&self) -> Option<Actor> {
        self.engine
            .schematic
            .is_governed()
            .then(|| self.policy.actor())?
    }

    #[cfg(feature = "access")]
    #[inline]
    fn restricted_actor(&self) -> Option<Actor> {
        self.actor().filter(|actor| !actor.is_operator)
    }

    #[inline]
    fn submit_write(&self, write: Write<'_>) -> Result<Submitted> {
        self.engine.housekeeper.repairer.retry_write(self.wait, || {
            #[cfg(feature = "access")]
            if let Some(actor) = self.actor() {
                return self.engine.writer.submit_as(&actor, write);
            }
            self.engine.writer.submit(write)
        })
    }

    #[inline]
    fn write(&self, transaction: &'a Transaction) -> Write<'a> {
        Write {
            operations: &transaction.operations,
            token: self.token,
            wait: self.wait,
            ..Write::default()
        }
    }

    pub(crate) fn delete_selected(&self, query: &ViewQuery) -> Result<u64> {
        let mut retries = DeletionRetries::default();
        loop {
            match self.submit_deletions(query).and_then(PendingWrite::wait) {
                Err(Error::Core(error)) if retries.allows(&error) => {}
                deleted => return deleted,
            }
        }
    }

    /// Returns the documents of a query's mappings, if the policy allows their deletion, and their snapshot.
    fn select_deletions(&self, query: &ViewQuery) -> Result<(Vec<DocumentId>, Snapshot)> {
        #[cfg(feature = "access")]
        if let Some(actor) = self.restricted_actor() {
            Restricted::new(self, &actor)?
                .require_whole(&query.view.collection, "delete through a view of")?;
        }
        let view = self.engine.view(&query.view)?;
        view.with_snapshot(self.engine, query, Reads::Mappings, |snapshot| {
            let selected = view.select_query(self.engine, snapshot, query)?;
            let ids = distinct(view.sources(&snapshot.index, selected)?);
            self.policy.check_deletions(&view.name.collection, &ids)?;
            Ok((ids, snapshot.documents.clone()))
        })
    }

    fn reduce(&self, query: ViewQuery, level: GroupLevel) -> Result<Vec<MappedSerializedValue>> {
        let fields = match level {
            GroupLevel::None => return self.total(query).map(MappedSerializedValue::ungrouped),
            GroupLevel::Key => None,
            GroupLevel::FirstFields(count) => Some(count),
        };
        if !query.after.is_empty() {
            let text = "`reduce_grouped` cannot begin with `after`: select a key range instead";
            return Err(core::Error::invalid_request(text).into());
        }
        let view = self.engine.view(&query.view)?;
        view.reduce_grouped(self.engine, &query, fields, self.policy.response_budget())
    }

    /// Reduces all selected mappings to one value.
    pub(crate) fn total(&self, query: ViewQuery) -> Result<Vec<u8>> {
        let (engine, order, limit) = (self.engine, query.order, query.limit);
        if !query.is_partial() {
            return engine
                .housekeeper
                .repairer
                .retry(|| engine.view(&query.view)?.reduce(engine, &query));
        }
        let view = engine.schematic.view_by_name(&query.view)?;
        let mut cursor = Cursor::open(engine, query.select(order, limit, false))?;
        let mut fold = Fold::new(order);
        while let Some(page) = cursor.next(engine, PageCapacity::of(PAGE_BYTES))? {
            fold = fold.push(view, page.mappings)?;
        }
        fold.finish(view)
    }

    fn expiration(&self, namespace: Option<String>, key: String) -> Result<Option<Timestamp>> {
        let get = KeyOperation {
            namespace,
            key,
            command: Command::Get { delete: false },
        };
        if self.engine.store.is_replicated() {
            let entry = self.engine.newest().key_value.committed(&get)?;
            return Ok(entry.and_then(|entry| entry.expiration));
        }
        self.engine.key_value.expiration(&get, self.wait)
    }

    /// All targets share the file of the database, so each compacts all of it.
    fn compact(&self, target: &CompactionTarget) -> Result<()> {
        match target {
            CompactionTarget::Database => {}
            CompactionTarget::KeyValue => self.engine.key_value.flush()?,
            CompactionTarget::Collection(name) => _ = self.engine.collection(name)?,
        }
        let housekeeper = &self.engine.housekeeper;
        housekeeper.repairer.retry(|| housekeeper.compact())
    }
}

#[cfg(test)]
mod tests {
    use bonsaidb_core::document::{CollectionDocument, Emit};
    use bonsaidb_core::schema::{Collection, CollectionMapReduce, View, ViewMapResult, ViewSchema};
    use serde::{Deserialize, Serialize};

    use super::*;
    use crate::testing::TestDatabase;
    use bonsaidb_core::connection::AccessPolicy;
    /// A release of the program without the view.
    #[derive(Debug, Serialize, Deserialize, Collection)]
    #[collection(name = "items", primary_key = String)]
    struct Former(u32);

    #[derive(Debug, Serialize, Deserialize, Collection)]
    #[collection(name = "items", primary_key = String, views = [ByNumber])]
    struct Item(u32);

    #[derive(Clone, Debug, View, ViewSchema)]
    #[view(collection = Item, key = u32)]
    #[view_schema(policy = Unique)]
    struct ByNumber;

    impl CollectionMapReduce for ByNumber {
        fn map<'doc>(&self, item: CollectionDocument<Item>) -> ViewMapResult<'doc, Self> {
            item.header.emit_key(item.contents.0)
        }
    }

    /// Regression: a unique view was built while deletions were admitted but not yet durable, and indexed the deleted
    /// documents.
    #[test]
    fn an_eager_build_waits_for_admitted_deletions() {
        let db = TestDatabase::open::<Former>();
        // The ids are so long that the two deletions need separate group commits.
        let mut ids = vec!["a".to_owned(), "b".to_owned()];
        ids.extend((0..20).map(|number| format!("c{number:060000}")));
        for (number, id) in (0..).zip(&ids) {
            db.overwrite([(id.clone(), Former(u32::max(number, 1)))]);
        }

        let db = db.reopen::<Item>();
        let delete = |ids: &[String]| {
            let operations = ids
                .iter()
                .map(|id| db.deletion::<Item>(id).unwrap())
                .collect();
            db.access().submit(&Transaction { operations }).unwrap()
        };
        let (duplicate, others) = (delete(&ids[1..2]), delete(&ids[2..]));
        duplicate.wait().unwrap();
        db.keys(&ByNumber, AccessPolicy::UpdateBefore);
        others.wait().unwrap();
        assert_eq!(db.keys(&ByNumber, AccessPolicy::UpdateBefore).len(), 1);
        db.overwrite([("d".to_owned(), Item(5))]);
    }
}
