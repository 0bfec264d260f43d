//! The downgrade guard: it refuses a write that would replace a document of a newer program.
//!
//! It compares the stored version with that of the new contents, not of the schema, so it also stops the old clients of a new
//! server.

use bonsaidb_core::document::DocumentId;
use bonsaidb_core::internal::catalog::CollectionDefinition;
use bonsaidb_core::internal::catalog::unknown_fields::FindUnknownFields;
use bonsaidb_core::internal::catalog::versions;
use bonsaidb_core::schema::CollectionName;
use bonsaidb_core::{self as core, NewerDocument};
use bonsaidb_store::{Plan, Snapshot};

use super::{Packing, packed};
use crate::catalog::description::Description;
use crate::{Error, Result, user_code};

/// The guard of one collection.
#[derive(Debug)]
pub(crate) struct DowngradeGuard {
    collection: CollectionName,
    /// The version of this program's type.
    version: u16,
    unknown_fields: Option<FindUnknownFields>,
}

impl DowngradeGuard {
    /// Returns `None` for a collection of raw bytes, which may begin like a version by chance.
    pub(super) fn open(
        snapshot: &Snapshot,
        collection: &CollectionDefinition,
    ) -> Result<Option<Self>> {
        let has_versions = collection.format.is_some()
            || Description::of_collection(snapshot, &collection.name)?
                .is_some_and(|stored| stored.newest_version() > 1);
        Ok(has_versions.then(|| Self {
            collection: collection.name.clone(),
            version: collection.version,
            unknown_fields: collection.protected_fields,
        }))
    }

    /// Fails if stored contents have a later version than this program's type.
    pub fn check_known(&self, id: &DocumentId, stored: &[u8]) -> Result<()> {
        self.check_version(id, versions::split(stored).0, self.version)
    }

    /// Fails unless `contents` may replace the document in `row`.
    pub fn check_replacement(
        &self,
        plan: &Plan<'_>,
        packing: &Packing,
        id: &DocumentId,
        row: &[u8],
        contents: &[u8],
    ) -> Result<()> {
        let checked = packed::version(plan, packing, row, id).and_then(|stored| {
            let written = versions::split(contents).0;
            match self.unknown_fields {
                Some(find) if stored == written => {
                    let stored = packed::document(plan, packing, row, id.clone())?;
                    self.check_fields(find, id, &stored.contents, contents)
                }
                _ => self.check_version(id, stored, written),
            }
        });
        match checked {
            // The write repairs the document.
            Err(error) if error.is_damaged_data() => Ok(()),
            checked => checked,
        }
    }

    fn check_version(&self, id: &DocumentId, stored: u16, known: u16) -> Result<()> {
        if stored > known {
            return Err(self.refusal(id, stored, known, Vec::new()));
        }
        Ok(())
    }

    fn check_fields(
        &self,
        find: FindUnknownFields,
        id: &DocumentId,
        stored: &[u8],
        contents: &[u8],
    ) -> Result<()> {
        let find =
            |contents| user_code::call("deserialization", || Ok::<_, Error>(find(contents).ok()));
        let refusal = |fields| self.refusal(id, self.version, self.version, fields);
        let mut dropped = find(stored)?.ok_or_else(|| refusal(Vec::new()))?;
        if !dropped.is_empty() {
            // A client may be newer than its server.
            let kept = find(contents)?.unwrap_or_default();
            dropped.retain(|field| !kept.contains(field));
        }
        if dropped.is_empty() {
            Ok(())
        } else {
            Err(refusal(dropped))
        }
    }

    #[cold]
    fn refusal(
        &self,
        id: &DocumentId,
        stored_version: u16,
        known_version: u16,
        unknown_fields: Vec<String>,
    ) -> Error {
        core::Error::NewerDocument(Box::new(NewerDocument {
            collection: self.collection.clone(),
            id: Some(id.clone()),
            stored_version,
            known_version,
            unknown_fields,
        }))
        .into()
    }
}
