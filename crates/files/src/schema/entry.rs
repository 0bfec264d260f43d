//! The directory of stored files: a collection with the path and metadata of each, indexed by path. Entries and
//! [blocks](super::Blocks) change independently.

use std::marker::PhantomData;

use bonsaidb_core::Result;
use bonsaidb_core::document::{CollectionDocument, Emit};
use bonsaidb_core::key::time::TimestampAsNanoseconds;
use bonsaidb_core::schema::{
    Collection, CollectionMapReduce, CollectionName, DefaultSerialization, Schematic, View,
    ViewMapResult, ViewSchema,
};
use serde::{Deserialize, Serialize};

use crate::layout::FileLayout;
use crate::path::FilePath;

/// A file's path, creation time and metadata.
#[derive(Serialize, Deserialize)]
#[serde(bound = "")]
pub(crate) struct Entry<Config: FileLayout> {
    /// The containing path, with a `/` at the end.
    pub folder: String,
    pub name: String,
    pub created_at: TimestampAsNanoseconds,
    pub metadata: Config::Metadata,
}

impl<Config: FileLayout> Entry<Config> {
    pub fn new(path: FilePath, metadata: Config::Metadata) -> Self {
        Self {
            folder: path.folder,
            name: path.name,
            created_at: TimestampAsNanoseconds::now(),
            metadata,
        }
    }
}

impl<Config: FileLayout> Clone for Entry<Config> {
    fn clone(&self) -> Self {
        Self {
            folder: self.folder.clone(),
            name: self.name.clone(),
            created_at: self.created_at,
            metadata: self.metadata.clone(),
        }
    }
}

impl<Config: FileLayout> Collection for Entry<Config> {
    type PrimaryKey = u32;

    fn collection_name() -> CollectionName {
        Config::files_name()
    }

    fn define_views(schema: &mut Schematic) -> Result<()> {
        schema.define_view(ByPath::<Config>(PhantomData))
    }

    fn format_name() -> Option<&'static str> {
        Some("pot")
    }
}

impl<Config: FileLayout> DefaultSerialization for Entry<Config> {}

/// Files by folder and name.
#[derive(View, ViewSchema)]
#[view(collection = Entry<Config>, key = (String, String), name = "by-path", core = bonsaidb_core)]
#[view_schema(policy = Unique, version = 3, core = bonsaidb_core)]
pub(crate) struct ByPath<Config: FileLayout>(PhantomData<Config>);

impl<Config: FileLayout> Clone for ByPath<Config> {
    fn clone(&self) -> Self {
        Self(PhantomData)
    }
}

impl<Config: FileLayout> CollectionMapReduce for ByPath<Config> {
    fn map<'doc>(&self, entry: CollectionDocument<Entry<Config>>) -> ViewMapResult<'doc, Self> {
        let key = (entry.contents.folder, entry.contents.name);
        entry.header.emit_key(key)
    }
}
