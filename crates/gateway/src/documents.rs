//! Single documents.

use bonsaidb_core::Error;
use bonsaidb_core::connection::AsyncLowLevelConnection;
use bonsaidb_core::document::{DocumentId, Header, OwnedDocument};
use bonsaidb_core::transaction::{Operation, OperationResult, Transaction};
use bonsaidb_local::AsyncDatabase;
use serde_json::{Value, json};

use crate::asked::Asked;
use crate::import;
use crate::lookup::{Collection, is_revision};
use crate::message::{LINES, Request, Response};
use crate::problem::Problem;
use crate::query::Query;

/// How often a change is tried again that other writers come before.
const TRIES: usize = 64;

/// Gets a document.
pub async fn get(asked: Asked<'_>, _: &mut Query) -> Result<Response, Problem> {
    let found = Found::of(&asked).await?;
    let document = found.stored().await?;
    let revision = format!("\"{}\"", document.header.revision);
    if asked.request.header("if-none-match") == Some(&*revision) {
        return Ok(Response::unchanged().with_header("etag", revision));
    }
    let mut body = Vec::new();
    found.collection.write(&document.contents, &mut body)?;
    Ok(Response::new(200, body).with_header("etag", revision))
}

/// Adds one or several documents.
pub async fn add(asked: Asked<'_>, query: &mut Query) -> Result<Response, Problem> {
    let database = asked.database().await?;
    let collection = Collection::find(&database, asked.name(1))?;
    if asked.request.header("content-type") == Some(LINES) {
        return import::add(&database, collection, asked.request, query).await;
    }
    let document = collection.read(&asked.request.body)?;
    let insert = Operation::insert(collection.name.clone(), document.id, document.contents);
    changed(&database, &collection, insert, 201).await
}

/// Stores a document: a new one (`If-None-Match: *`), one over a revision that is known (`If-Match`), or over any.
pub async fn put(asked: Asked<'_>, _: &mut Query) -> Result<Response, Problem> {
    let found = Found::of(&asked).await?;
    let Found {
        database,
        collection,
        id,
    } = &found;
    let document = collection.read(&asked.request.body)?;
    if document.id.as_ref().is_some_and(|natural| natural != id) {
        let detail = "the document has another id in itself than it is to be stored under";
        return Err(Problem::new(422, "other-id", detail));
    }
    let (name, contents) = (collection.name.clone(), document.contents);
    let has_to_be_there = asked.request.header("if-match").is_some();
    let operation = if has_to_be_there {
        let header = found.header(expected(asked.request)).await?;
        Operation::update(name, header, contents)
    } else if asked.request.header("if-none-match") == Some("*") {
        Operation::insert(name, Some(id.clone()), contents)
    } else {
        Operation::overwrite(name, id.clone(), contents)
    };
    changed(database, collection, operation, 200).await
}

/// Changes fields, as RFC 7396 has it: `null` removes one.
pub async fn patch(asked: Asked<'_>, _: &mut Query) -> Result<Response, Problem> {
    let found = Found::of(&asked).await?;
    let patch = serde_json::from_slice::<Value>(&asked.request.body);
    let patch = patch.map_err(|error| Error::other("json", error))?;
    let revision = expected(asked.request);
    found
        .change(revision, |document| {
            let mut json = Vec::new();
            found.collection.write(&document.contents, &mut json)?;
            let value = serde_json::from_slice::<Value>(&json);
            let mut value = value.map_err(|error| Error::other("json", error))?;
            merge(&mut value, &patch);
            let changed = found.collection.read(value.to_string().as_bytes())?;
            let (name, header) = (found.collection.name.clone(), document.header);
            Ok(Operation::update(name, header, changed.contents))
        })
        .await
}

/// Deletes a document.
pub async fn delete(asked: Asked<'_>, _: &mut Query) -> Result<Response, Problem> {
    let found = Found::of(&asked).await?;
    let revision = expected(asked.request);
    let name = &found.collection.name;
    let delete = |document: OwnedDocument| Ok(Operation::delete(name.clone(), document.header));
    found.change(revision, delete).await
}

/// The revision that a change expects.
fn expected(request: &Request) -> Option<&str> {
    let revision = request.header("if-match")?;
    let revision = revision.strip_prefix("W/").unwrap_or(revision);
    Some(revision.trim_matches('"')).filter(|revision| *revision != "*")
}

fn merge(value: &mut Value, patch: &Value) {
    let Value::Object(patch) = patch else {
        value.clone_from(patch);
        return;
    };
    if !value.is_object() {
        *value = json!({});
    }
    for (name, change) in patch {
        match (value.as_object_mut(), change) {
            (Some(fields), Value::Null) => drop(fields.remove(name)),
            (Some(fields), change) => merge(fields.entry(name).or_insert(Value::Null), change),
            (None, _) => {}
        }
    }
}

/// A document that a path names. There may be none.
struct Found {
    database: AsyncDatabase,
    collection: Collection,
    id: DocumentId,
}

impl Found {
    async fn of(asked: &Asked<'_>) -> Result<Self, Problem> {
        let database = asked.database().await?;
        let collection = Collection::find(&database, asked.name(1))?;
        let id = collection.id(asked.name(2))?;
        Ok(Self {
            database,
            collection,
            id,
        })
    }

    async fn stored(&self) -> Result<OwnedDocument, Problem> {
        let name = &self.collection.name;
        let document = self.database.get_from_collection(self.id.clone(), name);
        let missing = || Error::DocumentNotFound(name.clone(), Box::new(self.id.clone()));
        Ok(document.await?.ok_or_else(missing)?)
    }

    async fn header(&self, revision: Option<&str>) -> Result<Header, Problem> {
        let header = self.stored().await?.header;
        check(revision, &header)?;
        Ok(header)
    }

    /// Changes the stored document, again if another writer was first and no revision is expected.
    async fn change(
        &self,
        revision: Option<&str>,
        change: impl Fn(OwnedDocument) -> Result<Operation, Problem>,
    ) -> Result<Response, Problem> {
        let mut tries = 0;
        loop {
            tries += 1;
            let document = self.stored().await?;
            check(revision, &document.header)?;
            let operation = change(document)?;
            let outcome = changed(&self.database, &self.collection, operation, 200).await;
            match outcome {
                Err(problem) if problem.status == 409 && problem.revision.is_some() => {
                    if revision.is_some() || tries == TRIES {
                        return Err(problem);
                    }
                }
                outcome => return outcome,
            }
        }
    }
}

/// Fails if the document is not as it was expected.
fn check(expected: Option<&str>, header: &Header) -> Result<(), Problem> {
    match expected {
        Some(expected) if !is_revision(header.revision, expected) => {
            let revision = header.revision.to_string();
            let detail =
                format!("the document has changed: its revision is {revision}, and not {expected}");
            Err(Problem {
                revision: Some(revision),
                ..Problem::new(412, "document-conflict", detail)
            })
        }
        _ => Ok(()),
    }
}

/// Applies one operation, and says what has come of it.
async fn changed(
    database: &AsyncDatabase,
    collection: &Collection,
    operation: Operation,
    status: u16,
) -> Result<Response, Problem> {
    let results = database.apply_transaction(Transaction::from(operation));
    let Some(OperationResult::DocumentUpdated { header, .. }) = results.await?.pop() else {
        return Ok(Response::done());
    };
    let response = Response::json(status, &written(collection, &header))?;
    Ok(response.with_header("etag", format!("\"{}\"", header.revision)))
}

/// What a client learns of a document that was written.
pub fn written(collection: &Collection, header: &Header) -> Value {
    json!({ "id": collection.id_json(&header.id), "rev": header.revision.to_string() })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn patches_are_those_of_the_standard() {
        let merged = |mut value: Value, patch: Value| {
            merge(&mut value, &patch);
            value
        };
        assert_eq!(
            merged(
                json!({"a": "b", "c": {"d": "e", "f": "g"}}),
                json!({"a": "z", "c": {"f": null}})
            ),
            json!({"a": "z", "c": {"d": "e"}})
        );
        assert_eq!(
            merged(json!([1]), json!({"a": {"b": null, "c": 1}})),
            json!({"a": {"c": 1}})
        );
        assert_eq!(merged(json!({"a": 1}), json!([2])), json!([2]));
    }
}
