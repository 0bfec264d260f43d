//! The table names and row keys that several modules share, and table scans.

use std::ops::{Bound, ControlFlow};

use bonsaidb_core::schema::{CollectionName, Qualified};
use bonsaidb_store::{self as store, Direction, Entries, Read, Snapshot, TableId};

use crate::{Error, varint};

/// The table of single-row records, such as id high-water marks.
pub const META_TABLE: &str = "meta";

/// The name prefix of document tables.
const DOCUMENTS_PREFIX: &str = "documents/";

/// The placeholder for a table that a read-only database or a new replica lacks.
pub const ABSENT: TableId = TableId::new(u32::MAX);

/// The name of the table that holds the documents of a collection.
pub fn table_name(collection: &CollectionName) -> String {
    format!("{DOCUMENTS_PREFIX}{}", collection.encoded())
}

/// The name of the overflow table, which holds long contents.
pub fn contents_name(collection: &CollectionName) -> String {
    format!("contents/{}", collection.encoded())
}

/// The name of the table with the [change log](crate::documents::changes).
pub fn changes_name(collection: &CollectionName) -> String {
    format!("changed/{}", collection.encoded())
}

/// The row of the meta table with the greatest id that a document of the collection ever had.
pub fn greatest_id_key(collection: &CollectionName) -> Vec<u8> {
    format!("greatest-id/{}", collection.encoded()).into_bytes()
}

/// The rows of the meta table about the ids of a collection: the greatest, the longest gap, and the last that was assigned
/// below the greatest.
pub fn id_keys(collection: &CollectionName) -> [Vec<u8>; 3] {
    let key = |name| format!("{name}/{}", collection.encoded()).into_bytes();
    [
        greatest_id_key(collection),
        key("longest-gap"),
        key("last-free-id"),
    ]
}

/// The collection whose documents a table holds.
pub fn collection_of(table: &str) -> Option<CollectionName> {
    table.strip_prefix(DOCUMENTS_PREFIX)?.parse().ok()
}

/// Whether a table is not empty.
pub fn has_rows(reader: &impl Read, table: TableId) -> Result<bool, Error> {
    let mut rows = scan(reader, table)?;
    Ok(rows.next().transpose()?.is_some())
}

/// Whether a table has at most this many rows.
pub fn has_at_most(snapshot: &Snapshot, table: TableId, rows_max: usize) -> Result<bool, Error> {
    Ok(count_rows(snapshot, table, rows_max)? <= rows_max)
}

/// Counts the rows of a table, up to one more than `rows_max`.
pub fn count_rows(snapshot: &Snapshot, table: TableId, rows_max: usize) -> Result<usize, Error> {
    let mut rows = scan(snapshot, table)?;
    rows.bypass_cache();
    let mut count = 0;
    rows.visit(|_, _| {
        count += 1;
        Ok::<_, Error>(continue_if(count <= rows_max))
    })?;
    Ok(count)
}

/// Splits the row key of a key-value entry into namespace and key.
pub fn split_row_key(mut row: &[u8]) -> Option<(&str, &str)> {
    let length = varint::split_length(&mut row)?;
    let (namespace, key) = row.split_at_checked(length)?;
    let text = |bytes| std::str::from_utf8(bytes).ok();
    Some((text(namespace)?, text(key)?))
}

/// Returns all rows of a table in key order.
pub fn scan(reader: &impl Read, table: TableId) -> Result<Entries<'_>, store::Error> {
    reader.range(
        table,
        (Bound::Unbounded, Bound::Unbounded),
        Direction::Ascending,
    )
}

/// Continues a visit of rows while `condition` holds.
#[inline]
pub const fn continue_if(condition: bool) -> ControlFlow<()> {
    if condition {
        ControlFlow::Continue(())
    } else {
        ControlFlow::Break(())
    }
}
