//! Bulk import: NDJSON documents, or a batch of the `import` command. It is atomic, in a sharded database per shard.

use bonsaidb_core::Error;
use bonsaidb_core::connection::AsyncConnection;
use bonsaidb_local::internal::run_blocking;
use bonsaidb_local::{AsyncDatabase, Database};
use bonsaidb_transfer::import::Existing;
use bonsaidb_transfer::internal::remote::{self, LineOptions, MEDIA_TYPE, Refusal};
use serde_json::json;

use super::{Problem, Query, Request, Response, Result};
use crate::lookup::Collection;
use crate::message::Body;

/// Adds a document for each line.
pub async fn add(
    database: &AsyncDatabase,
    collection: Collection,
    request: &Request,
    query: &mut Query,
) -> Result<Response> {
    let existing = match query.take("existing").as_deref() {
        None | Some("fail") => Existing::Fail,
        Some("skip") => Existing::Skip,
        Some("replace") => Existing::Replace,
        Some(other) => {
            let detail = format!("`existing` is `fail`, `skip` or `replace`, and not `{other}`");
            return Err(Problem::invalid(detail));
        }
    };
    let options = LineOptions {
        existing,
        is_atomic: query.take_flag("atomic")?,
        skips_reference_checks: query.take_flag("skip_reference_checks")?,
        renumbers: query.take_flag("renumber")?,
    };
    let outcome = offload(
        database,
        &collection,
        request,
        move |database, name, lines| remote::store_lines(database, name, lines, options),
    )
    .await?;
    if let Some(refusal) = outcome.refusal {
        let mut problem = match refusal {
            Refusal::Row(line, error) => Problem::from(error).at_line(line),
            Refusal::Batch(error) => error.into(),
            Refusal::Overtaken | Refusal::Unannounced => {
                Error::internal("lines have no checkpoint").into()
            }
        };
        if outcome.stored > 0 {
            problem.detail +=
                "; other shards have stored their lines: repeat with `existing` set to `skip`";
        }
        if let Some(line) = outcome.last_numbered {
            problem.detail = format!(
                "{}, and omit the lines without an id up to line {line}",
                problem.detail
            );
        }
        return Err(problem);
    }
    let mut response = json!({ "stored": outcome.stored, "skipped": outcome.skipped });
    // A later request must not skip or replace these because it has a line with the same id.
    if outcome.numbered > 0 && existing != Existing::Fail {
        response["numbered"] = outcome.numbered.into();
    }
    if outcome.transactions > 1 {
        response["transactions"] = outcome.transactions.into();
    }
    if !outcome.ignored.is_empty() {
        response["ignored"] = outcome.ignored.into_iter().collect();
    }
    if !outcome.warnings.is_empty() {
        response["warnings"] = outcome.warnings.into_iter().collect();
    }
    Ok(Response::json(200, &response)?)
}

/// Returns whether a request is a call of the `import` command.
pub fn is_call(request: &Request) -> bool {
    request.header("content-type") == Some(MEDIA_TYPE)
}

/// Executes such a call.
pub async fn call(
    database: &AsyncDatabase,
    collection: &Collection,
    request: &Request,
) -> Result<Response> {
    let response = offload(database, collection, request, remote::serve).await?;
    Ok(Response::with_type(200, MEDIA_TYPE, Body::Whole(response)))
}

/// Passes the name of the collection and the body to `work`, on a thread that may block.
async fn offload<T: Send + 'static>(
    database: &AsyncDatabase,
    collection: &Collection,
    request: &Request,
    work: impl FnOnce(&Database, &str, &[u8]) -> bonsaidb_transfer::Result<T> + Send + 'static,
) -> Result<T> {
    // A program without the schema opens read-only. With it, even a type without serde's traits takes the lines of an export.
    if database.storage().as_blocking().is_read_only() {
        collection.codec()?;
    }
    let (database, name, body) = (
        database.to_blocking(),
        collection.name.to_string(),
        request.body.clone(),
    );
    run_blocking(move || Ok(work(&database, &name, &body)?)).await
}
