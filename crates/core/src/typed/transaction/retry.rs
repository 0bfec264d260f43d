//! [`Transact`]: the retry loop around a transaction's closure.

use bonsaidb_macros::twin;

#[cfg(feature = "async")]
use super::AsyncTx;
use super::Tx;
use super::beside::InClosure;
use super::state::TxState;
#[cfg(feature = "async")]
use crate::typed::connection::AsyncConnection;
use crate::typed::connection::Connection;
use crate::typed::connection::erased::Mode;
use crate::{Error, Result};

/// Serializable transactions as closures, on every connection.
#[twin(optional)]
#[allow(async_fn_in_trait)] // There is one implementation, so callers see whether its future is `Send`.
pub trait AsyncTransact {
    /// Runs `body` as one serializable transaction, commits its writes, and returns its result. If it fails, nothing is written.
    ///
    /// All reads of `body` see one snapshot of the database, plus its own writes. If it has written, and another writer has changed
    /// what it has read, `body` runs again, up to 32 times in all. So it should have no other effects. Its result, or its error, is
    /// returned only when the state that it read is durable.
    ///
    /// Closures that begin with the same id take turns while they often conflict, except under access rules. Embedded, so do those that
    /// begin with a query of the same collection. The first read then waits up to 20 ms for each earlier one, and 250 ms in all.
    ///
    /// From the fourth attempt on it has *priority*: other writes to the collections that it has read wait until it commits, or until
    /// its lease ends. The lease is three times its shortest attempt, plus 50 ms for each attempt with priority. Across a network it
    /// is at most 30 seconds, and so is the sum of one user's leases. Under access rules it is at most 100 ms, and a user has priority for
    /// at most a fifth of the time.
    ///
    /// Under access rules, it reads the scopes that the user had when it began. A membership that it adds counts at its commit. Until
    /// then, a query that would omit such a scope, or a document that `body` has written to one, fails with [`Error::Unsupported`].
    ///
    /// On a transaction, `body` joins that one. Its error then undoes only its own writes.
    ///
    /// Each query, each new id and the first use of each id is one request, and the commit is one more. A server ends an attempt
    /// after a minute without a request, or after an hour.
    /// @async
    /// @async Each attempt runs a clone of `body`. An `AsyncFnMut` would keep the compiler from proving that the future is `Send`.
    ///
    /// # Errors
    ///
    /// The error of `body`. [`Error::TransactionConflict`] after the last attempt, [`Error::Unsupported`] in a sharded database, and
    /// the errors of a commit, such as [`Error::UniqueKeyViolation`]. Within `body`, a write through another handle of the database
    /// fails with [`Error::InvalidRequest`], and a read with [`Error::LimitExceeded`] if all reads take over 3/8 of the memory budget.
    async fn transact<T>(
        &self,
        #[only(blocking)] body: impl FnMut(&mut Tx<'_>) -> Result<T>,
        #[only(async)] body: impl AsyncFnOnce(&mut AsyncTx<'_>) -> Result<T> + Clone,
    ) -> Result<T>;

    /// Like [`transact`](Self::transact), for a closure with the program's own error type.
    ///
    /// # Errors
    ///
    /// Those of [`transact`](Self::transact).
    async fn try_transact<T, E: From<Error>>(
        &self,
        #[only(blocking)] body: impl FnMut(&mut Tx<'_>) -> Result<T, E>,
        #[only(async)] body: impl AsyncFnOnce(&mut AsyncTx<'_>) -> Result<T, E> + Clone,
    ) -> Result<T, E>;

    /// Runs `body` once, on one durable snapshot. It delays no writer, and its reads take no memory once they have ended.
    ///
    /// # Errors
    ///
    /// The error of `body`, in which a write fails with [`Error::InvalidRequest`]. [`Error::Expired`] if the database has lost the
    /// snapshot, and [`Error::Unsupported`] in a sharded database.
    async fn transact_read_only<T>(
        &self,
        #[only(blocking)] body: impl FnOnce(&mut Tx<'_>) -> Result<T>,
        #[only(async)] body: impl AsyncFnOnce(&mut AsyncTx<'_>) -> Result<T>,
    ) -> Result<T>;

    /// Like [`transact_read_only`](Self::transact_read_only), for a closure with the program's own error type.
    ///
    /// # Errors
    ///
    /// Those of [`transact_read_only`](Self::transact_read_only).
    async fn try_transact_read_only<T, E: From<Error>>(
        &self,
        #[only(blocking)] body: impl FnOnce(&mut Tx<'_>) -> Result<T, E>,
        #[only(async)] body: impl AsyncFnOnce(&mut AsyncTx<'_>) -> Result<T, E>,
    ) -> Result<T, E>;
}

#[twin(optional)]
impl<Cn: AsyncConnection> AsyncTransact for Cn {
    async fn transact<T>(
        &self,
        #[only(blocking)] body: impl FnMut(&mut Tx<'_>) -> Result<T>,
        #[only(async)] body: impl AsyncFnOnce(&mut AsyncTx<'_>) -> Result<T> + Clone,
    ) -> Result<T> {
        self.try_transact(body).await
    }

    async fn try_transact<T, E: From<Error>>(
        &self,
        #[only(blocking)] body: impl FnMut(&mut Tx<'_>) -> Result<T, E>,
        #[only(async)] body: impl AsyncFnOnce(&mut AsyncTx<'_>) -> Result<T, E> + Clone,
    ) -> Result<T, E> {
        #[only(blocking)]
        let mut body = body;
        let (state, database) = (TxState::default(), self.database_identity());
        let mut tx = AsyncTx::open(self, &state, Mode::ReadWrite)?;
        loop {
            #[only(blocking)]
            let result = within(database, || body(&mut tx));
            #[only(async)]
            let body = body.clone();
            #[only(async)]
            let result = polled_within(database, body(&mut tx)).await;
            if tx.finish(result.is_ok()).await? {
                return result;
            }
        }
    }

    async fn transact_read_only<T>(
        &self,
        #[only(blocking)] body: impl FnOnce(&mut Tx<'_>) -> Result<T>,
        #[only(async)] body: impl AsyncFnOnce(&mut AsyncTx<'_>) -> Result<T>,
    ) -> Result<T> {
        self.try_transact_read_only(body).await
    }

    async fn try_transact_read_only<T, E: From<Error>>(
        &self,
        #[only(blocking)] body: impl FnOnce(&mut Tx<'_>) -> Result<T, E>,
        #[only(async)] body: impl AsyncFnOnce(&mut AsyncTx<'_>) -> Result<T, E>,
    ) -> Result<T, E> {
        let (state, database) = (TxState::default(), self.database_identity());
        let mut tx = AsyncTx::open(self, &state, Mode::ReadOnly)?;
        #[only(blocking)]
        let result = within(database, || body(&mut tx));
        #[only(async)]
        let result = polled_within(database, body(&mut tx)).await;
        tx.finish(result.is_ok()).await?;
        result
    }
}

fn within<T>(database: Option<u64>, body: impl FnOnce() -> T) -> T {
    let _guard = InClosure::enter(database);
    body()
}

#[cfg(feature = "async")]
async fn polled_within<F: Future>(database: Option<u64>, body: F) -> F::Output {
    let mut body = std::pin::pin!(body);
    std::future::poll_fn(|context| within(database, || body.as_mut().poll(context))).await
}
