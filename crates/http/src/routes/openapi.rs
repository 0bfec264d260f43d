//! The `OpenAPI` 3.1 description, generated from the routing table.

use serde_json::{Map, Value, json};

use super::shape::{self, example, schema};
use super::spec::{PROBLEM, Parameter, Presence};
use super::{PATH_PARAMETERS, ROUTES, Route, param_name};
use crate::handlers::events;
use crate::live::is_live;
use crate::message::{EVENT_STREAM, Method, NDJSON, Response};
use crate::problem::Result;
use crate::query::Query;
use crate::request_context::RequestContext;

/// The description of each error status.
const PROBLEMS: &[(u16, &str)] = &[
    (400, "The request is invalid"),
    (401, "Authentication failed or is required"),
    (403, "Permission is denied"),
    (404, "The resource does not exist"),
    (405, "The resource does not support this method"),
    (409, "The request conflicts with stored data"),
    (410, "The page token or feed position has expired"),
    (412, "A precondition failed"),
    (413, "The file is too long"),
    (416, "The range is outside of the file"),
    (
        422,
        "The request body is invalid; the detail names the field",
    ),
    (429, "Too many requests"),
    (507, "The disk is full"),
];

/// Describes all routes, and the program's types.
#[cfg(feature = "schemars")]
pub async fn describe(context: RequestContext<'_>, query: &mut Query) -> Result<Response> {
    let mut description = description();
    super::typed_paths::add(&mut description, &context, query.take("database")).await?;
    Ok(Response::json(200, &description)?)
}

/// Describes all routes.
#[cfg(not(feature = "schemars"))]
#[allow(clippy::unused_async)] // the signature of all handlers
pub async fn describe(_: RequestContext<'_>, query: &mut Query) -> Result<Response> {
    if query.take("database").is_some() {
        return Err(crate::problem::Problem::invalid(
            "the types of a database need the feature `schemars`",
        ));
    }
    Ok(Response::json(200, &description())?)
}

fn description() -> Value {
    let mut paths = Map::new();
    for route in ROUTES {
        let methods = paths.entry(route.path).or_insert_with(|| json!({}));
        methods[method(route.method)] = operation(route);
    }
    let problems = PROBLEMS.iter().map(|(status, description)| {
        let schema = json!({ "$ref": "#/components/schemas/Problem" });
        let content = json!({ "application/problem+json": { "schema": schema } });
        (
            format!("Problem{status}"),
            json!({ "description": description, "content": content }),
        )
    });
    json!({
        "openapi": "3.1.0",
        "info": {
            "title": "BonsaiDb",
            "version": env!("CARGO_PKG_VERSION"),
            "description": "Documents, views, the key-value store, pub/sub and administration of \
                the databases of a server.",
        },
        // Relative, so that it works under any mount point.
        "servers": [{ "url": "../api" }],
        "security": [{}, { "token": [] }, { "cookie": [] }],
        "paths": paths,
        "components": {
            "schemas": { "Problem": shape::parse(PROBLEM).map(|shape| schema(&shape, false)) },
            "responses": problems.collect::<Map<_, _>>(),
            "securitySchemes": {
                "token": {
                    "type": "http",
                    "scheme": "bearer",
                    "description": "The token of a login, or one of `/tokens`",
                },
                "cookie": { "type": "apiKey", "in": "cookie", "name": "__Host-bonsaidb" },
            },
        },
    })
}

fn method(method: Method) -> String {
    format!("{method:?}").to_lowercase()
}

fn operation(route: &Route) -> Value {
    let spec = &route.spec;
    let path_parameters = route.path.split('/').filter_map(param_name).map(|name| {
        let known = PATH_PARAMETERS.iter().find(|(other, ..)| *other == name);
        let (_, example, description) = known.expect("a test knows all names");
        json!({
            "name": name, "in": "path", "required": true, "description": description,
            "schema": { "type": "string", "minLength": 1 }, "example": example,
        })
    });
    let query = route.parameters().map(|one| parameter(one, "query"));
    let headers = spec.headers.iter().map(|one| parameter(one, "header"));
    let words = route
        .path
        .split('/')
        .map(|word| param_name(word).unwrap_or(word));
    let id = format!(
        "{}{}",
        method(route.method),
        words.collect::<Vec<_>>().join("-")
    );
    let mut operation = json!({
        "operationId": id,
        "summary": route.summary,
        "tags": [route.path.split('/').nth(1)],
        "parameters": path_parameters.chain(query).chain(headers).collect::<Vec<_>>(),
        "responses": responses(route),
    });
    if let Some(body) = shape::parse(spec.body) {
        let content = content(&body, true, spec.accepts_ndjson);
        operation["requestBody"] = json!({ "required": true, "content": content });
    }
    if spec.is_file {
        add_file(route.method, &mut operation);
    }
    operation
}

/// Adds the body of an upload, or the responses of a download.
fn add_file(method: Method, operation: &mut Value) {
    let bytes = json!({ "schema": { "type": "string", "format": "binary" } });
    if method == Method::Put {
        operation["requestBody"] = json!({ "content": { "application/octet-stream": bytes } });
    } else if let Value::Object(responses) = &mut operation["responses"] {
        let content = json!({ "application/octet-stream": bytes, "*/*": bytes });
        responses.remove("204");
        for (status, description) in [("200", "The file"), ("206", "A range of the file")] {
            responses.insert(
                status.into(),
                json!({ "description": description, "content": content }),
            );
        }
        responses.insert(
            "304".into(),
            json!({ "description": "The client has this file" }),
        );
    }
}

fn parameter(parameter: &Parameter, location: &str) -> Value {
    let schema = shape::parse(parameter.value).map(|shape| schema(&shape, true));
    json!({
        "name": parameter.name,
        "in": location,
        "required": parameter.presence == Presence::Required,
        "description": parameter.description,
        "schema": schema,
        "example": parameter.example(),
    })
}

/// Returns the media types of a body.
fn content(shape: &Value, closed: bool, allows_ndjson: bool) -> Value {
    let json = json!({ "schema": schema(shape, closed), "example": example(shape) });
    let mut content = json!({ "application/json": json });
    if allows_ndjson {
        let description = "One JSON value per line, without pagination";
        content[NDJSON] = json!({ "schema": { "type": "string", "description": description } });
    }
    content
}

fn responses(route: &Route) -> Value {
    let spec = &route.spec;
    let mut responses = json!({});
    let response = shape::parse(spec.response);
    let status = match spec.status {
        0 if response.is_none() => 204,
        0 => 200,
        status => status,
    };
    let mut success = json!({ "description": "Done" });
    if let Some(response) = response {
        success["content"] = content(&response, false, spec.returns_ndjson);
        if route.method == Method::Get && (is_live(route.path) || route.path == events::PATH) {
            let description = "The current result, and a new one after each change";
            success["content"][EVENT_STREAM] =
                json!({ "schema": { "type": "string", "description": description } });
        }
    }
    if spec.returns_etag {
        let description = "The revision of the document, for `If-Match`";
        success["headers"] =
            json!({ "ETag": { "description": description, "schema": { "type": "string" } } });
    }
    responses[status.to_string()] = success;
    if route.method == Method::Get && spec.returns_etag {
        responses["304"] = json!({ "description": "The client has this revision" });
    }
    let has_names = route.path.contains('{');
    let has_body = !spec.body.is_empty();
    let common_errors = [
        (400, has_names || has_body || !spec.query.is_empty()),
        (401, true),
        (403, true),
        (404, has_names),
        (422, has_body),
        (507, route.method != Method::Get),
    ];
    let common_errors = common_errors
        .iter()
        .filter_map(|(status, applies)| applies.then_some(status));
    for status in common_errors.chain(spec.errors) {
        let problem = format!("#/components/responses/Problem{status}");
        responses[status.to_string()] = json!({ "$ref": problem });
    }
    responses
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Calls `look` with all references.
    fn references(value: &Value, look: &mut impl FnMut(&str)) {
        match value {
            Value::Object(fields) => {
                if let Some(Value::String(to)) = fields.get("$ref") {
                    look(to);
                }
                fields.values().for_each(|value| references(value, look));
            }
            Value::Array(items) => items.iter().for_each(|value| references(value, look)),
            _ => {}
        }
    }

    /// Adds a line for a value, and for each of its fields, elements and forms.
    #[cfg(feature = "files")]
    fn list(path: &str, schema: &Value, lines: &mut Vec<String>) {
        let all = |key: &str| schema[key].as_array().into_iter().flatten();
        match schema["type"].as_str() {
            Some("array") => list(&format!("{path}[]"), &schema["items"], lines),
            Some(_) if schema["enum"].is_array() => {
                lines.extend(all("enum").map(|word| format!("{path}: {word}")));
            }
            None if schema["anyOf"].is_array() => {
                all("anyOf").for_each(|form| list(path, form, lines));
            }
            kind => lines.push(format!("{path}: {}", kind.unwrap_or("any"))),
        }
        for (name, field) in schema["properties"].as_object().into_iter().flatten() {
            let is_required = all("required").any(|required| required == name);
            let mark = if is_required { "" } else { "?" };
            list(&format!("{path}.{name}{mark}"), field, lines);
        }
    }

    #[test]
    #[cfg(feature = "files")]
    fn routes_and_fields_are_the_golden_ones() {
        let mut lines = Vec::new();
        let problem = &description()["components"]["schemas"]["Problem"];
        list("Problem", problem, &mut lines);
        for route in ROUTES {
            let operation = operation(route);
            let route = format!("{} {}", route.path, method(route.method));
            for parameter in operation["parameters"].as_array().unwrap() {
                let [place, name] = ["in", "name"].map(|key| parameter[key].as_str().unwrap());
                if place != "path" {
                    let mark = if parameter["required"] == true {
                        ""
                    } else {
                        "?"
                    };
                    let path = format!("{route} {place} {name}{mark}");
                    list(&path, &parameter["schema"], &mut lines);
                }
            }
            let responses = operation["responses"].as_object().unwrap().iter();
            let successes = responses.filter(|(status, _)| status.starts_with('2'));
            let bodies = successes.map(|(status, response)| (status.as_str(), response));
            for (name, body) in bodies.chain([("request", &operation["requestBody"])]) {
                match body.pointer("/content/application~1json/schema") {
                    Some(schema) => list(&format!("{route} {name}"), schema, &mut lines),
                    None if body.is_null() => {}
                    None => lines.push(format!("{route} {name}")),
                }
            }
        }
        let (package, lines) = (env!("CARGO_MANIFEST_DIR"), lines.into_iter().collect());
        bonsaidb_testkit::golden::assert_listing(package, "http-0.6", lines);
    }

    #[test]
    fn the_description_is_complete() {
        let description = description();
        references(&description, &mut |to| {
            let found = description.pointer(to.trim_start_matches('#'));
            assert!(found.is_some(), "{to}");
        });
        let paths = description["paths"].as_object().unwrap();
        let methods = paths
            .values()
            .map(|methods| methods.as_object().unwrap().len());
        assert_eq!(methods.sum::<usize>(), ROUTES.len());
        let mut ids = std::collections::HashSet::new();
        for methods in paths.values() {
            for operation in methods.as_object().unwrap().values() {
                assert!(ids.insert(&operation["operationId"]), "{operation}");
            }
        }
    }
}
