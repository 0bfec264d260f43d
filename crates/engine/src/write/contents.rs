//! The validation of contents that come from a session or a field update: they must deserialize as the collection's type, and be
//! indexable. One bad document would make lists and views fail for every user.

use bonsaidb_core::document::{BorrowedDocument, DocumentId};
use bonsaidb_core::schema::CollectionName;
use bonsaidb_core::{Error, Result};

use super::Writer;
use crate::{user_code, views};

/// The length from which a document is mapped at once.
pub(super) const LONG_BYTES: usize = 64 << 10;

impl Writer {
    /// Fails with [`Error::InvalidDocument`] if the contents do not decode, or a lazy view could not hold one of their keys.
    pub fn check_contents(
        &self,
        collection: &CollectionName,
        id: Option<&DocumentId>,
        contents: &[u8],
    ) -> Result<()> {
        let invalid = |reason| Error::InvalidDocument {
            collection: collection.clone(),
            reason,
        };
        let schematic = &self.context.schematic;
        user_code::call("deserialization", || {
            schematic.check_document(collection, id, contents)
        })
        .map_err(|error| invalid(error.to_string()))?;
        if contents.len() < LONG_BYTES {
            return Ok(());
        }
        let first = || schematic.next_id_for_collection(collection, None);
        let id = id
            .cloned()
            .map_or_else(|| user_code::call("finding the first id", first), Ok);
        let document =
            BorrowedDocument::new(id.map_err(|error| invalid(error.to_string()))?, contents);
        let mut views = self
            .views
            .values()
            .filter(|view| view.name.collection == *collection && !view.policy.is_eager());
        // A map function that fails is the fault of the program, and is reported by queries.
        let excess = views.find_map(|view| {
            let serialized = schematic.view_by_name(&view.name).ok()?;
            let emissions = views::map(serialized, &view.name, &document).ok()?;
            let reason = emissions.key_limit_error(view.layout, &document.header.id)?;
            Some(invalid(format!("view `{}`: {reason}", view.name)))
        });
        excess.map_or(Ok(()), Err)
    }
}
