//! The deletion of a document whose cascade may be too large for one transaction.
//!
//! The referring documents are then deleted or cleared first, in batches. No batch leaves a dangling reference, and each write
//! names a revision, so the deletion can be interrupted, repeated, and run by several nodes at once.

use std::panic::{AssertUnwindSafe, catch_unwind};

use bonsaidb_core::connection::{
    AccessPolicy, AsyncLowLevelConnection, HasSchema, SerializedQueryKey, Sort,
};
use bonsaidb_core::document::{DocumentId, Header, OwnedDocument};
use bonsaidb_core::internal::catalog::reference_field::{Clear, ForeignKey, OnDelete};
use bonsaidb_core::internal::expr::evaluate::Edited;
use bonsaidb_core::internal::request::write::{Modification, Mutation, Target};
use bonsaidb_core::schema::CollectionName;
use bonsaidb_core::transaction::{Operation, Transaction};
use bonsaidb_core::{Error, Result};
use bonsaidb_local::AsyncDatabase;

const BATCH_DOCUMENTS: u32 = 1_000;
/// The size at which a batch of cleared documents ends early.
const BATCH_BYTES: usize = 1 << 20;
/// The longest chain of documents that each have too large a cascade. It also ends cycles.
const DEPTH_MAX: usize = 8;

/// Deletes a document, if it exists.
pub async fn delete(
    database: &AsyncDatabase,
    collection: CollectionName,
    id: DocumentId,
) -> Result<()> {
    let deletion = Modification::new(Target::Id(id.clone()), Mutation::Delete);
    let cascade = Cascade { database, depth: 0 };
    match cascade
        .delete_one(Operation::modify(collection, deletion), &id)
        .await
    {
        Err(Error::DocumentNotFound(..)) => Ok(()),
        deleted => deleted,
    }
}

#[derive(Clone, Copy)]
struct Cascade<'a> {
    database: &'a AsyncDatabase,
    depth: usize,
}

impl Cascade<'_> {
    async fn delete_one(mut self, deletion: Operation, id: &DocumentId) -> Result<()> {
        match self.apply(deletion.clone().into()).await {
            Err(Error::LimitExceeded(_)) if self.depth < DEPTH_MAX => self.depth += 1,
            deleted => return deleted,
        }
        let all = self.database.schematic().foreign_keys();
        // A document that the cascade deletes does not restrict.
        let may_cascade = |source: &CollectionName| {
            all.iter().any(|key| {
                key.index.collection == *source && matches!(key.on_delete, OnDelete::Cascade)
            })
        };
        let (restricting, mut pending): (Vec<_>, Vec<_>) = all
            .iter()
            .filter(|key| key.target == deletion.collection)
            .partition(|key| matches!(key.on_delete, OnDelete::Restrict));
        for key in restricting {
            if !may_cascade(&key.index.collection) {
                Box::pin(self.remove_references(key, id)).await?;
            }
        }
        // The referrers of one key may be restricted by those of a later one.
        for passes_left in (0..pending.len()).rev() {
            for key in std::mem::take(&mut pending) {
                match Box::pin(self.remove_references(key, id)).await {
                    Err(Error::DocumentReferenced(_)) if passes_left > 0 => pending.push(key),
                    removed => removed?,
                }
            }
        }
        self.apply(deletion.into()).await
    }

    async fn remove_references(self, key: &ForeignKey, target: &DocumentId) -> Result<()> {
        let mut previous = Vec::new();
        loop {
            let batch = self.referrers(key, target).await?;
            // Without progress, the deletion of the target reports the error.
            if batch.is_empty() || batch == previous {
                return Ok(());
            }
            let removed = match key.on_delete {
                OnDelete::Restrict => Err(Error::DocumentReferenced(
                    key.broken(batch[0].id.clone(), target.clone()),
                )),
                OnDelete::Cascade => self.delete_all(&key.index.collection, &batch).await,
                OnDelete::Clear(clear) => self.clear(key, clear, target, &batch).await,
            };
            match removed {
                Ok(()) | Err(Error::DocumentConflict(..) | Error::DocumentNotFound(..)) => {
                    previous = batch;
                }
                failed => return failed,
            }
        }
    }

    async fn referrers(self, key: &ForeignKey, target: &DocumentId) -> Result<Vec<Header>> {
        let matches = match key.shared_range(target) {
            Some(keys) => SerializedQueryKey::Range(keys.map(Into::into)),
            None if key.shares_index() => return Ok(Vec::new()),
            None => SerializedQueryKey::Matches(key.index_key(target).into()),
        };
        let entries = self.database.query_by_name(
            &key.index,
            Some(matches),
            Sort::Ascending,
            Some(BATCH_DOCUMENTS),
            AccessPolicy::UpdateBefore,
        );
        let mut headers: Vec<_> = entries
            .await?
            .into_iter()
            .map(|entry| entry.source)
            .collect();
        headers.dedup();
        Ok(headers)
    }

    /// Deletes documents, and halves each batch whose own cascade is too large.
    async fn delete_all(self, collection: &CollectionName, headers: &[Header]) -> Result<()> {
        let deletion = |header: &Header| Operation::delete(collection.clone(), header.clone());
        let mut batches = vec![headers];
        while let Some(batch) = batches.pop() {
            if let [header] = batch {
                self.delete_one(deletion(header), &header.id).await?;
                continue;
            }
            let operations = batch.iter().map(deletion).collect();
            match self.apply(Transaction { operations }).await {
                Err(Error::LimitExceeded(_)) => {
                    batches.extend(batch.chunks(batch.len().div_ceil(2)));
                }
                deleted => deleted?,
            }
        }
        Ok(())
    }

    async fn clear(
        self,
        key: &ForeignKey,
        clear: Clear,
        target: &DocumentId,
        headers: &[Header],
    ) -> Result<()> {
        let (collection, reference) = (&key.index.collection, key.index_key(target));
        let (mut transaction, mut bytes) = (Transaction::new(), 0);
        for Header { id, .. } in headers {
            if bytes < BATCH_BYTES
                && let Some(document) = self
                    .database
                    .get_from_collection(id.clone(), collection)
                    .await?
            {
                bytes += document.contents.len();
                let rewrite = || {
                    self.rewrite(collection, document, &|contents| {
                        clear(contents, &|key| key == reference)
                    })
                };
                let panicked = |_| {
                    Error::serialization(format_args!(
                        "clearing `{}` of `{collection}` has panicked",
                        key.field
                    ))
                };
                transaction.push(catch_unwind(AssertUnwindSafe(rewrite)).map_err(panicked)??);
            }
        }
        self.apply(transaction).await
    }

    /// Returns the operation that edits a document, and keeps the fields that the type lacks.
    fn rewrite(
        self,
        collection: &CollectionName,
        OwnedDocument { header, contents }: OwnedDocument,
        edit: &dyn Fn(&[u8]) -> Result<Vec<u8>>,
    ) -> Result<Operation> {
        let definition = self.database.schematic().collection(collection)?;
        let contents = definition.keep_edit(&contents, Edited::to(edit(&contents)?));
        let Header { id, revision } = header;
        Ok(Operation::save(
            collection.clone(),
            id,
            Some(revision),
            contents,
        ))
    }

    async fn apply(self, transaction: Transaction) -> Result<()> {
        self.database.apply_transaction(transaction).await.map(drop)
    }
}
