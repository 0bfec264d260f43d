//! The field types that `#[references]` accepts (an id, an `Option` of one, or a list), and the functions that the derive
//! calls to define a foreign key.

use std::collections::{BTreeSet, HashSet, VecDeque};

pub use crate::catalog::foreign_key::{Clear, ForeignKey, OnDelete};

use bonsaidb_collections::IteratorExt;

use crate::catalog::implicit_index::ImplicitIndex;
use crate::catalog::index::{Entries, IndexColumn, IndexDefinition};
use crate::catalog::{Collection, Ref, Schematic};
use crate::value::key::{Key, KeyDescription, KeyEncoding};
use crate::value::names::{CollectionName, Name, ViewName};
use crate::{Error, Result};

/// A field type that names its target collection: a [`Ref`], an `Option` of one, or a list or set of them.
#[diagnostic::on_unimplemented(
    message = "`{Self}` is not a reference to a collection",
    label = "not a `Ref<..>`, an `Option` of one, or a list of them",
    note = "use the type `Ref<Team>`; for the foreign key of a plain id, write \
            `#[references(Team)]`"
)]
pub trait Reference: Ids<Ref<Self::Target>> {
    /// The collection that the field refers to.
    type Target: Collection;

    /// The targets of one value: an `Option<T>`, or a `Vec<T>` for a list.
    type Targets<T>;

    /// The same field with plain ids.
    type Ids;

    #[doc(hidden)]
    fn targets<T>(found: Vec<T>) -> Self::Targets<T>;
}

/// The number of ids in a field.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Cardinality {
    One,
    Optional,
    Many,
}

/// A field type that holds ids of the type `K`.
#[diagnostic::on_unimplemented(
    message = "`{Self}` does not hold ids of the collection that it refers to",
    label = "expected `{K}`, an `Option` of it, or a list of them"
)]
pub trait Ids<K> {
    /// The key type of the field's index.
    type Key: for<'k> Key<'k>;

    const CARDINALITY: Cardinality;

    fn index_keys(&self) -> Result<Vec<Vec<u8>>>;
}

/// A field type from which ids can be removed.
#[diagnostic::on_unimplemented(
    message = "`on_delete = clear` needs a field that can be empty, and `{Self}` cannot",
    label = "neither an `Option` nor a list",
    note = "make it an `Option`, or choose `on_delete = cascade` or `restrict`"
)]
pub trait Clearable {
    /// Removes the ids whose index keys are selected.
    fn clear_ids(&mut self, is_selected: &dyn Fn(&[u8]) -> bool);
}

impl<C: Collection> Reference for Ref<C> {
    type Ids = C::PrimaryKey;
    type Target = C;
    type Targets<T> = Option<T>;

    fn targets<T>(mut found: Vec<T>) -> Option<T> {
        found.pop()
    }
}

impl<K: for<'k> Key<'k>> Ids<K> for K {
    type Key = Self;

    const CARDINALITY: Cardinality = Cardinality::One;

    fn index_keys(&self) -> Result<Vec<Vec<u8>>> {
        Ok(vec![encode(self)?])
    }
}

impl<C: Collection> Reference for Option<Ref<C>> {
    type Ids = Option<C::PrimaryKey>;
    type Target = C;
    type Targets<T> = Option<T>;

    fn targets<T>(mut found: Vec<T>) -> Option<T> {
        found.pop()
    }
}

impl<K: for<'k> Key<'k>> Ids<K> for Option<K> {
    type Key = Self;

    const CARDINALITY: Cardinality = Cardinality::Optional;

    fn index_keys(&self) -> Result<Vec<Vec<u8>>> {
        Ok(vec![encode(self)?])
    }
}

impl<K: for<'k> Key<'k>> Clearable for Option<K> {
    fn clear_ids(&mut self, is_selected: &dyn Fn(&[u8]) -> bool) {
        if encode(self).is_ok_and(|key| is_selected(&key)) {
            *self = None;
        }
    }
}

macro_rules! lists {
    ($($list:ident $(with $hasher:ident)?),*) => {$(
        impl<C: Collection, $($hasher)?> Reference for $list<Ref<C>, $($hasher)?> {
            type Target = C;
            type Targets<T> = Vec<T>;
            type Ids = Vec<C::PrimaryKey>;

            fn targets<T>(found: Vec<T>) -> Vec<T> {
                found
            }
        }

        impl<K: for<'k> Key<'k>, $($hasher)?> Ids<K> for $list<K, $($hasher)?> {
            type Key = K;

            const CARDINALITY: Cardinality = Cardinality::Many;

            fn index_keys(&self) -> Result<Vec<Vec<u8>>> {
                self.iter().map(encode).try_collect_vec()
            }
        }

        impl<K: for<'k> Key<'k> + Ord, $($hasher)?> Clearable for $list<K, $($hasher)?> {
            fn clear_ids(&mut self, is_selected: &dyn Fn(&[u8]) -> bool) {
                self.retain(|id| !encode(id).is_ok_and(|key| is_selected(&key)));
            }
        }
    )*};
}

lists!(Vec, VecDeque, BTreeSet, HashSet with S);

pub(crate) fn encode<K: KeyEncoding>(key: &K) -> Result<Vec<u8>> {
    Ok(key
        .as_ord_bytes()
        .map_err(Error::key_serialization)?
        .into_owned())
}

/// A field with `#[references]`, as the derive describes it.
#[derive(Debug)]
pub struct Declaration {
    pub collection: CollectionName,
    pub field: &'static str,
    /// The hash of the field's definition.
    pub version: u64,
    pub on_delete: OnDelete,
}

/// Decodes contents, and applies the given function to their field of the type `F`.
type ReadField<F> = fn(&[u8], fn(&F) -> Result<Vec<Vec<u8>>>) -> Result<Vec<Vec<u8>>>;

impl Declaration {
    /// Adds the foreign key and its index, for a field of `Ref`s.
    pub fn define<F: Reference + 'static>(
        self,
        schema: &mut Schematic,
        read: ReadField<F>,
    ) -> Result<()> {
        self.add(schema, F::Target::collection_name(), read)
    }

    /// Adds them for a field with plain ids of `C`.
    pub fn define_plain<C: Collection + 'static, F: Ids<C::PrimaryKey> + 'static>(
        self,
        schema: &mut Schematic,
        read: ReadField<F>,
    ) -> Result<()> {
        self.add(schema, C::collection_name(), read)
    }

    fn add<K: KeyEncoding + 'static, F: Ids<K> + 'static>(
        self,
        schema: &mut Schematic,
        target: CollectionName,
        read: ReadField<F>,
    ) -> Result<()> {
        let definition = self.index_definition(schema, F::CARDINALITY, F::Key::LENGTH);
        let fingerprint = schema.field_fingerprint(&self.collection, self.field)?;
        let name = index_name(self.collection, self.field);
        schema.add_foreign_key(ForeignKey {
            index: name.clone(),
            field: self.field,
            target,
            id_layout: K::layout(),
            is_optional: F::CARDINALITY == Cardinality::Optional,
            on_delete: self.on_delete,
            shared: None,
        });
        schema.add_untyped_view(Box::new(ImplicitIndex {
            name,
            version: self.version ^ fingerprint,
            key: KeyDescription::for_key::<F::Key>(),
            layout: F::Key::layout(),
            definition,
            keys: Box::new(move |contents| read(contents, F::index_keys)),
        }))
    }

    /// Describes the index to the query planner, if the field is reflected.
    fn index_definition(
        &self,
        schema: &Schematic,
        cardinality: Cardinality,
        length: Option<usize>,
    ) -> Option<IndexDefinition> {
        let column = IndexColumn {
            path: schema
                .evaluator(&self.collection)
                .ok()?
                .path_of(&[self.field])?,
            entries: if cardinality == Cardinality::Many {
                Entries::EachElement
            } else {
                Entries::One
            },
            lower: false,
            descending: false,
            length,
            expiry: None,
        };
        Some(IndexDefinition::counting(vec![column]))
    }
}

fn index_name(collection: CollectionName, field: &str) -> ViewName {
    ViewName {
        collection,
        name: Name::new(format!("_references-{field}")),
    }
}
