//! Integrity checks of stored documents: content hashes, overflow rows and auto-increment counters.

use std::ops::{Bound, ControlFlow};

use bonsaidb_core::document::OwnedDocument;
use bonsaidb_core::document::{DocumentId, Revision};
use bonsaidb_core::schema::CollectionName;
use bonsaidb_engine::tables::{META_TABLE, greatest_id_key, overflow_table, read_row};
use bonsaidb_store::{self as store, Direction, Read, Scope, Snapshot, TableId};

use super::Verifier;
use super::references::ReferenceCheck;
use crate::description::{Description, format_ids};
use crate::documents::{Packing, overflow, packed};
use crate::user_code;
use crate::{Error, Result};

/// The number of trailing documents that are searched for a valid primary key.
const SCAN_MAX: usize = 1_000;

impl Verifier<'_> {
    /// Checks one collection. The store has already reported checksum failures.
    pub(super) fn collection(&mut self, name: &CollectionName, documents: TableId) -> Result<()> {
        let snapshot = self.snapshot;
        let packing = Packing::for_reading(snapshot, name);
        let mut rows =
            snapshot.range_past_damage(documents, store::ALL_KEYS, Direction::Ascending)?;
        let mut undecodable = None;
        let mut references = self
            .schematic
            .map(|schematic| ReferenceCheck::new(snapshot, schematic, name));
        rows.visit_all(|id, value| {
            self.count_rows(1)?;
            let Ok(value) = value else {
                return Ok(ControlFlow::Continue(()));
            };
            let document = packed::document(snapshot, &packing, value, DocumentId::try_from(id)?);
            let detail = match document {
                Ok(document) => {
                    let revision = document.header.revision;
                    if Revision::with_id(revision.id, &document.contents) == revision {
                        if let Err(error) = self.decode(name, &document) {
                            undecodable.get_or_insert((0, id.to_vec(), error)).0 += 1;
                        } else if let Some(references) = &mut references {
                            references.add(document)?;
                        }
                        return Ok(ControlFlow::Continue(()));
                    }
                    "has contents that do not match its revision"
                }
                Err(Error::Damaged { .. } | Error::Store(store::Error::Corrupted { .. })) => {
                    "is damaged: its contents are incomplete"
                }
                Err(error) if error.is_damaged_value() => return Ok(ControlFlow::Continue(())),
                Err(error) => return Err(error),
            };
            let id = format_ids(self.snapshot, name, id, 1);
            self.add(Some(name), None, format!("document {id} {detail}"));
            Ok::<_, Error>(ControlFlow::Continue(()))
        })?;
        if let Some((count, first, error)) = undecodable {
            let id = format_ids(self.snapshot, name, &first, count);
            self.add(
                Some(name),
                None,
                format!("document {id} cannot be deserialized: {error}"),
            );
        }
        for detail in references.into_iter().flat_map(ReferenceCheck::finish) {
            self.add(Some(name), None, detail);
        }
        self.check_overflow(name, documents)?;
        self.check_id_counter(name, documents)
    }

    /// Decodes a document as the type of its collection, if the schema is registered.
    fn decode(&self, name: &CollectionName, document: &OwnedDocument) -> Result<()> {
        let Some(schematic) = self.schematic else {
            return Ok(());
        };
        user_code::call("deserialization", || {
            schematic.check_document(name, None, &document.contents)
        })
    }

    /// Finds orphaned chunks of large documents.
    fn check_overflow(&mut self, name: &CollectionName, documents: TableId) -> Result<()> {
        let Some(overflow_rows) = self
            .snapshot
            .find_table(&overflow_table(name), Scope::Replicated)
        else {
            return Ok(());
        };
        let snapshot = self.snapshot;
        let (mut last, mut count, mut orphans) = (None, 0, 0);
        let mut rows = snapshot.range_from(overflow_rows, &[])?;
        rows.visit_all(|key, _| {
            self.count_rows(1)?;
            let piece = key.split_last_chunk::<4>();
            let (id, number) = piece.ok_or_else(|| Error::damaged("the contents of a document"))?;
            if last.as_deref() != Some(id) {
                count = match snapshot.get(documents, id) {
                    Ok(None) => 0,
                    Ok(Some(document)) => {
                        let length = packed::overflow_length(&document, id);
                        length.map_or(usize::MAX, overflow::piece_count)
                    }
                    Err(store::Error::Corrupted { .. }) => usize::MAX,
                    Err(error) => return Err(error.into()),
                };
                last = Some(id.to_vec());
            }
            orphans += usize::from(u32::from_be_bytes(*number) as usize >= count);
            Ok::<_, Error>(ControlFlow::Continue(()))
        })?;
        if orphans > 0 {
            let detail = format!("{orphans} overflow chunks belong to no document");
            self.add(Some(name), None, detail);
        }
        Ok(())
    }

    /// Compares the id counter with the greatest stored ids.
    fn check_id_counter(&mut self, name: &CollectionName, documents: TableId) -> Result<()> {
        if let Some([counter, id]) = id_above_counter(self.snapshot, name, documents)? {
            let [id, counter] =
                [&id[..], &counter].map(|id| format_ids(self.snapshot, name, id, 1));
            let detail = format!(
                "document {id} is there, and the next new one would be given the id after \
                 {counter}: insert one with a greater id, and delete it"
            );
            self.add(Some(name), None, detail);
        }
        Ok(())
    }
}

/// Returns the id counter of a collection and a stored id that exceeds it, if there is one.
///
/// # Errors
///
/// Fails if the snapshot cannot be read.
pub fn id_above_counter(
    snapshot: &Snapshot,
    name: &CollectionName,
    documents: TableId,
) -> Result<Option<[Vec<u8>; 2]>> {
    let counter = read_row(snapshot, META_TABLE, &greatest_id_key(name))?;
    let key = Description::of_collection(snapshot, name)?.map(|described| described.key);
    // Without a row, the first new document is given the id after the last one.
    let (Some(counter), Some(key)) = (counter, key) else {
        return Ok(None);
    };
    let above = (Bound::Excluded(&counter[..]), Bound::Unbounded);
    let mut rows = snapshot.range(documents, above, Direction::Descending)?;
    let (mut count, mut greater) = (0, None);
    rows.visit_all(|id, _| {
        count += 1;
        // Ids are bytes, and programs may store documents under any.
        greater = key.decode(id).is_ok().then(|| id.to_vec());
        Ok::<_, Error>(store::continue_if(greater.is_none() && count < SCAN_MAX))
    })?;
    Ok(greater.map(|id| [counter, id]))
}
