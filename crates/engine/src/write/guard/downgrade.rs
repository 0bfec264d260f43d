//! The checks that every replacement of a document passes: its version, and `protect_unknown_fields`.
//!
//! They compare the stored version with that of the new contents, not of the schema, so they also stop the old clients of a new
//! server.

use std::collections::BTreeSet;

use bonsaidb_collections::IteratorExt;
use bonsaidb_core::document::{DocumentId, Revision};
use bonsaidb_core::internal::catalog::unknown_fields::FindUnknownFields;
use bonsaidb_core::internal::catalog::versions;
use bonsaidb_core::internal::value::types::DocumentType;
use bonsaidb_core::transaction::Command;
use bonsaidb_core::{self as core, NewerDocument};
use bonsaidb_store::Plan;

use super::PATHS_MAX;
use crate::documents::packed;
use crate::write::collection::CollectionPlanner;
use crate::{Error, Result, user_code};

impl CollectionPlanner<'_> {
    /// Fails if stored contents have a later version than this program's type.
    #[inline]
    pub fn check_known(&self, id: &DocumentId, stored: &[u8]) -> Result<()> {
        if !self.collection.has_versions {
            return Ok(());
        }
        let known = self.collection.document_type.version;
        self.check_version(id, versions::split(stored).0, known)
    }

    /// Fails unless `contents` may replace the document in `row`.
    pub fn check_replacement(
        &self,
        plan: &Plan<'_>,
        id: &DocumentId,
        row: &[u8],
        contents: &[u8],
    ) -> Result<()> {
        if !self.collection.has_versions {
            return Ok(());
        }
        let packing = &self.collection.packing;
        let checked = packed::version(plan, packing, row, id).and_then(|stored| {
            let written = versions::split(contents).0;
            match self.collection.protected_fields {
                Some(find) if stored == written => {
                    let stored = packed::document(plan, packing, row, id.clone())?;
                    self.check_fields(find, id, &stored.contents, contents)?;
                    self.check_protected(id, [&stored.contents, contents])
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

    /// Fails if the raw bytes that another program submits drop protected fields which its type lacks. This program may know them.
    #[inline]
    pub fn check_raw(&self, plan: &mut Plan<'_>, command: &Command) -> Result<()> {
        let (Some(_), Some(writer)) = (self.collection.protected_fields, self.writer) else {
            return Ok(());
        };
        let (id, revision, contents) = match command {
            _ if writer.fingerprint() == self.collection.document_type.fingerprint() => {
                return Ok(());
            }
            Command::Update { header, contents } => (&header.id, Some(&header.revision), contents),
            Command::Overwrite { id, contents } => (id, None, contents),
            _ => return Ok(()),
        };
        match self.unknown_to_writer(plan, (id, revision), writer, contents) {
            Ok(dropped) if !dropped.is_empty() => {
                Err(self.refusal(id, [writer.version; 2], dropped))
            }
            // The write repairs a damaged document.
            Err(error) if !error.is_damaged_data() => Err(error),
            _ => Ok(()),
        }
    }

    /// Returns the paths that a merge would keep of the stored document. With a revision, it first fails as an update would.
    #[inline(never)]
    fn unknown_to_writer(
        &self,
        plan: &mut Plan<'_>,
        (id, revision): (&DocumentId, Option<&Revision>),
        writer: &DocumentType,
        contents: &[u8],
    ) -> Result<Vec<String>> {
        let collection = self.collection;
        let Some(row) = self.read_replaced(plan, id, revision)? else {
            return Ok(Vec::new());
        };
        let stored = packed::document(plan, &collection.packing, &row, id.clone())?.contents;
        let merged = self.with_keeper(&*collection.recorded_types(plan)?, writer, |keeper| {
            Ok(keeper.replace_by_description(&stored, contents.to_vec()))
        })?;
        let unknown = merged.unknown.into_iter().map(|one| one.path);
        let mut paths: BTreeSet<_> = unknown.chain(merged.lost).chain(merged.misread).collect();
        paths.retain(|path| {
            !collection
                .document_type
                .removed
                .iter()
                .any(|one| one == path)
        });
        Ok(paths.into_iter().take(PATHS_MAX).collect_vec())
    }

    fn check_version(&self, id: &DocumentId, stored: u16, known: u16) -> Result<()> {
        if stored > known {
            return Err(self.refusal(id, [stored, known], Vec::new()));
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
        let own = &self.collection.document_type;
        let refusal = |fields| self.refusal(id, [own.version; 2], fields);
        let mut dropped = find(stored)?.ok_or_else(|| refusal(Vec::new()))?;
        dropped.retain(|field| !own.removed.iter().any(|one| ends(one) == ends(field)));
        if !dropped.is_empty() {
            // A field update keeps them, and a client may be newer than its server.
            let kept = find(contents)?.unwrap_or_default();
            dropped.retain(|field| !kept.iter().any(|one| ends(one) == ends(field)));
        }
        if dropped.is_empty() {
            Ok(())
        } else {
            Err(refusal(dropped))
        }
    }

    #[cold]
    pub(super) fn refusal(
        &self,
        id: &DocumentId,
        [stored_version, known_version]: [u16; 2],
        unknown_fields: Vec<String>,
    ) -> Error {
        core::Error::NewerDocument(Box::new(NewerDocument {
            collection: self.collection.name.clone(),
            id: Some(id.clone()),
            stored_version,
            known_version,
            unknown_fields,
            reason: None,
        }))
        .into()
    }
}

/// Returns the first and the last name of a path. Between them, a found path has the keys of any one entry of each map, and a
/// path in `removed` has variants.
fn ends(path: &str) -> (Option<&str>, Option<&str>) {
    let mut names = path.split('.');
    (names.next(), names.next_back())
}
