//! The reconstruction of a schema from the metadata stored in a database, so that tools without the application's Rust
//! types can open it read-only.

use bonsaidb_collections::IteratorExt;
use bonsaidb_core as core;
use bonsaidb_core::document::BorrowedDocument;
use bonsaidb_core::internal::catalog::DescribedCollection;
use bonsaidb_core::internal::catalog::search::SearchDefinition;
use bonsaidb_core::key::{KeyDescription, KeyLayout};
use bonsaidb_core::schema::reductions::Shape;
use bonsaidb_core::schema::view::{self, ViewUpdatePolicy, map};
use bonsaidb_core::schema::{CollectionName, SchemaName, Schematic, ViewName};
use bonsaidb_store::Snapshot;
use serde::{Deserialize, Serialize};

use super::description::Description;
use super::step_records::StepRecords;
use crate::Result;
use crate::tables::stored_collections;
use crate::views::stored_views;

/// The only format that can be decoded without types.
const POT: &str = "pot";

/// The stored descriptions of a database. They can be sent as JSON.
#[derive(Debug, Serialize, Deserialize)]
pub struct DescribedSchema {
    name: SchemaName,
    collections: Vec<(
        CollectionName,
        Option<Description>,
        Option<SearchDefinition>,
    )>,
    views: Vec<View>,
}

impl DescribedSchema {
    /// Reads the descriptions of all collections and views.
    pub fn read(name: SchemaName, snapshot: &Snapshot) -> Result<Self> {
        let steps = StepRecords::read(snapshot).unwrap_or_default();
        let mut collections = Vec::new();
        for (name, _) in stored_collections(snapshot) {
            // A rename may leave an empty table under the former name.
            if steps.former_names().all(|(former, _)| *former != name) {
                #[cfg(feature = "search")]
                let search = crate::search::stored_definition(snapshot, &name);
                #[cfg(not(feature = "search"))]
                let search = None;
                let description = Description::of_collection(snapshot, &name)?;
                collections.push((name, description, search));
            }
        }
        let views = stored_views(snapshot)?.into_iter().map(|stored| View {
            name: stored.name,
            description: stored.description,
            version: stored.state.version,
            policy: stored.state.policy,
        });
        Ok(Self {
            name,
            collections,
            views: views.collect_vec(),
        })
    }

    /// Builds a schema from them.
    pub fn into_schematic(self) -> Result<Schematic> {
        let collections = (self.collections.iter())
            .map(|(name, description, _)| describe(name.clone(), description.as_ref()));
        let views = self.views.into_iter().map(|view| Box::new(view) as _);
        let mut schematic =
            Schematic::described(self.name, collections.collect_vec(), views.collect_vec());
        for (name, _, search) in self.collections {
            schematic.collection_mut(&name)?.search = search;
        }
        Ok(schematic)
    }
}

/// Reads the description of a collection.
pub fn collection(name: CollectionName, snapshot: &Snapshot) -> Result<DescribedCollection> {
    let description = Description::of_collection(snapshot, &name)?;
    Ok(describe(name, description.as_ref()))
}

fn describe(name: CollectionName, description: Option<&Description>) -> DescribedCollection {
    DescribedCollection {
        layout: layout(description, &name),
        format: format(description),
        is_encrypted: description.is_some_and(|of| of.is_encrypted),
        version: description.and_then(|of| of.document_version).unwrap_or(1),
        name,
    }
}

fn layout(description: Option<&Description>, name: &impl ToString) -> KeyLayout {
    let unknown = || KeyLayout::Other(format!("the key of `{}`", name.to_string()));
    description.map_or_else(unknown, |description| description.key.clone())
}

fn format(description: Option<&Description>) -> Option<&'static str> {
    let format = description.and_then(|description| description.format.as_deref());
    format.filter(|format| *format == POT).map(|_| POT)
}

/// A view without its functions.
#[derive(Debug, Serialize, Deserialize)]
struct View {
    name: ViewName,
    description: Option<Description>,
    version: u64,
    policy: ViewUpdatePolicy,
}

impl View {
    fn missing_functions(&self) -> view::Error {
        let text = format!(
            "the functions of `{}` are in the program that has the view",
            self.name
        );
        view::Error::Core(core::Error::unsupported(text))
    }
}

impl view::Serialized for View {
    fn collection(&self) -> CollectionName {
        self.name.collection.clone()
    }

    fn key_description(&self) -> KeyDescription {
        KeyDescription::Other(self.key_layout().to_string().into())
    }

    fn key_layout(&self) -> KeyLayout {
        layout(self.description.as_ref(), &self.name)
    }

    fn value_format(&self) -> Option<&'static str> {
        format(self.description.as_ref())
    }

    fn value_shape(&self) -> Shape {
        let shape = self.description.as_ref().and_then(|of| of.shape.clone());
        shape.unwrap_or_default()
    }

    fn update_policy(&self) -> ViewUpdatePolicy {
        self.policy
    }

    fn version(&self) -> u64 {
        self.version
    }

    fn view_name(&self) -> ViewName {
        self.name.clone()
    }

    fn map(&self, _: &BorrowedDocument<'_>) -> Result<Vec<map::Serialized>, view::Error> {
        Err(self.missing_functions())
    }

    fn reduce(&self, _: &[(&[u8], &[u8])], _: bool) -> Result<Vec<u8>, view::Error> {
        Err(self.missing_functions())
    }
}
