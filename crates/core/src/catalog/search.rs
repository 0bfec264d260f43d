//! `SearchDefinition`: the declaration of a collection's full-text index.

use serde::{Deserialize, Serialize};

use crate::expr::syntax::path::Path;
use crate::value::names::{CollectionName, Name, ViewName};

pub(super) const INDEX_NAME: &str = "_search";

/// The fields and options of a collection's full-text index, as `#[search(..)]` declares them.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct SearchDefinition {
    /// The searched fields: from 1 to 16.
    pub fields: Vec<SearchField>,
    /// The language of the stemmer, or `None` for no stemming.
    pub language: Option<String>,
    /// The field whose values partition the index.
    pub within: Option<Path>,
    /// A hash of the declarations of these fields, and of the versions of the index and of the documents.
    pub fingerprint: u64,
}

/// A field of a [`SearchDefinition`].
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct SearchField {
    /// The name in a search for `name:word`, and in a snippet.
    pub name: String,
    /// The path to its text, or to its list of texts.
    pub path: Path,
    /// The weight of a match, from 1 to 100,000: `^ 3` is 300.
    pub weight_percent: u32,
}

impl SearchDefinition {
    /// Returns the name of a collection's full-text index, which no view can have.
    pub fn index_name(collection: &CollectionName) -> ViewName {
        ViewName {
            collection: collection.clone(),
            name: Name::new(INDEX_NAME),
        }
    }
}
