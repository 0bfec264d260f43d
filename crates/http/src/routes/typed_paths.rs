//! The program's part of the `OpenAPI` description: copies of the generic operations for each collection and custom API
//! with a JSON Schema, as far as the caller may use them.

use bonsaidb_core::Error;
use bonsaidb_core::api::ApiName;
use bonsaidb_core::connection::{AsyncStorageConnection, HasSchema, HasSession, Session};
use bonsaidb_core::internal::catalog::Describe;
use bonsaidb_core::key::KeyKind::{self, I8, I16, I32, I64, U8, U16, U32, U64};
use bonsaidb_core::key::KeyLayout;
use bonsaidb_core::schema::{CollectionName, Qualified};
use bonsaidb_local::{AsyncDatabase, DatabaseNonBlocking};
use serde_json::{Value, json};

use super::needs::DESCRIBE;
use super::spec::{IMPORT, PROBLEM};
use super::{ROUTES, shape};
use crate::json_schemas::Components;
use crate::lookup::short_name;
use crate::message::{Method, Request};
use crate::problem::Result;
use crate::request_context::{Apis, RequestContext};

/// The operations on documents, each with the last word of its id.
const OPERATIONS: [(&str, &str); 8] = [
    ("GET /db/{database}/docs/{collection}", "list"),
    ("POST /db/{database}/docs/{collection}", "create"),
    ("PATCH /db/{database}/docs/{collection}", "patch-many"),
    ("DELETE /db/{database}/docs/{collection}", "delete-many"),
    ("GET /db/{database}/docs/{collection}/{id}", "get"),
    ("PUT /db/{database}/docs/{collection}/{id}", "put"),
    ("PATCH /db/{database}/docs/{collection}/{id}", "patch"),
    ("DELETE /db/{database}/docs/{collection}/{id}", "delete"),
];

/// The parameters with which a list returns no page. Only the generic operation has them.
const OTHER_RESULTS: [&str; 5] = ["count", "group", "having", "reduce", "explain"];

/// Adds the custom APIs, and the collections of a database: the named one, or else the caller's first.
pub async fn add(
    description: &mut Value,
    context: &RequestContext<'_>,
    database: Option<String>,
) -> Result<()> {
    let database = match database {
        Some(name) => Some(open(context, &name).await?),
        None => first_database(context).await,
    };
    let (paths, mut components) = (&mut description["paths"], Components::new());
    if let Some(database) = &database {
        for collection in database.schematic().collections() {
            add_collection(paths, &mut components, database, collection);
        }
    }
    // Anyone may sign up, so the type of a profile is public.
    if let Some(end_users) = context.access.end_users
        && let Ok(Some((database, profiles))) = end_users.profiles().await
        && let Ok(definition) = database.schematic().collection(&profiles.name)
        && let Some(describe) = definition.json_schema
    {
        let form = body(&mut paths["/sign-up"]["post"]["requestBody"]);
        form["properties"]["profile"] = components.input(describe);
    }
    // Handlers do their own authorization, so only clients without any access are known to have no use for them.
    let has_no_access = |session: &Session| {
        session.identity().is_none() && DESCRIBE.check(session, None, None).is_err()
    };
    if let Some(server) = context.access.apis.map(Apis::server)
        && !context.storage.session().is_some_and(has_no_access)
    {
        for (name, schemas) in server.api_schemas() {
            add_api(paths, &mut components, name, *schemas);
        }
    }
    components.finish(description);
    Ok(())
}

async fn open(context: &RequestContext<'_>, name: &str) -> Result<AsyncDatabase> {
    check(context, Some(name))?;
    Ok(context.storage.database_by_name(name).await?)
}

/// Fails unless the caller may use this database, or any.
fn check(context: &RequestContext<'_>, database: Option<&str>) -> Result<(), Error> {
    if let Some(session) = context.storage.session() {
        DESCRIBE.check(session, database, None)?;
    }
    match database {
        Some(name) if context.access.hidden.contains(&name) => {
            Err(Error::DatabaseNotFound(name.to_owned()))
        }
        _ => Ok(()),
    }
}

/// Opens at most one database. The caller may not be allowed to list them, so the description never has its name.
async fn first_database(context: &RequestContext<'_>) -> Option<AsyncDatabase> {
    check(context, None).ok()?;
    let server = context.access.apis.map(Apis::server);
    let storage = server.map_or(context.storage, |server| &server.state.storage);
    let databases = storage.list_databases().await.ok()?;
    let names = databases.iter().map(|database| &*database.name);
    let first = names
        .filter(|name| !name.starts_with('_') && check(context, Some(name)).is_ok())
        .min()?;
    open(context, first).await.ok()
}

fn add_collection(
    paths: &mut Value,
    components: &mut Components,
    database: &AsyncDatabase,
    collection: &CollectionName,
) {
    let (schematic, name) = (database.schematic(), short_name(collection));
    let definition = schematic.collection(collection).ok();
    let Some(describe) = definition.and_then(|known| known.json_schema) else {
        return;
    };
    let id = id_schema(definition.map(|known| &known.layout));
    for (operation, verb) in OPERATIONS {
        let route = ROUTES
            .iter()
            .find(|route| route.operation == operation)
            .expect("a test finds them all");
        if database.session().is_some_and(|session| {
            route
                .needs
                .check(session, Some(database.name()), Some(&name))
                .is_err()
        }) {
            continue;
        }
        let operation = copy(paths, operation, ("collection", &name), verb);
        match route.method {
            Method::Post | Method::Put => {
                *body(&mut operation["requestBody"]) = components.input(describe);
            }
            Method::Patch => *body(&mut operation["requestBody"]) = components.patch(describe),
            _ => {}
        }
        match verb {
            "list" => {
                remove_parameters(operation, |name| OTHER_RESULTS.contains(&name));
                let page = body(&mut operation["responses"]["200"]);
                *page = page["anyOf"][0].take();
                let item = &mut page["properties"]["items"]["items"]["properties"];
                item["id"] = id.clone();
                item["doc"] = components.output(describe);
            }
            "create" => {
                remove_parameters(operation, |name| {
                    IMPORT.iter().any(|parameter| parameter.name == name)
                });
                body(&mut operation["responses"]["201"])["properties"]["id"] = id.clone();
            }
            "get" => *body(&mut operation["responses"]["200"]) = components.output(describe),
            "put" | "patch" => {
                body(&mut operation["responses"]["200"])["properties"]["id"] = id.clone();
            }
            _ => {}
        }
    }
}

fn add_api(
    paths: &mut Value,
    components: &mut Components,
    name: &ApiName,
    [request, response, error]: [Option<Describe>; 3],
) {
    let Some(request) = request else {
        return;
    };
    let is_private = *name == ApiName::private(name.name.clone());
    let name = if is_private {
        name.name.to_string()
    } else {
        name.to_string()
    };
    let operation = copy(paths, "POST /call/{api}", ("api", &name), "call");
    *body(&mut operation["requestBody"]) = components.input(request);
    *body(&mut operation["responses"]["200"]) =
        response.map_or(json!({}), |response| components.output(response));
    if let Some(error) = error {
        let mut problem = shape::parse(PROBLEM)
            .map(|shape| shape::schema(&shape, false))
            .unwrap_or_default();
        problem["properties"]["error"] = components.output(error);
        operation["responses"]["422"] = json!({
            "description": "The request is invalid, or the API has returned its `error`",
            "content": { "application/problem+json": { "schema": problem } },
        });
    }
}

/// Copies an operation such as `POST /call/{api}` to the path in which a parameter has a value.
fn copy<'a>(
    paths: &'a mut Value,
    operation: &str,
    (parameter, value): (&str, &str),
    verb: &str,
) -> &'a mut Value {
    let (method, path) = operation.split_once(' ').unwrap_or_default();
    let method = method.to_lowercase();
    let mut operation = paths[path][&method].clone();
    operation["operationId"] = format!("{value}-{verb}").into();
    operation["tags"] = json!([value]);
    remove_parameters(&mut operation, |name| name == parameter);
    let segment = Request::new(Method::Get, [value]).target;
    let copy = &mut paths[path.replace(&format!("/{{{parameter}}}"), &segment)][method];
    *copy = operation;
    copy
}

fn remove_parameters(operation: &mut Value, is_removed: impl Fn(&str) -> bool) {
    if let Value::Array(parameters) = &mut operation["parameters"] {
        parameters.retain(|parameter| !parameter["name"].as_str().is_some_and(&is_removed));
    }
}

/// Returns the schema of a request or response. It drops the example, and the media types of streams, which would make
/// each generated type a union with text.
fn body(message: &mut Value) -> &mut Value {
    let schema = message["content"]["application/json"]["schema"].take();
    message["content"] = json!({ "application/json": { "schema": schema } });
    &mut message["content"]["application/json"]["schema"]
}

fn id_schema(layout: Option<&KeyLayout>) -> Value {
    match layout {
        Some(
            KeyLayout::Uuid
            | KeyLayout::Path
            | KeyLayout::IpAddr
            | KeyLayout::Ipv4Addr
            | KeyLayout::Ipv6Addr
            | KeyLayout::Basic(KeyKind::String),
        ) => json!({ "type": "string" }),
        Some(KeyLayout::Basic(U8 | U16 | U32 | I8 | I16 | I32)) => json!({ "type": "integer" }),
        // Ids that JavaScript's numbers cannot hold are text.
        Some(KeyLayout::Basic(U64 | I64)) => json!({ "type": ["integer", "string"] }),
        _ => json!({}),
    }
}
