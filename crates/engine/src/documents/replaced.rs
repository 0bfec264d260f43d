//! The rows that changes have replaced, from which an `#[index]` derives the former keys of a short document. That saves it a
//! [reverse index](crate::views), which would be as large as its entries.
//!
//! The table has the keys of the [change log](super::change_log), and is trimmed apart from it: a view that is never queried must not retain
//! deleted documents. A row has, for some changes of its piece, their number (varint), a length (varint) and the replaced row. One that is
//! missing costs a scan of the index.

use bonsaidb_core::internal::catalog::ViewKind;
use bonsaidb_core::schema::view;
use bonsaidb_core::schema::{CollectionName, Qualified, Schematic};
use bonsaidb_store::{Read, Snapshot, TableId};

use super::change_log::ChangePosition;
use crate::tables::ABSENT;
use crate::{Error, Result, varint};

/// The longest contents of a *short* document. A longer one has a row in the reverse index, which is small beside it.
pub const SHORT_BYTES_MAX: usize = 1_024;

/// Returns the name of a collection's table.
pub fn table_name(collection: &CollectionName) -> String {
    format!("replaced/{}", collection.encoded())
}

/// Returns whether an index derives the former keys of short documents. Expiry and foreign keys look keys up by id, and the map
/// function of a hand-written view may not repeat its results.
pub fn derives_keys(view: &dyn view::Serialized, schematic: &Schematic) -> bool {
    let name = view.view_name();
    view.kind() != ViewKind::Custom
        && schematic.expiry_index(&name.collection).is_none()
        && !schematic.foreign_keys().iter().any(|key| key.index == name)
}

/// Returns the indexes that read the table of a collection.
pub(super) fn readers<'s>(
    schematic: &'s Schematic,
    collection: &'s CollectionName,
) -> impl Iterator<Item = &'s dyn view::Serialized> {
    let views = schematic.views_in_collection(collection);
    views.filter(|view| !view.update_policy().is_eager() && derives_keys(*view, schematic))
}

/// A reader of the replaced rows of ascending changes.
pub(crate) struct ReplacedRows<'a> {
    snapshot: &'a Snapshot,
    table: TableId,
    /// The key and the value of the last piece, and the offset that has been reached in that.
    piece: (Vec<u8>, Vec<u8>, usize),
}

impl<'a> ReplacedRows<'a> {
    pub fn new(snapshot: &'a Snapshot, table: TableId) -> Self {
        Self {
            snapshot,
            table,
            piece: Default::default(),
        }
    }

    /// Returns the row that a change has replaced, if it was kept.
    pub fn get(&mut self, at: ChangePosition) -> Result<Option<&[u8]>> {
        let key = at.row();
        if self.piece.0 != key && self.table != ABSENT {
            let rows = match self.snapshot.get(self.table, &key).map_err(Error::from) {
                Err(error) if error.is_damaged_page() => None,
                rows => rows?,
            };
            self.piece = (key, rows.unwrap_or_default(), 0);
        }
        let (_, rows, offset) = &mut self.piece;
        let mut rest = &rows[*offset..];
        while let Some((number, row)) = varint::split(&mut rest).zip(varint::split_bytes(&mut rest))
            && number <= u64::from(at.change)
        {
            *offset = rows.len() - rest.len();
            if number == u64::from(at.change) {
                return Ok(Some(row));
            }
        }
        Ok(None)
    }
}
