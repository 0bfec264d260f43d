//! The type-erased view interface, through which backends call `map` and `reduce`.

use std::any::TypeId;

use arc_bytes::serde::Bytes;

use crate::document::BorrowedDocument;
use crate::key::{ByteSource, Key, KeyDescription, KeyEncoding, KeyLayout};
use crate::schema::reductions::Shape;
use crate::schema::view::{
    Error, SerializedView, View, ViewKind, ViewSchema, ViewUpdatePolicy, map,
};
use crate::schema::{Collection, CollectionName, MapReduce, ViewName};

/// A view whose types were erased.
pub trait Serialized: Send + Sync {
    /// Returns the collection whose documents are mapped.
    fn collection(&self) -> CollectionName;
    /// Returns the description of the view's keys.
    fn key_description(&self) -> KeyDescription;
    /// Returns the layout of the view's keys.
    fn key_layout(&self) -> KeyLayout {
        KeyLayout::Other(format!("the key of `{}`", self.view_name()))
    }
    /// Returns the name of the format that values have, if it is known.
    fn value_format(&self) -> Option<&'static str> {
        None
    }
    /// Returns the shape of the values, for tools.
    fn value_shape(&self) -> Shape {
        Shape::Plain
    }

    /// Returns the update policy.
    fn update_policy(&self) -> ViewUpdatePolicy;
    /// Returns the version of the view's functions.
    fn version(&self) -> u64;
    /// Returns whether reduced values may depend on how mappings are grouped.
    fn is_approximate(&self) -> bool {
        false
    }
    /// Returns the kind of the view's functions.
    #[doc(hidden)]
    fn kind(&self) -> ViewKind {
        ViewKind::Custom
    }

    /// Returns the name of the view.
    fn view_name(&self) -> ViewName;

    /// Returns the encoded mappings of `document`.
    ///
    /// # Errors
    ///
    /// [`Error::KeySerialization`], or [`Error::Core`] with the map function's error.
    fn map(&self, document: &BorrowedDocument<'_>) -> Result<Vec<map::Serialized>, Error>;

    /// Fails if `document` does not decode, independently of the map function.
    ///
    /// # Errors
    ///
    /// [`Error::Core`] with the reason.
    #[allow(unused_variables)]
    fn check_document(&self, document: &BorrowedDocument<'_>) -> Result<(), Error> {
        Ok(())
    }

    /// Reduces encoded keys and values to one encoded value.
    ///
    /// # Errors
    ///
    /// [`Error::KeySerialization`], or [`Error::Core`] with the reduce function's error.
    fn reduce(&self, mappings: &[(&[u8], &[u8])], rereduce: bool) -> Result<Vec<u8>, Error>;
}

/// A view and its schema, as they were defined.
pub(crate) struct ViewDefinition<V, S> {
    pub view: V,
    pub schema: S,
}

impl<V, S> Serialized for ViewDefinition<V, S>
where
    V: SerializedView,
    S: MapReduce + ViewSchema<View = V>,
{
    fn collection(&self) -> CollectionName {
        <V::Collection as Collection>::collection_name()
    }

    fn key_description(&self) -> KeyDescription {
        KeyDescription::for_key::<<V as View>::Key>()
    }

    fn key_layout(&self) -> KeyLayout {
        <V as View>::Key::layout()
    }

    fn value_format(&self) -> Option<&'static str> {
        let formats = [
            TypeId::of::<crate::serialization::DefaultFormat>(),
            #[cfg(feature = "compat")]
            TypeId::of::<transmog_pot::Pot>(),
        ];
        formats
            .contains(&TypeId::of::<V::Format>())
            .then_some("pot")
    }

    fn value_shape(&self) -> Shape {
        V::value_shape()
    }

    fn update_policy(&self) -> ViewUpdatePolicy {
        self.schema.update_policy()
    }

    fn version(&self) -> u64 {
        self.schema.version()
    }

    fn is_approximate(&self) -> bool {
        self.schema.is_approximate()
    }

    fn kind(&self) -> ViewKind {
        self.schema.kind()
    }

    fn view_name(&self) -> ViewName {
        self.view.view_name()
    }

    fn map(&self, document: &BorrowedDocument<'_>) -> Result<Vec<map::Serialized>, Error> {
        let mut mappings = self
            .schema
            .map(document)?
            .into_iter()
            .map(|map::Map { source, key, value }| {
                let key = key.as_ord_bytes().map_err(Error::key_serialization)?;
                Ok(map::Serialized {
                    source,
                    key: Bytes::from(key.into_owned()),
                    value: Bytes::from(V::serialize(&value)?),
                })
            })
            .collect::<Result<Vec<_>, Error>>()?;
        if self.schema.has_distinct_keys() {
            keep_distinct_keys(&mut mappings);
        }
        Ok(mappings)
    }

    fn check_document(&self, document: &BorrowedDocument<'_>) -> Result<(), Error> {
        Ok(self.schema.check_document(document)?)
    }

    fn reduce(&self, mappings: &[(&[u8], &[u8])], rereduce: bool) -> Result<Vec<u8>, Error> {
        let mut decoded = Vec::with_capacity(mappings.len());
        for (key, value) in mappings {
            let key = S::MappedKey::from_ord_bytes(ByteSource::Borrowed(key))
                .map_err(Error::key_serialization)?;
            decoded.push(map::MappedValue::new(key, V::deserialize(value)?));
        }
        Ok(V::serialize(&self.schema.reduce(&decoded, rereduce)?)?)
    }
}

fn keep_distinct_keys(mappings: &mut Vec<map::Serialized>) {
    mappings.sort_unstable_by(|one, other| one.key[..].cmp(&other.key));
    mappings.dedup_by(|one, other| one.key[..] == other.key[..]);
}
