//! The run-time definition of a foreign key (a field with `#[references]`), and its validation against the schema.

use std::ops::Bound::Unbounded;
use std::sync::Arc;

use bonsaidb_collections::{IteratorExt, sort};

use crate::catalog::shared_index::SharedIndex;
use crate::catalog::{Schematic, Serialized};
use crate::value::document::DocumentId;
use crate::value::key::KeyLayout;
use crate::value::key::range::Range;
use crate::value::names::{CollectionName, ViewName};
use crate::{BrokenReference, Error, Result};

/// Returns contents without the references whose index keys the predicate selects.
pub type Clear = fn(&[u8], &dyn Fn(&[u8]) -> bool) -> Result<Vec<u8>>;

/// The referential action: the effect of deleting a document on those that refer to it.
#[derive(Clone, Copy, Debug)]
pub enum OnDelete {
    /// The deletion fails.
    Restrict,
    /// They are deleted too.
    Cascade,
    /// The reference is removed from them.
    Clear(Clear),
}

/// A field whose ids must exist in a target collection.
#[derive(Clone, Debug)]
pub struct ForeignKey {
    /// The eager index that begins with the field. Its name includes the referring collection.
    pub index: ViewName,
    /// The Rust name of the field.
    pub field: &'static str,
    /// The collection that the field refers to.
    pub target: CollectionName,
    /// The type of the ids in the field.
    pub id_layout: KeyLayout,
    /// Whether the index keys are `Option`s of ids.
    pub is_optional: bool,
    /// The effect of deleting a target.
    pub on_delete: OnDelete,
    pub(super) shared: Option<Arc<SharedIndex>>,
}

impl ForeignKey {
    /// Returns whether its index is a declared one, whose keys are not those of the [field](Self::field_index).
    pub const fn shares_index(&self) -> bool {
        self.shared.is_some()
    }

    /// Returns the index of the field alone, to map documents with. It need not be stored.
    ///
    /// # Errors
    ///
    /// [`Error::ViewNotFound`] for another schema.
    pub fn field_index<'a>(&'a self, schematic: &'a Schematic) -> Result<&'a dyn Serialized> {
        (self.shared.as_ref()).map_or_else(
            || schematic.view_by_name(&self.index),
            |shared| Ok(&*shared.own),
        )
    }

    /// Returns the keys of the references to `id` in a shared index. `None` if it is not shared, or if there can be none.
    pub fn shared_range(&self, id: &[u8]) -> Option<Range<Vec<u8>>> {
        let definition = &self.shared.as_ref()?.definition;
        definition.key_range(&[&self.index_key(id)], (Unbounded, Unbounded))
    }

    /// Converts the ascending keys of a document in its index to the ascending keys of the field.
    pub fn field_keys(&self, keys: Vec<Vec<u8>>) -> Vec<Vec<u8>> {
        if self.shared.is_none() {
            return keys;
        }
        let first = |key: &Vec<u8>| {
            let mut field = Vec::new();
            self.field_key(key, &mut field).map(|()| field)
        };
        let mut fields = keys.iter().filter_map(first).collect_vec();
        sort(&mut fields);
        fields
    }

    /// Replaces `field` by the key of the field in a key of its index. Returns `None` if that is malformed.
    pub fn field_key(&self, key: &[u8], field: &mut Vec<u8>) -> Option<()> {
        let Some(shared) = &self.shared else {
            key.clone_into(field);
            return Some(());
        };
        shared.definition.first_field_into(key, field)
    }

    /// Returns the key of the references to `id` in the [index of the field](Self::field_index).
    pub fn index_key(&self, id: &[u8]) -> Vec<u8> {
        [self.key_prefix(), id].concat()
    }

    /// Returns the id in such a key, or `None` for an empty reference.
    pub fn target_id<'k>(&self, key: &'k [u8]) -> Option<&'k [u8]> {
        match self.key_prefix() {
            // With AVX-512, `memcmp` takes 100 ns for the dangling pointer of an empty slice.
            [] => Some(key),
            prefix => key.strip_prefix(prefix),
        }
    }

    /// Describes the reference from the document `id` to `target_id`, for an error.
    pub fn broken(&self, id: DocumentId, target_id: DocumentId) -> Box<BrokenReference> {
        Box::new(BrokenReference {
            collection: self.index.collection.clone(),
            id: Some(id),
            field: self.field.to_owned(),
            target: self.target.clone(),
            target_id: Some(target_id),
        })
    }

    /// The key encoding of `Option` marks `Some` with this byte.
    const fn key_prefix(&self) -> &'static [u8] {
        if self.is_optional { &[1] } else { &[] }
    }

    fn invalid(&self, reason: &str) -> Error {
        let Self { field, target, .. } = self;
        let collection = &self.index.collection;
        Error::invalid_request(format!(
            "field `{field}` of `{collection}` refers to `{target}`, {reason}"
        ))
    }
}

impl Schematic {
    /// Returns the foreign keys that a deletion from `collection` can reach, directly or through cascades.
    ///
    /// A restriction also deletes its expired referrers. That is the work of their expiry, done early, and is not followed.
    #[doc(hidden)]
    pub fn foreign_keys_reached_from<'a>(
        &'a self,
        collection: &'a CollectionName,
    ) -> Vec<&'a ForeignKey> {
        let (mut deleted, mut reached, mut next) = (vec![collection], Vec::new(), 0);
        while let Some(&target) = deleted.get(next) {
            next += 1;
            for key in self
                .foreign_keys()
                .iter()
                .filter(|key| key.target == *target)
            {
                reached.push(key);
                if matches!(key.on_delete, OnDelete::Cascade)
                    && !deleted.contains(&&key.index.collection)
                {
                    deleted.push(&key.index.collection);
                }
            }
        }
        reached
    }
}

/// Fails if a target is missing, or if a foreign key could forbid an expiry.
pub(super) fn check(schematic: &Schematic) -> Result<()> {
    for key in schematic.foreign_keys() {
        match schematic.collection(&key.target) {
            Ok(target) if target.layout == key.id_layout => {}
            Ok(_) => return Err(key.invalid("which has another type of ids in this schema")),
            Err(_) => {
                return Err(key.invalid(
                    "which is not part of the schema: list it in `#[schema(collections = \
                     [..])]`",
                ));
            }
        }
        if schematic.expiry_index(&key.target).is_some() {
            let mut reached = schematic.foreign_keys_reached_from(&key.target).into_iter();
            if let Some(restricting) =
                reached.find(|key| matches!(key.on_delete, OnDelete::Restrict))
            {
                return Err(restricting.invalid(&format!(
                    "and would forbid the expiry of `{}`: choose `on_delete = cascade` or \
                     `clear`",
                    key.target
                )));
            }
        }
    }
    Ok(())
}
