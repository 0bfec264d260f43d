//! The `schema` command, which lists the registered schemas with their collections and views.

use std::fmt::Display;
use std::str::FromStr;

use bonsaidb_core as core;
use bonsaidb_core::connection::{AsyncStorageConnection, StorageConnection};
use bonsaidb_core::internal::catalog::search::SearchDefinition;
use bonsaidb_core::internal::expr::syntax::DisplayPath;
use bonsaidb_core::schema::{
    CollectionName, InvalidNameError, SchemaName, SchemaSummary, ViewName,
};
use bonsaidb_macros::twin;
use clap::Parser;

use crate::Result;

/// Shows the schemas of a storage, the collections of a schema, the views of a collection, or a view.
#[derive(Parser, Debug)]
pub struct Command {
    /// The schema to show
    pub name: Option<SchemaName>,
    /// One of its collections or views
    pub item: Option<CollectionOrView>,
}

/// The name of a collection or a view.
#[derive(Clone, Debug)]
pub enum CollectionOrView {
    /// A view name.
    View(ViewName),
    /// A collection name.
    Collection(CollectionName),
}

impl FromStr for CollectionOrView {
    type Err = InvalidNameError;

    fn from_str(name: &str) -> Result<Self, Self::Err> {
        // Elsewhere in a name, `_` begins an escape.
        if let Some(collection) = name.strip_suffix("._search") {
            return Ok(Self::View(SearchDefinition::index_name(
                &collection.parse()?,
            )));
        }
        match name.parse() {
            Ok(view) => Ok(Self::View(view)),
            Err(_) => name.parse().map(Self::Collection),
        }
    }
}

#[twin(methods)]
impl Command {
    /// Runs the command, which prints sorted names, one per line, or the definition of an index.
    ///
    /// # Errors
    ///
    /// [`core::Error::SchemaNotRegistered`], [`core::Error::CollectionNotFound`] or [`core::Error::ViewNotFound`].
    pub async fn execute_async<SC: AsyncStorageConnection>(self, storage: &SC) -> Result<()> {
        let schemas = storage.list_available_schemas().await?;
        for line in self.lines(&schemas)? {
            println!("{line}");
        }
        Ok(())
    }
}

impl Command {
    fn lines(&self, schemas: &[SchemaSummary]) -> core::Result<Vec<String>> {
        let Some(name) = &self.name else {
            return Ok(sorted(schemas.iter().map(|schema| &schema.name)));
        };
        let schema = schemas.iter().find(|schema| schema.name == *name);
        let schema = schema.ok_or_else(|| core::Error::SchemaNotRegistered(name.clone()))?;
        let collection = |name| {
            let collection = schema.collection(name);
            collection.ok_or(core::Error::CollectionNotFound)
        };
        match &self.item {
            None => Ok(sorted(schema.collections().map(|found| &found.name))),
            Some(CollectionOrView::Collection(name)) => {
                let found = collection(name)?;
                let search = found
                    .search
                    .as_ref()
                    .map(|_| SearchDefinition::index_name(name));
                Ok(sorted(found.views().map(|view| &view.name).chain(&search)))
            }
            Some(CollectionOrView::View(name))
                if *name == SearchDefinition::index_name(&name.collection) =>
            {
                let search = collection(&name.collection)?.search.as_ref();
                search.map(search_lines).ok_or(core::Error::ViewNotFound)
            }
            Some(CollectionOrView::View(name)) => {
                let view = collection(&name.collection)
                    .ok()
                    .and_then(|found| found.view(name));
                let view = view.ok_or(core::Error::ViewNotFound)?;
                Ok(vec![
                    format!("Version: {}", view.version),
                    format!("Policy: {:?}", view.policy),
                ])
            }
        }
    }
}

fn search_lines(search: &SearchDefinition) -> Vec<String> {
    let fields = search.fields.iter().map(|field| {
        let weight = f64::from(field.weight_percent) / 100.0;
        format!("Field: {} ^ {weight}", field.name)
    });
    let language = search
        .language
        .iter()
        .map(|name| format!("Language: {name}"));
    let within = search
        .within
        .iter()
        .map(|path| format!("Within: {}", DisplayPath(path)));
    fields.chain(language).chain(within).collect()
}

fn sorted(names: impl Iterator<Item = impl Display>) -> Vec<String> {
    let mut lines = names.map(|name| name.to_string()).collect::<Vec<_>>();
    lines.sort_unstable();
    lines
}
