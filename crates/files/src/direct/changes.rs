//! The database transactions that append to, truncate and delete stored files (large objects). Each leaves a consistent
//! file.
//!
//! They use optimistic concurrency: each replaces the [extent](crate::extent) that it read, and retries on a conflict.

use std::marker::PhantomData;
use std::ops::Range;

use bonsaidb_core::connection::{AsyncConnection, Bound, Connection, Range as Ids, Sort};
use bonsaidb_core::document::{DocumentId, Header};
use bonsaidb_core::key::time::TimestampAsNanoseconds;
use bonsaidb_core::transaction::{Operation, Transaction};
use bonsaidb_core::{Error, Result};
use bonsaidb_macros::twin;

use super::search::Search;
use super::{AsyncMode, Mode};
use crate::Truncate;
use crate::block::{Block, Boundary, damaged, id};
use crate::extent::Extent;
use crate::layout::FileLayout;

/// The most blocks that one transaction removes.
const REMOVED_BLOCKS_MAX: u32 = 16_384;
/// The most bytes of them: half of the limit of a transaction, which has them all with `keep_history`.
const REMOVED_BYTES_MAX: usize = 512 << 20;

/// Returns the number of blocks that one transaction may remove.
fn removals_max<Config: FileLayout>() -> u32 {
    let blocks = u32::try_from(REMOVED_BYTES_MAX / Config::BLOCK_SIZE.max(1));
    blocks.unwrap_or(u32::MAX).clamp(1, REMOVED_BLOCKS_MAX)
}

/// The extent of a file as it is stored.
pub(super) struct StoredExtent {
    header: Header,
    pub extent: Extent,
}

/// The stored blocks of one file.
pub(super) struct StoredFile<'a, D, Config> {
    pub file: u32,
    pub database: &'a D,
    pub config: PhantomData<Config>,
}

#[twin]
impl<D: AsyncConnection, Config: FileLayout> StoredFile<'_, AsyncMode<D>, Config> {
    /// Returns the extent of a file, if the file exists.
    pub async fn extent(&self) -> Result<Option<StoredExtent>> {
        let blocks = Config::blocks_name();
        let found = self
            .database
            .0
            .get_from_collection(id(self.file, 0), &blocks);
        let Some(document) = found.await? else {
            return Ok(None);
        };
        let extent = Extent::from_bytes(&document.contents);
        Ok(Some(StoredExtent {
            extent: extent.ok_or_else(|| damaged(&document.header.id))?,
            header: document.header,
        }))
    }

    /// Appends `bytes` in one transaction.
    pub async fn append(&self, bytes: &[u8]) -> Result<()> {
        if bytes.is_empty() {
            return Ok(());
        }
        loop {
            let stored = self.extent().await?;
            let stored = stored.ok_or_else(|| not_found::<Config>(self.file))?;
            let mut transaction = Transaction::new();
            let extent =
                append_in_transaction::<Config>(self.file, stored.extent, bytes, &mut transaction)?;
            if self.replace(stored, extent, transaction).await? {
                return Ok(());
            }
        }
    }

    /// Applies a transaction together with the new extent. Returns false on a conflict with a concurrent change.
    async fn replace(
        &self,
        stored: StoredExtent,
        extent: Extent,
        mut transaction: Transaction,
    ) -> Result<bool> {
        let id = stored.header.id.clone();
        let update = Operation::update(Config::blocks_name(), stored.header, extent.to_bytes());
        // First, so that a conflict is found before anything else.
        transaction.operations.insert(0, update);
        match self.database.0.apply_transaction(transaction).await {
            Ok(_) => Ok(true),
            Err(error) if is_conflict_on(&error, &id) => Ok(false),
            Err(error) => Err(error),
        }
    }

    /// Removes whole blocks at one end, while at least `new_length` bytes remain.
    pub async fn truncate(&self, new_length: u64, from: Truncate) -> Result<()> {
        while let Some(stored) = self.extent().await? {
            match self.next_cut(&stored.extent, new_length, from).await {
                Ok(Some(cut)) => self.remove(stored, cut, from).await?,
                Ok(None) => break,
                // Blocks may be missing because a concurrent change has removed them.
                Err(error) => {
                    let current = self.extent().await?;
                    if current.is_some_and(|current| current.extent.continues(&stored.extent)) {
                        return Err(error);
                    }
                }
            }
        }
        Ok(())
    }

    /// Returns the boundary up to which the next transaction of a truncation removes blocks, unless none is left to remove.
    async fn next_cut(
        &self,
        extent: &Extent,
        new_length: u64,
        from: Truncate,
    ) -> Result<Option<Boundary>> {
        if new_length >= extent.len() {
            return Ok(None);
        }
        let cut = match from {
            Truncate::RemovingStart if new_length == 0 => extent.next,
            Truncate::RemovingEnd if new_length == 0 => extent.first,
            Truncate::RemovingStart => {
                let kept = extent.next.offset - new_length;
                self.find(extent, kept).await?.start
            }
            Truncate::RemovingEnd => {
                let kept = extent.first.offset + new_length - 1;
                self.find(extent, kept).await?.end()
            }
        };
        let (first, next) = (extent.first.number, extent.next.number);
        let (batch_limit, removed) = match from {
            Truncate::RemovingStart => (
                first.saturating_add(removals_max::<Config>()),
                first..cut.number,
            ),
            Truncate::RemovingEnd => (
                next.saturating_sub(removals_max::<Config>()),
                cut.number..next,
            ),
        };
        if removed.contains(&batch_limit) {
            return Ok(Some(self.block(batch_limit).await?.start));
        }
        Ok((!removed.is_empty()).then_some(cut))
    }

    /// Removes the blocks on one side of `cut`, unless the file was changed meanwhile.
    async fn remove(&self, stored: StoredExtent, cut: Boundary, from: Truncate) -> Result<()> {
        let extent = stored.extent;
        let (left, removed) = match from {
            Truncate::RemovingStart => (extent.starting_at(cut), extent.first.number..cut.number),
            Truncate::RemovingEnd => (extent.ending_at(cut), cut.number..extent.next.number),
        };
        let mut transaction = Transaction::new();
        self.delete_blocks(removed, &mut transaction).await?;
        self.replace(stored, left, transaction).await?;
        Ok(())
    }

    /// Adds the deletion of blocks to a transaction. Missing blocks are skipped.
    async fn delete_blocks(
        &self,
        numbers: Range<u32>,
        transaction: &mut Transaction,
    ) -> Result<()> {
        let ids = Ids {
            start: Bound::Included(id(self.file, numbers.start)),
            end: Bound::Excluded(id(self.file, numbers.end)),
        };
        let blocks = Config::blocks_name();
        let headers =
            self.database
                .0
                .list_headers_from_collection(ids, Sort::Ascending, None, &blocks);
        for header in headers.await? {
            transaction.push(Operation::delete(blocks.clone(), header));
        }
        Ok(())
    }

    /// Returns the block that contains a byte offset.
    async fn find(&self, extent: &Extent, offset: u64) -> Result<Block> {
        let mut search = Search::new(extent, offset);
        while let Some(number) = search.guess(Config::BLOCK_SIZE as u64) {
            let block = self.block(number).await?;
            if search.narrow(&block) {
                return Ok(block);
            }
        }
        Err(damaged(&id(self.file, 0)))
    }

    async fn block(&self, number: u32) -> Result<Block> {
        let (id, blocks) = (id(self.file, number), Config::blocks_name());
        let document = self.database.0.get_from_collection(id.clone(), &blocks);
        match document.await? {
            Some(document) => Block::from_document(document),
            None => Err(Error::DocumentNotFound(blocks, Box::new(id))),
        }
    }

    /// Deletes a file: its entry, its extent and its blocks.
    ///
    /// A very long file is truncated first, in several transactions.
    pub async fn delete(&self) -> Result<()> {
        let files = Config::files_name();
        loop {
            let entry = self
                .database
                .0
                .get_from_collection(DocumentId::from_u32(self.file), &files);
            let entry = entry.await?.ok_or_else(|| not_found::<Config>(self.file))?;
            let mut transaction = Transaction::new();
            transaction.push(Operation::delete(files.clone(), entry.header.clone()));
            if let Some(stored) = self.extent().await? {
                let Extent { first, next, .. } = stored.extent;
                if next.number - first.number > removals_max::<Config>() {
                    let keep = next.number - removals_max::<Config>();
                    // If that block is missing, the rest is deleted in one transaction.
                    if let Ok(block) = self.block(keep).await {
                        let from = Truncate::RemovingEnd;
                        self.remove(stored, block.start, from).await?;
                        continue;
                    }
                }
                transaction.push(Operation::delete(Config::blocks_name(), stored.header));
                let numbers = first.number..next.number;
                self.delete_blocks(numbers, &mut transaction).await?;
            }
            match self.database.0.apply_transaction(transaction).await {
                Ok(_) => return Ok(()),
                // A concurrent change of the entry, the extent or a block. Retry.
                Err(Error::DocumentConflict(..) | Error::DocumentNotFound(..)) => {}
                Err(error) => return Err(error),
            }
        }
    }
}

/// Adds the blocks of `bytes` to a transaction, and returns the extent with them.
pub(super) fn append_in_transaction<Config: FileLayout>(
    file: u32,
    mut extent: Extent,
    bytes: &[u8],
    transaction: &mut Transaction,
) -> Result<Extent> {
    for bytes in bytes.chunks(Config::BLOCK_SIZE.max(1)) {
        let Boundary { number, offset } = extent.next;
        let next = number.checked_add(1).ok_or_else(|| {
            let text = format!("file {file} has run out of block numbers: copy it to a new one");
            Error::limit_exceeded(text)
        })?;
        transaction.push(Operation::insert(
            Config::blocks_name(),
            Some(id(file, number)),
            Block::contents(bytes, offset, extent.generation),
        ));
        extent.next = Boundary {
            number: next,
            offset: offset.saturating_add(bytes.len() as u64),
        };
    }
    if !bytes.is_empty() {
        extent.appended_at = TimestampAsNanoseconds::now();
    }
    Ok(extent)
}

/// Returns whether a document has been changed or deleted.
fn is_conflict_on(error: &Error, id: &DocumentId) -> bool {
    match error {
        Error::DocumentConflict(_, header) => header.id == *id,
        Error::DocumentNotFound(_, missing) => **missing == *id,
        _ => false,
    }
}

pub(super) fn not_found<Config: FileLayout>(file: u32) -> Error {
    Error::DocumentNotFound(Config::files_name(), Box::new(DocumentId::from_u32(file)))
}
