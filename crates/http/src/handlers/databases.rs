//! Routes that list, create, describe and delete databases.

use std::collections::HashMap;

use bonsaidb_core::Error;
use bonsaidb_core::admin::ADMIN_DATABASE_NAME;
use bonsaidb_core::connection::{
    AsyncConnection, AsyncLowLevelConnection, AsyncStorageConnection, HasSchema, Range,
};
use bonsaidb_core::internal::catalog::search::SearchDefinition;
use bonsaidb_core::internal::expr::syntax::{DisplayPath, Segment};
use bonsaidb_core::schema::{CollectionName, SchemaName, Schematic, ViewName, view};
use bonsaidb_local::{self as local, Storage};
use serde::Deserialize;
use serde_json::{Value, json};

use super::{Problem, Query, RequestContext, Response, Result};
use crate::lookup::{Collection, short_name};
use crate::restriction::is_restricted;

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
    if context.param(0) == ADMIN_DATABASE_NAME {
        return Err(Problem::invalid(
            "`_admin` has the users and the list of databases, and cannot be deleted",
        ));
    }
    if query.take("confirm").as_deref() != Some(context.param(0)) {
        return Err(Problem::invalid(format!(
            "to delete this database, repeat its name: `?confirm={}`",
            context.param(0)
        )));
    }
    context.storage.delete_database(context.param(0)).await?;
    Ok(Response::no_content())
}

/// Adds the scope of a collection, and its part in storing files.
fn describe_access(schematic: &Schematic, name: &CollectionName, described: &mut Value) {
    if let Some(scope) = schematic.rules(name).and_then(|rules| rules.scope.as_ref()) {
        described["scope"] = DisplayPath(scope.column.path()).to_string().into();
    }
    let mut attachments = schematic.attachments().iter();
    if attachments.any(|one| one.documents == *name) {
        described["attachments"] = true.into();
    }
    if name.authority == "bonsaidb".into() || schematic.holds_attachments(name) {
        described["internal"] = true.into();
    }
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

/// Returns the reference fields of a collection, by their names in JSON, and their targets.
fn foreign_keys(schematic: &Schematic, collection: &CollectionName) -> Vec<Value> {
    let keys = schematic.foreign_keys().iter();
    keys.filter(|key| key.index.collection == *collection)
        .filter_map(|key| {
            let index = schematic.view_by_name(&key.index).ok()?;
            let [Segment::Name(field)] = &*index.index_definition()?.columns.first()?.path else {
                return None;
            };
            Some(json!({ "field": field, "collection": short_name(&key.target) }))
        })
        .collect()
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
    let searches = names
        .iter()
        .filter(|name| schematic.search_definition(name).is_some())
        .map(|name| SearchDefinition::index_name(name));
    let views = views
        .map(view::Serialized::view_name)
        .chain(searches)
        .collect::<Vec<_>>();
    let (storage, database_name) = (context.storage.to_blocking(), context.param(0).to_owned());
    // The statistics cover all scopes.
    let may_inspect = !is_restricted(database.as_blocking());
    let read = move || {
        may_inspect
            .then(|| FileStatistics::read(&storage, &database_name, views))
            .transpose()
    };
    let statistics = match local::internal::run_blocking(read).await {
        // The guest of a shared folder has no files either.
        Err(
            local::Error::Core(Error::PermissionDenied(_) | Error::Unsupported(_))
            | local::Error::Elsewhere(_),
        ) => None,
        statistics => statistics?,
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
        let lag = |index: &ViewName| {
            let lag = statistics.as_ref()?.lag.get(index).copied();
            Some(lag.map_or_else(|| documents.clone(), Value::from))
        };
        let bytes = |index: &ViewName| statistics.as_ref()?.index_bytes.get(index);
        let views = schematic.views_in_collection(name).map(|view| {
            json!({
                "name": view.view_name().name.to_string(),
                "behind": lag(&view.view_name()),
                "bytes": bytes(&view.view_name()),
                "key": view.key_layout().to_string(),
                "policy": format!("{:?}", view.update_policy()).to_lowercase(),
                "version": view.version(),
            })
        });
        let mut described = json!({
            "name": short_name(name),
            "id": collection.layout.to_string(),
            "documents": documents,
            "version": schematic.collection(name)?.version,
            "references": bonsaidb_transfer::internal::referenced_collections(schematic, name),
            "foreign_keys": foreign_keys(schematic, name),
            "views": views.collect::<Vec<_>>(),
        });
        if let Some(search) = schematic.search_definition(name) {
            let index = SearchDefinition::index_name(name);
            let fields = search.fields.iter().map(|field| {
                json!({ "name": field.name, "weight": f64::from(field.weight_percent) / 100.0 })
            });
            described["search"] = json!({
                "fields": fields.collect::<Vec<_>>(),
                "language": search.language,
                "within": search.within.as_ref().map(|path| DisplayPath(path).to_string()),
                "behind": lag(&index),
                "bytes": bytes(&index),
            });
        }
        #[cfg(feature = "schemars")]
        if let Some(schema) = crate::json_schemas::of_collection(&database, name) {
            described["schema"] = schema;
        }
        describe_access(schematic, name, &mut described);
        collections.push(described);
    }
    let mut description = json!({
        "name": context.param(0),
        "schema": schematic.name.to_string(),
        "bytes": statistics.as_ref().map(|statistics| statistics.bytes),
        "collections": collections,
    });
    #[cfg(feature = "files")]
    if bonsaidb_files::internal::serving::has_files(schematic) {
        description["files"] = true.into();
    }
    if let shards @ 2.. = database.count_shards().await? {
        description["shards"] = shards.into();
    }
    Ok(Response::json(200, &description)?)
}
