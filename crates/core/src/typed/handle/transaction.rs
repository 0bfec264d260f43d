//! A transaction as a handle, which gives it the connection traits.

#[cfg(feature = "async")]
use async_trait::async_trait;
use bonsaidb_macros::twin;

#[cfg(feature = "async")]
use super::{AsyncDatabaseHandle, AsyncStorageHandle};
use super::{DatabaseHandle, StorageHandle};
use crate::Result;
use crate::request::{Response, StorageRequest};
use crate::typed::connection::erased::Outer;
use crate::typed::connection::{HasSession, IdentityReference, Session};
use crate::typed::schema::Schema;
use crate::typed::transaction::{Tx, other_database};
#[cfg(feature = "async")]
use crate::typed::{connection::erased::AsyncOuter, transaction::AsyncTx};

#[twin(optional)]
impl<'a> AsyncDatabaseHandle for AsyncTx<'a> {
    type Parent = AsyncTxStorage<'a>;

    fn parent(&self) -> Self::Parent {
        AsyncTxStorage(self.detached())
    }

    #[only(async)]
    fn sleep(&self, time: std::time::Duration) -> impl Future<Output = ()> + Send {
        self.database.pause(time)
    }

    fn transaction(&self) -> Result<Option<AsyncOuter<'_>>> {
        self.as_outer().map(Some)
    }
}

/// The storage of a transaction, which refuses every request.
#[twin(optional)]
#[derive(Debug)]
pub struct AsyncTxStorage<'a>(AsyncTx<'a>);

#[twin(optional)]
impl HasSession for AsyncTxStorage<'_> {
    fn session(&self) -> Option<&Session> {
        self.0.session()
    }
}

#[twin(optional)]
#[async_trait]
impl<'a> AsyncStorageHandle for AsyncTxStorage<'a> {
    type Child = AsyncTx<'a>;

    async fn execute(&self, _: StorageRequest) -> Result<Response> {
        Err(other_database())
    }

    fn admin_handle(&self) -> Self::Child {
        self.0.detached()
    }

    async fn database_handle<DB: Schema>(&self, _: &str) -> Result<Self::Child> {
        Err(other_database())
    }

    async fn assumed(&self, _: IdentityReference<'static>) -> Result<Self> {
        Err(other_database())
    }
}
