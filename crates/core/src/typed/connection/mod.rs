//! The connection traits and query builders, which are the same for embedded, remote and clustered databases.
//!
//! Every trait and builder has a blocking and an async form (`Connection`, `AsyncConnection`), generated from one
//! source.

mod change_feed;
mod collection;
#[allow(clippy::module_inception)] // named after its main trait
mod connection;
pub(crate) mod erased;
mod list;
mod low_level;
mod storage;
pub(crate) mod stream;
pub(crate) mod unpaged;
mod view;

#[cfg(feature = "async")]
pub use self::{
    change_feed::AsyncChangeFeed, collection::AsyncCollection, connection::AsyncConnection,
    list::AsyncList, low_level::AsyncLowLevelConnection, storage::AsyncStorageConnection,
    view::AsyncView,
};
#[cfg(any(feature = "password-hashing", feature = "token-authentication"))]
pub use crate::auth::login::Authentication;
#[cfg(feature = "token-authentication")]
pub use crate::auth::login::TokenChallengeAlgorithm;
pub use crate::auth::login::{
    AuthenticationMethod, HasSession, Identity, IdentityId, IdentityReference, SensitiveBytes,
    SensitiveString, Session, SessionAuthentication, SessionId,
};
pub use crate::catalog::{Database, HasSchema};
pub use crate::request::ReadLevel;
pub use crate::request::change::ChangesError;
#[cfg(feature = "async")]
pub use crate::request::page::AsyncStream;
pub use crate::request::page::{Filtered, Stream};
pub use crate::request::query::{AccessPolicy, QueryKey, SerializedQueryKey, Sort};
pub use crate::value::key::range::{Bound, BoundRef, MaybeOwned, Range, RangeRef};
pub use change_feed::ChangeFeed;
pub use collection::Collection;
pub use connection::Connection;
pub use list::List;
pub use low_level::{GroupedReductions, LowLevelConnection};
pub(crate) use low_level::{cannot_watch, updated_header};
pub use storage::StorageConnection;
pub(crate) use stream::collection_document;
pub use view::View;

/// The mappings that a query returns, under their former path.
#[deprecated = "use `bonsaidb_core::schema::view::map::ViewMappings`"]
pub type ViewMappings<V> = crate::typed::schema::view::map::ViewMappings<V>;
