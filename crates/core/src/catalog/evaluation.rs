//! The construction of [evaluators](Evaluator) from the definitions of collections.

use std::sync::Arc;

use crate::catalog::{Collection, JsonDocuments, versions};
use crate::evaluate::{Evaluator, Source};
use crate::key::{KeyEncoding, KeyLayout};
use crate::reflect::Reflection;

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
        #[cfg(feature = "json")]
        patch: json.map(|json| {
            Box::new(move |contents: &[u8], patch: &[u8]| json.patch(contents, patch)) as _
        }),
        #[cfg(not(feature = "json"))]
        patch: None,
    })
}
