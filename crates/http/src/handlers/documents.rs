//! Routes for single documents, with optimistic concurrency by `ETag` and `If-Match`.

use bonsaidb_core::Error;
use bonsaidb_core::connection::AsyncLowLevelConnection;
use bonsaidb_core::document::{DocumentId, Header, OwnedDocument};
use bonsaidb_core::internal::request::write::{Modification, Mutation, Target};
use bonsaidb_core::transaction::{Command, Operation, OperationResult, Transaction};
use bonsaidb_local::AsyncDatabase;
use serde_json::{Value, json};

use super::{Problem, Query, Request, RequestContext, Response, Result, idempotency, import};
use crate::lookup::{Collection, matches_revision};

/// The maximum number of ignored fields that a response lists.
pub const IGNORED_MAX: usize = 20;

/// Gets a document.
pub async fn get(context: RequestContext<'_>, _: &mut Query) -> Result<Response> {
    let target = DocumentRef::of(&context).await?;
    let document = target.stored().await?;
    let revision = format!("\"{}\"", document.header.revision);
    if context.request.has_cached(&revision) {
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
        idempotency::refuse(context.request)?;
        return import::add(&database, collection, context.request, query).await;
    }
    query.finish()?;
    #[cfg(feature = "files")]
    if context.request.is_form() {
        return super::files::form::add(&context, &collection).await;
    }
    if import::is_call(context.request) {
        idempotency::refuse(context.request)?;
        return import::call(&database, &collection, context.request).await;
    }
    let request = context.request;
    let document =
        idempotency::read_document(request, &database, &collection, &request.body).await?;
    let insert = Operation::insert(collection.name.clone(), document.id, document.contents);
    apply(
        &context,
        &database,
        &collection,
        insert,
        201,
        &document.ignored,
    )
    .await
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
            let header = target.expected(context.request).await?;
            let update = Operation::update(name, header, contents);
            let updated = apply(
                &context,
                database,
                collection,
                update,
                200,
                &document.ignored,
            )
            .await;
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
    apply(
        &context,
        database,
        collection,
        operation,
        200,
        &document.ignored,
    )
    .await
}

/// Applies a [patch](super::patch).
pub async fn patch(context: RequestContext<'_>, _: &mut Query) -> Result<Response> {
    let target = DocumentRef::of(&context).await?;
    let mutation =
        super::patch::parse(&target.database, &target.collection, &context.request.body)?;
    target.change(&context, mutation).await
}

/// Deletes a document.
pub async fn delete(context: RequestContext<'_>, _: &mut Query) -> Result<Response> {
    let target = DocumentRef::of(&context).await?;
    target.change(&context, Mutation::Delete).await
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
pub(super) struct DocumentRef {
    pub database: AsyncDatabase,
    pub collection: Collection,
    pub id: DocumentId,
}

impl DocumentRef {
    pub async fn of(context: &RequestContext<'_>) -> Result<Self> {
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

    /// Changes the document where it is stored, so that only an expected revision can conflict.
    async fn change(&self, context: &RequestContext<'_>, mutation: Mutation) -> Result<Response> {
        let Self {
            database,
            collection,
            id,
        } = self;
        let modify = Operation::modify(
            collection.name.clone(),
            Modification::new(Target::Id(id.clone()), mutation),
        );
        if expected_revision(context.request).is_none() {
            return apply(context, database, collection, modify, 200, &[]).await;
        }
        let header = self.expected(context.request).await?;
        let check = Operation {
            collection: collection.name.clone(),
            command: Command::Check {
                id: header.id,
                revision: Some(header.revision),
            },
        };
        let transaction = Transaction::from(check).with(modify);
        apply(context, database, collection, transaction, 200, &[])
            .await
            .map_err(precondition_failed)
    }

    /// Returns the header that a write with `If-Match` depends on.
    async fn expected(&self, request: &Request) -> Result<Header> {
        let stored = self.stored().await.map_err(precondition_failed);
        let checked = stored.and_then(|stored| {
            self.check(expected_revision(request), &stored.header)
                .map(|()| stored.header)
        });
        idempotency::or_stale(request, &self.id, checked)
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
                    revision: Some(revision.into()),
                    ..Problem::new(412, "document-conflict", detail)
                })
            }
            _ => Ok(()),
        }
    }
}

/// Applies a transaction, and builds the response of its last operation.
async fn apply(
    context: &RequestContext<'_>,
    database: &AsyncDatabase,
    collection: &Collection,
    transaction: impl Into<Transaction>,
    status: u16,
    ignored: &[String],
) -> Result<Response> {
    let results = idempotency::handle(context, database)
        .apply_transaction(transaction.into())
        .await?;
    respond(context, collection, results, status, ignored).await
}

/// Builds the response to the last of some results.
pub(super) async fn respond(
    context: &RequestContext<'_>,
    collection: &Collection,
    mut results: Vec<OperationResult>,
    status: u16,
    ignored: &[String],
) -> Result<Response> {
    let Some(OperationResult::DocumentUpdated { header, .. }) = results.pop() else {
        return Ok(Response::no_content());
    };
    let mut body = written(collection, &header, ignored)
        .to_string()
        .into_bytes();
    let is_minimal = context
        .request
        .header("prefer")
        .is_some_and(|wishes| wishes.contains("return=minimal"));
    if !is_minimal && let Some(doc) = stored_json(context, collection, &header).await {
        body.pop();
        body.extend([br#","doc":"#, &doc[..], b"}"].concat());
    }
    Ok(Response::new(status, body).with_header("etag", format!("\"{}\"", header.revision)))
}

/// Returns what a write has stored, unless the caller cannot read it, or it has changed again.
async fn stored_json(
    context: &RequestContext<'_>,
    collection: &Collection,
    header: &Header,
) -> Option<Vec<u8>> {
    let (database, mut json) = (context.database().await.ok()?, Vec::new());
    let stored = database
        .get_from_collection(header.id.clone(), &collection.name)
        .await
        .ok()??;
    (stored.header == *header).then_some(())?;
    collection
        .write(&stored.contents, &mut json)
        .ok()
        .map(|()| json)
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
