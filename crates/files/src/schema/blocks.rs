//! The document collection that holds the contents of stored files in chunks (blocks), keyed by file id and number.
//! Number 0 is the file's length record, its [extent](crate::extent::Extent); the others are its
//! [blocks](crate::block::Block).

use std::marker::PhantomData;

use bonsaidb_core::Result;
use bonsaidb_core::document::{BorrowedDocument, Emit};
use bonsaidb_core::schema::view::map::Mappings;
use bonsaidb_core::schema::{
    Collection, CollectionName, DefaultViewSerialization, MapReduce, Name, Schematic, View,
    ViewMapResult, ViewSchema,
};

use crate::Statistics;
use crate::block;
use crate::extent::Extent;
use crate::layout::FileLayout;

/// The contents of files.
pub(crate) struct Blocks<Config>(PhantomData<Config>);

impl<Config: FileLayout> Collection for Blocks<Config> {
    type PrimaryKey = u64;

    fn collection_name() -> CollectionName {
        Config::blocks_name()
    }

    fn define_views(schema: &mut Schematic) -> Result<()> {
        schema.define_view(ByFile::<Config>(PhantomData))
    }
}

/// The view of file sizes. It maps only extents, so it has one mapping per file.
///
/// It is eager, because a lazy view would reread each new block only to emit nothing.
#[derive(ViewSchema)]
#[view_schema(policy = Eager, version = 2, core = bonsaidb_core)]
pub(crate) struct ByFile<Config: FileLayout>(PhantomData<Config>);

impl<Config: FileLayout> Clone for ByFile<Config> {
    fn clone(&self) -> Self {
        Self(PhantomData)
    }
}

impl<Config: FileLayout> View for ByFile<Config> {
    type Collection = Blocks<Config>;
    type Key = u32;
    type Value = Statistics;

    fn name(&self) -> Name {
        Name::new("by-file")
    }

    fn reduce_values<'a>(values: impl Iterator<Item = &'a Statistics>) -> Result<Statistics> {
        Ok(values.fold(Statistics::default(), Statistics::plus))
    }
}

impl<Config: FileLayout> DefaultViewSerialization for ByFile<Config> {}

impl<Config: FileLayout> MapReduce for ByFile<Config> {
    fn map<'doc>(&self, document: &'doc BorrowedDocument<'_>) -> ViewMapResult<'doc, Self> {
        let (file, 0) = block::from_id(&document.header.id)? else {
            return Ok(Mappings::none());
        };
        let extent = Extent::from_bytes(&document.contents);
        let extent = extent.ok_or_else(|| block::damaged(&document.header.id))?;
        let statistics = Statistics {
            total_bytes: extent.len(),
            file_count: 1,
            last_appended_at: extent.last_appended_at(),
        };
        document.header.emit_key_and_value(file, statistics)
    }

    fn check_document(&self, document: &BorrowedDocument<'_>) -> Result<()> {
        self.map(document).map(drop)
    }
}
