//! The search for documents that violate a unique view which is not complete. A program without the view may have stored them.

use std::collections::BTreeMap;
use std::ops::ControlFlow;

use bonsaidb_core::document::BorrowedDocument;
use bonsaidb_core::schema::view;
use bonsaidb_store::{Scope, Snapshot};

use super::mapping::map;
use crate::documents::{Packing, packed};
use crate::tables::{scan, table_name};
use crate::{Error, Result};

/// The memory of an entry, beside its key and id.
const ENTRY_BYTES: usize = 128;

/// Returns the ids of two documents that emit the same key. Each pass over the documents checks the next `memory` bytes of keys,
/// and calls `on_row` for each document.
pub fn find_duplicate(
    snapshot: &Snapshot,
    view: &dyn view::Serialized,
    memory: usize,
    on_row: &mut dyn FnMut() -> Result<()>,
) -> Result<Option<[Vec<u8>; 2]>> {
    let name = view.view_name();
    let Some(documents) = snapshot.find_table(&table_name(&name.collection), Scope::Replicated)
    else {
        return Ok(None);
    };
    let packing = Packing::for_reading(snapshot, &name.collection);
    let (mut end, mut found) = (Some(Vec::new()), None);
    while found.is_none()
        && let Some(start) = end.take()
    {
        let (mut holders, mut bytes) = (BTreeMap::new(), 0);
        scan(snapshot, documents)?.visit_all(|id, value| {
            on_row()?;
            let emissions = value.map_err(Error::from).and_then(|value| {
                let stored = packed::document(snapshot, &packing, value, id.try_into()?)?;
                map(
                    view,
                    &name,
                    &BorrowedDocument {
                        header: stored.header,
                        contents: stored.contents.into(),
                    },
                )
            });
            // An unreadable document has no known key.
            for key in emissions.unwrap_or_default().keys() {
                if *key < *start || end.as_deref().is_some_and(|end| key >= end) {
                    continue;
                }
                if let Some(holder) = holders.insert(key.to_vec(), id.to_vec()) {
                    found = Some([holder, id.to_vec()]);
                    return Ok(ControlFlow::Break(()));
                }
                bytes += key.len() + id.len() + ENTRY_BYTES;
                while bytes > memory
                    && holders.len() > 1
                    && let Some((key, id)) = holders.pop_last()
                {
                    bytes -= key.len() + id.len() + ENTRY_BYTES;
                    end = Some(key);
                }
            }
            Ok::<_, Error>(ControlFlow::Continue(()))
        })?;
    }
    Ok(found)
}
