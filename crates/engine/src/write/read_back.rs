//! The check that a type reads what it has written. The keys of a flattened map may collide with the names of other fields.

use bonsaidb_core as core;
use bonsaidb_core::internal::catalog::keep::is_same;
use bonsaidb_core::internal::catalog::versions;
use bonsaidb_pot::{find_duplicate, has_only_structs};

use super::collection::{CollectionPlanner, Source};
use crate::context::Context;
use crate::documents::Collection;
use crate::{Result, user_code};

impl CollectionPlanner<'_> {
    /// Reads contents back, unless all their maps are structs with distinct names.
    #[inline(never)]
    pub fn check_names(&self, contents: &[u8]) -> Result<()> {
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
        check_read_back(self.context, self.collection, contents, is_own)
    }
}

/// Fails if this program finds a field twice in contents: serde then fails, or reads a flattened `Option` as `None`.
/// Also fails if its own type has written them, and cannot decode them.
pub(super) fn check_read_back(
    context: &Context,
    collection: &Collection,
    contents: &[u8],
    is_own: bool,
) -> Result<()> {
    let (schematic, name) = (&context.schematic, &collection.name);
    let decode = || schematic.check_document(name, None, contents);
    let (decoded, duplicate) = find_duplicate(|| user_code::call("deserialization", decode));
    let reason = match (duplicate, decoded) {
        (Some(field), _) if !survives_round_trip(context, collection, contents) => format!(
            "it has the field `{field}` twice, perhaps by an alias, and could not be read again. \
             Take that key out of its flattened map, or rename a field that has the name of its \
             enum's `tag`. Beside a map, a flattened enum needs both `tag` and `content`"
        ),
        (_, Err(error)) if is_own => format!(
            "its type could not read it again, as when a skipped field has no default, or a key \
             of a flattened map is the name of a field: {error}"
        ),
        _ => return Ok(()),
    };
    let collection = name.clone();
    Err(core::Error::InvalidDocument { collection, reason }.into())
}

/// Whether the type writes contents again as they are. A later `untagged` variant may read what an earlier one has found twice.
fn survives_round_trip(context: &Context, collection: &Collection, contents: &[u8]) -> bool {
    let compare = || -> core::Result<bool> {
        let definition = context.schematic.collection(&collection.name)?;
        let round_trip = |contents: &[u8]| definition.reencode(contents);
        Ok(is_same(contents, &round_trip(contents)?, &round_trip))
    };
    user_code::call("deserialization", compare).unwrap_or(false)
}
