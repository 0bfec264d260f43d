//! The record format of the transaction log, which lists the ids and keys that each transaction changed.
//!
//! Documents: `03` ‖ collection count, varint ‖ their table ids, 4 bytes little-endian each ‖ for each document:
//! collection position × 2 + 1, plus 1 if deleted, varint ‖ id length, varint ‖ id. A *run*, `00` ‖ count (varint),
//! repeats the last change for that many consecutive ids.
//!
//! Key-value entries: `02` ‖ for each: row key length × 2, plus 1 if deleted, varint ‖ row key.
//!
//! A long record is split into pieces, because writes to neighbouring rows would copy it repeatedly. The first piece's
//! key is the transaction id, 8 bytes big-endian; the others append their number, 4 bytes big-endian.

use std::collections::HashMap;
use std::iter::Peekable;

use bonsaidb_core::document::DocumentId;
use bonsaidb_core::schema::CollectionName;
use bonsaidb_core::transaction::{ChangedDocument, ChangedKey, Changes, DocumentChanges};
use bonsaidb_store::{Entries, Plan, Snapshot, TableId};

use super::gaps;
use crate::tables::{scan, split_row_key, stored_collections};
use crate::varint;
use crate::{Error, Result};

/// The table of executed transactions.
pub const TRANSACTIONS_TABLE: &str = "transactions";

/// A record of changed documents.
const DOCUMENTS: u8 = 3;
/// The longest run, which bounds the expansion of a record when it is decoded.
const RUN_MAX: u64 = 16_383;

/// A record of changed keys.
pub(super) const KEYS: u8 = 2;

/// The typical overhead of a changed document, beyond its id.
pub(super) const OVERHEAD_BYTES: usize = 2;

/// The length of a piece, with which a row takes eight pages of the file.
pub(super) const PIECE_BYTES: usize = 32_000;

/// The greatest number of distinct collections in one transaction.
pub const COLLECTIONS_MAX: usize = 1 << 16;

/// The builder of a record of changed documents, in operation order.
#[derive(Debug, Default)]
pub struct Record {
    tables: Vec<TableId>,
    documents: Vec<u8>,
    /// The tag and id of the last document.
    last: (u64, DocumentId),
    /// The length of the open run.
    run: u64,
}

impl Record {
    /// Adds a changed document of the collection with this table.
    pub fn push(&mut self, documents: TableId, id: &DocumentId, deleted: bool) {
        let position = self.tables.iter().rposition(|table| *table == documents);
        let position = position.unwrap_or_else(|| {
            self.tables.push(documents);
            self.tables.len() - 1
        });
        let kind = position as u64 * 2 + 1 + u64::from(deleted);
        let (last_kind, last) = std::mem::replace(&mut self.last, (kind, id.clone()));
        if kind == last_kind && self.run < RUN_MAX && successor(&last).as_ref() == Some(id) {
            self.run += 1;
            return;
        }
        self.end_run();
        self.documents.reserve(OVERHEAD_BYTES + id.len());
        varint::push(kind, &mut self.documents);
        varint::push_bytes(id, &mut self.documents);
    }

    /// Adds the record to the transaction.
    pub fn append_to(self, plan: &mut Plan<'_>, transactions: TableId, meta: TableId) {
        append(plan, transactions, meta, self.into_bytes());
    }

    fn end_run(&mut self) {
        if self.run > 0 {
            self.documents.push(0);
            varint::push(std::mem::take(&mut self.run), &mut self.documents);
        }
    }

    fn into_bytes(mut self) -> Vec<u8> {
        self.end_run();
        let mut bytes = Vec::with_capacity(4 + self.tables.len() * 4 + self.documents.len());
        bytes.push(DOCUMENTS);
        varint::push(self.tables.len() as u64, &mut bytes);
        for table in &self.tables {
            bytes.extend_from_slice(&table.as_u32().to_le_bytes());
        }
        bytes.extend_from_slice(&self.documents);
        bytes
    }
}

/// Returns the next id of the same length, as a big-endian number of up to 16 bytes.
fn successor(id: &[u8]) -> Option<DocumentId> {
    let number = id
        .iter()
        .fold(0_u128, |number, byte| number << 8 | u128::from(*byte));
    number.wrapping_add(1).to_be_bytes()[16_usize.checked_sub(id.len())?..]
        .try_into()
        .ok()
}

/// The builder of a record of changed key-value entries.
#[derive(Debug)]
pub struct KeyRecord(Vec<u8>);

impl Default for KeyRecord {
    fn default() -> Self {
        Self(vec![KEYS])
    }
}

impl KeyRecord {
    /// Adds a changed entry.
    pub fn push(&mut self, row_key: &[u8], deleted: bool) {
        varint::push(row_key.len() as u64 * 2 + u64::from(deleted), &mut self.0);
        self.0.extend_from_slice(row_key);
    }

    /// Adds the record to the transaction.
    pub fn append_to(self, plan: &mut Plan<'_>, transactions: TableId, meta: TableId) {
        append(plan, transactions, meta, self.0);
    }
}

/// Adds a record to a transaction, in pieces if it is long.
fn append(plan: &mut Plan<'_>, transactions: TableId, meta: TableId, record: Vec<u8>) {
    plan.use_unique_sequence(meta, gaps::PREFIX);
    if record.len() <= PIECE_BYTES {
        return plan.append(transactions, &[], record);
    }
    for (number, piece) in (0_u32..).zip(record.chunks(PIECE_BYTES)) {
        match number {
            0 => plan.append(transactions, &[], piece.to_vec()),
            _ => plan.append_part(transactions, &number.to_be_bytes(), piece.to_vec()),
        }
    }
}

/// Fails if a record is unreadable.
pub fn verify(snapshot: &Snapshot, transactions: TableId) -> Result<()> {
    let collections = collections(snapshot);
    let mut rows = scan(snapshot, transactions)?.peekable();
    while let Some((_, record)) = next_record(&mut rows)? {
        changes(&record, &collections)?;
    }
    Ok(())
}

pub(super) fn collections(snapshot: &Snapshot) -> HashMap<TableId, CollectionName> {
    let collections = stored_collections(snapshot);
    collections.map(|(name, table)| (table, name)).collect()
}

/// Decodes a record.
pub(super) fn changes(
    record: &[u8],
    collections: &HashMap<TableId, CollectionName>,
) -> Result<Changes> {
    let changes = match record.split_first() {
        Some((&DOCUMENTS, _)) => decode(record, collections).map(Changes::Documents),
        Some((&KEYS, keys)) => decode_keys(keys).map(Changes::Keys),
        _ => None,
    };
    changes.ok_or_else(damaged)
}

/// Reassembles the next record from its pieces.
pub(super) fn next_record(rows: &mut Peekable<Entries<'_>>) -> Result<Option<(u64, Vec<u8>)>> {
    while let Some(row) = rows.next() {
        let (key, mut record) = row?;
        let (sequence, number) = key.split_first_chunk().ok_or_else(damaged)?;
        if !number.is_empty() {
            // The rest of a record that is being trimmed.
            continue;
        }
        while let Some(row) = rows.next_if(|row| match row {
            Ok((next, _)) => next.starts_with(sequence),
            Err(_) => true,
        }) {
            record.extend_from_slice(&row?.1);
        }
        return Ok(Some((u64::from_be_bytes(*sequence), record)));
    }
    Ok(None)
}

pub(super) fn damaged() -> Error {
    Error::damaged("the executed transactions")
}

fn decode(bytes: &[u8], collections: &HashMap<TableId, CollectionName>) -> Option<DocumentChanges> {
    let (tables, documents) = decode_documents(bytes)?;
    let names = tables.iter().map(|table| collections.get(table).cloned());
    Some(DocumentChanges {
        collections: names.collect::<Option<_>>()?,
        documents,
    })
}

pub(super) fn decode_documents(bytes: &[u8]) -> Option<(Vec<TableId>, Vec<ChangedDocument>)> {
    let mut rest = bytes.strip_prefix(&[DOCUMENTS])?;
    let count = varint::split(&mut rest)?;
    let mut tables = Vec::new();
    for _ in 0..count {
        let (table, after) = rest.split_first_chunk()?;
        rest = after;
        tables.push(TableId::new(u32::from_le_bytes(*table)));
    }
    let mut documents = Vec::new();
    while !rest.is_empty() {
        let Some(position) = varint::split(&mut rest)?.checked_sub(1) else {
            for _ in 0..varint::split(&mut rest).filter(|run| *run <= RUN_MAX)? {
                let last: &ChangedDocument = documents.last()?;
                documents.push(ChangedDocument {
                    id: successor(&last.id)?,
                    ..*last
                });
            }
            continue;
        };
        let id = varint::split_bytes(&mut rest)?;
        documents.push(ChangedDocument {
            collection: u16::try_from(position / 2).ok()?,
            id: DocumentId::try_from(id).ok()?,
            deleted: position % 2 == 1,
        });
    }
    Some((tables, documents))
}

fn decode_keys(mut bytes: &[u8]) -> Option<Vec<ChangedKey>> {
    let mut keys = Vec::new();
    while !bytes.is_empty() {
        let number = varint::split(&mut bytes)?;
        let row_key = bytes.split_off(..usize::try_from(number / 2).ok()?)?;
        let (namespace, key) = split_row_key(row_key)?;
        keys.push(ChangedKey {
            namespace: (!namespace.is_empty()).then(|| namespace.to_owned()),
            key: key.to_owned(),
            deleted: number % 2 == 1,
        });
    }
    Some(keys)
}

#[cfg(test)]
mod tests {
    use bonsaidb_core::schema::Qualified;

    use super::*;

    #[test]
    fn records_round_trip_with_collections_in_the_order_of_first_use() {
        let (a, b) = (TableId::new(300), TableId::new(20));
        let names = HashMap::from([
            (a, CollectionName::private("a")),
            (b, CollectionName::private("b")),
        ]);
        let mut record = Record::default();
        record.push(a, &DocumentId::from_u64(1), false);
        record.push(b, &DocumentId::default(), true);
        record.push(a, &DocumentId::from_u64(2), true);
        let bytes = record.into_bytes();
        let changes = decode(&bytes, &names).unwrap();
        assert_eq!(
            changes.collections,
            [CollectionName::private("a"), CollectionName::private("b")]
        );
        let seen = changes
            .iter()
            .map(|(name, document)| (name.name.as_ref(), document.id.len(), document.deleted))
            .collect::<Vec<_>>();
        assert_eq!(seen, [("a", 8, false), ("b", 0, true), ("a", 8, true)]);
        // Truncation within a document is an error.
        for length in 0..10 {
            assert!(decode(&bytes[..length], &names).is_none(), "{length}");
        }
    }

    #[test]
    fn a_transaction_without_changes_is_an_empty_record() {
        let bytes = Record::default().into_bytes();
        assert!(decode(&bytes, &HashMap::new()).unwrap().is_empty());
    }
}
