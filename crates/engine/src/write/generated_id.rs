//! The writing of a document's id into its field with `#[generated_id]`, before the contents are validated, hashed and indexed.

use bonsaidb_core as core;
use bonsaidb_core::document::DocumentId;
use bonsaidb_store::Plan;

use super::collection::CollectionPlanner;
use crate::documents::natural_ids::GeneratedId;
use crate::{Result, user_code};

impl CollectionPlanner<'_> {
    /// Returns contents with `id` in the field with `#[generated_id]`, if there is one and it has another value. That converts an
    /// earlier version, so a replacement must be [checked](Self::check_replacement) first.
    #[inline]
    pub fn with_id(
        &self,
        plan: &mut Plan<'_>,
        id: &DocumentId,
        contents: &[u8],
    ) -> Result<Option<Vec<u8>>> {
        match &self.collection.generated_id {
            Some(field) => self.write_id(plan, field, id, contents),
            None => Ok(None),
        }
    }

    #[inline(never)]
    fn write_id(
        &self,
        plan: &mut Plan<'_>,
        field: &GeneratedId,
        id: &DocumentId,
        contents: &[u8],
    ) -> Result<Option<Vec<u8>>> {
        let collection = self.collection;
        match user_code::call("deserialization", || (field.write)(id, contents)) {
            Ok(None) => Ok(None),
            Ok(Some(edited)) => {
                let contents = self.keep_edit(plan, id, contents, edited)?;
                collection
                    .types
                    .hold(plan, Some(&collection.document_type))?;
                Ok(Some(contents))
            }
            // A restore accepts all documents.
            Err(_) if self.is_restore => {
                field.note_unreadable();
                field.record(plan, collection);
                Ok(None)
            }
            // A later type might read them, with another value in the field.
            Err(error) => Err(core::Error::InvalidDocument {
                collection: collection.name.clone(),
                reason: error.to_string(),
            }
            .into()),
        }
    }
}
