//! The location of a collection's index by expiry time, with all that a read needs to consult it.

use std::sync::Arc;

use bonsaidb_core::schema::{Schematic, ViewName};
use bonsaidb_store::TableId;

use crate::documents::Packing;

/// The input of [`Expired`](crate::views::Expired).
#[derive(Debug)]
pub(crate) struct ExpiryIndex {
    pub name: ViewName,
    /// The table and the key of the index's state.
    pub state: (TableId, Vec<u8>),
    /// Time and id. [`ABSENT`](crate::tables::ABSENT) if the stored index does not match the schema.
    pub entries: TableId,
    /// Id -> time.
    pub emitted: TableId,
    /// The ids of the documents that the index could not read.
    pub skipped: TableId,
    // The remaining fields decode documents that are not indexed.
    pub schematic: Arc<Schematic>,
    pub documents: TableId,
    pub packing: Packing,
}
