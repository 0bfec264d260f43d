//! The reconstruction of a schema from the metadata stored in a database, so that tools without the application's Rust
//! types can open it read-only.

use bonsaidb_core as core;
use bonsaidb_core::document::BorrowedDocument;
use bonsaidb_core::internal::catalog::DescribedCollection;
use bonsaidb_core::key::{KeyDescription, KeyLayout};
use bonsaidb_core::schema::reductions::Shape;
use bonsaidb_core::schema::view::{self, ViewUpdatePolicy, map};
use bonsaidb_core::schema::{CollectionName, SchemaName, Schematic, ViewName};
use bonsaidb_store::Snapshot;

use super::description::Description;
use super::step_records::StepRecords;
use crate::Result;
use crate::tables::stored_collections;
use crate::views::stored_views;

/// The only format that can be decoded without types.
const POT: &str = "pot";

/// Builds a schema from the stored descriptions of collections and views.
pub fn schematic(name: SchemaName, snapshot: &Snapshot) -> Result<Schematic> {
    let steps = StepRecords::read(snapshot).unwrap_or_default();
    let stored = || {
        let names = stored_collections(snapshot).map(|(name, _)| name);
        // A rename may leave an empty table under the former name.
        names.filter(|name| steps.former_names().all(|(former, _)| former != name))
    };
    let collections = stored().map(|name| collection(name, snapshot));
    let collections = collections.collect::<Result<Vec<_>>>()?;
    let views = stored_views(snapshot)?.into_iter().map(|stored| {
        let description = stored.description.as_ref();
        Box::new(View {
            layout: layout(description, &stored.name),
            format: format(description),
            shape: description
                .and_then(|of| of.shape.clone())
                .unwrap_or_default(),
            version: stored.state.version,
            policy: stored.state.policy,
            name: stored.name,
        }) as Box<dyn view::Serialized>
    });
    #[cfg_attr(not(feature = "search"), allow(unused_mut))]
    let mut schematic = Schematic::described(name, collections, views.collect());
    #[cfg(feature = "search")]
    for collection in stored() {
        let definition = crate::search::stored_definition(snapshot, &collection);
        schematic.collection_mut(&collection)?.search = definition;
    }
    Ok(schematic)
}

/// Reads the description of a collection.
pub fn collection(name: CollectionName, snapshot: &Snapshot) -> Result<DescribedCollection> {
    let description = Description::of_collection(snapshot, &name)?;
    Ok(DescribedCollection {
        layout: layout(description.as_ref(), &name),
        format: format(description.as_ref()),
        is_encrypted: description.as_ref().is_some_and(|of| of.is_encrypted),
        version: description.and_then(|of| of.document_version).unwrap_or(1),
        name,
    })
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
struct View {
    name: ViewName,
    layout: KeyLayout,
    format: Option<&'static str>,
    shape: Shape,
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
        KeyDescription::Other(self.layout.to_string().into())
    }

    fn key_layout(&self) -> KeyLayout {
        self.layout.clone()
    }

    fn value_format(&self) -> Option<&'static str> {
        self.format
    }

    fn value_shape(&self) -> Shape {
        self.shape.clone()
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
