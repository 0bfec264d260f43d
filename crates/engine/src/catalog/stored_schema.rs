//! `StoredSchema`: all that a database has recorded about the programs that opened it, as one value. It can be sent as JSON, but not
//! in a positional format.

use bonsaidb_core::internal::catalog::search::SearchDefinition;
use bonsaidb_core::key::KeyLayout;
use bonsaidb_core::schema::view::ViewUpdatePolicy;
use bonsaidb_core::schema::{CollectionName, Schematic, ViewName};
use bonsaidb_store::Snapshot;
use serde::{Deserialize, Serialize};

use super::description::Description;
use super::step_records::StepRecords;
use crate::Result;
use crate::documents::{Filled, RecordedTypes, TypeRows};
use crate::tables::{META_TABLE, has_rows, replicated_table, stored_collections, table_name};
use crate::views::stored_views;

/// The input of the [comparison](super::comparison::compare) with a schema.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct StoredSchema {
    /// The collections, also those that the last program lacked.
    pub collections: Vec<StoredCollection>,
    /// The views and indexes.
    pub indexes: Vec<(ViewName, IndexIdentity)>,
    /// The steps that have run.
    pub steps: StepRecords,
}

/// A collection of a [`StoredSchema`].
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct StoredCollection {
    /// The name.
    pub name: CollectionName,
    /// The type of its ids, unless a salvage has lost it.
    pub key: Option<KeyLayout>,
    /// The greatest version that it ever had.
    pub newest_version: u16,
    /// Whether it is not empty.
    pub has_documents: bool,
    /// Its types.
    pub types: RecordedTypes,
    /// The computed defaults that are stored.
    pub filled: Option<Filled>,
}

/// What an index was built for. It is rebuilt if that changes.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub enum IndexIdentity {
    /// A view, with its version, and whether it [derives](crate::documents::replaced::derives_keys) the former keys of a document.
    View(u64, ViewUpdatePolicy, bool, Option<Description>),
    /// A full-text index.
    Search(SearchDefinition),
}

impl StoredSchema {
    /// Reads it from a database. Of the documents, it reads only the first id of each collection.
    pub fn read(snapshot: &Snapshot) -> Result<Self> {
        let mut stored = Self::read_collections(snapshot, None)?;
        stored.read_indexes(snapshot)?;
        stored.find_empty(snapshot);
        stored.steps = StepRecords::read(snapshot)?;
        Ok(stored)
    }

    /// Reads the collections, as if all had documents. A `schematic` spares the parsing of its own types.
    pub(super) fn read_collections(
        snapshot: &Snapshot,
        schematic: Option<&Schematic>,
    ) -> Result<Self> {
        let (meta, mut stored) = (replicated_table(snapshot, META_TABLE), Self::default());
        for (name, _) in stored_collections(snapshot) {
            let description = Description::of_collection(snapshot, &name)?;
            let rows = TypeRows::new(meta, &name);
            let mut types = match schematic.and_then(|all| all.collection(&name).ok()) {
                Some(definition) => rows.read_for(snapshot, definition.document_type())?,
                None => rows.read(snapshot)?,
            };
            types.hold_some();
            stored.collections.push(StoredCollection {
                newest_version: description.as_ref().map_or(1, Description::newest_version),
                key: description.map(|description| description.key),
                has_documents: true,
                filled: Filled::read(snapshot, meta, &name),
                types,
                name,
            });
        }
        Ok(stored)
    }

    pub(super) fn read_indexes(&mut self, snapshot: &Snapshot) -> Result<()> {
        for view in stored_views(snapshot)? {
            let (version, policy) = (view.state.version, view.state.policy);
            let derives_keys = view.state.derives_keys;
            let identity = IndexIdentity::View(version, policy, derives_keys, view.description);
            self.indexes.push((view.name, identity));
        }
        #[cfg(feature = "search")]
        for StoredCollection { name, .. } in &self.collections {
            if let Some(definition) = crate::search::stored_definition(snapshot, name) {
                let name = SearchDefinition::index_name(name);
                self.indexes.push((name, IndexIdentity::Search(definition)));
            }
        }
        Ok(())
    }

    pub(super) fn find_empty(&mut self, snapshot: &Snapshot) {
        for collection in &mut self.collections {
            let documents = replicated_table(snapshot, &table_name(&collection.name));
            collection.has_documents = has_rows(snapshot, documents).unwrap_or(true);
        }
    }

    /// Returns a collection, if it has documents.
    pub fn with_documents(&self, name: &CollectionName) -> Option<&StoredCollection> {
        let mut collections = self.collections.iter();
        collections.find(|one| one.name == *name && one.has_documents)
    }
}
