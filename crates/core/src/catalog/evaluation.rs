//! The construction of [evaluators](Evaluator) from the definitions of collections.

use std::sync::Arc;

use crate::Result;
use crate::catalog::{Collection, JsonDocuments, Schematic, versions};
use crate::expr::evaluate::{Evaluator, Source};
use crate::expr::reflect::Reflection;
use crate::value::key::{KeyEncoding, KeyLayout};
use crate::value::names::CollectionName;

impl Evaluator {
    /// Returns the evaluator of a collection, without a schema.
    pub fn of<C: Collection + 'static>() -> Self {
        Self::new(source(
            C::reflection(),
            C::PrimaryKey::layout(),
            C::version(),
            C::json_documents(),
        ))
    }
}

impl Schematic {
    /// Returns an evaluator of filters, sort keys and updates on a collection's documents.
    ///
    /// # Errors
    ///
    /// [`Error::CollectionNotFound`](crate::Error::CollectionNotFound).
    pub fn evaluator(&self, collection: &CollectionName) -> Result<Evaluator> {
        Ok(Evaluator::new(Arc::clone(self.source(collection)?)))
    }

    /// Returns the key of one field of a rule, at less cost than an evaluator.
    #[cfg(feature = "access")]
    #[doc(hidden)]
    pub fn field_key(
        &self,
        collection: &CollectionName,
        column: &crate::expr::evaluate::Column,
        contents: &[u8],
    ) -> Result<Vec<u8>> {
        self.source(collection)?.field_key(column, contents)
    }

    /// Returns contents as the collection's type writes them. Without a type, they stay as they are.
    #[cfg(feature = "access")]
    #[doc(hidden)]
    pub fn reencode(&self, collection: &CollectionName, contents: &[u8]) -> Result<Vec<u8>> {
        match self.source(collection)?.format() {
            Some(format) => (format.serialize)(&*(format.deserialize)(contents)?),
            None => Ok(contents.to_vec()),
        }
    }
}

#[cfg_attr(not(feature = "json"), allow(unused_variables))]
pub(super) fn source(
    reflection: Option<&'static Reflection>,
    id_layout: KeyLayout,
    version: u16,
    json: Option<JsonDocuments>,
) -> Arc<Source> {
    Arc::new(Source {
        reflection,
        id_layout,
        version,
        split_version: versions::split,
        is_plain: std::sync::OnceLock::new(),
        #[cfg(feature = "json")]
        patch: json.map(|json| {
            Box::new(move |contents: &[u8], patch: &[u8]| json.patch(contents, patch)) as _
        }),
        #[cfg(not(feature = "json"))]
        patch: None,
    })
}
