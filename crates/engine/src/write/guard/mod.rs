//! The write guard: a write keeps what its writer does not know of the stored document, or is refused.
//!
//! The [merge](bonsaidb_core::internal::catalog::keep) is in `core`. The guard decides when it runs, and judges what it could not
//! keep. Raw bytes are stored as they are, and pass only the checks of [`downgrade`].

mod downgrade;
mod opaque;

use std::borrow::Cow;
use std::sync::Arc;

use bonsaidb_collections::IteratorExt;
use bonsaidb_core as core;
use bonsaidb_core::document::DocumentId;
use bonsaidb_core::internal::catalog::keep::{Keeper, Merged, describes, is_same};
use bonsaidb_core::internal::expr::evaluate::{Before, Edited};
use bonsaidb_core::internal::value::types::{DocumentType, Type};
use bonsaidb_store::Plan;

use super::collection::CollectionPlanner;
use super::transaction::check_natural_id;
use crate::documents::{RecordedTypes, packed};
use crate::{Error, Result, user_code};

/// The most paths that a refusal lists.
const PATHS_MAX: usize = 100;

impl CollectionPlanner<'_> {
    /// Whether only this program's type has written the stored documents. In opaque parts, its description does not tell.
    #[inline]
    pub fn is_only_writer(&self, plan: &Plan<'_>) -> Result<bool> {
        let recorded = self.collection.recorded_types(plan)?;
        let has_others = recorded.holds_other_than(&self.collection.document_type);
        Ok(!has_others && !self.collection.has_hidden_names)
    }

    /// Returns the contents to store after this program's type has edited a document. They are `stored` if no value has changed.
    #[inline]
    pub fn keep_edit(
        &self,
        plan: &Plan<'_>,
        id: &DocumentId,
        stored: &[u8],
        edited: Edited,
    ) -> Result<Vec<u8>> {
        match &edited.before {
            Before::Stored => Ok(edited.after),
            Before::Written(before) if before == stored && !edited.may_reorder => Ok(edited.after),
            _ => self.keep_as_program(plan, id, |keeper| keeper.update(stored, edited)),
        }
    }

    /// Returns the contents to store for a typed whole write over the document in `row`, if there is one.
    #[inline]
    pub fn keep_whole<'c>(
        &self,
        plan: &Plan<'_>,
        id: &DocumentId,
        row: Option<&[u8]>,
        contents: &'c [u8],
    ) -> Result<Cow<'c, [u8]>> {
        let merged = match row.zip(self.writer) {
            Some((row, writer)) => match self.merge_whole(plan, id, row, contents, writer) {
                // The write repairs the document.
                Err(error) if error.is_damaged_data() => None,
                merged => merged?,
            },
            None => None,
        };
        let (collection, merged) = (self.collection, merged.filter(|merged| merged != contents));
        if let Some(merged) = &merged {
            let natural_id = collection.natural_id(Some(id), merged);
            check_natural_id(&collection.name, id, natural_id.as_deref())?;
        }
        let contents = merged.map_or(Cow::Borrowed(contents), Cow::Owned);
        if let Some(checker) = self.checker {
            checker.check_contents(&collection.name, Some(id), &contents)?;
        }
        Ok(contents)
    }

    #[inline]
    fn merge_whole(
        &self,
        plan: &Plan<'_>,
        id: &DocumentId,
        row: &[u8],
        contents: &[u8],
        writer: &DocumentType,
    ) -> Result<Option<Vec<u8>>> {
        let collection = self.collection;
        let has_others = collection.recorded_types(plan)?.holds_other_than(writer);
        let may_be_same =
            collection.may_reorder && packed::contents_length(row, id)? == contents.len();
        if !has_others && !may_be_same {
            return Ok(None);
        }
        let stored = packed::document(plan, &collection.packing, row, id.clone())?.contents;
        if !has_others {
            let is_same = user_code::call("serialization", || {
                Ok::<_, Error>(is_same(&stored, contents, &|one| self.reencode(one)))
            })?;
            return Ok(is_same.then(|| stored.into_vec()));
        }
        self.check_replacement(plan, id, row, contents)?;
        let is_own = writer.fingerprint() == collection.document_type.fingerprint();
        let merged = self.keep(plan, id, writer, |keeper| {
            if is_own {
                keeper.replace(&stored, contents.to_vec())
            } else {
                keeper.replace_by_description(&stored, contents.to_vec())
            }
        })?;
        if !is_own {
            self.check_foreign(plan, id, writer, [&stored, &merged])?;
        }
        Ok(Some(merged))
    }

    /// Runs a merge with this program's type as the writer.
    pub fn keep_as_program(
        &self,
        plan: &Plan<'_>,
        id: &DocumentId,
        merge: impl FnOnce(Keeper<'_>) -> Merged,
    ) -> Result<Vec<u8>> {
        self.keep(plan, id, &self.collection.document_type, merge)
    }

    /// Calls `merge` with the keeper of a type.
    pub fn with_keeper<T>(
        &self,
        recorded: &RecordedTypes,
        writer: &DocumentType,
        merge: impl FnOnce(Keeper<'_>) -> core::Result<T>,
    ) -> Result<T> {
        let others = recorded.all().filter(|one| one.version == writer.version);
        let others = others.map(|one| &one.contents).collect_vec();
        // The age of an unrecorded client is unknown, so this program's type counts as later.
        let own = &self.collection.document_type;
        let own = (own.fingerprint() != writer.fingerprint()).then_some(&own.contents);
        let later = recorded.later_than(writer).chain(own).collect_vec();
        let round_trip = |contents: &[u8]| self.reencode(contents);
        let keeper = Keeper::new(writer, &round_trip)
            .beside(&others)
            .before(&later);
        user_code::call("serialization", || merge(keeper))
    }

    /// Whether a newer program than the recorded ones may need a path: the caller, or an unrecorded writer.
    fn may_be_newer(&self, recorded: &RecordedTypes, path: &str) -> bool {
        let has_path = |ty: &Arc<DocumentType>| describes(&ty.contents, path);
        self.writer.is_some_and(has_path)
            || recorded.held().any(|ty| ty.contents == Type::Opaque)
                && !recorded.all().any(has_path)
    }

    /// Runs a merge. Only the latest type may lose something, and only what an earlier one has written.
    #[inline(never)]
    fn keep(
        &self,
        plan: &Plan<'_>,
        id: &DocumentId,
        writer: &DocumentType,
        merge: impl FnOnce(Keeper<'_>) -> Merged,
    ) -> Result<Vec<u8>> {
        let recorded = self.collection.recorded_types(plan)?;
        let kept = self.with_keeper(&recorded, writer, |keeper| Ok(merge(keeper)))?;
        let is_latest = recorded.is_latest(writer);
        let is_needed = |path: &String| !is_latest || self.may_be_newer(&recorded, path);
        let mut refused = kept.misread;
        refused.extend(kept.lost.into_iter().filter(is_needed));
        if refused.is_empty() {
            return Ok(kept.contents);
        }
        refused.truncate(PATHS_MAX);
        Err(self.refusal(id, [writer.version; 2], refused))
    }

    fn reencode(&self, contents: &[u8]) -> core::Result<Vec<u8>> {
        let definition = self.context.schematic.collection(&self.collection.name)?;
        definition.reencode(contents)
    }
}
