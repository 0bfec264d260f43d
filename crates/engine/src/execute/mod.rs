//! The entry point for executing a request on one open database. It dispatches reads, transactions and deletions by
//! query to the documents, the indexes and the key-value store.

mod change;
#[cfg(feature = "access")]
mod restricted;
mod writes;

use std::sync::Arc;

use bonsaidb_core as core;
use bonsaidb_core::document::{DocumentId, OwnedDocument};
use bonsaidb_core::internal::catalog::CallerTypes;
use bonsaidb_core::internal::request::page::{Page, Selection};
use bonsaidb_core::internal::request::query::{Aggregation, Group, GroupLevel, Query, ViewQuery};
use bonsaidb_core::internal::request::write::WriteToken;
use bonsaidb_core::internal::request::{CompactionTarget, PAGE_BYTES, Request, Response};
use bonsaidb_core::keyvalue::Value;
use bonsaidb_core::schema::CollectionName;
use bonsaidb_core::schema::view::map::MappedSerializedValue;
use bonsaidb_store::Snapshot;

#[cfg(feature = "access")]
use self::restricted::Restricted;
pub use self::writes::DeletionRetries;
use crate::callers::TypeCheck;
use crate::cursor::documents;
use crate::database::Engine;
use crate::limits::{Budget, PageCapacity};
use crate::query::IdScan;
#[cfg(feature = "access")]
use crate::rules::Actor;
use crate::sync::WaitPolicy;
use crate::tables::{META_TABLE, greatest_id_key, read_row};
use crate::views::Expired;
use crate::{Cursor, Fold, Result};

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

/// An engine, with the policy and the idempotency token of its caller.
pub struct Access<'a> {
    /// The database.
    pub engine: &'a Arc<Engine>,
    /// The limits of the caller.
    pub policy: &'a dyn Policy,
    /// The idempotency token of a write.
    pub token: Option<&'a WriteToken>,
    /// The types of the caller, unless they are those of this program.
    pub caller: Option<&'a CallerTypes>,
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
            caller: None,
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
        let execute = |request| {
            #[cfg(feature = "access")]
            if let Some(actor) = self.restricted_actor() {
                return Restricted::new(self, &actor)?.execute(request);
            }
            self.dispatch(request)
        };
        let repairer = &self.engine.housekeeper.repairer;
        repairer.run_once(|| match self.type_check() {
            Some(check) => check.request(request, &execute),
            None => execute(request),
        })
    }

    #[inline]
    fn type_check(&self) -> Option<TypeCheck<'a>> {
        TypeCheck::new(self.engine, self.caller)
    }

    fn dispatch(&self, request: Request) -> Result<Response> {
        let engine = self.engine;
        let kv = &engine.key_value;
        Ok(match request {
            Request::Write(mut write) => self.write(&mut write)?.into(),
            Request::ClosureRead(read) => self.submit_read(&read)?.wait()?.into(),
            Request::GetKey(namespace, key) => self.get_key(namespace.as_deref(), &key)?.into(),
            Request::KeyExpiration(namespace, key) => {
                self.expiration(namespace.as_deref(), &key)?.into()
            }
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
            Request::Aggregate(query, aggregation) => self.aggregate(*query, &aggregation)?.into(),
            Request::Explain(mut query, aggregation) => {
                if let Some(search) = &mut query.search {
                    search.snippet_words = 0;
                }
                engine
                    .prepare(*query, aggregation.as_ref().into())?
                    .explain(engine)?
                    .into()
            }
            #[cfg(feature = "search")]
            Request::PinSearch(query, pin) => engine
                .prepare(*query, None.into())?
                .pin_search(engine, pin)?
                .into(),
            #[cfg(not(feature = "search"))]
            Request::PinSearch(query, _) => return Err(crate::query::search_disabled(&query)),
            Request::Reduce(query, level) => self.reduce(query, level)?.into(),
            Request::Migrate(step) => Box::new(engine.migrate(*step, self.caller)?).into(),
            Request::Change(request) => self.change(&request)?.into(),
            Request::Compact(target) => self.compact(&target)?.into(),
            Request::Publish(..) | Request::CountShards => {
                let text = format!("`{}` is not an operation of the engine", request.name());
                return Err(core::Error::internal(text).into());
            }
        })
    }

    /// Reads the value of a key-value entry.
    #[inline]
    pub fn get_key(&self, namespace: Option<&str>, key: &str) -> Result<Option<Value>> {
        self.engine.key_value.get(namespace, key, self.wait)
    }

    /// Reads a document by id.
    #[inline]
    pub fn get(
        &self,
        collection: &CollectionName,
        id: &DocumentId,
    ) -> Result<Option<OwnedDocument>> {
        let Some(check) = self.type_check() else {
            return self.get_visible(collection, id);
        };
        let document = self.get_visible(collection, id)?;
        check.caller(collection)?.check_read(&document)?;
        Ok(document)
    }

    #[inline]
    fn get_visible(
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
    pub fn select(&self, mut selection: Selection) -> Result<Page> {
        if let Some(check) = self.type_check()
            && let Some(reader) = check.selection(&mut selection)?
        {
            let page = self.select_visible(selection)?;
            return reader.check(&page).map(|()| page);
        }
        self.select_visible(selection)
    }

    #[inline]
    fn select_visible(&self, selection: Selection) -> Result<Page> {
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
    pub fn scan(&self, mut selection: Selection) -> Result<Cursor> {
        let reader = self
            .type_check()
            .map(|check| check.selection(&mut selection));
        let reader = reader.transpose()?.flatten();
        let mut cursor = self.engine.housekeeper.repairer.run_once(|| {
            #[cfg(feature = "access")]
            if let Some(actor) = self.restricted_actor() {
                return Restricted::new(self, &actor)?.scan(selection);
            }
            Cursor::open(self.engine, selection)
        })?;
        cursor.reader = reader.map(Box::new);
        Ok(cursor)
    }

    fn aggregate(&self, query: Query, aggregation: &Aggregation) -> Result<Vec<Group>> {
        let engine = self.engine;
        if let Some(ids) = query.as_counted_list(aggregation) {
            return IdScan::open(engine, ids)?.count(engine);
        }
        let mut prepared = engine.prepare(query, Some(aggregation).into())?;
        prepared.current_groups(engine)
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
