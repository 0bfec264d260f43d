//! The connection traits and query builders, which are the same for embedded, remote and clustered databases.
//!
//! Every trait and builder has a blocking and an async form (`Connection`, `AsyncConnection`), generated from one
//! source.

mod access;
mod authentication;
#[cfg(feature = "async")]
mod awaitable;
mod changes;
mod collection;
#[allow(clippy::module_inception)] // the room's main trait
mod connection;
mod database;
mod has;
mod identity;
mod list;
mod low_level;
mod query_key;
mod range;
mod read_level;
mod sensitive;
mod session;
mod storage;
mod stream;
mod view;
mod view_query;

pub use access::{AccessPolicy, Sort};
#[cfg(any(feature = "password-hashing", feature = "token-authentication"))]
pub use authentication::Authentication;
pub use authentication::AuthenticationMethod;
#[cfg(feature = "token-authentication")]
pub use authentication::TokenChallengeAlgorithm;
#[cfg(feature = "async")]
pub use changes::AsyncChanges;
pub use changes::{Changes, ChangesError, TransactionsAfter};
#[cfg(feature = "async")]
pub use collection::AsyncCollection;
pub use collection::Collection;
#[cfg(feature = "async")]
pub use connection::AsyncConnection;
pub use connection::Connection;
pub use database::Database;
pub use has::{HasSchema, HasSession};
pub use identity::{Identity, IdentityId, IdentityReference};
#[cfg(feature = "async")]
pub use list::AsyncList;
pub use list::List;
#[cfg(feature = "async")]
pub use low_level::AsyncLowLevelConnection;
pub use low_level::{GroupedReductions, LowLevelConnection};
pub(crate) use query_key::key_error;
pub use query_key::{QueryKey, SerializedQueryKey};
pub use range::{Bound, BoundRef, MaybeOwned, Range, RangeRef};
pub use read_level::{Bookmark, ReadLevel};
pub use sensitive::{SensitiveBytes, SensitiveString};
pub use session::{Session, SessionAuthentication, SessionId};
#[cfg(feature = "async")]
pub use storage::AsyncStorageConnection;
pub use storage::StorageConnection;
pub(crate) use stream::collection_document;
#[cfg(feature = "async")]
pub use stream::{AsyncPages, AsyncStream};
pub use stream::{
    DamagedDocument, Filtered, FlatDocuments, Page, Pages, Position, Selection, Stream,
};
#[cfg(feature = "async")]
pub use view::AsyncView;
pub use view::View;
pub use view_query::ViewQuery;

#[cfg(feature = "async")]
pub(crate) use awaitable::{Running, awaitable};

/// The mappings that a query returns, under their former path.
#[deprecated = "use `bonsaidb_core::schema::view::map::ViewMappings`"]
pub type ViewMappings<V> = crate::schema::view::map::ViewMappings<V>;
