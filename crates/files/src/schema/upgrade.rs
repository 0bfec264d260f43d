//! Conversion of files from a backup of BonsaiDb 0.5.
//!
//! There, an entry has an optional `path`. Blocks are numbered across all files, and end with their file's id (4 bytes)
//! and append time (8 bytes), both big-endian.

use std::collections::BTreeMap;
use std::marker::PhantomData;

use bonsaidb_core::document::DocumentId;
use bonsaidb_core::internal::catalog::upgrade::{Upgrade, Upgraded};
use bonsaidb_core::key::time::TimestampAsNanoseconds;
use bonsaidb_core::schema::{CollectionName, SerializedCollection};
use bonsaidb_core::{Error, Result};
use serde::Deserialize;

use super::Entry;
use crate::block::{self, Block};
use crate::extent::Extent;
use crate::layout::FileLayout;

#[derive(Deserialize)]
#[serde(bound = "")]
struct EntryV05<Config: FileLayout> {
    path: Option<String>,
    name: String,
    created_at: TimestampAsNanoseconds,
    metadata: Config::Metadata,
}

struct Files<Config> {
    extents: BTreeMap<u32, Extent>,
    config: PhantomData<Config>,
}

pub(crate) fn begin<Config: FileLayout>() -> Box<dyn Upgrade> {
    Box::new(Files::<Config> {
        extents: BTreeMap::new(),
        config: PhantomData,
    })
}

impl<Config: FileLayout> Files<Config> {
    fn entry(&mut self, id: DocumentId, contents: &[u8]) -> Result<Upgraded> {
        let old: EntryV05<Config> = bonsaidb_core::serialization::from_slice(contents)?;
        self.extents.insert(id.deserialize()?, Extent::empty());
        let entry = Entry::<Config> {
            folder: crate::path::folder(&old.path.unwrap_or_default()),
            name: old.name,
            created_at: old.created_at,
            metadata: old.metadata,
        };
        Ok((Config::files_name(), id, Entry::serialize(&entry)?))
    }

    /// Converts a block. Blocks of deleted files are skipped.
    fn block(&mut self, contents: &[u8]) -> Result<Option<Upgraded>> {
        let parts = || {
            let (rest, time) = contents.split_last_chunk()?;
            let (bytes, file) = rest.split_last_chunk()?;
            Some((bytes, u32::from_be_bytes(*file), i64::from_be_bytes(*time)))
        };
        let (bytes, file, time) =
            parts().ok_or_else(|| Error::damaged("the block is truncated"))?;
        let Some(extent) = self.extents.get_mut(&file).filter(|_| !bytes.is_empty()) else {
            return Ok(None);
        };
        let start = extent.next;
        extent.next.number = start.number.saturating_add(1);
        extent.next.offset += bytes.len() as u64;
        extent.appended_at = TimestampAsNanoseconds::from_representation(time);
        Ok(Some((
            Config::blocks_name(),
            block::id(file, start.number),
            Block::contents(bytes, start.offset, 0),
        )))
    }
}

impl<Config: FileLayout> Upgrade for Files<Config> {
    fn sources(&self) -> Vec<CollectionName> {
        vec![Config::files_name(), Config::blocks_name()]
    }

    fn document(
        &mut self,
        source: &CollectionName,
        id: DocumentId,
        contents: Vec<u8>,
    ) -> Result<Vec<Upgraded>> {
        if *source == Config::files_name() {
            Ok(vec![self.entry(id, &contents)?])
        } else {
            Ok(Vec::from_iter(self.block(&contents)?))
        }
    }

    fn finish(self: Box<Self>) -> Vec<Upgraded> {
        let document = |(file, extent): (u32, Extent)| {
            (Config::blocks_name(), block::id(file, 0), extent.to_bytes())
        };
        self.extents.into_iter().map(document).collect()
    }
}
