//! The eager secondary index that `#[expires]` or `#[references]` adds to a collection. It has no Rust type, so that a
//! program compiles only the function that reads the field.

use bonsaidb_collections::IteratorExt;

use crate::Result;
use crate::catalog::index::IndexDefinition;
use crate::catalog::reductions::{Count, Reduction};
use crate::catalog::{Error, Schematic, Serialized, ViewKind, ViewUpdatePolicy};
use crate::value::document::BorrowedDocument;
use crate::value::key::{KeyDescription, KeyLayout};
use crate::value::names::{CollectionName, ViewName};
use crate::value::{mapping, serialization};

/// Decodes contents, and returns their index keys.
type Keys = Box<dyn Fn(&[u8]) -> Result<Vec<Vec<u8>>> + Send + Sync>;

/// An index that counts its entries.
pub(crate) struct ImplicitIndex {
    pub name: ViewName,
    pub version: u64,
    pub key: KeyDescription,
    pub layout: KeyLayout,
    pub keys: Keys,
    /// Set if queries by filter can use the index.
    pub definition: Option<IndexDefinition>,
}

impl Schematic {
    /// Returns the part of an implicit index's version that the derive cannot see. `field` is a Rust name.
    pub(super) fn field_fingerprint(
        &self,
        collection: &CollectionName,
        field: &str,
    ) -> Result<u64> {
        let evaluator = self.evaluator(collection);
        evaluator.map_or(Ok(0), |evaluator| evaluator.fingerprint(&[field]))
    }
}

impl Serialized for ImplicitIndex {
    fn collection(&self) -> CollectionName {
        self.name.collection.clone()
    }

    fn key_description(&self) -> KeyDescription {
        self.key.clone()
    }

    fn key_layout(&self) -> KeyLayout {
        self.layout.clone()
    }

    fn value_format(&self) -> Option<&'static str> {
        Some("pot")
    }

    fn update_policy(&self) -> ViewUpdatePolicy {
        ViewUpdatePolicy::Eager
    }

    fn version(&self) -> u64 {
        self.version
    }

    fn kind(&self) -> ViewKind {
        ViewKind::CountingIndex
    }

    fn index_definition(&self) -> Option<&IndexDefinition> {
        self.definition.as_ref()
    }

    fn view_name(&self) -> ViewName {
        self.name.clone()
    }

    fn map(&self, document: &BorrowedDocument<'_>) -> Result<Vec<mapping::Serialized>, Error> {
        let mut keys = (self.keys)(&document.contents)?;
        keys.sort_unstable();
        keys.dedup();
        let one = encode(Count::ONE)?;
        let mappings = keys.into_iter().map(|key| mapping::Serialized {
            source: document.header.clone(),
            key: key.into(),
            value: one.clone().into(),
        });
        Ok(mappings.collect_vec())
    }

    fn check_document(&self, document: &BorrowedDocument<'_>) -> Result<(), Error> {
        Ok((self.keys)(&document.contents).map(drop)?)
    }

    fn reduce(&self, mappings: &[(&[u8], &[u8])], _: bool) -> Result<Vec<u8>, Error> {
        let mut counts = Vec::<Count>::with_capacity(mappings.len());
        for (_, count) in mappings {
            counts.push(serialization::from_slice(count).map_err(crate::Error::from)?);
        }
        Ok(encode(Count::reduce(counts.iter()))?)
    }
}

fn encode(count: Count) -> Result<Vec<u8>> {
    Ok(serialization::to_vec(&count)?)
}
