//! Bulk import of NDJSON documents. It is atomic, in a sharded database per shard.

use std::collections::{BTreeSet, HashSet};

use bonsaidb_core::Error;
use bonsaidb_core::connection::{AsyncConnection, AsyncLowLevelConnection};
use bonsaidb_core::document::DocumentId;
use bonsaidb_core::schema::json::FromJson;
use bonsaidb_core::transaction::{Operation, Transaction};
use bonsaidb_local::AsyncDatabase;
use serde_json::json;

use super::documents::IGNORED_MAX;
use super::{Problem, Query, Request, Response, Result, import_line};
use crate::lookup::Collection;

/// The maximum number of attempts while other writers insert the same ids.
const ATTEMPTS_MAX: usize = 16;

/// The policy for ids that already exist.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Existing {
    Fail,
    Skip,
    Replace,
}

struct Document {
    /// The number of its line.
    line: usize,
    parsed: FromJson,
}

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
    let skips_checks = query.take_flag("skip_reference_checks")?;
    let renumber = query.take_flag("renumber")?;
    let (name, body) = (collection.name.clone(), request.body.clone());
    let mut documents =
        bonsaidb_local::run_blocking(move || read(&collection, &body, renumber)).await?;
    let count = documents.len();
    // Assign new ids last, so that they cannot collide with those of other lines.
    documents.sort_by_key(|document| document.parsed.id.is_none());
    let (shards, mut stored) = (database.count_shards().await?, 0);
    'tries: for _ in 0..ATTEMPTS_MAX {
        let mut existing_ids = match existing {
            Existing::Skip => find_existing(database, &name, &documents).await?,
            _ => HashSet::new(),
        };
        // The first line with an id wins.
        let is_new = |document: &&Document| match &document.parsed.id {
            Some(id) if existing == Existing::Skip => existing_ids.insert(id.clone()),
            _ => true,
        };
        let mut transaction = Transaction::new();
        for document in documents.iter().filter(is_new) {
            let FromJson { id, contents, .. } = &document.parsed;
            transaction.push(match id {
                Some(id) if existing == Existing::Replace => {
                    Operation::overwrite(name.clone(), id.clone(), contents.clone())
                }
                id => Operation::insert(name.clone(), id.clone(), contents.clone()),
            });
        }
        for mut part in transaction.split_by_shard(shards) {
            let lines = part.operations.len();
            if skips_checks {
                part.push(Operation::skip_reference_checks(name.clone()));
            }
            match database.apply_transaction(part).await {
                Ok(_) => stored += lines,
                // Another writer has just stored it.
                Err(Error::DocumentConflict(..)) if existing == Existing::Skip => continue 'tries,
                Err(error) => {
                    let mut problem = with_line_number(&documents, error);
                    if stored > 0 {
                        problem.detail += "; other shards have stored their lines: repeat with `existing` set to `skip`";
                    }
                    return Err(problem);
                }
            }
        }
        let mut response = json!({ "stored": stored, "skipped": count.saturating_sub(stored) });
        // A later request must not skip or replace these because it has a line with the same id.
        let numbered = documents
            .iter()
            .filter(|document| document.parsed.id.is_none())
            .count();
        if numbered > 0 && existing != Existing::Fail {
            response["numbered"] = numbered.into();
        }
        let ignored = documents
            .iter()
            .flat_map(|document| &document.parsed.ignored)
            .collect::<BTreeSet<_>>();
        if !ignored.is_empty() {
            response["ignored"] = ignored.into_iter().take(IGNORED_MAX).cloned().collect();
        }
        return Ok(Response::json(200, &response)?);
    }
    let detail = "other writers keep storing documents with the same ids";
    Err(Problem::new(409, "document-conflict", detail))
}

fn read(collection: &Collection, body: &[u8], renumber: bool) -> Result<Vec<Document>> {
    let lines = body.split(|byte| *byte == b'\n').enumerate();
    let lines = lines.filter(|(_, line)| !line.trim_ascii().is_empty());
    let documents = lines.map(|(index, line)| {
        let parsed = import_line::read(collection, line, renumber);
        let line = index + 1;
        let parsed = parsed.map_err(|problem| problem.at_line(line))?;
        Ok(Document { line, parsed })
    });
    documents.collect()
}

async fn find_existing(
    database: &AsyncDatabase,
    name: &bonsaidb_core::schema::CollectionName,
    documents: &[Document],
) -> Result<HashSet<DocumentId>, Error> {
    let ids = documents
        .iter()
        .filter_map(|document| document.parsed.id.clone());
    let ids = ids.collect::<Vec<_>>();
    let found = database.get_multiple_from_collection(&ids, name).await?;
    Ok(found.into_iter().map(|found| found.header.id).collect())
}

/// Names the line whose document could not be stored.
fn with_line_number(documents: &[Document], error: Error) -> Problem {
    let id = match &error {
        Error::DocumentConflict(_, header) => Some(header.id.clone()),
        Error::ReferenceNotFound(broken) => broken.id.clone(),
        Error::UniqueKeyViolation {
            conflicting_document,
            ..
        } => Some(conflicting_document.id.clone()),
        _ => None,
    };
    let mut lines = documents.iter().rev();
    let line = lines.find(|document| id.is_some() && document.parsed.id == id);
    let problem = Problem::from(error);
    let line = line.map(|document| document.line);
    Problem { line, ..problem }
}
