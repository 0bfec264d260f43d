//! The lookup that adds each source document's current revision to the results of an index query. Field indexes
//! (`#[index]`) store no revisions, so that updates of other fields do not rewrite their entries.

use bonsaidb_core::document::Header;
use bonsaidb_store::{Read, TableId};

use crate::documents::packed::UNKNOWN;
use crate::documents::{Packing, packed};
use crate::{Error, Result};

/// Looks up an unknown revision, unless the document is damaged. Returns false if the document is deleted.
pub(super) fn fill(
    reader: &impl Read,
    documents: TableId,
    packing: &Packing,
    source: &mut Header,
) -> Result<bool> {
    let Header { id, revision } = source;
    if *revision != UNKNOWN {
        return Ok(true);
    }
    let read = &mut |stored: &[u8]| {
        *revision = packed::revision(reader, packing, stored, id).unwrap_or(UNKNOWN);
    };
    match reader.visit_value(documents, id, read).map_err(Error::from) {
        Err(error) if error.is_damaged_data() => Ok(true),
        exists => exists,
    }
}
