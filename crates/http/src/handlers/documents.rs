//! Routes for single documents, with optimistic concurrency by `ETag` and `If-Match`.

use bonsaidb_core::Error;
use bonsaidb_core::connection::AsyncLowLevelConnection;
use bonsaidb_core::document::{DocumentId, Header, OwnedDocument};
use bonsaidb_core::transaction::{Operation, OperationResult, Transaction};
use bonsaidb_local::AsyncDatabase;
use serde_json::{Value, json};

use super::{Problem, Query, Request, RequestContext, Response, Result, import};
use crate::lookup::{Collection, matches_revision};

/// The maximum number of attempts of an unconditional change that conflicts with other writers.
const ATTEMPTS_MAX: usize = 64;
/// The maximum number of ignored fields that a response lists.
pub const IGNORED_MAX: usize = 20;

/// Gets a document.
pub async fn get(context: RequestContext<'_>, _: &mut Query) -> Result<Response> {
    let target = DocumentRef::of(&context).await?;
    let document = target.stored().await?;
    let revision = format!("\"{}\"", document.header.revision);
    // A proxy that compresses makes the tag weak.
    let etags = context
        .request
        .header("if-none-match")
        .unwrap_or_default()
        .split(',');
    if etags
        .map(|tag| tag.trim().trim_start_matches("W/"))
        .any(|tag| tag == revision)
    {
        return Ok(Response::not_modified().with_header("etag", revision));
    }
    let mut body = Vec::new();
    target.collection.write(&document.contents, &mut body)?;
    Ok(Response::new(200, body).with_header("etag", revision))
}

/// Adds one or several documents.
pub async fn add(context: RequestContext<'_>, query: &mut Query) -> Result<Response> {
    let database = context.database().await?;
    let collection = Collection::find(&database, context.param(1))?;
    if context.request.is_ndjson() {
        return import::add(&database, collection, context.request, query).await;
    }
    query.finish()?;
    let document = collection.read(&context.request.body)?;
    let insert = Operation::insert(collection.name.clone(), document.id, document.contents);
    apply(&database, &collection, insert, 201, &document.ignored).await
}

/// Stores a document: an insert with `If-None-Match: *`, an update with `If-Match`, otherwise an overwrite.
pub async fn put(context: RequestContext<'_>, _: &mut Query) -> Result<Response> {
    let target = DocumentRef::of(&context).await?;
    let DocumentRef {
        database,
        collection,
        id,
    } = &target;
    let document = collection.read(&context.request.body)?;

    let (name, contents) = (collection.name.clone(), document.contents);
    let conditions = ["if-match", "if-none-match"].map(|name| context.request.header(name));
    let operation = match conditions {
        [Some(_), None] => {
            let header = target.stored().await.map_err(precondition_failed)?.header;
            target.check(expected_revision(context.request), &header)?;
            let update = Operation::update(name, header, contents);
            let updated = apply(database, collection, update, 200, &document.ignored).await;
            return updated.map_err(precondition_failed);
        }
        [None, Some("*")] => Operation::insert(name, Some(id.clone()), contents),
        [None, None] => Operation::overwrite(name, id.clone(), contents),
        _ => {
            return Err(Problem::invalid(
                "a write accepts only `If-Match` with a revision, or `If-None-Match: *`",
            ));
        }
    };
    apply(database, collection, operation, 200, &document.ignored).await
}

/// Applies a JSON merge patch (RFC 7396).
pub async fn patch(context: RequestContext<'_>, _: &mut Query) -> Result<Response> {
    let target = DocumentRef::of(&context).await?;

    let revision = expected_revision(context.request);
    target
        .change(revision, |document| {
            let contents = target
                .collection
                .patch(&document.contents, &context.request.body)?;
            let (name, header) = (target.collection.name.clone(), document.header);
            Ok(Operation::update(name, header, contents))
        })
        .await
}

/// Deletes a document.
pub async fn delete(context: RequestContext<'_>, _: &mut Query) -> Result<Response> {
    let target = DocumentRef::of(&context).await?;
    let revision = expected_revision(context.request);
    let name = &target.collection.name;
    let delete = |document: OwnedDocument| Ok(Operation::delete(name.clone(), document.header));
    target.change(revision, delete).await
}

/// Reports a conflict between the check and the write as a failed precondition.
fn precondition_failed(mut problem: Problem) -> Problem {
    if problem.revision.is_some() || problem.kind == "urn:bonsaidb:document-not-found" {
        problem.status = 412;
    }
    problem
}

/// The revision that a change expects.
fn expected_revision(request: &Request) -> Option<&str> {
    let revision = request.header("if-match")?;
    let revision = revision.strip_prefix("W/").unwrap_or(revision);
    Some(revision.trim_matches('"')).filter(|revision| *revision != "*")
}

/// The document that a path names, which may not exist.
struct DocumentRef {
    database: AsyncDatabase,
    collection: Collection,
    id: DocumentId,
}

impl DocumentRef {
    async fn of(context: &RequestContext<'_>) -> Result<Self> {
        let database = context.database().await?;
        let collection = Collection::find(&database, context.param(1))?;
        let id = collection.id(context.param(2))?;
        Ok(Self {
            database,
            collection,
            id,
        })
    }

    async fn stored(&self) -> Result<OwnedDocument> {
        let name = &self.collection.name;
        let document = self.database.get_from_collection(self.id.clone(), name);
        let missing = || Error::DocumentNotFound(name.clone(), Box::new(self.id.clone()));
        Ok(document.await?.ok_or_else(missing)?)
    }

    /// Reads, modifies and writes the document. Retries after a conflict, unless a revision is expected.
    async fn change(
        &self,
        revision: Option<&str>,
        change: impl Fn(OwnedDocument) -> Result<Operation>,
    ) -> Result<Response> {
        let mut attempts = 0;
        loop {
            attempts += 1;
            let if_expected = |problem| match revision {
                Some(_) => precondition_failed(problem),
                None => problem,
            };
            let document = self.stored().await.map_err(if_expected)?;
            self.check(revision, &document.header)?;
            let operation = change(document)?;
            let outcome = apply(&self.database, &self.collection, operation, 200, &[]).await;
            let is_conflict =
                |problem: &Problem| problem.status == 409 && problem.revision.is_some();
            let may_retry = revision.is_none() && attempts < ATTEMPTS_MAX;
            if !(may_retry && outcome.as_ref().is_err_and(is_conflict)) {
                return outcome.map_err(if_expected);
            }
        }
    }

    /// Fails with 412 unless the document has the expected revision.
    fn check(&self, expected: Option<&str>, header: &Header) -> Result<()> {
        match expected {
            Some(expected) if !matches_revision(header.revision, expected) => {
                self.database.as_blocking().count_conflict();
                let revision = header.revision.to_string();
                let detail = format!(
                    "the document has changed: its revision is {revision}, and not {expected}"
                );
                Err(Problem {
                    revision: Some(revision),
                    ..Problem::new(412, "document-conflict", detail)
                })
            }
            _ => Ok(()),
        }
    }
}

/// Applies one operation, and builds its response.
async fn apply(
    database: &AsyncDatabase,
    collection: &Collection,
    operation: Operation,
    status: u16,
    ignored: &[String],
) -> Result<Response> {
    let results = database.apply_transaction(Transaction::from(operation));
    let Some(OperationResult::DocumentUpdated { header, .. }) = results.await?.pop() else {
        return Ok(Response::no_content());
    };
    let response = Response::json(status, &written(collection, &header, ignored))?;
    Ok(response.with_header("etag", format!("\"{}\"", header.revision)))
}

/// Returns the JSON result of a write. `ignored` lists the fields that the document's type lacks.
pub fn written(collection: &Collection, header: &Header, ignored: &[String]) -> Value {
    let mut written =
        json!({ "id": collection.id_json(&header.id), "rev": header.revision.to_string() });
    if !ignored.is_empty() {
        written["ignored"] = json!(ignored[..ignored.len().min(IGNORED_MAX)]);
    }
    written
}
