//! The check that a type reads what it has written. The keys of a flattened map may collide with the names of other fields.

use bonsaidb_collections::IteratorExt;
use bonsaidb_core as core;
use bonsaidb_core::document::DocumentId;
use bonsaidb_core::internal::catalog::keep::{is_same, lost_repeated_name, repeated_name};
use bonsaidb_core::internal::catalog::versions;
use bonsaidb_core::internal::value::types::{DocumentType, Step, compare};
use bonsaidb_pot::{find_duplicate, has_only_structs};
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
        let writer = match self.source {
            Source::Rewrite => Some(&self.collection.document_type),
            Source::Writer => self.writer,
            Source::Raw => None,
        };
        let read_back = ReadBack {
            context: self.context,
            collection: self.collection,
            writer: writer.map(|ty| &**ty),
            contents,
        };
        // A write may repair a damaged document.
        read_back.check(&|| {
            let document = packed::document(plan, &self.collection.packing, row?, id.clone());
            Some(document.ok()?.contents.into_vec())
        })
    }
}

/// Contents that are about to be stored.
pub(super) struct ReadBack<'a> {
    pub context: &'a Context,
    pub collection: &'a Collection,
    /// The type that has serialized them, if it is known.
    pub writer: Option<&'a DocumentType>,
    pub contents: &'a [u8],
}

impl ReadBack<'_> {
    /// Fails if this program would lose a field that they have twice: serde then fails, or reads a flattened `Option` as `None`.
    /// Also fails if its own type has written them, and cannot decode them. `stored` returns the contents that they replace.
    pub fn check(&self, stored: &dyn Fn() -> Option<Vec<u8>>) -> Result<()> {
        if let Some(field) = self.lost_repeated_name(stored) {
            return self.refuse_twice(field);
        }
        let (schematic, name) = (&self.context.schematic, &self.collection.name);
        let decode = || schematic.check_document(name, None, self.contents);
        // Raw bytes or a second struct may be meant for the next release, as in BonsaiDb 0.5.
        let own = self.collection.document_type.fingerprint();
        let is_own = self.writer.is_some_and(|ty| ty.fingerprint() == own);
        match find_duplicate(|| user_code::call("deserialization", decode)) {
            (Ok(()), Some(field)) if !self.survives_round_trip() => self.refuse_twice(field),
            (Err(error), _) if is_own => self.refuse(format!(
                "its type could not read it again, as when a skipped field has no default, or a \
                 key of a flattened map is the name or alias of a field: {error}"
            )),
            _ => Ok(()),
        }
    }

    /// Returns a name that one map has twice, unless a round trip keeps both.
    fn lost_repeated_name(&self, stored: &dyn Fn() -> Option<Vec<u8>>) -> Option<&str> {
        let contents = Some(self.contents).filter(|_| self.collection.has_hidden_names)?;
        let repeated = repeated_name(contents)?;
        let Ok(after) = self.round_trip(contents) else {
            return Some(repeated);
        };
        let own = &self.collection.document_type.contents;
        let differences = (self.writer).map_or_else(Vec::new, |ty| compare(&ty.contents, own));
        let unknown = differences.iter().filter_map(|one| match one.path.last()? {
            Step::Field(name) if one.is_removal() => Some(&**name),
            _ => None,
        });
        let stored = stored().unwrap_or_default();
        lost_repeated_name(contents, &after, &stored, &unknown.collect_vec())
    }

    /// Whether the type writes them again as they are. A later `untagged` variant may read what an earlier one has found twice.
    fn survives_round_trip(&self) -> bool {
        let round_trip = |contents: &[u8]| self.round_trip(contents);
        round_trip(self.contents).is_ok_and(|after| is_same(self.contents, &after, &round_trip))
    }

    fn round_trip(&self, contents: &[u8]) -> core::Result<Vec<u8>> {
        let definition = self.context.schematic.collection(&self.collection.name)?;
        let reencode = || definition.reencode(contents);
        Ok(user_code::call("deserialization", reencode)?)
    }

    fn refuse_twice(&self, field: &str) -> Result<()> {
        self.refuse(format!(
            "it has the field `{field:.100}` twice, perhaps by an alias, and could not be read \
             again. Take that key out of its flattened map, or rename a field that has the name \
             of its enum's `tag`. Beside a map, a flattened enum needs both `tag` and `content`"
        ))
    }

    fn refuse(&self, reason: String) -> Result<()> {
        let collection = self.collection.name.clone();
        Err(core::Error::InvalidDocument { collection, reason }.into())
    }
}
