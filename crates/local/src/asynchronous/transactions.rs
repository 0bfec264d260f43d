//! Transactions of async programs: small ones are committed without a blocking thread, and no thread waits for those
//! of others.

use bonsaidb_core::Error;
use bonsaidb_core::connection::{Connection, TransactionsAfter};
use bonsaidb_core::keyvalue::{AppliedWithKeys, KeyTransaction};
use bonsaidb_core::schema::CollectionName;
use bonsaidb_core::transaction::{Command, Operation, OperationResult, Transaction, WriteToken};
use bonsaidb_engine::write::PendingWrite;
use tokio::sync::oneshot;

use super::{AsyncDatabase, cross};
use crate::Database;

/// A transaction with more operations is planned on a blocking thread, so that others need not wait for it.
const SUBMITTED_OPERATIONS_MAX: usize = 16;
/// The same for one with more bytes in its documents.
const SUBMITTED_BYTES_MAX: usize = 256 << 10;

/// Whether it takes only a moment to plan these operations.
fn is_small(operations: &[Operation]) -> bool {
    let contents = operations.iter().map(|operation| match &operation.command {
        Command::Insert { contents, .. }
        | Command::Update { contents, .. }
        | Command::Overwrite { contents, .. } => contents.len(),
        Command::Delete { .. } | Command::Check { .. } => 0,
    });
    operations.len() <= SUBMITTED_OPERATIONS_MAX && contents.sum::<usize>() <= SUBMITTED_BYTES_MAX
}

impl AsyncDatabase {
    /// Applies a transaction once, however often it is called with this token. See
    /// [`Database::apply_transaction_once`].
    ///
    /// # Errors
    ///
    /// Those of [`Database::apply_transaction_once`].
    pub async fn apply_transaction_once(
        &self,
        token: WriteToken,
        transaction: Transaction,
    ) -> Result<Vec<OperationResult>, Error> {
        let database = self.database.clone();
        self.commit(database, transaction, Some(token)).await
    }

    /// Applies changes of documents and of keys once, however often it is called with this token. See
    /// [`Database::apply_transaction_with_keys_once`].
    ///
    /// # Errors
    ///
    /// Those of [`Database::apply_transaction_with_keys_once`].
    pub async fn apply_transaction_with_keys_once(
        &self,
        token: WriteToken,
        transaction: Transaction,
        keys: KeyTransaction,
    ) -> Result<Option<AppliedWithKeys>, Error> {
        let database = self.database.clone();
        cross(&self.runtime, move || {
            database.apply_transaction_with_keys_once(token, transaction, keys)
        })
        .await
    }

    /// Applies a transaction, within its span.
    pub(super) fn commit(
        &self,
        database: Database,
        transaction: Transaction,
        token: Option<WriteToken>,
    ) -> impl Future<Output = Result<Vec<OperationResult>, Error>> {
        let commit = async move {
            let committed = self.dispatch_commit(database, transaction, token).await;
            committed.map_err(|error| self.database.redact(error))
        };
        #[cfg(feature = "instrument")]
        let commit = {
            let span = crate::span::operation_span!(apply_transaction, self.database);
            tracing::Instrument::instrument(commit, span)
        };
        commit
    }

    /// Applies a transaction: a small one by the committers, others on a blocking thread.
    async fn dispatch_commit(
        &self,
        database: Database,
        transaction: Transaction,
        token: Option<WriteToken>,
    ) -> Result<Vec<OperationResult>, Error> {
        let operations = &transaction.operations;
        let has_strict_views = |operation: &Operation| {
            let views = database.data.writer.eager_views(&operation.collection);
            !views.is_empty()
        };
        let is_long = !is_small(operations) || database.data.pace.take_closed();
        let is_short =
            !(operations.is_empty() || is_long || operations.iter().any(has_strict_views));
        let (leading, is_routed) = match database.routed() {
            Some(routed) => (routed.leading(), true),
            None => (None, false),
        };
        if !is_short || database.sharded().is_some() || is_routed && leading.is_none() {
            return cross(&self.runtime, move || {
                database.apply(transaction, token.as_ref())
            })
            .await;
        }
        let slot = is_routed
            .then(|| database.storage.tokens().take(token))
            .transpose()?;
        let token = slot.as_ref().map(|slot| slot.token).or(token);
        let (transaction, error) = match self
            .submit(leading.unwrap_or(database), transaction, token)
            .await?
        {
            Ok(results) => return Ok(results),
            Err(failed) => *failed,
        };
        if !is_routed && !error.is_displaced() {
            return Err(error.into());
        }
        // In a cluster, a refusal has to be confirmed, and what is undecided is repeated.
        let database = self.database.clone();
        cross(&self.runtime, move || {
            let _slot = slot;
            let is_refusal = matches!(error, crate::Error::Core(_));
            let routed = database.routed().ok_or(error)?;
            let routed = routed.with_token(token.as_ref()).repeated(!is_refusal);
            database.apply_routed(&routed, transaction)
        })
        .await
    }

    /// Has a committer apply a transaction. One that fails comes back.
    async fn submit(
        &self,
        database: Database,
        transaction: Transaction,
        token: Option<WriteToken>,
    ) -> Result<Result<Vec<OperationResult>, Box<(Transaction, crate::Error)>>, Error> {
        let (answer, answered) = oneshot::channel();
        self.database.storage.committers().submit(move || {
            let pending = database.submit(&transaction, token.as_ref());
            Box::new(move || {
                let result = pending.and_then(PendingWrite::wait);
                drop(database);
                // The caller may have gone.
                let _ = answer.send(result.map_err(|error| Box::new((transaction, error))));
            })
        });
        let lost = |_| Error::from(crate::Error::InternalCommunication);
        answered.await.map_err(lost)
    }

    /// Lists the transactions after one. No thread waits until there are some.
    pub(super) async fn await_transactions(
        &self,
        database: Database,
        id: u64,
        collection: Option<CollectionName>,
        wait: bool,
    ) -> Result<TransactionsAfter, Error> {
        loop {
            let next = wait.then(|| database.data.transaction_log.commits.next());
            let (database, collection) = (database.clone(), collection.clone());
            let page = cross(&self.runtime, move || {
                database.follow_transactions(id, collection, false)
            });
            let page = page.await?;
            match next {
                Some(next) if page.newest == id => drop(next.recv_async().await),
                _ => return Ok(page),
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use bonsaidb_core::schema::{CollectionName, Qualified};

    use super::*;

    /// A large document held up the small ones of all other tasks.
    #[test]
    fn transactions_with_large_documents_are_not_small() {
        let insert = |bytes| Operation::insert(CollectionName::private("a"), None, vec![0; bytes]);
        assert!(is_small(&[insert(10), insert(1_000)]));
        assert!(!is_small(&[insert(10), insert(SUBMITTED_BYTES_MAX)]));
        assert!(!is_small(&vec![insert(0); SUBMITTED_OPERATIONS_MAX + 1]));
    }
}
