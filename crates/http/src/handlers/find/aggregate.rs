//! The parameters `count`, `reduce`, `group` and `having` of a query, and their results.

use bonsaidb_core::Error;
use bonsaidb_core::connection::AsyncLowLevelConnection;
use bonsaidb_core::internal::expr::evaluate::GroupBinder;
use bonsaidb_core::internal::expr::syntax::Order;
use bonsaidb_core::internal::request;
use bonsaidb_core::internal::request::query;
use bonsaidb_core::internal::request::query::{
    Aggregate, Aggregation, Group, GroupSelection, values,
};

use super::CollectionQuery;
use super::field::{Field, limited, untyped_json, write_object};
use crate::block_in_place::run_cpu_bound;
use crate::handlers::views::GROUPS_BYTES_MAX;
use crate::handlers::{Problem, Query, Request, Response, Result};
use crate::message::{Body, NDJSON};

/// The aggregates that a request asks for.
pub struct Aggregates {
    group_by: Vec<Field>,
    /// Each function as the request has it, with its field if it has one.
    functions: Vec<(Aggregate, Option<Field>)>,
    aggregation: Aggregation,
    /// All functions that the results and the selection need.
    needed: Vec<Aggregate>,
    /// Whether the response is one number.
    is_count: bool,
}

impl Aggregates {
    /// Returns `None` if the request asks for documents.
    pub fn take(
        query: &CollectionQuery,
        parameters: &mut Query,
        order: Option<&str>,
    ) -> Result<Option<Self>> {
        let count = parameters.take_flag("count")?;
        let group_by = query.take_fields(parameters, "group")?;
        let keys = group_by.iter().map(|field| field.column.clone()).collect();
        let (binder, mut aggregates) = (
            GroupBinder::new(&query.evaluator, keys, Vec::new()),
            Vec::new(),
        );
        let functions = parameters.take_with("reduce", |text| {
            let bind = |function: Aggregate| {
                let translated = query.evaluator.translate_aggregate(function.clone())?;
                let field = match &translated {
                    Aggregate::Computed(path) => binder.column(path).map(|_| None)?,
                    _ => function
                        .path()
                        .map(|path| query.field(path.clone()))
                        .transpose()?,
                };
                aggregates.push(translated);
                Ok((function, field))
            };
            limited(Aggregate::parse_list(text)?)?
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
        aggregates.extend(functions.is_none().then_some(Aggregate::Count));
        let mut aggregation = Aggregation::new(
            group_by.iter().map(|field| field.path.clone()).collect(),
            aggregates,
        );
        if !group_by.is_empty() {
            let selection = take_selection(query, &binder, parameters, order)?;
            aggregation.selection =
                (selection != GroupSelection::default()).then(|| selection.into());
        }
        Ok(is_aggregated.then(|| Self {
            needed: [binder.into_aggregates(), aggregation.aggregates.clone()].concat(),
            aggregation,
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
        if !self.group_by.is_empty() && !query.query.order.is_empty() {
            return Err(Problem::invalid(
                "`desc` is for the order of ids: write `order=-field` or `order=-count` for groups",
            ));
        }
        let needed = || {
            self.needed
                .iter()
                .filter(|one| !matches!(one, Aggregate::Computed(_)))
        };
        let fields: Vec<_> = self
            .aggregation
            .group_by
            .iter()
            .chain(needed().filter_map(Aggregate::path))
            .collect();
        let extremes = needed().filter(|one| matches!(one, Aggregate::Min(_) | Aggregate::Max(_)));
        let extremes: Vec<_> = extremes.filter_map(Aggregate::path).collect();
        let mut warnings = query.check_untyped(&fields, &extremes).await?;
        warnings.extend(query.search_warning().await?);
        let aggregation = self.aggregation.clone();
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

/// Takes the parameters that select among groups.
fn take_selection(
    query: &CollectionQuery,
    binder: &GroupBinder,
    parameters: &mut Query,
    order: Option<&str>,
) -> Result<GroupSelection> {
    let having = parameters.take_with("having", |text| {
        let filter = query.evaluator.translate_filter(text.parse()?)?;
        binder.predicate(&filter)?;
        Ok(filter)
    })?;
    let parse = |text| -> Result<_> {
        let mut keys = limited(Order::parse_list(text)?)?;
        for key in &mut keys {
            (key.path, _) = query.evaluator.translate_path(&key.path)?;
            binder.ordered_column(&key.path)?;
        }
        Ok(keys)
    };
    Ok(GroupSelection {
        having: having.unwrap_or_default(),
        order: order
            .map_or(Ok(Vec::new()), parse)
            .map_err(|problem| Problem::of_parameter("order", problem))?,
        skip: parameters.take_number("skip")?.unwrap_or_default(),
        limit: parameters.take_number("limit")?,
    })
}
