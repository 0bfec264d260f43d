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
use crate::lookup::{Collection, short_name};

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
    #[serde(default, deserialize_with = "crate::message::non_null")]
    shards: Option<u16>,
}

/// Creates a database.
pub async fn create(context: RequestContext<'_>, _: &mut Query) -> Result<Response> {
    let new = serde_json::from_slice::<NewDatabase>(&context.request.body);
    let new = new.map_err(Error::invalid_json)?;
    let invalid = |_| Problem::invalid("a schema is named like `private.notes`");
    let schema = new.schema.parse::<SchemaName>().map_err(invalid)?;
    let created = context.storage.create_sharded_database_with_schema(
        &new.name,
        schema,
        new.shards.unwrap_or(1),
        false,
    );
    created.await?;
    Ok(Response::no_content())
}

/// Deletes a database.
pub async fn delete(context: RequestContext<'_>, query: &mut Query) -> Result<Response> {
    if query.take("confirm").as_deref() != Some(context.param(0)) {
        return Err(Problem::invalid(format!(
            "to delete this database, repeat its name: `?confirm={}`",
            context.param(0)
        )));
    }
    context.storage.delete_database(context.param(0)).await?;
    Ok(Response::no_content())
}

/// The file and index statistics of a database.
struct FileStatistics {
    bytes: u64,
    /// The number of documents that each view has not indexed yet.
    lag: HashMap<ViewName, u64>,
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
        let lag = views.into_iter().filter_map(|view| {
            let lag = inspection.documents_behind(&view).transpose()?;
            Some(lag.map(|lag| (view, lag)))
        });
        Ok(Self {
            bytes: inspection.file_bytes()?,
            lag: lag.collect::<Result<_, _>>()?,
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
    let (storage, database_name) = (context.storage.to_blocking(), context.param(0).to_owned());
    let read = move || FileStatistics::read(&storage, &database_name, views);
    let statistics = match local::run_blocking(read).await {
        Err(local::Error::Core(Error::PermissionDenied(_)) | local::Error::Elsewhere(_)) => None,
        statistics => Some(statistics?),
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
            let lag = statistics.as_ref().map(|statistics| {
                let lag = statistics.lag.get(&view.view_name()).copied();
                lag.map_or_else(|| documents.clone(), Value::from)
            });
            json!({
                "name": view.view_name().name.to_string(),
                "behind": lag,
                "bytes": statistics.as_ref().and_then(|statistics| statistics.index_bytes.get(&view.view_name())),
                "key": view.key_layout().to_string(),
                "policy": format!("{:?}", view.update_policy()).to_lowercase(),
                "version": view.version(),
            })
        });
        collections.push(json!({
            "name": short_name(name),
            "id": collection.layout.to_string(),
            "documents": documents,
            "version": schematic.collection_version(name),
            "references": bonsaidb_transfer::referenced_collections(schematic, name),
            "views": views.collect::<Vec<_>>(),
        }));
    }
    let mut description = json!({
        "name": context.param(0),
        "schema": schematic.name.to_string(),
        "bytes": statistics.as_ref().map(|statistics| statistics.bytes),
        "collections": collections,
    });
    if let shards @ 2.. = database.count_shards().await? {
        description["shards"] = shards.into();
    }
    Ok(Response::json(200, &description)?)
}
