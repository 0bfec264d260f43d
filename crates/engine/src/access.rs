//! The operations of a database for one session. The guard in front of them has already been
//! passed; what an operation needs beyond it, for each document it meets, is checked here.

use std::collections::BTreeSet;

use std::sync::Arc;

use bonsaidb_core as core;
use bonsaidb_core::connection::ViewQuery;
use bonsaidb_core::connection::{
    AccessPolicy, Page, Range, SerializedQueryKey, Sort, TransactionsAfter,
};
use bonsaidb_core::document::{DocumentId, Header, OwnedDocument};
use bonsaidb_core::keyvalue::{AppliedWithKeys, KeyOperation, KeyRange, KeyTransaction, Output};
use bonsaidb_core::operations::DocumentAction;
use bonsaidb_core::schema::view::map::{
    MappedSerializedDocuments, MappedSerializedValue, Serialized,
};
use bonsaidb_core::schema::{CollectionName, ViewName};
use bonsaidb_core::transaction::{Executed, Operation, OperationResult, Transaction, WriteToken};
use bonsaidb_store::Snapshot;

use crate::database::Engine;
use crate::documents::packed::UNKNOWN;
use crate::documents::{Collection, Documents, List};
use crate::limits::Budget;
use crate::limits::Room;
use crate::views::{Query, Reads, ViewIndex, ViewSnapshot};
use crate::write::{PendingWrite, Write};
use crate::{Error, transactions};

/// How often documents of a view are looked up again because they changed meanwhile.
pub const DELETE_ATTEMPTS_MAX: usize = 64;

/// The limits of a caller that can be applied only while a request runs.
pub trait Policy {
    /// Authorizes `action` on documents that a view query has selected.
    fn check_documents(
        &self,
        action: DocumentAction,
        collection: &CollectionName,
        ids: &[DocumentId],
    ) -> Result<(), core::Error>;

    /// Returns the size limit of an unpaged response.
    fn response_budget(&self) -> Budget;
}

/// The policy without limits.
pub struct Unrestricted;

impl Policy for Unrestricted {
    fn check_documents(
        &self,
        _: DocumentAction,
        _: &CollectionName,
        _: &[DocumentId],
    ) -> Result<(), core::Error> {
        Ok(())
    }

    fn response_budget(&self) -> Budget {
        Budget::UNLIMITED
    }
}

/// An engine, and the policy of its caller.
pub struct Access<'a> {
    pub data: &'a Arc<Engine>,
    pub policy: &'a dyn Policy,
}

#[allow(clippy::needless_pass_by_value)] // the table of operations says how arguments are passed
impl Access<'_> {
    /// Applies a transaction: with a token once, however often it comes.
    #[inline]
    pub fn apply(
        &self,
        transaction: &Transaction,
        token: Option<&WriteToken>,
    ) -> Result<Vec<OperationResult>, Error> {
        if transaction.operations.is_empty() {
            return Ok(Vec::new());
        }
        self.submit(transaction, token)?.wait()
    }

    /// Like [`apply`](Self::apply), without waiting for the disk.
    #[inline]
    pub fn submit(
        &self,
        transaction: &Transaction,
        token: Option<&WriteToken>,
    ) -> Result<PendingWrite<Vec<OperationResult>>, Error> {
        let pending = self.data.writer.submit(Write {
            operations: &transaction.operations,
            token,
            ..Write::default()
        })?;
        Ok(pending.map(|applied| applied.map_or_else(Vec::new, |applied| applied.documents)))
    }

    #[inline]
    pub fn execute_key_operation(&self, operation: KeyOperation) -> Result<Output, Error> {
        self.data.key_value.execute(operation)
    }

    pub fn execute_key_transaction(
        &self,
        transaction: KeyTransaction,
    ) -> Result<Option<Vec<Output>>, Error> {
        self.data.key_value.execute_all(&transaction)
    }

    pub fn apply_transaction_with_keys(
        &self,
        transaction: Transaction,
        keys: KeyTransaction,
    ) -> Result<Option<AppliedWithKeys>, Error> {
        self.data
            .writer
            .submit(Write {
                operations: &transaction.operations,
                kv: Some(&keys),
                token: None,
                restored: None,
            })?
            .wait()
    }

    pub fn apply_transaction_with_keys_once(
        &self,
        token: &WriteToken,
        transaction: &Transaction,
        keys: &KeyTransaction,
    ) -> Result<Option<AppliedWithKeys>, Error> {
        self.data
            .writer
            .submit(Write {
                operations: &transaction.operations,
                kv: Some(keys),
                token: Some(token),
                restored: None,
            })?
            .wait()
    }

    pub fn list_keys_in(&self, range: KeyRange) -> Result<Vec<String>, Error> {
        self.data.key_value.list(&range)
    }

    #[inline]
    pub fn get_from_collection(
        &self,
        id: DocumentId,
        collection: &CollectionName,
    ) -> Result<Option<OwnedDocument>, Error> {
        self.read(collection, |documents| documents.get(&id))
    }

    pub fn get_multiple_from_collection(
        &self,
        ids: &[DocumentId],
        collection: &CollectionName,
    ) -> Result<Vec<OwnedDocument>, Error> {
        self.read(collection, |documents| {
            documents.get_multiple(ids, self.policy.response_budget())
        })
    }

    pub fn list_from_collection(
        &self,
        ids: Range<DocumentId>,
        order: Sort,
        limit: Option<u32>,
        collection: &CollectionName,
    ) -> Result<Vec<OwnedDocument>, Error> {
        let mut list = List::new(ids, order, limit);
        let page = self.read(collection, |documents| {
            documents.list(&mut list, &mut Room::endless())
        })?;
        Ok(page.into_documents()?)
    }

    pub fn list_headers_from_collection(
        &self,
        ids: Range<DocumentId>,
        order: Sort,
        limit: Option<u32>,
        collection: &CollectionName,
    ) -> Result<Vec<Header>, Error> {
        let mut list = List::new(ids, order, limit);
        self.read(collection, |documents| {
            documents.headers(&mut list, &mut Room::endless())
        })
    }

    pub fn count_from_collection(
        &self,
        ids: Range<DocumentId>,
        collection: &CollectionName,
    ) -> Result<u64, Error> {
        self.read(collection, |documents| documents.count(&ids))
    }

    pub fn compact_collection_by_name(&self, collection: CollectionName) -> Result<(), Error> {
        self.data.collection(&collection)?;
        self.compact() // Collections share the file of their database.
    }

    pub fn query_by_name(
        &self,
        view: &ViewName,
        key: Option<SerializedQueryKey>,
        order: Sort,
        limit: Option<u32>,
        access_policy: AccessPolicy,
    ) -> Result<Vec<Serialized>, Error> {
        let view = self.data.view(view)?;
        view.with_snapshot(
            self.data,
            access_policy.into(),
            Reads::Mappings,
            |snapshot| {
                let mut query = view.select(&snapshot.index, key.as_ref(), order, limit)?;
                view.mappings_with_revisions(self.data, snapshot, &mut query, &mut Room::endless())
            },
        )
    }

    pub fn query_by_name_with_docs(
        &self,
        view: &ViewName,
        key: Option<SerializedQueryKey>,
        order: Sort,
        limit: Option<u32>,
        access_policy: AccessPolicy,
    ) -> Result<MappedSerializedDocuments, Error> {
        let view = self.data.view(view)?;
        view.with_snapshot(
            self.data,
            access_policy.into(),
            Reads::Documents,
            |snapshot| {
                let mut query = view.select(&snapshot.index, key.as_ref(), order, limit)?;
                let page =
                    self.mappings_with_documents(view, snapshot, &mut query, &mut Room::endless())?;
                Ok(page.try_into()?)
            },
        )
    }

    /// Returns the next mappings of a query, and their documents, as many as there is room for, also those that are damaged.
    pub fn mappings_with_documents(
        &self,
        view: &ViewIndex,
        snapshot: &ViewSnapshot,
        query: &mut Query,
        room: &mut Room,
    ) -> Result<Page, Error> {
        let collection = &view.name.collection;
        let documents = self.documents(&snapshot.documents, collection)?;
        let is_endless = room.is_endless();
        let mut counted = BTreeSet::new();
        let mut mappings = view.mappings(&snapshot.index, query, room, |mapping| {
            if is_endless && snapshot.is_consistent {
                return Ok(Some(0));
            }
            let id = &mapping.source.id;
            let length = match self.source_bytes(view, snapshot, &documents, mapping) {
                Err(error) if error.is_damaged_value() => Some(0),
                length => length?,
            };
            let Some(length) = length else {
                return Ok(None);
            };
            // The first document is not counted: however long it is, the mappings of it that follow shall not
            // need a page each, with the document.
            let counts = !is_endless && counted.insert(id.clone()) && counted.len() > 1;
            Ok(Some(if counts { length } else { 0 }))
        })?;
        let ids = distinct(
            mappings
                .iter()
                .map(|mapping| mapping.source.id.clone())
                .collect(),
        );
        self.policy
            .check_documents(DocumentAction::Get, collection, &ids)?;
        let page = documents.get_all(&ids)?;
        for Serialized { source, .. } in mappings
            .iter_mut()
            .filter(|mapping| mapping.source.revision == UNKNOWN)
        {
            if let Ok(place) = page
                .documents
                .binary_search_by(|document| document.header.id.cmp(&source.id))
            {
                source.revision = page.documents[place].header.revision;
            }
        }
        Ok(Page { mappings, ..page })
    }

    /// Returns the length of a mapping's document, or `None` if that has changed so that the mapping is not its own.
    fn source_bytes(
        &self,
        view: &ViewIndex,
        snapshot: &ViewSnapshot,
        documents: &Documents<'_, Snapshot>,
        mapping: &Serialized,
    ) -> Result<Option<usize>, Error> {
        let source = &mapping.source;
        let Some((header, length)) = documents.outline(&source.id)? else {
            return Ok(None);
        };
        let is_own = match source.revision {
            UNKNOWN if snapshot.is_consistent => true,
            UNKNOWN => documents.get(&source.id)?.map_or(Ok(false), |document| {
                view.still_emits(self.data, &snapshot.index, document, mapping)
            })?,
            revision => revision == header.revision,
        };
        Ok(is_own.then_some(length))
    }

    pub fn reduce_selected(&self, query: ViewQuery) -> Result<Vec<u8>, Error> {
        self.data.view(&query.view)?.reduce(self.data, &query)
    }

    pub fn reduce_selected_grouped(
        &self,
        query: ViewQuery,
    ) -> Result<Vec<MappedSerializedValue>, Error> {
        self.data.view(&query.view)?.reduce_grouped(
            self.data,
            &query,
            self.policy.response_budget(),
        )
    }

    pub fn delete_selected(&self, query: ViewQuery) -> Result<u64, Error> {
        let collection = &query.view.collection;
        let mut attempts = 0;
        loop {
            let (ids, snapshot) = self.to_delete(&query)?;
            attempts += 1;
            match self
                .data
                .writer
                .submit_deletions(collection, &ids, &snapshot)
                .and_then(PendingWrite::wait)
            {
                // One of them was changed since: what matches now?
                Err(Error::Core(
                    core::Error::DocumentConflict(..) | core::Error::DocumentNotFound(..),
                )) if attempts < DELETE_ATTEMPTS_MAX => {}
                result => return result,
            }
        }
    }

    /// The same as a transaction that another node can apply.
    pub fn deletions(&self, query: &ViewQuery) -> Result<Transaction, Error> {
        let view = &query.view;
        let (ids, snapshot) = self.to_delete(query)?;
        let documents = self.documents(&snapshot, &view.collection)?;
        let mut transaction = Transaction::new();
        for id in ids {
            if let Some((header, _)) = documents.outline(&id)? {
                transaction.push(Operation::delete(view.collection.clone(), header));
            }
        }
        Ok(transaction)
    }

    /// The documents of a query's mappings, if the session may delete them, and the snapshot that has them.
    fn to_delete(&self, query: &ViewQuery) -> Result<(Vec<DocumentId>, Snapshot), Error> {
        let view = self.data.view(&query.view)?;
        view.with_snapshot(self.data, query.into(), Reads::Mappings, |snapshot| {
            let selected = view.select_query(&snapshot.index, query)?;
            let ids = distinct(view.sources(&snapshot.index, selected)?);
            self.policy
                .check_documents(DocumentAction::Delete, &view.name.collection, &ids)?;
            Ok((ids, snapshot.documents.clone()))
        })
    }

    pub fn list_executed_transactions(
        &self,
        starting_id: Option<u64>,
        result_limit: Option<u32>,
    ) -> Result<Vec<Executed>, Error> {
        transactions::list(
            &self.data.store.snapshot()?,
            self.data.transaction_log.table,
            starting_id,
            result_limit,
        )
    }

    pub fn follow_transactions(
        &self,
        id: u64,
        collection: Option<CollectionName>,
        wait: bool,
    ) -> Result<TransactionsAfter, Error> {
        let next = wait.then(|| self.data.transaction_log.commits.next());
        let snapshot = self.data.store.snapshot()?;
        let page = self
            .data
            .transaction_log
            .after(&snapshot, id, collection.as_ref())?;
        drop(snapshot);
        if let Some(next) = next.filter(|_| page.newest == id) {
            // Then the caller asks again, and has to be allowed to do so still.
            let _ = next.recv();
        }
        Ok(page)
    }

    pub fn last_transaction_id(&self) -> Result<Option<u64>, Error> {
        let last = self.data.store.snapshot()?.sequence().as_u64();
        Ok((last > self.data.transaction_log.epoch).then_some(last))
    }

    pub fn compact(&self) -> Result<(), Error> {
        self.data.housekeeper.convert()?;
        self.data.housekeeper.compact()
    }

    pub fn compact_key_value_store(&self) -> Result<(), Error> {
        self.data.key_value.write_all()?;
        self.compact()
    }

    pub fn documents<'s>(
        &'s self,
        reader: &'s Snapshot,
        collection: &CollectionName,
    ) -> Result<Documents<'s, Snapshot>, Error> {
        let collection: &'s Collection = self.data.collection(collection)?;
        Ok(Documents { reader, collection })
    }

    fn read<T>(
        &self,
        collection: &CollectionName,
        work: impl FnOnce(Documents<'_, Snapshot>) -> Result<T, Error>,
    ) -> Result<T, Error> {
        let collection = self.data.collection(collection)?;
        let reader = &self.data.store.snapshot()?;
        work(Documents { reader, collection })
    }
}

fn distinct(mut ids: Vec<DocumentId>) -> Vec<DocumentId> {
    ids.sort_unstable();
    ids.dedup();
    ids
}

#[cfg(test)]
mod tests {
    use bonsaidb_core::document::{CollectionDocument, Emit};
    use bonsaidb_core::schema::{Collection, CollectionMapReduce, View, ViewMapResult, ViewSchema};
    use serde::{Deserialize, Serialize};

    use super::*;
    use crate::testing::TestDatabase;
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

    /// Documents can be deleted before a unique view is built, since those that break it have to be. A view
    /// that was built before such a deletion was durable had entries of documents that were gone.
    #[test]
    fn a_strict_view_has_nothing_of_documents_whose_deletion_is_on_its_way() {
        let db = TestDatabase::open::<Former>();
        // With ids so long that the two deletions are not written together.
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
            db.access()
                .submit(&Transaction { operations }, None)
                .unwrap()
        };
        let (duplicate, others) = (delete(&ids[1..2]), delete(&ids[2..]));
        duplicate.wait().unwrap();
        db.keys(&ByNumber, AccessPolicy::UpdateBefore);
        others.wait().unwrap();
        assert_eq!(db.keys(&ByNumber, AccessPolicy::UpdateBefore).len(), 1);
        db.overwrite([("d".to_owned(), Item(5))]);
    }
}
