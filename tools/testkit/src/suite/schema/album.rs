//! A test schema of files: ordinary ones, and photos with captions in very short blocks.

use bonsaidb_core::schema::Schema;
use bonsaidb_files::{BonsaiFiles, FileConfig, FilesSchema};
use serde::{Deserialize, Serialize};

/// A schema with nothing but files.
#[derive(Debug, Schema)]
#[schema(
    name = "album",
    authority = "suite",
    include = [FilesSchema<BonsaiFiles>, FilesSchema<Photos>]
)]
pub struct Album;

/// Files of their own, in blocks of ten bytes.
#[derive(Debug, FileConfig)]
#[file_config(
    metadata = Caption,
    block_size = 10,
    authority = "suite",
    files_name = "photos",
    blocks_name = "photo-blocks"
)]
pub struct Photos;

/// The metadata of a photo.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Caption(pub String);
