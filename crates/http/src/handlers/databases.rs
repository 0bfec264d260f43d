//! Routes that list, create, describe and delete databases.

use std::collections::HashMap;

use bonsaidb_core::Error;
use bonsaidb_core::connection::{
    AsyncConnection, AsyncLowLevelConnection, AsyncStorageConnection, HasSchema, Range,
};
use bonsaidb_core::schema::{SchemaName, ViewName, view};
use bonsaidb_local::{self as local, Storage};
use serde::Deserialize;
use serde_json::{Value, json};

use super::{Problem, Query, RequestContext, Response, Result};
use crate::lookup::{Collection, short};

/// Lists the databases.
pub async fn list(context: RequestContext<'_>, _: &mut Query) -> Result<Response> {
    let databases = context.storage.list_databases().await?;
    let databases = databases
        .iter()
        .filter(|database| !context.access.hidden.contains(&&*database.name))
        .map(|database| json!({ "name": database.name, "schema": database.schema.to_string() }));
    Ok(Response::json(200, &databases.collect::<Vec<_>>())?)
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct NewDatabase {
    name: String,
    schema: String,
    shards: Option<u16>,
}

/// Creates a database.
pub async fn create(context: RequestContext<'_>, _: &mut Query) -> Result<Response> {
    let new = serde_json::from_slice::<NewDatabase>(&context.request.body);
    let new = new.map_err(Error::invalid_json)?;
    let schema = new.schema.parse::<SchemaName>().map_err(Error::from)?;
    let created = context.storage.create_sharded_database_with_schema(
        &new.name,
        schema,
        new.shards.unwrap_or(1),
        false,
    );
    created.await?;
    Ok(Response::done())
}

/// Deletes a database.
pub async fn delete(context: RequestContext<'_>, query: &mut Query) -> Result<Response> {
    if query.take("confirm").as_deref() != Some(context.name(0)) {
        return Err(Problem::invalid(format!(
            "to delete this database, repeat its name: `?confirm={}`",
            context.name(0)
        )));
    }
    context.storage.delete_database(context.name(0)).await?;
    Ok(Response::done())
}

/// The file and index statistics of a database.
struct FileStatistics {
    bytes: u64,
    /// The number of documents that each view has not indexed yet.
    behind: HashMap<ViewName, u64>,
    index_bytes: HashMap<ViewName, u64>,
}

impl FileStatistics {
    fn read(storage: &Storage, database: &str, views: Vec<ViewName>) -> Result<Self, local::Error> {
        let inspection = bonsaidb_maintenance::inspect::Inspection::new(storage, database)?;
        // A damaged index has no size, and the rest is still described.
        let index_bytes = views
            .iter()
            .filter_map(|view| Some((view.clone(), inspection.index_bytes(view).ok()?)))
            .collect();
        let behind = views.into_iter().filter_map(|view| {
            let behind = inspection.documents_behind(&view).transpose()?;
            Some(behind.map(|behind| (view, behind)))
        });
        Ok(Self {
            bytes: inspection.file_bytes()?,
            behind: behind.collect::<Result<_, _>>()?,
            index_bytes,
        })
    }
}

/// Describes the collections and views of a database. With `brief`, documents are not counted, which takes a while if there are many.
pub async fn describe(context: RequestContext<'_>, query: &mut Query) -> Result<Response> {
    let database = context.database().await?;
    let is_brief = query.take_flag("brief")?;
    let schematic = database.schematic();
    let mut names = schematic.collections().collect::<Vec<_>>();
    names.sort();
    let mut collections = Vec::new();
    let views = names
        .iter()
        .flat_map(|name| schematic.views_in_collection(name));
    let views = views.map(view::Serialized::view_name).collect::<Vec<_>>();
    let (storage, database_name) = (context.storage.to_blocking(), context.name(0).to_owned());
    let read = move || FileStatistics::read(&storage, &database_name, views);
    let stored = match local::run_blocking(read).await {
        Err(local::Error::Core(Error::PermissionDenied(_)) | local::Error::Elsewhere(_)) => None,
        stored => Some(stored?),
    };
    for name in names {
        let collection = Collection::of(schematic, name);
        let mut documents = Value::Null;
        if !is_brief {
            match database.count_from_collection(Range::default(), name).await {
                // The session may still count other collections.
                Err(Error::PermissionDenied(_)) => {}
                count => documents = count?.into(),
            }
        }
        let views = schematic.views_in_collection(name).map(|view| {
            let behind = stored.as_ref().map(|stored| {
                let behind = stored.behind.get(&view.view_name()).copied();
                behind.map_or_else(|| documents.clone(), Value::from)
            });
            json!({
                "name": view.view_name().name.to_string(),
                "behind": behind,
                "bytes": stored.as_ref().and_then(|stored| stored.index_bytes.get(&view.view_name())),
                "key": view.key_layout().to_string(),
                "policy": format!("{:?}", view.update_policy()).to_lowercase(),
                "version": view.version(),
            })
        });
        collections.push(json!({
            "name": short(name),
            "id": collection.layout.to_string(),
            "documents": documents,
            "version": schematic.collection_version(name),
            "views": views.collect::<Vec<_>>(),
        }));
    }
    let mut description = json!({
        "name": context.name(0),
        "schema": schematic.name.to_string(),
        "bytes": stored.as_ref().map(|stored| stored.bytes),
        "collections": collections,
    });
    if let shards @ 2.. = database.count_shards().await? {
        description["shards"] = shards.into();
    }
    Ok(Response::json(200, &description)?)
}
