//! [`Service`]: the trait that executes requests on one database. The engine, each middleware layer and each database
//! handle implement it.

#[cfg(feature = "async")]
use async_trait::async_trait;
use bonsaidb_macros::twin;

use super::{Request, Response};
use crate::Result;
#[cfg(feature = "async")]
use crate::request::page::AsyncPages;
use crate::request::page::{Pages, Selection};

/// The page size of streams, in bytes: large enough to amortize a seek, and small enough not to delay other requests.
pub const PAGE_BYTES: usize = 64 << 10;

/// An executor of requests on one database.
#[twin(optional)]
#[async_trait]
pub trait AsyncService: Send + Sync {
    /// Executes a request.
    ///
    /// # Errors
    ///
    /// The errors of the corresponding method of the connection traits.
    async fn call(&self, request: Request) -> Result<Response>;

    /// Executes [`Request::Select`] page by page, all from one snapshot.
    ///
    /// A page has about `page_bytes` bytes, and at least one item unless it is the last. Across a network, the sender chooses the size.
    ///
    /// # Errors
    ///
    /// The errors of the list or query.
    async fn scan(&self, selection: Selection, page_bytes: usize) -> Result<Box<dyn AsyncPages>>;

    /// Returns a number that all handles of one database have in common, if this is such a handle.
    fn identity(&self) -> Option<u64> {
        None
    }

    /// Returns a clone, if this is the handle of a database. A live query or a change feed owns it.
    fn clone_handle(&self) -> Option<Self>
    where
        Self: Sized,
    {
        None
    }
}
