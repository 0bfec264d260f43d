//! The change log of a collection: a table of the document ids that each transaction changed, from which lazily updated
//! indexes catch up.
//!
//! Log index, 8 bytes big-endian ‖ piece number, 4 bytes big-endian -> for each document, id length (varint) ‖ id ‖ the form of
//! its [former revision](Before), 1 byte ‖ if it had one, the changed fields, 4 bytes little-endian. A row for each id would double the
//! write cost of small documents.

use std::ops::ControlFlow;

use bonsaidb_core::internal::expr::evaluate::{ChangedFields, ReadFields};
use bonsaidb_store::{LogIndex, Plan, Read, Snapshot, TableId};

use super::packed;
use crate::{Error, Result, varint};

/// The size at which a piece ends.
const PIECE_BYTES: usize = 32_000;

/// A position in a change log.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct ChangePosition {
    index: u64,
    piece: u32,
    /// The offset within the piece, in changes.
    pub(super) change: u32,
}

impl ChangePosition {
    /// The position of the first change after `index`.
    pub fn after(index: LogIndex) -> Self {
        Self::of(index.as_u64().saturating_add(1))
    }

    /// The position of the first change of a transaction.
    pub fn of(index: u64) -> Self {
        Self {
            index,
            ..Self::default()
        }
    }

    /// Whether the position is in or before the transaction at `index`.
    pub fn is_at_or_before(self, index: LogIndex) -> bool {
        self.index <= index.as_u64()
    }

    /// Returns the key of the row that holds this position.
    pub fn row(self) -> Vec<u8> {
        [&self.index.to_be_bytes()[..], &self.piece.to_be_bytes()].concat()
    }

    /// Returns the stored form: log index, piece and offset, all big-endian.
    pub fn encode(self) -> [u8; 16] {
        let mut bytes = [0; 16];
        bytes[..8].copy_from_slice(&self.index.to_be_bytes());
        bytes[8..12].copy_from_slice(&self.piece.to_be_bytes());
        bytes[12..].copy_from_slice(&self.change.to_be_bytes());
        bytes
    }

    /// Parses the stored form, or returns `None` unless it has 16 bytes.
    pub fn decode(bytes: &[u8]) -> Option<Self> {
        let (index, rest) = bytes.split_first_chunk()?;
        let (piece, rest) = rest.split_first_chunk()?;
        Some(Self {
            index: u64::from_be_bytes(*index),
            piece: u32::from_be_bytes(*piece),
            change: u32::from_be_bytes(rest.try_into().ok()?),
        })
    }
}

/// The revision of a document before a change.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Before {
    /// The document is new.
    Absent = 0,
    /// It was [short](super::replaced::SHORT_BYTES_MAX).
    Short = 1,
    /// It was longer.
    Long = 2,
}

/// One change of one document.
#[derive(Clone, Copy, Debug)]
pub struct LoggedChange<'a> {
    /// The id of the document.
    pub id: &'a [u8],
    /// Its former revision.
    pub before: Before,
    /// All fields, unless it is an update.
    pub fields: ChangedFields,
}

impl<'a> LoggedChange<'a> {
    /// Describes the change of a document that had the row `stored`.
    pub(crate) fn new(id: &'a [u8], stored: Option<&[u8]>, fields: ChangedFields) -> Self {
        let before = match stored.map(packed::is_short) {
            None => Before::Absent,
            Some(true) => Before::Short,
            Some(false) => Before::Long,
        };
        Self { id, before, fields }
    }

    fn split(bytes: &mut &'a [u8]) -> Option<Self> {
        let id = varint::split_bytes(bytes)?;
        let forms = [Before::Absent, Before::Short, Before::Long];
        let before = *forms.get(usize::from(*bytes.split_off_first()?))?;
        let fields = match before {
            Before::Absent => ChangedFields::ALL,
            _ => ChangedFields(u32::from_le_bytes(bytes.split_off(..4)?.try_into().ok()?)),
        };
        Some(Self { id, before, fields })
    }
}

/// The documents of a collection that one transaction changes, in pieces.
#[derive(Debug, Default)]
pub struct ChangeList {
    pieces: Vec<Piece>,
}

#[derive(Debug, Default)]
struct Piece {
    changes: Vec<u8>,
    count: u64,
    /// The [replaced rows](super::replaced).
    replaced: Vec<u8>,
}

impl ChangeList {
    /// Adds a change, and the row that it replaces if an index needs that.
    pub(crate) fn push(&mut self, change: LoggedChange<'_>, replaced: Option<&[u8]>) {
        let has_room = |piece: &Piece| piece.changes.len().max(piece.replaced.len()) < PIECE_BYTES;
        if !self.pieces.last().is_some_and(has_room) {
            self.pieces.push(Piece::default());
        }
        let last = self.pieces.len() - 1;
        let piece = &mut self.pieces[last];
        piece.changes.reserve(change.id.len() + 8);
        varint::push_bytes(change.id, &mut piece.changes);
        piece.changes.push(change.before as u8);
        if change.before != Before::Absent {
            piece.changes.extend(change.fields.0.to_le_bytes());
        }
        if let Some(row) = replaced.filter(|_| change.before == Before::Short) {
            varint::push(piece.count, &mut piece.replaced);
            varint::push_bytes(row, &mut piece.replaced);
        }
        piece.count += 1;
    }

    /// Adds the rows of the change log and the replaced rows to the transaction, and clears the list.
    pub fn append_to(&mut self, plan: &mut Plan<'_>, changes: TableId, replaced: TableId) {
        for (number, piece) in (0_u32..).zip(self.pieces.drain(..)) {
            plan.append(changes, &number.to_be_bytes(), piece.changes);
            if !piece.replaced.is_empty() {
                plan.append(replaced, &number.to_be_bytes(), piece.replaced);
            }
        }
    }

    pub(crate) fn clear(&mut self) {
        self.pieces.clear();
    }
}

/// Calls `visit` with each change at or after `from`, until it breaks.
pub fn visit(
    snapshot: &Snapshot,
    changes: TableId,
    from: ChangePosition,
    mut visit: impl FnMut(ChangePosition, LoggedChange<'_>) -> Result<ControlFlow<()>>,
) -> Result<()> {
    let first = from.row();
    let mut rows = snapshot.range_from(changes, &first)?;
    rows.visit(|key, mut ids| {
        let damaged = || Error::damaged("the change log");
        let (index, piece) = key.split_first_chunk().ok_or_else(damaged)?;
        let mut at = ChangePosition {
            index: u64::from_be_bytes(*index),
            piece: u32::from_be_bytes(piece.try_into().map_err(|_| damaged())?),
            change: 0,
        };
        while !ids.is_empty() {
            let change = LoggedChange::split(&mut ids).ok_or_else(damaged)?;
            if at >= from && visit(at, change)?.is_break() {
                return Ok(ControlFlow::Break(()));
            }
            at.change += 1;
        }
        Ok::<_, Error>(ControlFlow::Continue(()))
    })
}

/// Counts the changes at or after `from`.
pub fn count(snapshot: &Snapshot, changes: TableId, from: ChangePosition) -> Result<usize> {
    count_affecting(snapshot, changes, from, &ReadFields::all())
}

/// Counts the changes at or after `from` that may affect these fields.
pub fn count_affecting(
    snapshot: &Snapshot,
    changes: TableId,
    from: ChangePosition,
    fields: &ReadFields,
) -> Result<usize> {
    let mut count = 0;
    visit(snapshot, changes, from, |_, change| {
        count += usize::from(fields.is_affected_by(change.fields));
        Ok(ControlFlow::Continue(()))
    })?;
    Ok(count)
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use bonsaidb_core::document::DocumentId;
    use bonsaidb_store::{MemoryFolder, Options, Scope, Store};

    use super::*;

    #[test]
    fn a_scan_starts_at_any_position() {
        let store = Store::open(Arc::new(MemoryFolder::new()), Options::default()).unwrap();
        let database = store.database("test").unwrap();
        let (replicated, changes) = database
            .transact(|plan| {
                let replicated = plan.table("replicated", Scope::Replicated)?;
                Ok::<_, Error>((replicated, plan.table("changes", Scope::Node)?))
            })
            .unwrap()
            .0;
        let mut expected = Vec::new();
        for transaction in [1, 20_000, 3] {
            let mut list = ChangeList::default();
            for number in 0..transaction {
                let id = DocumentId::try_from(&vec![7; number % 40][..]).unwrap();
                list.push(LoggedChange::new(&id, None, ChangedFields::ALL), None);
                expected.push(id);
            }
            database
                .transact(|plan| {
                    list.append_to(plan, changes, changes);
                    plan.put(replicated, Vec::new(), Vec::new());
                    Ok::<_, Error>(())
                })
                .unwrap();
        }
        let snapshot = database.snapshot().unwrap();
        let mut found = Vec::new();
        visit(
            &snapshot,
            changes,
            ChangePosition::default(),
            |at, change| {
                found.push((at, DocumentId::try_from(change.id)?));
                Ok(ControlFlow::Continue(()))
            },
        )
        .unwrap();
        assert!(found.iter().map(|(_, id)| id).eq(&expected));
        assert!(found.is_sorted_by(|(one, _), (other, _)| one < other));
        for number in [0, 1, 2, 999, 10_000, 20_000, 20_003] {
            let at = ChangePosition::decode(&found[number].0.encode()).unwrap();
            assert_eq!(count(&snapshot, changes, at).unwrap(), found.len() - number);
        }
        let end = ChangePosition::after(snapshot.index());
        assert_eq!(count(&snapshot, changes, end).unwrap(), 0);
    }
}
