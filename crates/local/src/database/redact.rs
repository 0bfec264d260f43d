//! Errors without the ids and hashes of documents that the session may not get.

use std::slice;

use bonsaidb_core::Error;
use bonsaidb_core::connection::HasSession;
use bonsaidb_core::document::{DocumentId, Revision};
use bonsaidb_core::operations::Needs;
use bonsaidb_core::permissions::bonsai::DocumentAction;
use bonsaidb_core::schema::CollectionName;

use crate::Database;

const BLANK: Revision = Revision {
    id: 0,
    sha256: [0; 32],
};

impl Database {
    /// Removes from an error what the session may not see.
    pub(crate) fn redact(&self, mut error: Error) -> Error {
        let may_get = |collection: &CollectionName, id: &DocumentId| {
            Needs::Documents(DocumentAction::Get, collection, slice::from_ref(id))
                .check(self.session(), &self.data.name)
                .is_ok()
        };
        match &mut error {
            Error::IncompleteView(incomplete) => {
                let incomplete = &mut **incomplete;
                incomplete
                    .documents
                    .retain(|(id, _)| may_get(&incomplete.view.collection, id));
            }
            // The caller has named the id.
            Error::DocumentConflict(collection, header) if !may_get(collection, &header.id) => {
                header.revision = BLANK;
            }
            Error::UniqueKeyViolation {
                view,
                conflicting_document,
                existing_document,
            } => {
                for header in [conflicting_document, existing_document] {
                    if !may_get(&view.collection, &header.id) {
                        (header.id, header.revision) = (DocumentId::default(), BLANK);
                    }
                }
            }
            _ => {}
        }
        error
    }
}
