//! The before-images of one collection's writes, which the history keeps.

use bonsaidb_core::document::DocumentId;
use bonsaidb_core::schema::Qualified;
use bonsaidb_store::Plan;

use super::collection::CollectionPlanner;
use crate::changes::history;
use crate::changeset::key_of;
use crate::documents::packed;
use crate::{Result, usage};

impl CollectionPlanner<'_> {
    /// Returns the encoded before-images.
    pub fn before_images(&self) -> &[u8] {
        self.before_images
            .as_ref()
            .map_or(&[], |before_images| &before_images.bytes)
    }

    /// Records the before-image of a document, if history is enabled.
    pub fn record_before_image(
        &mut self,
        plan: &Plan<'_>,
        id: &DocumentId,
        stored: Option<&[u8]>,
    ) -> Result<()> {
        let Some(before_images) = &mut self.before_images else {
            return Ok(());
        };
        let packing = &self.collection.packing;
        let document = stored.map(|stored| packed::document(plan, packing, stored, id.clone()));
        let contents = document
            .map(|found| {
                let mut contents = found?.contents.into_vec();
                usage::prepend_payer(stored.and_then(packed::payer), &mut contents);
                Ok(contents)
            })
            .transpose();
        let key = key_of(&self.collection.name.encoded(), id);
        history::record(before_images, &key, contents)
    }

    /// Records that a key of another container was there, if history is enabled.
    pub fn record_in_history(&mut self, key: &[u8]) {
        if let Some(before_images) = &mut self.before_images {
            before_images.push(key, Some(&[]));
        }
    }
}
