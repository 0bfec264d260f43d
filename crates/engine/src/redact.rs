//! The redaction of errors that name documents which the caller may not read.

use bonsaidb_core::Error;
use bonsaidb_core::document::{DocumentId, Header, Revision};
use bonsaidb_core::schema::CollectionName;

/// The revision of a hidden document.
pub const REDACTED: Revision = Revision {
    id: 0,
    sha256: [0; 32],
};

/// Returns the error for an id that a new document cannot have. It equals the conflict with a hidden document.
pub(crate) fn id_taken(collection: &CollectionName, id: &DocumentId) -> crate::Error {
    let header = Header {
        id: id.clone(),
        revision: REDACTED,
    };
    Error::DocumentConflict(collection.clone(), Box::new(header)).into()
}

/// Removes from an error the ids, hashes and keys of the documents for which `may_get` is false.
pub fn redact(mut error: Error, may_get: &dyn Fn(&CollectionName, &DocumentId) -> bool) -> Error {
    match &mut error {
        Error::IncompleteView(incomplete) => {
            let incomplete = &mut **incomplete;
            incomplete
                .documents
                .retain(|(id, _)| may_get(&incomplete.view.collection, id));
        }
        // The caller has named the id.
        Error::DocumentConflict(collection, header) if !may_get(collection, &header.id) => {
            header.revision = REDACTED;
        }
        Error::UniqueKeyViolation {
            view,
            conflicting_document,
            existing_document,
        } => {
            let mut sees_key = false;
            for header in [conflicting_document, existing_document] {
                if may_get(&view.collection, &header.id) {
                    sees_key = true;
                } else {
                    (header.id, header.revision) = (DocumentId::default(), REDACTED);
                }
            }
            let hidden = view.duplicate().filter(|one| !sees_key && !one.is_input);
            if let Some(mut duplicate) = hidden.cloned() {
                duplicate.key = None;
                view.set_duplicate(duplicate);
            }
        }
        Error::NewerDocument(newer)
            if newer
                .id
                .as_ref()
                .is_some_and(|id| !may_get(&newer.collection, id)) =>
        {
            // A path can hold the keys of maps.
            (newer.id, newer.unknown_fields) = (None, Vec::new());
        }
        Error::ReferenceNotFound(broken) | Error::DocumentReferenced(broken) => {
            let broken = &mut **broken;
            broken.id.take_if(|id| !may_get(&broken.collection, id));
            broken.target_id.take_if(|id| !may_get(&broken.target, id));
        }
        _ => {}
    }
    error
}
