//! The checks of a whole write whose writer's description does not tell which stored names it knows.
//!
//! The merge keeps nothing there, so a write that may drop an unknown name is refused.

use bonsaidb_core::document::DocumentId;
use bonsaidb_core::internal::catalog::keep::{Keeper, has_hidden_names};
use bonsaidb_core::internal::value::types::{Change, DocumentType, compare};
use bonsaidb_store::Plan;

use crate::documents::packed;
use crate::write::collection::CollectionPlanner;
use crate::{Error, Result, user_code};

/// The stored contents, and those that replace them.
type Contents<'c> = [&'c [u8]; 2];

impl CollectionPlanner<'_> {
    /// Checks the opaque parts of another program's type.
    #[inline(never)]
    pub(super) fn check_foreign(
        &self,
        plan: &Plan<'_>,
        id: &DocumentId,
        writer: &DocumentType,
        contents: Contents<'_>,
    ) -> Result<()> {
        if !has_hidden_names(&writer.contents) {
            return Ok(());
        }
        // A description that agrees may be of the same type, in a build that describes less.
        let own = &self.collection.document_type.contents;
        let only_adds = |change: &Change| {
            matches!(
                change,
                Change::FieldAdded(_)
                    | Change::VariantAdded
                    | Change::Widened
                    | Change::DefaultChanged
            )
        };
        // What an earlier type seems to add, this program has removed.
        let recorded = self.collection.recorded_types(plan)?;
        let position = recorded.position(writer);
        let is_earlier =
            position.is_some() && position < recorded.position(&self.collection.document_type);
        let mut differences = compare(own, &writer.contents).into_iter();
        let is_older = !recorded.is_latest(writer)
            && differences.any(|one| is_earlier || !only_adds(&one.change));
        self.check_dropped(id, writer, contents, is_older)
    }

    /// Checks the opaque parts for `protect_unknown_fields`. An old client may have the description of this program.
    pub(super) fn check_protected(&self, id: &DocumentId, contents: Contents<'_>) -> Result<()> {
        if !self.collection.has_hidden_names {
            return Ok(());
        }
        self.check_dropped(id, &self.collection.document_type, contents, false)
    }

    /// Checks an operation that was deserialized, as in a custom API. Nothing describes the type that has made its contents.
    #[inline(never)]
    pub fn check_relayed(
        &self,
        plan: &Plan<'_>,
        id: &DocumentId,
        row: &[u8],
        contents: &[u8],
    ) -> Result<()> {
        let writer = DocumentType::opaque(self.collection.document_type.version);
        match packed::document(plan, &self.collection.packing, row, id.clone()) {
            // The write repairs the document.
            Err(error) if error.is_damaged_data() => Ok(()),
            stored => self.check_dropped(id, &writer, [&stored?.contents, contents], false),
        }
    }

    fn check_dropped(
        &self,
        id: &DocumentId,
        writer: &DocumentType,
        [stored, after]: Contents<'_>,
        is_older: bool,
    ) -> Result<()> {
        let round_trip = |contents: &[u8]| self.reencode(contents);
        let keeper = Keeper::new(writer, &round_trip);
        let mut dropped = user_code::call("serialization", || {
            Ok::<_, Error>(keeper.dropped_names(stored, after, is_older))
        })?;
        let removed = [&writer.removed, &self.collection.document_type.removed];
        dropped.retain(|path| !removed.into_iter().flatten().any(|one| one == path));
        if dropped.is_empty() {
            return Ok(());
        }
        Err(self.refusal(id, [writer.version; 2], dropped))
    }
}
