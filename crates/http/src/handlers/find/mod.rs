//! The route that queries a collection: it translates parameters to a query of the planner, and the result to JSON.

mod aggregate;
mod documents;
mod field;
mod include;
mod parameters;
mod search;
mod untyped;

use std::collections::BTreeSet;

use bonsaidb_core::Error;
use bonsaidb_core::connection::AsyncLowLevelConnection;
use bonsaidb_core::find::SortMethod;
use bonsaidb_core::internal::request;
use bonsaidb_core::internal::request::query::Aggregation;
use bonsaidb_core::schema::Qualified;
use serde_json::json;

pub(super) use self::documents::first;
pub(super) use self::parameters::CollectionQuery;
use super::{Query, RequestContext, Response, Result};
use crate::joins::{JOINING, relations};
use crate::lookup::Collection;
use crate::message::JOINED;

/// The parameters that need the planner. The others make a list of a range of ids, which evaluates no document: an unreadable one
/// keeps its position, and a count needs no permission to list.
const PLANNED: &[&str] = &[
    "where",
    "search",
    "as_you_type",
    "exclusions",
    "snippets",
    "order",
    "fields",
    "include",
    "skip",
    "reduce",
    "group",
    "having",
    "scan_budget",
    "explain",
    "require_index",
    "skip_unreadable",
];

/// Lists, aggregates or explains.
pub async fn find(context: RequestContext<'_>, parameters: &mut Query) -> Result<Response> {
    let database = context.database().await?;
    let collection = Collection::find(&database, context.param(1))?;
    let is_limited_count = parameters.has_any(&["count"]) && parameters.has_any(&["limit"]);
    let is_list = !(is_limited_count || parameters.has_any(PLANNED));
    let is_explained = parameters.take_flag("explain")?;
    let mut given = if context.request.accepts_ndjson() {
        parameters.clone()
    } else {
        Query::default()
    };
    // With groups, it is theirs.
    let order = parameters
        .has_any(&["group"])
        .then(|| parameters.take("order"))
        .flatten();
    let mut query = CollectionQuery::take(database, collection, parameters)?;
    query.query.is_list = is_list;
    query.take_search(parameters)?;
    let joined = JOINING
        .into_iter()
        .chain(["where"])
        .filter_map(|name| relations(&query.evaluator, name, &given.take(name)?).ok());
    let joined: BTreeSet<_> = joined
        .flatten()
        .map(|one| one.collection.encoded())
        .collect();
    let response = match aggregate::Aggregates::take(&query, parameters, order.as_deref())? {
        Some(aggregates) => {
            aggregates
                .respond(context.request, query, parameters, is_explained)
                .await
        }
        None => documents::respond(context.request, query, parameters, is_explained).await,
    }?;
    Ok(joined.into_iter().fold(response, |response, name| {
        response.with_header(JOINED, name)
    }))
}

impl CollectionQuery {
    /// Runs the query, and responds with its plan.
    async fn explain(self, aggregation: Option<Aggregation>) -> Result<Response> {
        let request = request::Request::Explain(Box::new(self.query), aggregation);
        let request::Response::Explanation(plan) = self.database.execute_request(request).await?
        else {
            return Err(Error::protocol("the response is no explanation").into());
        };
        let sort = match plan.sort {
            SortMethod::None => "none",
            SortMethod::TopK => "top-k",
            SortMethod::Memory => "memory",
            SortMethod::External => "external",
        };
        let indexes = plan.indexes.iter().map(|view| view.name.to_string());
        let mut body = json!({
            "steps": plan.steps,
            "indexes": indexes.collect::<Vec<_>>(),
            "scan": plan.is_scan,
            "sort": sort,
            "entries_read": plan.entries_read,
            "documents_read": plan.documents_read,
            "rows": plan.rows,
            "text": plan.to_string(),
        });
        if let Some(line) = plan.suggestion {
            body["suggestion"] = line.into();
        }
        Ok(Response::json(200, &body)?)
    }
}
