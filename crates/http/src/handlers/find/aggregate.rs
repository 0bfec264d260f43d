//! The parameters `count`, `reduce` and `group` of a query, and their results.

use bonsaidb_core::Error;
use bonsaidb_core::connection::AsyncLowLevelConnection;
use bonsaidb_core::internal::expr::syntax::{Path, parse_paths};
use bonsaidb_core::internal::request;
use bonsaidb_core::internal::request::query;
use bonsaidb_core::internal::request::query::{Aggregate, Aggregation, Group, values};

use super::CollectionQuery;
use super::field::{Field, limited, untyped_json, write_object};
use crate::block_in_place::run_cpu_bound;
use crate::handlers::views::GROUPS_BYTES_MAX;
use crate::handlers::{Problem, Query, Request, Response, Result};
use crate::message::{Body, NDJSON};

/// The aggregates that a request asks for.
pub struct Aggregates {
    group_by: Vec<Field>,
    /// Each function with its field; a count has none.
    functions: Vec<(Aggregate, Option<Field>)>,
    /// Whether the response is one number.
    is_count: bool,
}

impl Aggregates {
    /// Returns `None` if the request asks for documents.
    pub fn take(query: &CollectionQuery, parameters: &mut Query) -> Result<Option<Self>> {
        let count = parameters.take_flag("count")?;
        let group_by = query.take_fields(parameters, "group")?;
        let functions = parameters.take_with("reduce", |text| {
            let bind = |function: Aggregate| {
                let field = function
                    .path()
                    .map(|path| query.field(path.clone()))
                    .transpose()?;
                Ok((function, field))
            };
            limited(parse_functions(text)?)?
                .into_iter()
                .map(bind)
                .collect()
        })?;
        if count && functions.is_some() {
            return Err(Problem::invalid(
                "with `reduce`, the count is one of its functions: `reduce=count,sum(votes)`",
            ));
        }
        let is_aggregated = count || functions.is_some() || !group_by.is_empty();
        Ok(is_aggregated.then(|| Self {
            is_count: count && group_by.is_empty(),
            functions: functions.unwrap_or_else(|| vec![(Aggregate::Count, None)]),
            group_by,
        }))
    }

    pub async fn respond(
        self,
        request: &Request,
        mut query: CollectionQuery,
        parameters: &mut Query,
        is_explained: bool,
    ) -> Result<Response> {
        query.query.limit = parameters.take_number("limit")?;
        query.query.skip = parameters.take_number("skip")?.unwrap_or_default();
        parameters.finish()?;
        // The planner applies them to the documents, where SQL applies them to the groups.
        if !self.group_by.is_empty() && (query.query.is_partial() || !query.query.order.is_empty())
        {
            return Err(Problem::invalid(
                "`group` returns all groups by ascending key, and takes no `order`, `desc`, \
                 `limit` or `skip`",
            ));
        }
        let reduced = self
            .functions
            .iter()
            .filter_map(|(_, field)| field.as_ref());
        let fields: Vec<_> = self.group_by.iter().chain(reduced).collect();
        let extremes: Vec<_> = self
            .functions
            .iter()
            .filter(|(function, _)| matches!(function, Aggregate::Min(_) | Aggregate::Max(_)))
            .filter_map(|(_, field)| field.as_ref())
            .collect();
        let mut warnings = query.check_untyped(&fields, &extremes).await?;
        warnings.extend(query.search_warning().await?);
        let aggregation = Aggregation {
            group_by: self
                .group_by
                .iter()
                .map(|field| field.path.clone())
                .collect(),
            aggregates: self
                .functions
                .iter()
                .map(|(function, _)| query.translate(function))
                .collect::<Result<_>>()?,
        };
        if is_explained {
            return query.explain(Some(aggregation)).await;
        }
        if self.is_count {
            return Ok(
                Response::new(200, query.count().await?.to_string()).with_warnings(&warnings)
            );
        }
        let groups = query.aggregate(query.query.clone(), aggregation).await?;
        run_cpu_bound(groups.iter().map(Group::bytes).sum(), || {
            query.check_untyped_groups(&self.group_by, &groups)?;
            Ok(self
                .response(&groups, request.accepts_ndjson())?
                .with_warnings(&warnings))
        })
    }

    fn response(&self, groups: &[Group], is_ndjson: bool) -> Result<Response> {
        let mut body = Vec::from(if is_ndjson { "" } else { "[" });
        for group in groups {
            self.write(group, &mut body)?;
            body.push(if is_ndjson { b'\n' } else { b',' });
            if body.len() > GROUPS_BYTES_MAX {
                return Err(Error::limit_exceeded(
                    "the groups have more than 64 MiB: narrow the filter",
                )
                .into());
            }
        }
        if is_ndjson {
            return Ok(Response::with_type(200, NDJSON, Body::Whole(body)));
        }
        body.pop_if(|last| *last == b',');
        body.push(b']');
        Ok(Response::new(200, body))
    }

    fn write(&self, group: &Group, body: &mut Vec<u8>) -> Result<(), Error> {
        body.push(b'{');
        if !self.group_by.is_empty() {
            body.extend_from_slice(br#""key":"#);
            let keys = self.group_by.iter().zip(values(&group.values)?);
            write_object(
                keys.map(|(field, value)| (&field.name, field.json(&value))),
                body,
            )?;
            body.push(b',');
        }
        body.extend_from_slice(br#""value":"#);
        let results =
            self.functions
                .iter()
                .zip(&group.results)
                .map(|((function, field), result)| {
                    let json = result.value().and_then(|value| match (function, field) {
                        (Aggregate::Min(_) | Aggregate::Max(_), Some(field)) => {
                            field.extreme_json(&value)
                        }
                        // A sum need not fit the type of its field.
                        _ => untyped_json(&value),
                    });
                    (function, json)
                });
        write_object(results, body)?;
        body.push(b'}');
        Ok(())
    }
}

impl CollectionQuery {
    /// Returns the number of documents.
    pub async fn count(&self) -> Result<u64, Error> {
        self.count_of(self.query.clone()).await
    }

    pub(super) async fn count_of(&self, query: query::Query) -> Result<u64, Error> {
        let request = request::Request::Aggregate(Box::new(query), Aggregate::Count.into());
        self.database.execute_request(request).await?.into_count()
    }

    async fn aggregate(
        &self,
        query: query::Query,
        aggregation: Aggregation,
    ) -> Result<Vec<Group>, Error> {
        let request = request::Request::Aggregate(Box::new(query), aggregation);
        match self.database.execute_request(request).await? {
            request::Response::Aggregated(groups) => Ok(groups),
            _ => Err(Error::protocol("the response has no groups")),
        }
    }
}

/// Parses a list such as `count, sum(votes)`.
fn parse_functions(text: &str) -> Result<Vec<Aggregate>> {
    let (mut quote, mut is_escaped) = (None, false);
    // A quoted field name may have a comma.
    let is_separator = |character| {
        match (quote, character) {
            _ if std::mem::take(&mut is_escaped) => {}
            (_, '\\') => is_escaped = true,
            (None, '"' | '\'') => quote = Some(character),
            _ if quote == Some(character) => quote = None,
            _ => {}
        }
        quote.is_none() && character == ','
    };
    let parse = |text: &str| {
        parse_function(text.trim()).ok_or_else(|| {
            Problem::invalid(format!(
                "expected `count`, `sum(field)`, `min(field)`, `max(field)` or `average(field)`, \
                 not `{text}`"
            ))
        })
    };
    text.split(is_separator).map(parse).collect()
}

fn parse_function(text: &str) -> Option<Aggregate> {
    if text == "count" {
        return Some(Aggregate::Count);
    }
    let (name, path) = text.strip_suffix(')')?.split_once('(')?;
    let [path] = <[Path; 1]>::try_from(parse_paths(path).ok()?).ok()?;
    let functions = [
        Aggregate::Sum,
        Aggregate::Min,
        Aggregate::Max,
        Aggregate::Average,
    ];
    functions
        .into_iter()
        .map(|function| function(path.clone()))
        .find(|function| function.name() == name)
}
