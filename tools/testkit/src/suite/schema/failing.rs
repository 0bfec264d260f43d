//! A test schema with views whose map or reduce functions fail or panic, and with healthy ones.

use bonsaidb_core::Error;
use bonsaidb_core::document::{CollectionDocument, Emit};
use bonsaidb_core::schema::{
    Collection, CollectionMapReduce, ReduceResult, View, ViewMapResult, ViewMappedValue, ViewSchema,
};
use serde::{Deserialize, Serialize};

/// A document that triggers failures in its lazy views: mapping fails for `fail` and panics for `panic`; reducing fails
/// for `fail reduce` and panics for `panic reduce`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, Collection)]
#[collection(name = "troubled", authority = "suite", views = [Failing, Panicking, Healthy])]
pub struct Troubled(pub String);

impl Troubled {
    /// Returns the document.
    pub fn new(text: &str) -> Self {
        Self(text.to_owned())
    }
}

/// A view that fails on demand.
#[derive(Clone, Debug, View, ViewSchema)]
#[view(collection = Troubled, key = String, value = u32, name = "failing")]
pub struct Failing;

impl CollectionMapReduce for Failing {
    fn map<'doc>(&self, document: CollectionDocument<Troubled>) -> ViewMapResult<'doc, Self> {
        let text = document.contents.0;
        if text == "fail" {
            return Err(Error::other("suite", "refused to map"));
        }
        document.header.emit_key_and_value(text, 1)
    }

    fn reduce(&self, mappings: &[ViewMappedValue<'_, Self>], _: bool) -> ReduceResult<Self> {
        if mappings.iter().any(|mapping| mapping.key == "fail reduce") {
            return Err(Error::other("suite", "refused to reduce"));
        }
        Ok(mappings.iter().map(|mapping| mapping.value).sum())
    }
}

/// A view that panics on demand.
#[derive(Clone, Debug, View, ViewSchema)]
#[view(collection = Troubled, key = String, value = u32, name = "panicking")]
pub struct Panicking;

impl CollectionMapReduce for Panicking {
    fn map<'doc>(&self, document: CollectionDocument<Troubled>) -> ViewMapResult<'doc, Self> {
        let text = document.contents.0;
        assert_ne!(text, "panic", "the panic that the suite asked for");
        document.header.emit_key_and_value(text, 1)
    }

    fn reduce(&self, mappings: &[ViewMappedValue<'_, Self>], _: bool) -> ReduceResult<Self> {
        for mapping in mappings {
            assert_ne!(
                mapping.key, "panic reduce",
                "the panic that the suite asked for"
            );
        }
        Ok(mappings.iter().map(|mapping| mapping.value).sum())
    }
}

/// A view that always succeeds.
#[derive(Clone, Debug, View, ViewSchema)]
#[view(collection = Troubled, key = String, name = "healthy")]
pub struct Healthy;

impl CollectionMapReduce for Healthy {
    fn map<'doc>(&self, document: CollectionDocument<Troubled>) -> ViewMapResult<'doc, Self> {
        document.header.emit_key(document.contents.0)
    }
}

/// A document that triggers failures in its eager view: mapping fails for `fail` and panics for `panic`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, Collection)]
#[collection(name = "eagerly-troubled", authority = "suite", views = [FailingEagerly])]
pub struct EagerlyTroubled(pub String);

impl EagerlyTroubled {
    /// Returns the document.
    pub fn new(text: &str) -> Self {
        Self(text.to_owned())
    }
}

/// An eager view that fails or panics on demand.
#[derive(Clone, Debug, View, ViewSchema)]
#[view(collection = EagerlyTroubled, key = String, name = "failing-eagerly")]
#[view_schema(policy = Eager)]
pub struct FailingEagerly;

impl CollectionMapReduce for FailingEagerly {
    fn map<'doc>(
        &self,
        document: CollectionDocument<EagerlyTroubled>,
    ) -> ViewMapResult<'doc, Self> {
        let text = document.contents.0;
        assert_ne!(text, "panic", "the panic that the suite asked for");
        if text == "fail" {
            return Err(Error::other("suite", "refused to map"));
        }
        document.header.emit_key(text)
    }
}
