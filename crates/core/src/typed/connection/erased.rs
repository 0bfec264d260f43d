//! A connection as a transaction sees it: without its type, and perhaps a transaction itself.

use std::any::Any;
use std::time::Duration;

#[cfg(feature = "async")]
use async_trait::async_trait;
use bonsaidb_macros::twin;

#[cfg(feature = "async")]
use super::AsyncConnection;
use super::{Connection, Session};
use crate::Result;
use crate::request::{Request, Response};
use crate::typed::schema::Schematic;

/// A running transaction, for one that is nested in it.
#[twin(optional)]
pub struct AsyncOuter<'a> {
    pub(crate) database: &'a dyn AsyncDatabase,
    pub(crate) state: &'a (dyn Any + Send + Sync),
    pub(crate) mode: Mode,
    /// The number of transactions around it.
    pub(crate) depth: usize,
    /// The number of its failed attempts.
    pub(crate) failures: u32,
}

/// What the handle of a transaction may do.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Mode {
    ReadWrite,
    /// It is read-only, within a transaction that may write.
    NestedReadOnly,
    ReadOnly,
    /// It stands for another database, which is no part of the transaction.
    Detached,
}

/// The part of a connection that a transaction uses, as a trait object.
#[twin(optional)]
#[async_trait]
pub(crate) trait AsyncDatabase: Sync {
    fn schema(&self) -> &Schematic;
    fn caller(&self) -> Option<&Session>;
    /// Returns the transaction that it is, if any.
    fn outer(&self) -> Result<Option<AsyncOuter<'_>>>;
    async fn send(&self, request: Request) -> Result<Response>;
    async fn pause(&self, time: Duration);
}

#[twin(optional)]
#[async_trait]
impl<Cn: AsyncConnection> AsyncDatabase for Cn {
    fn schema(&self) -> &Schematic {
        self.schematic()
    }

    fn caller(&self) -> Option<&Session> {
        self.session()
    }

    fn outer(&self) -> Result<Option<AsyncOuter<'_>>> {
        self.as_transaction()
    }

    async fn send(&self, request: Request) -> Result<Response> {
        self.execute_request(request).await
    }

    async fn pause(&self, time: Duration) {
        #[only(blocking)]
        std::thread::sleep(time);
        #[only(async)]
        self.pause_before_retry(time).await;
    }
}
