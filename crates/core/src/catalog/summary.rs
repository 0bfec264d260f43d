//! Serializable summaries of schemas, collections and views, for listings and tools.

use std::collections::BTreeMap;

use bonsaidb_collections::IteratorExt;
use serde::{Deserialize, Serialize};

use crate::catalog::search::SearchDefinition;
use crate::catalog::{Schematic, ViewUpdatePolicy};
use crate::value::key::KeyDescription;
use crate::value::names::{CollectionName, SchemaName, ViewName};

/// A summary of a schema.
#[derive(Debug, Eq, PartialEq, Clone, Serialize, Deserialize)]
pub struct SchemaSummary {
    /// The name of the schema.
    pub name: SchemaName,
    collections: BTreeMap<CollectionName, CollectionSummary>,
}

impl SchemaSummary {
    /// Returns the collection of this name.
    pub fn collection(&self, name: &CollectionName) -> Option<&CollectionSummary> {
        self.collections.get(name)
    }

    /// Iterates over all collections.
    pub fn collections(&self) -> impl Iterator<Item = &CollectionSummary> {
        self.collections.values()
    }
}

impl From<&Schematic> for SchemaSummary {
    fn from(schematic: &Schematic) -> Self {
        let collections = schematic.definitions().map(|collection| {
            let name = &collection.name;
            let summary = CollectionSummary {
                name: name.clone(),
                primary_key: collection.key.clone(),
                views: schematic
                    .views_in_collection(name)
                    .map(|view| (view.view_name(), ViewSummary::from(view)))
                    .collect_map(),
                search: collection.search.clone(),
            };
            (name.clone(), summary)
        });
        Self {
            name: schematic.name.clone(),
            collections: collections.collect_map(),
        }
    }
}

/// A summary of a collection.
#[derive(Debug, Eq, PartialEq, Clone, Serialize, Deserialize)]
pub struct CollectionSummary {
    /// The name of the collection.
    pub name: CollectionName,
    /// The primary key of its documents.
    pub primary_key: KeyDescription,
    views: BTreeMap<ViewName, ViewSummary>,
    /// The definition of its full-text index.
    #[doc(hidden)]
    pub search: Option<SearchDefinition>,
}

impl CollectionSummary {
    /// Returns the view of this name.
    pub fn view(&self, name: &ViewName) -> Option<&ViewSummary> {
        self.views.get(name)
    }

    /// Iterates over all views.
    pub fn views(&self) -> impl Iterator<Item = &ViewSummary> {
        self.views.values()
    }
}

/// A summary of a view.
#[derive(Debug, Eq, PartialEq, Clone, Serialize, Deserialize)]
pub struct ViewSummary {
    /// The name of the view.
    pub name: ViewName,
    /// The key of its mappings.
    pub key: KeyDescription,
    /// The update policy.
    pub policy: ViewUpdatePolicy,
    /// The version of its functions.
    pub version: u64,
}

impl From<&dyn super::Serialized> for ViewSummary {
    fn from(view: &dyn super::Serialized) -> Self {
        Self {
            name: view.view_name(),
            key: view.key_description(),
            policy: view.update_policy(),
            version: view.version(),
        }
    }
}

/// A database of a storage.
#[derive(Debug, Clone, Eq, PartialEq, Serialize, Deserialize)]
pub struct Database {
    /// The name of the database.
    pub name: String,
    /// The schema it was created with.
    pub schema: SchemaName,
}
