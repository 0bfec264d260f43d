//! [`Transact`]: the retry loop around a transaction's closure.

use bonsaidb_macros::twin;

#[cfg(feature = "async")]
use super::AsyncTx;
use super::Tx;
#[cfg(feature = "async")]
use crate::typed::connection::AsyncConnection;
use crate::typed::connection::Connection;
use crate::{Error, Result};

/// Serializable transactions as closures, on every connection.
#[twin(optional)]
#[allow(async_fn_in_trait)] // There is one implementation, so callers see whether its future is `Send`.
pub trait AsyncTransact {
    /// Runs `body` as one serializable transaction, commits its writes, and returns its result. If it fails, nothing is written.
    ///
    /// All reads of `body` see one state of the database, plus its own writes. If another writer changes what it has read, `body`
    /// runs again after a random pause, up to 64 times in all. So it should have no other effects, and use the database only through
    /// its argument. Its result, or its error, is returned only when the state that it read is durable.
    ///
    /// Each read is one request, and the commit is one more.
    /// @async
    /// @async Each attempt runs a clone of `body`. An `AsyncFnMut` would keep the compiler from proving that the future is `Send`.
    ///
    /// # Errors
    ///
    /// The error of `body`. [`Error::TransactionConflict`] after the last attempt, [`Error::Unsupported`] in a sharded database, and
    /// the errors of a commit, such as [`Error::UniqueKeyViolation`].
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
        let mut tx = AsyncTx::new(self);
        loop {
            #[only(async)]
            let body = body.clone();
            let result = body(&mut tx).await;
            if tx.finish(result.is_ok()).await? {
                return result;
            }
        }
    }
}
