//! The check that a type reads what it has written. The keys of a flattened map may collide with the names of other fields.

use bonsaidb_core as core;
use bonsaidb_core::document::DocumentId;
use bonsaidb_core::internal::catalog::keep::{lost_repeated_name, repeated_name};
use bonsaidb_core::internal::catalog::versions;
use bonsaidb_pot::has_only_structs;
use bonsaidb_store::Plan;

use super::collection::{CollectionPlanner, Source};
use crate::context::Context;
use crate::documents::{Collection, packed};
use crate::{Result, user_code};

impl CollectionPlanner<'_> {
    /// Reads the contents back that replace `row`, unless all their maps are structs with distinct names.
    #[inline(never)]
    pub fn check_names(
        &self,
        plan: &Plan<'_>,
        id: &DocumentId,
        contents: &[u8],
        row: Option<&[u8]>,
    ) -> Result<()> {
        if has_only_structs(versions::split(contents).1) {
            return Ok(());
        }
        // Raw bytes or a second struct may be meant for the next release, as in BonsaiDb 0.5.
        let own = self.collection.document_type.fingerprint();
        let is_own = match self.source {
            Source::Rewrite => true,
            Source::Writer => self.writer.is_some_and(|ty| ty.fingerprint() == own),
            Source::Raw => false,
        };
        // A write may repair a damaged document.
        let stored = || {
            let document = packed::document(plan, &self.collection.packing, row?, id.clone());
            Some(document.ok()?.contents.into_vec())
        };
        check_read_back(self.context, self.collection, contents, &stored, is_own)
    }
}

/// Fails if this program would lose a name that contents have twice: serde then fails, or reads a flattened `Option` as `None`.
/// Also fails if its own type has written them, and cannot decode them.
pub(super) fn check_read_back(
    context: &Context,
    collection: &Collection,
    contents: &[u8],
    stored: &dyn Fn() -> Option<Vec<u8>>,
    is_own: bool,
) -> Result<()> {
    let (schematic, name) = (&context.schematic, &collection.name);
    let repeated = collection.has_hidden_names.then(|| repeated_name(contents));
    let reason = if let Some(repeated) = repeated.flatten() {
        let round_trip = || schematic.collection(name)?.reencode(contents);
        let after = user_code::call("deserialization", round_trip);
        let lost = after.map_or(Some(repeated), |after| {
            lost_repeated_name(contents, &after, &stored().unwrap_or_default())
        });
        lost.map(|field| {
            format!(
                "it has the field `{field:.100}` twice, and could not be read again. Take that key \
                 out of its flattened map, or rename a field that has the name of its enum's \
                 `tag`. Beside a map, a flattened enum needs both `tag` and `content`"
            )
        })
    } else {
        let decode = || schematic.check_document(name, None, contents);
        let decoded = is_own.then(|| user_code::call("deserialization", decode));
        decoded.and_then(Result::err).map(|error| {
            format!(
                "its type could not read it again, as when a skipped field has no default, or a \
                 key of a flattened map is the name or alias of a field: {error}"
            )
        })
    };
    reason.map_or(Ok(()), |reason| {
        let collection = name.clone();
        Err(core::Error::InvalidDocument { collection, reason }.into())
    })
}
