//! The check that the keys of a long document fit into its lazy views. One key that is too long makes a view incomplete for all users.

use bonsaidb_core::document::{BorrowedDocument, DocumentId};
use bonsaidb_core::schema::CollectionName;
use bonsaidb_core::{Error, Result};

use super::Writer;
use crate::{user_code, views};

/// The length from which a document is mapped at once.
const LONG_BYTES: usize = 64 << 10;

impl Writer {
    /// Fails with [`Error::InvalidDocument`] if a lazy view could not hold a key of the document.
    pub fn check_indexable(
        &self,
        collection: &CollectionName,
        id: Option<&DocumentId>,
        contents: &[u8],
    ) -> Result<()> {
        if contents.len() < LONG_BYTES {
            return Ok(());
        }
        let invalid = |reason| Error::InvalidDocument {
            collection: collection.clone(),
            reason,
        };
        let schematic = &self.context.schematic;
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
