//! `FileLayout`: the settings of a large object store (metadata type, chunk size and the names of its two collections),
//! and `BonsaiFiles`, the type of the default store.

use std::fmt::Debug;
use std::time::Duration;

use bonsaidb_core::schema::CollectionName;
use serde::Serialize;
use serde::de::DeserializeOwned;

/// The idle time after which an unfinished upload may be deleted.
pub(crate) const UPLOAD_LEASE: Duration = Duration::from_secs(600);

/// The settings of a [`FileConfig`](crate::FileConfig) without its operations. Every `FileConfig` implements it.
///
/// It is not exported, because a glob import would make these names ambiguous.
pub trait FileLayout: Sized + Send + Sync + Unpin + 'static {
    type Metadata: Serialize + DeserializeOwned + Send + Sync + Debug + Clone;
    const BLOCK_SIZE: usize;
    fn files_name() -> CollectionName;
    fn blocks_name() -> CollectionName;
}

/// Files without metadata, in blocks of 64 KiB.
#[derive(Debug)]
pub struct BonsaiFiles;
