//! The database transactions that append to, truncate and delete stored files (large objects). Each leaves a consistent
//! file.
//!
//! They use optimistic concurrency: each replaces the [extent](crate::extent) that it read, and retries on a conflict.

use std::ops::Range;

use bonsaidb_core::connection::{AsyncConnection, Bound, Connection, Range as Ids, Sort};
use bonsaidb_core::document::{DocumentId, Header};
use bonsaidb_core::key::time::TimestampAsNanoseconds;
use bonsaidb_core::transaction::{Operation, Transaction};
use bonsaidb_core::{Error, Result};
use bonsaidb_macros::twin;

use super::search::Search;
use crate::Truncate;
use crate::block::{Block, Boundary, damaged, id};
use crate::extent::Extent;
use crate::layout::FileLayout;

/// The maximum number of blocks removed per transaction: 1 GiB at the default block size.
const REMOVALS_PER_TRANSACTION: u32 = 16_384;

/// The extent of a file as it is stored.
pub(super) struct StoredExtent {
    header: Header,
    pub extent: Extent,
}

/// Returns the extent of a file, if the file exists.
#[twin]
pub(super) async fn extent_async<Config: FileLayout, D: AsyncConnection>(
    file: u32,
    database: &D,
) -> Result<Option<StoredExtent>> {
    let blocks = Config::blocks_name();
    let found = database.get_from_collection(id(file, 0), &blocks);
    let Some(document) = found.await? else {
        return Ok(None);
    };
    let extent = Extent::from_bytes(&document.contents);
    Ok(Some(StoredExtent {
        extent: extent.ok_or_else(|| damaged(&document.header.id))?,
        header: document.header,
    }))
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

/// Appends `bytes` in one transaction.
#[twin]
pub(super) async fn append_async<Config: FileLayout, D: AsyncConnection>(
    file: u32,
    bytes: &[u8],
    database: &D,
) -> Result<()> {
    if bytes.is_empty() {
        return Ok(());
    }
    loop {
        let stored = extent_async::<Config, D>(file, database).await?;
        let stored = stored.ok_or_else(|| not_found::<Config>(file))?;
        let mut transaction = Transaction::new();
        let extent = append_in_transaction::<Config>(file, stored.extent, bytes, &mut transaction)?;
        if replace_async::<Config, D>(stored, extent, transaction, database).await? {
            return Ok(());
        }
    }
}

/// Applies a transaction together with the new extent. Returns false on a conflict with a concurrent change.
#[twin]
async fn replace_async<Config: FileLayout, D: AsyncConnection>(
    stored: StoredExtent,
    extent: Extent,
    mut transaction: Transaction,
    database: &D,
) -> Result<bool> {
    let id = stored.header.id.clone();
    let update = Operation::update(Config::blocks_name(), stored.header, extent.to_bytes());
    // First, so that a conflict is found before anything else.
    transaction.operations.insert(0, update);
    match database.apply_transaction(transaction).await {
        Ok(_) => Ok(true),
        Err(error) if is_conflict_on(&error, &id) => Ok(false),
        Err(error) => Err(error),
    }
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

/// Removes whole blocks at one end, while at least `new_length` bytes remain.
#[twin]
pub(super) async fn truncate_async<Config: FileLayout, D: AsyncConnection>(
    file: u32,
    new_length: u64,
    from: Truncate,
    database: &D,
) -> Result<()> {
    while let Some(stored) = extent_async::<Config, D>(file, database).await? {
        let extent = stored.extent;
        if new_length >= extent.len() {
            break;
        }
        let cut = match from {
            Truncate::RemovingStart if new_length == 0 => extent.next,
            Truncate::RemovingEnd if new_length == 0 => extent.first,
            Truncate::RemovingStart => {
                let kept = extent.next.offset - new_length;
                find_async::<Config, D>(file, &extent, kept, database)
                    .await?
                    .start
            }
            Truncate::RemovingEnd => {
                let kept = extent.first.offset + new_length - 1;
                find_async::<Config, D>(file, &extent, kept, database)
                    .await?
                    .end()
            }
        };
        let (first, next) = (extent.first.number, extent.next.number);
        let (nearest, removed) = match from {
            Truncate::RemovingStart => (
                first.saturating_add(REMOVALS_PER_TRANSACTION),
                first..cut.number,
            ),
            Truncate::RemovingEnd => (
                next.saturating_sub(REMOVALS_PER_TRANSACTION),
                cut.number..next,
            ),
        };
        if removed.is_empty() {
            break;
        }
        let cut = if removed.contains(&nearest) {
            let block = block_async::<Config, D>(file, nearest, database).await?;
            block.start
        } else {
            cut
        };
        remove_async::<Config, D>(file, stored, cut, from, database).await?;
    }
    Ok(())
}

/// Removes the blocks on one side of `cut`, unless the file was changed meanwhile.
#[twin]
async fn remove_async<Config: FileLayout, D: AsyncConnection>(
    file: u32,
    stored: StoredExtent,
    cut: Boundary,
    from: Truncate,
    database: &D,
) -> Result<()> {
    let extent = stored.extent;
    let (left, removed) = match from {
        Truncate::RemovingStart => (extent.starting_at(cut), extent.first.number..cut.number),
        Truncate::RemovingEnd => (extent.ending_at(cut), cut.number..extent.next.number),
    };
    let mut transaction = Transaction::new();
    delete_blocks_async::<Config, D>(file, removed, &mut transaction, database).await?;
    replace_async::<Config, D>(stored, left, transaction, database).await?;
    Ok(())
}

/// Adds the deletion of blocks to a transaction. Missing blocks are skipped.
#[twin]
async fn delete_blocks_async<Config: FileLayout, D: AsyncConnection>(
    file: u32,
    numbers: Range<u32>,
    transaction: &mut Transaction,
    database: &D,
) -> Result<()> {
    let ids = Ids {
        start: Bound::Included(id(file, numbers.start)),
        end: Bound::Excluded(id(file, numbers.end)),
    };
    let blocks = Config::blocks_name();
    let headers = database.list_headers_from_collection(ids, Sort::Ascending, None, &blocks);
    for header in headers.await? {
        transaction.push(Operation::delete(blocks.clone(), header));
    }
    Ok(())
}

/// Returns the block that contains a byte offset.
#[twin]
async fn find_async<Config: FileLayout, D: AsyncConnection>(
    file: u32,
    extent: &Extent,
    offset: u64,
    database: &D,
) -> Result<Block> {
    let mut search = Search::new(extent, offset);
    while let Some(number) = search.guess(Config::BLOCK_SIZE as u64) {
        let block = block_async::<Config, D>(file, number, database).await?;
        if search.narrow(&block) {
            return Ok(block);
        }
    }
    Err(damaged(&id(file, 0)))
}

#[twin]
async fn block_async<Config: FileLayout, D: AsyncConnection>(
    file: u32,
    number: u32,
    database: &D,
) -> Result<Block> {
    let (id, blocks) = (id(file, number), Config::blocks_name());
    match database.get_from_collection(id.clone(), &blocks).await? {
        Some(document) => Block::from_document(document),
        None => Err(Error::DocumentNotFound(blocks, Box::new(id))),
    }
}

/// Deletes a file: its entry, its extent and its blocks.
///
/// A very long file is truncated first, in several transactions.
#[twin]
pub(super) async fn delete_async<Config: FileLayout, D: AsyncConnection>(
    file: u32,
    database: &D,
) -> Result<()> {
    let files = Config::files_name();
    loop {
        let entry = database.get_from_collection(DocumentId::from_u32(file), &files);
        let entry = entry.await?.ok_or_else(|| not_found::<Config>(file))?;
        let mut transaction = Transaction::new();
        transaction.push(Operation::delete(files.clone(), entry.header.clone()));
        if let Some(stored) = extent_async::<Config, D>(file, database).await? {
            let Extent { first, next, .. } = stored.extent;
            if next.number - first.number > REMOVALS_PER_TRANSACTION {
                let keep = next.number - REMOVALS_PER_TRANSACTION;
                // If that block is missing, the rest is deleted in one transaction.
                if let Ok(block) = block_async::<Config, D>(file, keep, database).await {
                    let from = Truncate::RemovingEnd;
                    remove_async::<Config, D>(file, stored, block.start, from, database).await?;
                    continue;
                }
            }
            transaction.push(Operation::delete(Config::blocks_name(), stored.header));
            let numbers = first.number..next.number;
            delete_blocks_async::<Config, D>(file, numbers, &mut transaction, database).await?;
        }
        match database.apply_transaction(transaction).await {
            Ok(_) => return Ok(()),
            // A concurrent change of the entry, the extent or a block. Retry.
            Err(Error::DocumentConflict(..) | Error::DocumentNotFound(..)) => {}
            Err(error) => return Err(error),
        }
    }
}
