//! The fallback uniqueness check while duplicates in existing documents block the build of a unique index. It allows
//! the writes that remove duplicates, and rejects those that add one.
//!
//! The index is incomplete, so the check scans the documents.

use std::collections::HashMap;

use bonsaidb_core::document::{BorrowedDocument, Header, Revision};
use bonsaidb_core::transaction::{Command, Operation};

use crate::context::Context;
use crate::index::Batch;
use crate::views::ViewIndex;
use crate::views::mapping::{Emissions, map, map_all};
use crate::{Error, Result};

/// Fails if the updates in `operations` give a document the key of a document that they do not touch.
///
/// The caller has [paused](ViewIndex::pause_building) the build, so no other thread changes the collection.
pub fn check_repairs(index: &ViewIndex, context: &Context, operations: &[Operation]) -> Result<()> {
    let view = context.schematic.view_by_name(&index.name)?;
    let mut changed = HashMap::new();
    let of_the_view = |operation: &&Operation| operation.collection == index.name.collection;
    for operation in operations.iter().filter(of_the_view) {
        let (header, emissions) = match &operation.command {
            Command::Update { header, contents } => {
                let document = BorrowedDocument {
                    header: Header {
                        id: header.id.clone(),
                        revision: Revision::new(contents),
                    },
                    contents: contents.as_slice().into(),
                };
                (header, map(view, &index.name, &document)?)
            }
            Command::Delete { header } => (header, Emissions::default()),
            _ => continue,
        };
        changed.insert(&header.id, emissions);
    }
    let keys = changed.values().flat_map(Emissions::iter);
    let keys = keys.map(|mapping| (mapping.key.as_slice(), &mapping.source));
    let keys = keys.collect::<HashMap<_, _>>();
    if keys.is_empty() {
        return Ok(());
    }
    // Wait until all admitted writes are visible.
    context.store.transact(|_| Ok::<_, Error>(()))?;
    let snapshot = context.store.snapshot()?;
    let collection = context.collection(&index.name.collection)?;
    let state = index.state(&snapshot)?;
    let mut next = state.map(|state| state.rescan(&snapshot));
    while let Some(state) = next.take_if(|state| state.cursor.scan_from.is_some()) {
        context.check_open()?;
        let mut batch = Batch::read(&snapshot, collection, state)?;
        let documents = &mut batch.documents;
        documents.retain(|document| !changed.contains_key(document.id()));
        for (_, emissions) in map_all(index, context, &batch.documents)? {
            for other in emissions.iter() {
                if let Some(document) = keys.get(other.key.as_slice()) {
                    return Err(index.unique_violation(&snapshot, document, &other.source));
                }
            }
        }
        next = Some(batch.next);
    }
    Ok(())
}
