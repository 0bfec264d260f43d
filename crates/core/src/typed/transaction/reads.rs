//! The reads of a transaction. Documents come from its workspace, or join it. Queries go to the database, with the writes that they
//! must see.

use bonsaidb_collections::IteratorExt;
use bonsaidb_macros::twin;

#[cfg(feature = "async")]
use super::AsyncTx;
use super::Tx;
use super::workspace::Key;
use crate::expr::syntax::Joined;
use crate::request::Request;
use crate::request::page::Page;
use crate::request::query::{Projection, Query};
use crate::request::write::reads::{
    Attempt, ClosureRead, NEW_IDS_MAX, Output, OwnWrite, QueryRead, Read, ReadResult, ReadValue,
};
use crate::support::one_or_many::OneOrMany;
use crate::typed::connection::HasSchema;
use crate::typed::connection::erased::Mode;
use crate::typed::document::{DocumentId, OwnedDocument};
use crate::typed::schema::CollectionName;
use crate::{Error, Result};

#[twin(optional)]
impl AsyncTx<'_> {
    /// Returns those documents of `ids` that exist, in that order.
    pub(super) async fn documents(
        &self,
        collection: &CollectionName,
        ids: &[DocumentId],
    ) -> Result<Vec<OwnedDocument>> {
        let keys = ids.iter().map(|id| (collection.clone(), id.clone()));
        if self.mode == Mode::ReadOnly && !ids.is_empty() {
            // Without a cache, a report takes no memory for what it has read.
            let found = self.fetch(keys.collect()).await?;
            return Ok(found.into_vec().into_iter().flatten().collect_vec());
        }
        self.load(keys.collect_vec()).await?;
        let workspace = self.state.workspace();
        let visible = |id| workspace.visible(self.schematic(), collection, id).cloned();
        Ok(ids.iter().filter_map(visible).collect_vec())
    }

    /// Returns a document for `get_mut`.
    pub(super) async fn read_to_change(
        &self,
        collection: &CollectionName,
        id: &DocumentId,
    ) -> Result<OwnedDocument> {
        let _turn = self.state.turn_async().await;
        self.flush()?;
        self.check_writable()?;
        self.load_one(collection, id).await?;
        let workspace = self.state.workspace();
        (workspace.to_change(self.schematic(), collection, id)).cloned()
    }

    /// Like [`documents`](Self::documents), for one id.
    pub(super) async fn document(
        &self,
        collection: &CollectionName,
        id: &DocumentId,
    ) -> Result<Option<OwnedDocument>> {
        if self.mode == Mode::ReadOnly {
            return self.fetch_one(collection, id).await;
        }
        self.load_one(collection, id).await?;
        let workspace = self.state.workspace();
        Ok((workspace.visible(self.schematic(), collection, id)).cloned())
    }

    pub(super) async fn load_one(&self, name: &CollectionName, id: &DocumentId) -> Result<()> {
        if self.state.workspace().is_cached(name, id) {
            return Ok(());
        }
        if !self.prefetch().await? || !self.state.workspace().is_cached(name, id) {
            let found = self.fetch_one(name, id).await?;
            self.state.workspace().cache_fetched(name, id, found);
        }
        Ok(())
    }

    async fn fetch_one(
        &self,
        name: &CollectionName,
        id: &DocumentId,
    ) -> Result<Option<OwnedDocument>> {
        let key = OneOrMany::One((name.clone(), id.clone()));
        Ok(self.fetch(key).await?.into_last().flatten())
    }

    /// Caches these documents, or their absence, with at most one request.
    pub(super) async fn load(&self, mut keys: Vec<Key>) -> Result<()> {
        self.prefetch().await?;
        {
            let workspace = self.state.workspace();
            keys.retain(|(name, id)| !workspace.is_cached(name, id));
        }
        self.fetch_into_cache(&keys).await
    }

    /// Fetches the documents of the last attempt, which this one will probably read too. It is then too short to conflict often.
    /// Returns whether there were any.
    async fn prefetch(&self) -> Result<bool> {
        let keys = std::mem::take(&mut self.state.workspace().prefetch);
        if keys.is_empty() {
            return Ok(false);
        }
        // The read that needs a document reports its error.
        let _ = self.fetch_into_cache(&keys).await;
        self.state.workspace().check().map(|()| true)
    }

    /// Fetches the ids from that of an insert on, if the closure seems to insert one after another.
    pub(super) async fn read_ahead(&self, name: &CollectionName, id: &DocumentId) -> Result<()> {
        let Some(keys) = self.state.workspace().ids_ahead(name, id) else {
            return Ok(());
        };
        // The insert that needs an id reports its error.
        let _ = self.load(keys).await;
        self.state.workspace().check()
    }

    async fn fetch_into_cache(&self, keys: &[Key]) -> Result<()> {
        if keys.is_empty() {
            return Ok(());
        }
        let found = self.fetch(keys.iter().cloned().collect()).await?;
        let mut workspace = self.state.workspace();
        for ((name, id), document) in keys.iter().zip(found.into_vec()) {
            workspace.cache_fetched(name, id, document);
        }
        Ok(())
    }

    async fn fetch(&self, keys: OneOrMany<Key>) -> Result<OneOrMany<Option<OwnedDocument>>> {
        let count = keys.len();
        match self.read(Read::Documents(keys)).await? {
            ReadValue::Documents(found) if found.len() == count => Ok(found),
            _ => Err(other_answer()),
        }
    }

    pub(super) async fn query(&self, query: Query, output: Output) -> Result<ReadValue> {
        let collection = query.collection.clone();
        if !query.is_list {
            self.schematic().check_own_type(&collection)?;
        }
        self.prefetch().await?;
        #[cfg(feature = "access")]
        self.send_memberships(&collection).await?;
        let mut joined = (&query, &output.yields()).relations();
        joined.retain(|one| one.collection != collection);
        joined.dedup_by(|one, other| one.collection == other.collection);
        #[cfg(feature = "access")]
        for relation in &joined {
            self.send_memberships(&relation.collection).await?;
        }
        let unsent = |name| self.state.workspace().unsent(name);
        let writes = unsent(&collection);
        let joined_writes = joined
            .iter()
            .map(|one| (one.collection.clone(), unsent(&one.collection)))
            .collect_vec();
        let are_whole = matches!(&output, Output::Rows(projection) if projection.is_whole());
        let read = QueryRead {
            query,
            output,
            writes,
            joined_writes,
        };
        let found = self.read(Read::Query(Box::new(read))).await?;
        let mut workspace = self.state.workspace();
        workspace.mark_sent(&collection);
        for relation in &joined {
            workspace.mark_sent(&relation.collection);
        }
        // Changing them then takes no further request.
        if let ReadValue::Page(page) = &found
            && are_whole
            && self.mode != Mode::ReadOnly
        {
            workspace.cache_rows(&collection, &page.documents);
        }
        Ok(found)
    }

    /// Brings the written memberships to the database before a query that depends on them. It refuses one that they would widen.
    #[cfg(feature = "access")]
    async fn send_memberships(&self, queried: &CollectionName) -> Result<()> {
        let schematic = self.schematic();
        let ancestors = std::iter::successors(schematic.rules(queried), |rules| {
            schematic.rules(rules.parent()?.1)
        });
        let members = ancestors.last().and_then(|rules| rules.members.as_ref());
        let identity = self.database.caller().and_then(|one| one.identity());
        let Some(members) = members.filter(|name| identity.is_some() && *name != queried) else {
            return Ok(());
        };
        let writes = self.state.workspace().unsent(members);
        if !writes.is_empty() {
            self.read(empty_query(members, writes)).await?;
            self.state.workspace().mark_sent(members);
        }
        Ok(())
    }

    pub(super) async fn rows(&self, query: Query, projection: Projection) -> Result<Page> {
        match self.query(query, Output::Rows(projection)).await? {
            ReadValue::Page(page) => Ok(page),
            _ => Err(other_answer()),
        }
    }

    /// Returns an id that no document has, in the database or in this transaction. If none is left, it reserves at least `count`.
    pub(super) async fn new_id(
        &self,
        collection: &CollectionName,
        mut count: usize,
    ) -> Result<DocumentId> {
        let mut reserved = Vec::new();
        loop {
            let id = self.state.workspace().new_id(collection, reserved);
            if let Some(id) = id {
                return Ok(id);
            } else if count > NEW_IDS_MAX {
                return Err(Error::limit_exceeded(format!(
                    "the transaction has itself used the next {NEW_IDS_MAX} ids of \
                     `{collection}`: store the document with `insert_into`"
                )));
            }
            let ahead = self.state.workspace().ids_to_reserve(collection);
            let read = ClosureRead::first(Read::NewIds(collection.clone(), count.max(ahead)));
            let ReadValue::Ids(ids) = self.send(read).await?.found else {
                return Err(other_answer());
            };
            (reserved, count) = (ids, count * 2);
        }
    }

    /// Executes a read on the snapshot of the attempt.
    async fn read(&self, read: Read) -> Result<ReadValue> {
        if self.state.workspace().has_begun() {
            return self.read_once(read).await;
        }
        let result = self.read_once(read.clone()).await;
        let (Err(error), Some(collection)) = (&result, read.collection()) else {
            return result;
        };
        if error.is_unavailable() || matches!(error, Error::TransactionConflict { .. }) {
            return result;
        }
        // A failed read begins no attempt, but the closure may act on its error. So it is repeated within one.
        match self.read_once(empty_query(collection, Vec::new())).await {
            Ok(_) => self.read_once(read).await,
            Err(_) => result,
        }
    }

    async fn read_once(&self, read: Read) -> Result<ReadValue> {
        let attempt = (self.state.workspace()).next_read(self.mode == Mode::ReadOnly);
        let is_first = !matches!(attempt, Attempt::Continue(..));
        let first = read.collection().filter(|_| is_first).cloned();
        let read = ClosureRead {
            attempt,
            ..ClosureRead::first(read)
        };
        let mut result = self.send(read).await;
        match (&mut result, first) {
            (Err(lost @ Error::TransactionConflict { .. }), _) => {
                self.state.workspace().failure = Some(lost.clone());
            }
            (Ok(result), Some(collection)) => self.state.workspace().begin(&collection, result),
            _ => {}
        }
        Ok(result?.found)
    }

    async fn send(&self, read: ClosureRead) -> Result<Box<ReadResult>> {
        let request = Request::ClosureRead(Box::new(read));
        self.database.send(request).await?.try_into()
    }
}

/// Returns a query without rows.
fn empty_query(collection: &CollectionName, writes: Vec<OwnWrite>) -> Read {
    let mut query = Query::new(collection.clone());
    query.limit = Some(0);
    Read::Query(Box::new(QueryRead {
        query,
        output: Output::Rows(Projection::Documents),
        writes,
        joined_writes: Vec::new(),
    }))
}

pub(super) fn other_answer() -> Error {
    Error::protocol("the response does not belong to the read of the transaction")
}
