//! The registration of an application's view (a map/reduce index) in the schema catalog ([`Schematic`]), with the
//! adapter that lets the engine call its typed functions on bytes.

use std::any::TypeId;
use std::borrow::Cow;

use arc_bytes::serde::Bytes;

use crate::catalog::declared_index::{BoundIndex, Declaration};
use crate::catalog::index::IndexDefinition;
use crate::catalog::{Schematic, Serialized, ViewKind};
use crate::support::platform::SYSTEM_TIME_VERSION;
use crate::typed::document::{BorrowedDocument, Header};
use crate::typed::schema::reductions::Shape;
use crate::typed::schema::view::{Error, SerializedView, View, ViewSchema, ViewUpdatePolicy, map};
use crate::typed::schema::{Collection, CollectionName, MapReduce, ViewName};
use crate::value::key::{ByteSource, Key, KeyDescription, KeyEncoding, KeyLayout};

/// A view and its schema, as they were defined.
struct ViewDefinition<V, S> {
    view: V,
    schema: S,
    index: BoundIndex,
}

impl<V: SerializedView, S: MapReduce + ViewSchema<View = V>> Serialized for ViewDefinition<V, S> {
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
            TypeId::of::<crate::value::serialization::DefaultFormat>(),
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
        if self.index.is_shared {
            ViewUpdatePolicy::Eager
        } else {
            self.schema.update_policy()
        }
    }

    fn make_eager(&mut self) {
        self.index.is_shared = true;
    }

    fn version(&self) -> u64 {
        self.schema.version().wrapping_add(self.index.version)
    }

    fn is_approximate(&self) -> bool {
        self.schema.is_approximate()
    }

    fn kind(&self) -> ViewKind {
        self.schema.kind()
    }

    fn index_definition(&self) -> Option<&IndexDefinition> {
        self.index.definition.as_ref()
    }

    fn view_name(&self) -> ViewName {
        self.view.view_name()
    }

    fn map(&self, document: &BorrowedDocument<'_>) -> Result<Vec<map::Serialized>, Error> {
        if !self.index.covers(document)? {
            return Ok(Vec::new());
        }
        let emitted = self.schema.map(document)?;
        let mut mappings = Vec::with_capacity(emitted.len());
        for map::Map { source, key, value } in &emitted {
            let key = key.as_ord_bytes().map_err(Error::key_serialization)?;
            push_mapping(&mut mappings, source, key, V::serialize(value)?);
        }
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

fn push_mapping(
    to: &mut Vec<map::Serialized>,
    source: &Header,
    key: Cow<'_, [u8]>,
    value: Vec<u8>,
) {
    to.push(map::Serialized {
        source: source.clone(),
        key: Bytes::from(key.into_owned()),
        value: Bytes::from(value),
    });
}

fn keep_distinct_keys(mappings: &mut Vec<map::Serialized>) {
    mappings.sort_unstable_by(|one, other| one.key[..].cmp(&other.key));
    mappings.dedup_by(|one, other| one.key[..] == other.key[..]);
}

impl Schematic {
    /// Adds a view that is its own schema.
    ///
    /// # Errors
    ///
    /// [`Error::ViewAlreadyRegistered`](crate::Error::ViewAlreadyRegistered) if the name is in use.
    pub fn define_view<V>(&mut self, view: V) -> Result<(), crate::Error>
    where
        V: MapReduce + ViewSchema<View = V> + SerializedView + Clone + 'static,
    {
        self.define_view_with_schema(view.clone(), view)
    }

    /// Adds a view with its schema.
    ///
    /// # Errors
    ///
    /// [`Error::ViewAlreadyRegistered`](crate::Error::ViewAlreadyRegistered) if the name is in use.
    pub fn define_view_with_schema<V, S>(&mut self, view: V, schema: S) -> Result<(), crate::Error>
    where
        V: SerializedView + 'static,
        S: MapReduce + ViewSchema<View = V> + 'static,
    {
        let key = (
            <V::Key as KeyEncoding>::layout as _,
            <V::Key as KeyEncoding>::LENGTH,
        );
        let index = bind_index(self, &view.view_name(), schema.index_declaration(), key)?;
        self.add_view(
            TypeId::of::<V>(),
            Box::new(ViewDefinition {
                view,
                schema,
                index,
            }),
        )
    }
}

fn bind_index(
    schematic: &Schematic,
    name: &ViewName,
    declaration: Option<&Declaration>,
    (layout, length): (fn() -> KeyLayout, Option<usize>),
) -> Result<BoundIndex, crate::Error> {
    let mut index = BoundIndex::default();
    if let Some(declaration) = declaration {
        let bound = declaration.bind(schematic.evaluator(&name.collection)?, &layout(), length);
        index = bound.map_err(|error| {
            crate::Error::invalid_request(format_args!("the index `{name}` is invalid: {error}"))
        })?;
    }
    if const { SYSTEM_TIME_VERSION != 0 } && layout().has_system_time() {
        index.version ^= SYSTEM_TIME_VERSION;
    }
    Ok(index)
}
