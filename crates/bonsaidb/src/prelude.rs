//! The derives, traits and types that most programs need: `use bonsaidb::prelude::*;`.

pub use bonsaidb_core::connection::{Connection, StorageConnection};
pub use bonsaidb_core::document::CollectionDocument;
pub use bonsaidb_core::field::{Condition, Fields};
pub use bonsaidb_core::find::{Findable, UpdateFields};
pub use bonsaidb_core::key::Key;
pub use bonsaidb_core::schema::{Collection, Ref, Schema, SerializedCollection};
#[cfg(feature = "search")]
pub use bonsaidb_core::search::Searchable;
pub use bonsaidb_core::transaction::{Steps, Transact};
#[cfg(all(feature = "embedded", feature = "async"))]
pub use bonsaidb_local::{AsyncDatabase, AsyncStorage};
#[cfg(feature = "embedded")]
pub use bonsaidb_local::{
    Database, Storage,
    config::{Builder, StorageConfiguration},
};

bonsaidb_core::internal::if_async! {
    pub use bonsaidb_core::connection::{AsyncConnection, AsyncStorageConnection};
    pub use bonsaidb_core::transaction::AsyncTransact;
}
