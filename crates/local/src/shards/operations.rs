//! The operations of a sharded database. All but `apply` have passed the guard.

use std::collections::BTreeMap;
use std::hash::{BuildHasher, RandomState};

use bonsaidb_core::connection::{Connection, LowLevelConnection, ReadLevel};
#[allow(clippy::wildcard_imports)] // the names in the tables' rows
use bonsaidb_core::operations::*;
use bonsaidb_core::transaction::{Operation, WriteToken};
use bonsaidb_engine::write::{IdCounters, Restored};

use super::{Sharded, refusals};
#[cfg(feature = "backup")]

/// The length of a page that takes everything.
const ALL: usize = usize::MAX;

#[allow(clippy::needless_pass_by_value)] // the table of operations says how arguments are passed
impl Sharded<'_> {
    pub fn apply(
        &self,
        transaction: Transaction,
        token: Option<&WriteToken>,
    ) -> Result<Vec<OperationResult>, Error> {
        self.await_lease_at(Some(ReadLevel::Current))?;
        self.check(Needs::Transaction(&transaction))?;
        let ids = transaction
            .operations
            .iter()
            .filter_map(Operation::document_id);
        let mut numbers = ids.map(|id| id.shard(self.layout.count));
        let number = match numbers.next() {
            Some(number) => number,
            None => self.shard_for_pushes(token)?,
        };
        if let Some(other) = numbers.find(|other| *other != number) {
            return Err(refusals::several_shards(self.name(), number, other));
        }
        self.shard(number)?.apply(transaction, token)
    }

    /// Inserts restored documents into their shards, one transaction for each.
    #[cfg(feature = "backup")]
    pub fn restore(&self, documents: Transaction, restored: Restored) -> Result<(), Error> {
        let counters = restored
            .counters
            .into_iter()
            .map(IdCounters::without_gaps)
            .collect();
        let empty = (
            Transaction::new(),
            Restored {
                counters,
                ..Restored::default()
            },
        );
        let mut parts = vec![empty; self.layout.count.into()];
        for (operation, revision) in documents.operations.into_iter().zip(restored.revisions) {
            let number = operation
                .document_id()
                .map_or(1, |id| id.shard(self.layout.count));
            let (documents, restored) = &mut parts[usize::from(number) - 1];
            documents.push(operation);
            restored.revisions.push(revision);
        }
        for (number, (documents, restored)) in (1..).zip(parts) {
            self.shard(number)?
                .apply_restored(documents, KeyTransaction::new(), restored)?;
        }
        Ok(())
    }

    /// Only one shard remembers a token, so every node has to pick the same one for it.
    fn shard_for_pushes(&self, token: Option<&WriteToken>) -> Result<u16, Error> {
        let id = match token.copied().or_else(|| self.call()?.token) {
            Some(WriteToken {
                client,
                slot,
                number,
            }) => {
                let bytes = [&client[..], &slot.to_be_bytes(), &number.to_be_bytes()].concat();
                DocumentId::try_from(&bytes[..])?
            }
            None => DocumentId::from_u64(RandomState::new().hash_one(())),
        };
        Ok(id.shard(self.layout.count))
    }

    pub fn get_from_collection(
        &self,
        id: DocumentId,
        collection: &CollectionName,
    ) -> Result<Option<OwnedDocument>, Error> {
        self.shard(id.shard(self.layout.count))?
            .get_from_collection(id, collection)
    }

    pub fn get_multiple_from_collection(
        &self,
        ids: &[DocumentId],
        collection: &CollectionName,
    ) -> Result<Vec<OwnedDocument>, Error> {
        self.database.data.collection(collection)?;
        let mut by_shard = BTreeMap::<_, Vec<_>>::new();
        for id in ids {
            by_shard
                .entry(id.shard(self.layout.count))
                .or_default()
                .push(id.clone());
        }
        let mut documents = Vec::new();
        for (number, ids) in by_shard {
            documents.extend(
                self.shard(number)?
                    .get_multiple_from_collection(&ids, collection)?,
            );
        }
        documents.sort_by(|one, other| one.header.id.cmp(&other.header.id));
        Ok(documents)
    }

    pub fn list_from_collection(
        &self,
        ids: Range<DocumentId>,
        order: Sort,
        limit: Option<u32>,
        collection: &CollectionName,
    ) -> Result<Vec<OwnedDocument>, Error> {
        self.database
            .list_in_pages(ids, order, limit, collection)?
            .next(ALL)
    }

    pub fn list_headers_from_collection(
        &self,
        ids: Range<DocumentId>,
        order: Sort,
        limit: Option<u32>,
        collection: &CollectionName,
    ) -> Result<Vec<Header>, Error> {
        self.list_headers_in_pages(&ids, order, limit, collection)?
            .next(ALL)
    }

    pub fn count_from_collection(
        &self,
        ids: Range<DocumentId>,
        collection: &CollectionName,
    ) -> Result<u64, Error> {
        let counts = self.each(|shard| shard.count_from_collection(ids.clone(), collection))?;
        Ok(counts.into_iter().sum())
    }

    pub fn query_by_name(
        &self,
        view: &ViewName,
        key: Option<SerializedQueryKey>,
        order: Sort,
        limit: Option<u32>,
        policy: AccessPolicy,
    ) -> Result<Vec<Serialized>, Error> {
        self.database
            .query_in_pages(view, key, order, limit, policy)?
            .next(ALL)
    }

    pub fn query_by_name_with_docs(
        &self,
        view: &ViewName,
        key: Option<SerializedQueryKey>,
        order: Sort,
        limit: Option<u32>,
        policy: AccessPolicy,
    ) -> Result<MappedSerializedDocuments, Error> {
        self.database
            .query_with_docs_in_pages(view, key, order, limit, policy)?
            .next(ALL)
    }

    pub fn compact_collection_by_name(&self, collection: CollectionName) -> Result<(), Error> {
        self.each(|shard| shard.compact_collection_by_name(collection.clone()))
            .map(drop)
    }

    pub fn compact(&self) -> Result<(), Error> {
        self.each(Connection::compact)?;
        let mut keys = self.database.clone();
        keys.storage = keys.storage.unrestricted();
        keys.compact_key_value_store()
    }

    pub fn delete_selected(&self, _: ViewQuery) -> Result<u64, Error> {
        Err(refusals::deleting_by_view(self.name()))
    }

    pub fn list_executed_transactions(
        &self,
        _: Option<u64>,
        _: Option<u32>,
    ) -> Result<Vec<Executed>, Error> {
        Err(refusals::no_log(self.name()))
    }

    pub fn follow_transactions(
        &self,
        _: u64,
        _: Option<CollectionName>,
        _: bool,
    ) -> Result<TransactionsAfter, Error> {
        Err(refusals::no_log(self.name()))
    }

    pub fn last_transaction_id(&self) -> Result<Option<u64>, Error> {
        Err(refusals::no_log(self.name()))
    }
}
