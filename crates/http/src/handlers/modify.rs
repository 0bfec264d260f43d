//! The routes that patch and delete the documents that match a filter.

use bonsaidb_core::internal::expr::syntax::Filter;
use bonsaidb_core::internal::request::write::{Modification, Mutation, Target};
use bonsaidb_core::internal::typed::modify_in_batches_async;
use serde_json::json;

use super::find::{CollectionQuery, first};
use super::{Problem, Query, RequestContext, Response, Result, idempotency};
use crate::lookup::Collection;

/// Patches documents.
pub async fn patch(context: RequestContext<'_>, parameters: &mut Query) -> Result<Response> {
    let query = take_query(&context, parameters).await?;
    let mutation = super::patch::parse(&query.database, &query.collection, &context.request.body)?;
    apply(&context, query, mutation, parameters).await
}

/// Deletes documents.
pub async fn delete(context: RequestContext<'_>, parameters: &mut Query) -> Result<Response> {
    let query = take_query(&context, parameters).await?;
    apply(&context, query, Mutation::Delete, parameters).await
}

async fn take_query(
    context: &RequestContext<'_>,
    parameters: &mut Query,
) -> Result<CollectionQuery> {
    let database = context.database().await?;
    let collection = Collection::find(&database, context.param(1))?;
    // A client that has lost its id or its filter must not change everything.
    if parameters.take_flag("all")? == parameters.has_any(&["where"]) {
        return Err(Problem::invalid(
            "choose the documents in one way: by an id in the path, by `where`, or by `all` for \
             the whole collection",
        ));
    }
    let mut query = CollectionQuery::take(database, collection, parameters)?;
    query.query.limit = parameters.take_number("limit")?;
    Ok(query)
}

async fn apply(
    context: &RequestContext<'_>,
    query: CollectionQuery,
    mutation: Mutation,
    parameters: &mut Query,
) -> Result<Response> {
    let (dry_run, is_atomic) = (
        parameters.take_flag("dry_run")?,
        !parameters.take_flag("non_atomic")?,
    );
    parameters.finish()?;
    let warnings = query.check_untyped_write().await?;
    let (database, name) = (&query.database, query.collection.name.clone());
    let matched = if is_atomic {
        let modification = Modification::new(Target::Query(query.query), mutation);
        if dry_run {
            modification.dry_run_async(name, database).await?.count
        } else {
            modification
                .apply_async(name, &idempotency::handle(context, database))
                .await?
                .count
        }
    } else if dry_run {
        // The constraints of a batch depend on those before it, so only the first document is tried.
        let ids = first(database, query.query.clone())
            .await?
            .map(|document| document.header.id);
        let modification =
            Modification::new(Target::Ids(Vec::from_iter(ids), Filter::TRUE), mutation);
        modification.dry_run_async(name, database).await?;
        query.count().await?
    } else {
        idempotency::refuse(context.request)?;
        modify_in_batches_async(database, query.query, mutation).await?
    };
    Ok(
        Response::json(200, &json!({ "matched": matched, "dry_run": dry_run }))?
            .with_warnings(&warnings),
    )
}
