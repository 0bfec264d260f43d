//! Changes of documents while their unique view cannot be built, because documents from before it have a key in
//! common.
//!
//! Such a change may mend that, but it must not give a document the key of another one. The index does not have all
//! keys yet, so the documents are looked through.

use std::collections::HashMap;

use bonsaidb_core as core;
use bonsaidb_core::document::{BorrowedDocument, Header, Revision};
use bonsaidb_core::transaction::{Command, Operation};
use bonsaidb_store::Read;

use crate::Error;
use crate::database::Engine;
use crate::views::ViewIndex;
use crate::views::batch::Batch;
use crate::views::mapping::{Emissions, map, map_all};

impl ViewIndex {
    /// Fails if `operations`, which only change and delete, give a document a key that one which they leave alone has.
    ///
    /// This thread has [paused](Self::pause_building) the building of the view, so no other one changes the collection.
    pub fn check_mends(&self, data: &Engine, operations: &[Operation]) -> Result<(), Error> {
        let view = data.schematic.view_by_name(&self.name)?;
        let mut changed = HashMap::new();
        let of_the_view = |operation: &&Operation| operation.collection == self.name.collection;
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
                    (header, map(view, &self.name, &document)?)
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
        // What was admitted is to be in the snapshot.
        data.store.transact(|_| Ok::<_, Error>(()))?;
        let snapshot = data.store.snapshot()?;
        let collection = data.collection(&self.name.collection)?;
        let state = self.state(&snapshot, data.view_states.of(self.policy))?;
        let mut next = state.map(|state| state.rescan(&snapshot));
        while let Some(state) = next.take_if(|state| state.scan_from.is_some()) {
            data.jobs.check_open()?;
            let mut batch = Batch::read(&snapshot, collection, state)?;
            let documents = &mut batch.documents;
            documents.retain(|document| !changed.contains_key(document.id()));
            for (_, emissions) in map_all(view, self, &batch.documents, data.parallelization)? {
                for other in emissions.iter() {
                    if let Some(document) = keys.get(other.key.as_slice()) {
                        return Err(self.taken(&snapshot, document, &other.source));
                    }
                }
            }
            next = Some(batch.next);
        }
        Ok(())
    }

    /// What is wrong where `document` has a key that `holder` has.
    pub(super) fn taken(&self, reader: &impl Read, document: &Header, holder: &Header) -> Error {
        let [conflicting_document, existing_document] = [document, holder].map(|header| {
            let mut header = Box::new(header.clone());
            // The violation matters more than a revision that cannot be read.
            let _ = super::revisions::fill(reader, self.documents, &mut header);
            header
        });
        Error::Core(core::Error::UniqueKeyViolation {
            view: self.name.clone(),
            conflicting_document,
            existing_document,
        })
    }
}
