//! Revisions of mappings. The entries of an `#[index]` have none, so that they stay as they are when other fields change. A query takes
//! the revision from the document.

use std::ops::ControlFlow;

use bonsaidb_core::document::{BorrowedDocument, Header, OwnedDocument};
use bonsaidb_core::schema::view::map::Serialized;
use bonsaidb_store::{Read, Snapshot, TableId};

use crate::Error;
use crate::database::Engine;
use crate::documents::{changes, packed};
use crate::limits::Room;
use crate::views::entry::UNKNOWN;
use crate::views::{Query, ViewIndex, ViewSnapshot};

/// How many change records are searched for each mapping, where the view cannot be run.
const SEARCHED_CHANGES_MAX: usize = 4_096;

/// Fills in a revision that is unknown. It stays so if the document is damaged. Returns false if the document is gone.
pub(super) fn fill(
    reader: &impl Read,
    documents: TableId,
    source: &mut Header,
) -> Result<bool, Error> {
    let Header { id, revision } = source;
    if *revision != UNKNOWN {
        return Ok(true);
    }
    let read = &mut |stored: &[u8]| *revision = packed::revision(stored, id).unwrap_or(UNKNOWN);
    match reader.look_at(documents, id, read).map_err(Error::from) {
        Err(error) if error.is_damaged_value() || error.is_damaged_page() => Ok(true),
        is_there => is_there,
    }
}

impl ViewIndex {
    /// Returns the next mappings of a query without documents, as many as there is room for.
    pub fn mappings_with_revisions(
        &self,
        data: &Engine,
        snapshot: &ViewSnapshot,
        query: &mut Query,
        room: &mut Room,
    ) -> Result<Vec<Serialized>, Error> {
        let collection = data.collection(&self.name.collection)?;
        let (reader, documents) = (&snapshot.documents, collection.documents);
        self.mappings(&snapshot.index, query, room, |mapping| {
            let is_behind =
                mapping.source.revision == UNKNOWN && !snapshot.is_consistent && !data.is_read_only;
            // A stale mapping gets no revision, so that a write which relies on it conflicts.
            if is_behind
                && let Ok(Some(stored)) = reader.get(documents, &mapping.source.id)
                && let Ok(document) = packed::document(
                    reader,
                    &collection.packing,
                    &stored,
                    mapping.source.id.clone(),
                )
                && !self.still_emits(data, &snapshot.index, document, mapping)?
            {
                return Ok(Some(0));
            }
            Ok(fill(reader, documents, &mut mapping.source)?.then_some(0))
        })
    }

    /// Whether a document still emits a mapping of an index that is behind.
    pub fn still_emits(
        &self,
        data: &Engine,
        snapshot: &Snapshot,
        document: OwnedDocument,
        mapping: &Serialized,
    ) -> Result<bool, Error> {
        let document = BorrowedDocument {
            header: document.header,
            contents: document.contents.into(),
        };
        if let Ok(emissions) = super::map(
            data.schematic.view_by_name(&self.name)?,
            &self.name,
            &document,
        ) {
            return Ok(emissions
                .iter()
                .any(|now| now.key == mapping.key && now.value == mapping.value));
        }
        // A tool without the program's types can only tell whether the document has changed.
        let outdated = || Error::OutdatedView {
            view: self.name.clone(),
        };
        let state = self.state(snapshot, data.view_states.lazy)?;
        let Some(state) = state.filter(|state| state.has_scanned(&document.header.id)) else {
            return if data.is_read_only {
                Err(outdated())
            } else {
                Ok(false)
            };
        };
        let (mut has_changed, mut searched) = (false, 0);
        changes::visit(
            snapshot,
            data.collection(&self.name.collection)?.changes,
            state.next_change,
            |_, id| {
                searched += 1;
                if searched > SEARCHED_CHANGES_MAX && data.is_read_only {
                    return Err(outdated());
                }
                has_changed = *id == *document.header.id;
                Ok(if has_changed {
                    ControlFlow::Break(())
                } else {
                    ControlFlow::Continue(())
                })
            },
        )?;
        Ok(!has_changed)
    }
}
