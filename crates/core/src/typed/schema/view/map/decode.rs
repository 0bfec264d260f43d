//! Decoding of serialized index entries into the key and value types of their view.

use bonsaidb_collections::IteratorExt;

use crate::catalog::View;
use crate::error::display;
use crate::typed::document::{CollectionDocument, OwnedDocument};
use crate::typed::schema::view::map::{
    CollectionMap, Map, MappedDocuments, MappedValue, ViewMapping, ViewMappings,
};
use crate::typed::schema::{SerializedCollection, SerializedView, view};
use crate::value::key::{ByteSource, Key};
use crate::value::mapping::{MappedSerializedDocuments, MappedSerializedValue, Serialized};
use crate::{Error, Result};

impl Serialized {
    /// Decodes key and value.
    ///
    /// # Errors
    ///
    /// [`view::Error::KeySerialization`], [`view::Error::Core`] of origin `serialization`.
    pub fn deserialized<View: SerializedView>(
        &self,
    ) -> Result<Map<View::Key, View::Value>, view::Error> {
        Ok(Map::new(
            self.source.clone(),
            decoded_key::<View>(&self.key)?,
            decoded_value::<View>(&self.value)?,
        ))
    }

    /// Decodes all of `mappings`.
    pub(crate) fn deserialized_mappings<View: SerializedView>(
        mappings: &[Self],
    ) -> Result<ViewMappings<View>> {
        let mut decoded = Vec::with_capacity(mappings.len());
        for mapping in mappings {
            decoded.push(mapping.deserialized_mapping::<View>()?);
        }
        Ok(decoded)
    }

    /// Decodes key, value and the id of the document.
    pub(crate) fn deserialized_mapping<View: SerializedView>(&self) -> Result<ViewMapping<View>> {
        let decode = || {
            Ok(CollectionMap {
                source: (&self.source).try_into()?,
                key: decoded_key::<View>(&self.key)?,
                value: decoded_value::<View>(&self.value)?,
            })
        };
        let id = display::Id(&self.source.id);
        decode().map_err(|error: Error| error.context(|| format!("document {id}")))
    }
}

fn decoded_key<View: SerializedView>(key: &[u8]) -> Result<View::Key, view::Error> {
    View::Key::from_ord_bytes(ByteSource::Borrowed(key)).map_err(view::Error::key_serialization)
}

/// Deserializes a view's value. An error names the view's Rust type, since its name requires an instance.
pub(crate) fn decoded_value<View: SerializedView>(value: &[u8]) -> Result<View::Value> {
    View::deserialize(value).map_err(|error| {
        error.context(|| {
            let view = std::any::type_name::<View>();
            format!(
                "view `{view}` has a value that cannot be read (if the type of its values has \
                 changed, the view needs another `version`)"
            )
        })
    })
}

impl MappedSerializedDocuments {
    /// Decodes the mappings and the ids of the documents.
    ///
    /// # Errors
    ///
    /// [`Error::Other`] of origin `view`, `key serialization` or `serialization`.
    pub fn deserialized<View: SerializedView>(
        self,
    ) -> Result<MappedDocuments<OwnedDocument, View>> {
        Ok(MappedDocuments {
            mappings: Serialized::deserialized_mappings::<View>(&self.mappings)?,
            documents: self
                .documents
                .into_iter()
                .map(|(id, document)| Ok::<_, crate::Error>((id.deserialize()?, document)))
                .try_collect_vec()?
                .into_iter()
                .collect(),
        })
    }
}

impl MappedSerializedValue {
    /// Decodes key and value.
    pub(crate) fn deserialized<View: SerializedView>(
        &self,
    ) -> Result<MappedValue<View::Key, View::Value>> {
        Ok(MappedValue::new(
            decoded_key::<View>(&self.key)?,
            decoded_value::<View>(&self.value)?,
        ))
    }
}

impl<V> MappedDocuments<OwnedDocument, V>
where
    V: View,
    V::Collection: SerializedCollection,
{
    /// Deserializes the documents.
    pub(crate) fn into_collection_documents(
        self,
    ) -> Result<MappedDocuments<CollectionDocument<V::Collection>, V>> {
        Ok(MappedDocuments {
            mappings: self.mappings,
            documents: self
                .documents
                .into_iter()
                .map(|(id, document)| Ok((id, CollectionDocument::try_from(&document)?)))
                .collect::<Result<_>>()?,
        })
    }
}
