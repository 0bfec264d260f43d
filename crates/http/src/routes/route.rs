//! One route of the routing table: its parameters, its preconditions and an example request.

use std::pin::Pin;

use serde_json::Value;

use super::needs::Needs;
use super::shape;
use super::spec::{
    AS_USER, IDEMPOTENCY_KEY, IF_MATCH, IF_NONE_MATCH, NAME, Parameter, Presence, RouteSpec,
};
use crate::message::{Method, Request, Response};
use crate::problem::{Problem, Result};
use crate::query::Query;
use crate::request_context::RequestContext;

type ResponseFuture<'a> = Pin<Box<dyn Future<Output = Result<Response>> + Send + 'a>>;
type Handler = for<'a> fn(RequestContext<'a>, &'a mut Query) -> ResponseFuture<'a>;

/// A route.
#[derive(Clone, Copy, Debug)]
pub struct Route {
    /// The method.
    pub method: Method,
    /// The path pattern. A name in braces matches one segment, and `{path}` all that remain.
    pub path: &'static str,
    /// The method and the pattern, such as `GET /db`.
    pub operation: &'static str,
    /// A one-line description.
    pub summary: &'static str,
    pub(crate) needs: Needs,
    pub(crate) spec: RouteSpec,
    pub(crate) handle: Handler,
}

/// The path parameters: name, example and description.
pub const PATH_PARAMETERS: &[(&str, &str, &str)] = &[
    ("database", "notes", "The name of the database"),
    (
        "collection",
        "notes",
        "The name of the collection, with its authority unless that is `private`",
    ),
    (
        "id",
        "1",
        "The id: `42`, or `DE,2024` if it has several fields",
    ),
    ("view", "by-color", "The name of the view"),
    ("file", "tree.png", "The name of the attachment"),
    ("path", "tree.png", "The path of the file"),
    ("key", "greeting", "The key"),
    ("topic", "chat", "The topic"),
    ("api", "refund", "The name of the API"),
    ("user", "ada", "The name of the user"),
    ("group", "readers", "The name of the group"),
    ("role", "clerk", "The name of the role"),
];

/// Returns the parameter name of a pattern segment such as `{id}`.
pub fn param_name(segment: &str) -> Option<&str> {
    segment.strip_prefix('{')?.strip_suffix('}')
}

impl Route {
    /// Returns the parameters: its own, `as_user`, and `name` if the last segment of its path is a name that proxies might change.
    pub(crate) fn parameters(&self) -> impl Iterator<Item = &'static Parameter> + Clone {
        let has_free_name = ["{id}", "{key}", "{topic}", "{user}", "{group}", "{role}"]
            .iter()
            .any(|name| self.path.ends_with(name));
        let reads_database = self.method == Method::Get && self.path.starts_with("/db/");
        self.spec
            .query
            .iter()
            .copied()
            .flatten()
            .chain(has_free_name.then_some(&NAME))
            .chain(reads_database.then_some(&AS_USER))
    }

    /// Returns the value of a path parameter, such as `{database}`.
    pub(crate) fn path_param<'a>(&self, names: &'a [String], name: &str) -> Option<&'a str> {
        let mut segments = self
            .path
            .split('/')
            .filter(|segment| segment.starts_with('{'));
        names
            .get(segments.position(|segment| segment == name)?)
            .map(String::as_str)
    }

    /// Fails if a request has a precondition that this route would not check.
    pub(crate) fn check_preconditions(&self, request: &Request) -> Result<()> {
        for name in [IF_MATCH.name, IF_NONE_MATCH.name, IDEMPOTENCY_KEY.name] {
            // Caches send it with any read, and a full response is always correct.
            let is_optional = name != IF_MATCH.name && self.method == Method::Get;
            let is_checked = self.spec.headers.iter().any(|header| header.name == name);
            if request.header(name).is_some() && !is_checked && !is_optional {
                return Err(Problem::invalid(format!(
                    "`{}` does not check `{name}`",
                    self.operation
                )));
            }
        }
        Ok(())
    }

    /// Returns an example request.
    pub fn example(&self) -> Request {
        let names = self.path.split('/').skip(1).map(|segment| {
            let name = param_name(segment);
            let example = PATH_PARAMETERS
                .iter()
                .find(|(other, ..)| Some(*other) == name);
            example.map_or(segment, |(_, example, _)| *example)
        });
        let mut request = Request::new(self.method, names);
        let parameters = self.spec.query.iter().copied().flatten();
        for parameter in parameters.filter(|parameter| parameter.presence != Presence::Optional) {
            // One of several is enough.
            let text = match parameter.example() {
                Value::String(text) => text,
                Value::Array(texts) => texts[0].as_str().unwrap_or_default().to_owned(),
                value => value.to_string(),
            };
            request = request.with_query(parameter.name, &text);
        }
        match shape::parse(self.spec.body) {
            Some(body) => request.with_body(shape::example(&body).to_string()),
            None => request,
        }
    }
}
