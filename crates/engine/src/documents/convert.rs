//! A background job that upgrades documents of an older on-disk format, by dictionary-compressing their field names.
//!
//! Each batch updates a cursor in the meta table. Contents and revisions do not change, so the transaction log gets no
//! record.

use std::ops::ControlFlow;

use bonsaidb_core::schema::{CollectionName, Qualified};
use bonsaidb_store::{Database, Plan, Read};

use super::{Collection, packed};
use crate::{Error, Result};

/// The batch size. It is small, because a concurrent write to any of their documents forces a retry.
const BATCH_BYTES: usize = 256 << 10;

/// The row of the meta table with the first id that is not converted.
pub(super) fn unconverted_key(collection: &CollectionName) -> Vec<u8> {
    format!("unconverted/{}", collection.encoded()).into_bytes()
}

impl Collection {
    pub(crate) fn is_converted(&self, store: &Database) -> Result<bool> {
        Ok(store
            .snapshot()?
            .get(self.meta, &unconverted_key(&self.name))?
            .is_none())
    }

    /// Plans the conversion of the next documents, and returns their number.
    pub fn convert_batch(&self, store: &Database, plan: &mut Plan<'_>) -> Result<u64> {
        let key = unconverted_key(&self.name);
        let Some(from) = plan.get_guarded(self.meta, &key)? else {
            return Ok(0);
        };
        let (mut documents, mut next, mut bytes) = (Vec::new(), None, 0);
        let mut rows = plan.range_from(self.documents, &from)?;
        rows.visit_all(|id, stored| {
            if bytes >= BATCH_BYTES {
                next = Some(id.to_vec());
                return Ok::<_, Error>(ControlFlow::Break(()));
            }
            // Unreadable documents stay as they are.
            let stored = stored.unwrap_or_default();
            bytes += id.len() + stored.len();
            if packed::has_names(stored) {
                documents.extend(packed::document(
                    plan,
                    &self.packing,
                    stored,
                    id.try_into()?,
                ));
            }
            Ok(ControlFlow::Continue(()))
        })?;
        let mut names = None;
        for document in &documents {
            let (header, contents) = (&document.header, &document.contents);
            if let Some(stripped) = self.packing.names.strip(store, plan, &mut names, contents) {
                plan.guard(self.documents, &header.id);
                plan.put(
                    self.documents,
                    header.id.to_vec(),
                    packed::pack_stripped(
                        &self.packing,
                        header.revision,
                        contents.len(),
                        &stripped,
                    ),
                );
            }
        }
        match next {
            Some(next) => plan.put(self.meta, key, next),
            None => plan.delete(self.meta, key),
        }
        Ok(documents.len() as u64)
    }
}
