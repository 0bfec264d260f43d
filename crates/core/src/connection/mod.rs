//! Connections: what a database can be asked, wherever it lives.
//!
//! Every trait and builder here exists twice, blocking and async (`Connection`,
//! `AsyncConnection`), from one text.

mod access;
mod authentication;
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

pub use access::{AccessPolicy, Sort};
#[cfg(any(feature = "password-hashing", feature = "token-authentication"))]
pub use authentication::Authentication;
pub use authentication::AuthenticationMethod;
#[cfg(feature = "token-authentication")]
pub use authentication::TokenChallengeAlgorithm;
pub use changes::{AsyncChanges, Changes, ChangesError, TransactionsAfter};
pub use collection::{AsyncCollection, Collection};
pub use connection::{AsyncConnection, Connection};
pub use database::Database;
pub use has::{HasSchema, HasSession};
pub use identity::{Identity, IdentityId, IdentityReference};
pub use list::{AsyncList, List};
pub use low_level::{AsyncLowLevelConnection, GroupedReductions, LowLevelConnection};
pub(crate) use query_key::key_error;
pub use query_key::{QueryKey, SerializedQueryKey};
pub use range::{Bound, BoundRef, MaybeOwned, Range, RangeRef};
pub use read_level::{Bookmark, ReadLevel};
pub use sensitive::{SensitiveBytes, SensitiveString};
pub use session::{Session, SessionAuthentication, SessionId};
pub use storage::{AsyncStorageConnection, StorageConnection};
pub(crate) use stream::collection_document;
pub use stream::{
    AsyncPages, AsyncStream, DamagedDocument, Filtered, Page, Pages, Position, Selection, Stream,
};
pub use view::{AsyncView, View};

pub(crate) use awaitable::{Running, awaitable};

/// The mappings a query answers with, under their former path.
#[deprecated = "use `bonsaidb_core::schema::view::map::ViewMappings`"]
pub type ViewMappings<V> = crate::schema::view::map::ViewMappings<V>;
