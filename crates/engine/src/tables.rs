//! The names of a database's internal tables and the keys of its metadata rows, with small helpers to read and drop
//! tables.

use bonsaidb_collections::IteratorExt;
use bonsaidb_core::schema::{CollectionName, Qualified};
pub use bonsaidb_store::continue_if;
use bonsaidb_store::{self as store, Direction, Entries, Plan, Read, Scope, Snapshot, TableId};

use crate::{Error, Result, varint};

/// The table of single-row records, such as id high-water marks.
pub const META_TABLE: &str = "meta";

/// The name prefix of document tables.
const DOCUMENTS_PREFIX: &str = "documents/";

/// The name prefix of the tables of full-text indexes.
pub const SEARCH_PREFIX: &str = "search/";

/// The placeholder for a table that a read-only database or a new replica lacks.
pub const ABSENT: TableId = TableId::new(u32::MAX);

/// Returns the replicated table `name`, or [`ABSENT`].
pub fn replicated_table(snapshot: &Snapshot, name: &str) -> TableId {
    let table = snapshot.find_table(name, Scope::Replicated);
    table.unwrap_or(ABSENT)
}

/// The name of the table that holds the documents of a collection.
pub fn table_name(collection: &CollectionName) -> String {
    [DOCUMENTS_PREFIX, &collection.encoded()].concat()
}

/// The name of the overflow table, which holds long contents.
pub fn overflow_table(collection: &CollectionName) -> String {
    ["contents/", &collection.encoded()].concat()
}

/// The name of the table with the [change log](crate::documents::change_log).
pub fn change_log_table(collection: &CollectionName) -> String {
    format!("changed/{}", collection.encoded())
}

/// The row of the meta table with the greatest id that a document of the collection ever had.
pub fn greatest_id_key(collection: &CollectionName) -> Vec<u8> {
    let [key, ..] = id_keys(collection);
    key
}

/// The rows of the meta table about the ids of a collection: the greatest, the longest gap, and the last that was assigned
/// below the greatest.
pub fn id_keys(collection: &CollectionName) -> [Vec<u8>; 3] {
    let key = |name| format!("{name}/{}", collection.encoded()).into_bytes();
    ["greatest-id", "longest-gap", "last-free-id"].map(key)
}

/// The collection whose documents a table holds.
pub fn collection_of(table: &str) -> Option<CollectionName> {
    table.strip_prefix(DOCUMENTS_PREFIX)?.parse().ok()
}

/// Returns the collections in a snapshot, each with its document table.
pub fn stored_collections(snapshot: &Snapshot) -> impl Iterator<Item = (CollectionName, TableId)> {
    let tables = snapshot.tables();
    tables.filter_map(|(name, table)| Some((collection_of(name)?, table)))
}

/// Whether a collection exists, and is not empty.
pub fn has_documents(snapshot: &Snapshot, collection: &CollectionName) -> Result<bool> {
    let table = snapshot.find_table(&table_name(collection), Scope::Replicated);
    table.map_or(Ok(false), |table| has_rows(snapshot, table))
}

/// Reads a row of the replicated table with this name. A missing table has no rows.
pub fn read_row(snapshot: &Snapshot, table: &str, key: &[u8]) -> Result<Option<Vec<u8>>> {
    let table = snapshot.find_table(table, Scope::Replicated);
    Ok(table.map_or(Ok(None), |table| snapshot.get(table, key))?)
}

/// Whether a table has a row with this key.
pub fn has_row(reader: &dyn Read, table: TableId, key: &[u8]) -> Result<bool> {
    Ok(reader.visit_value(table, key, &mut |_| {})?)
}

/// Whether a table is not empty.
pub fn has_rows(reader: &impl Read, table: TableId) -> Result<bool> {
    has_rows_from(reader, table, &[])
}

/// Returns true if `table` has a row at or after the key `first`.
pub fn has_rows_from(reader: &dyn Read, table: TableId, first: &[u8]) -> Result<bool> {
    Ok(!reader.range_from(table, first)?.keys(1)?.is_empty())
}

/// Reads a little-endian counter. A missing row counts as 0.
pub fn read_counter(reader: &impl Read, table: TableId, key: &[u8]) -> Result<u64> {
    Ok(read_array(reader, table, key)?.map_or(0, u64::from_le_bytes))
}

/// Reads the first bytes of a row. Returns `None` if it is missing or short.
pub(crate) fn read_array<const N: usize>(
    reader: &impl Read,
    table: TableId,
    key: &[u8],
) -> Result<Option<[u8; N]>> {
    Ok(reader
        .get(table, key)?
        .and_then(|row| row.first_chunk().copied()))
}

/// Drops the tables of `scope` that `is_obsolete` selects by name and id.
pub fn drop_tables(
    plan: &mut Plan<'_>,
    scope: Scope,
    is_obsolete: &dyn Fn(&str, TableId) -> bool,
) -> Result<()> {
    let tables = plan.tables().filter(|(name, id)| is_obsolete(name, *id));
    let tables = tables.map(|(_, id)| id).filter(|id| id.scope() == scope);
    for table in tables.collect_vec() {
        plan.drop_table(table)?;
    }
    Ok(())
}

/// Whether a table has at most this many rows.
pub fn has_at_most(snapshot: &Snapshot, table: TableId, rows_max: usize) -> Result<bool> {
    Ok(count_rows(snapshot, table, rows_max)? <= rows_max)
}

/// Counts the rows of a table, up to one more than `rows_max`.
pub fn count_rows(snapshot: &Snapshot, table: TableId, rows_max: usize) -> Result<usize> {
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
    reader.range(table, store::ALL_KEYS, Direction::Ascending)
}

/// Returns the first keys of a range, without those in damaged pages.
pub(crate) fn intact_keys(
    snapshot: &Snapshot,
    table: TableId,
    range: store::KeyRange<'_>,
    limit: usize,
) -> Result<Vec<Vec<u8>>> {
    let mut keys = Vec::new();
    snapshot
        .range_past_damage(table, range, Direction::Ascending)?
        .visit_all(|key, value| {
            keys.extend(value.map(|_| key.to_vec()));
            Ok::<_, Error>(continue_if(keys.len() < limit))
        })?;
    Ok(keys)
}
