//! The building blocks of list and view queries that do not depend on document types: options, key filters, result
//! batches (pages) and streaming cursors.

mod change_batch;
pub(crate) mod include;
mod options;
mod query_key;
mod read_level;
pub(crate) mod stream;
mod view_query;

pub use change_batch::{ChangesError, TransactionsAfter};
pub use options::{AccessPolicy, Sort};
pub use query_key::{QueryKey, SerializedQueryKey};
pub use read_level::{Bookmark, ReadLevel};
#[cfg(feature = "async")]
pub use stream::{AsyncPages, AsyncStream};
pub use stream::{
    DamagedDocument, Filtered, FlatDocuments, Page, Pages, Position, Selection, SnapshotId, Stream,
};
pub use view_query::ViewQuery;
