//! The route for atomic multi-document transactions.

use std::collections::BTreeMap;
use std::collections::btree_map::Entry;

use bonsaidb_core::Error;
use bonsaidb_core::connection::{AsyncLowLevelConnection, HasSchema};
use bonsaidb_core::document::{DocumentId, Header, Revision};
use bonsaidb_core::internal::expr::syntax::parse_paths;
use bonsaidb_core::internal::request::write::{Modification, Target, UpsertCommand};
use bonsaidb_core::internal::value::json::Json;
use bonsaidb_core::schema::CollectionName;
use bonsaidb_core::transaction::{Command, Operation, OperationResult, Transaction};
use bonsaidb_local::AsyncDatabase;
use serde::Deserialize;
use serde::de::IgnoredAny;

use super::documents::written;
use super::{Problem, Query, Request, RequestContext, Response, Result, idempotency, patch};
use crate::lookup::{Collection, matches_revision};

const OPERATIONS_MAX: usize = 100_000;

/// An operation. Exactly one of the first eight fields names its collection. `id` and `doc` are read from the
/// JSON text, by the types of that collection.
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct OperationJson {
    insert: Option<String>,
    update: Option<String>,
    patch: Option<String>,
    overwrite: Option<String>,
    upsert: Option<String>,
    get_or_insert: Option<String>,
    delete: Option<String>,
    check: Option<String>,
    id: Option<IgnoredAny>,
    rev: Option<String>,
    by: Option<String>,
    doc: Option<IgnoredAny>,
}

impl OperationJson {
    /// Returns the command and the name of its collection. Fails if there is a field that the command does not take.
    fn command(&self) -> Result<(&'static str, &str)> {
        let commands = [
            ("insert", &self.insert),
            ("update", &self.update),
            ("patch", &self.patch),
            ("overwrite", &self.overwrite),
            ("upsert", &self.upsert),
            ("get_or_insert", &self.get_or_insert),
            ("delete", &self.delete),
            ("check", &self.check),
        ];
        let mut named = commands
            .into_iter()
            .filter_map(|(command, name)| Some((command, name.as_deref()?)));
        let (Some((command, name)), None) = (named.next(), named.next()) else {
            return Err(Problem::invalid(
                "a change is `insert`, `update`, `patch`, `overwrite`, `upsert`, \
                 `get_or_insert`, `delete` or `check`, with the name of a collection",
            ));
        };
        let fault = match command {
            "insert" | "overwrite" | "patch" | "upsert" | "get_or_insert" if self.rev.is_some() => {
                "does not check `rev`: `update` and `check` do"
            }
            "delete" | "check" if self.doc.is_some() => "takes no `doc`",
            _ if self.by.is_some() && !is_upsert(command) => {
                "takes no `by`: `upsert` and `get_or_insert` do"
            }
            _ => return Ok((command, name)),
        };
        Err(Problem::invalid(format!("`{command}` {fault}")))
    }
}

fn is_upsert(command: &str) -> bool {
    matches!(command, "upsert" | "get_or_insert")
}

/// Applies a transaction.
pub async fn apply(context: RequestContext<'_>, _: &mut Query) -> Result<Response> {
    let database = context.database().await?;
    // Counted first, which takes no memory: a step is a hundred times as large as the shortest JSON of one.
    if serde_json::from_slice::<Vec<IgnoredAny>>(&context.request.body)
        .is_ok_and(|steps| steps.len() > OPERATIONS_MAX)
    {
        return Err(Problem::new(
            413,
            "body-too-long",
            format!("a transaction is limited to {OPERATIONS_MAX} changes"),
        ));
    }
    let steps = serde_json::from_slice::<Vec<OperationJson>>(&context.request.body);
    let steps = steps.map_err(Error::invalid_json)?;
    let (mut transaction, mut ignored) = (Transaction::new(), vec![Vec::new(); steps.len()]);
    let texts = Json::parse(&context.request.body)?.children();
    let mut headers = BTreeMap::new();
    for (index, (step, json)) in steps.iter().zip(texts).enumerate() {
        let operation = operation(
            context.request,
            &database,
            step,
            json,
            &mut ignored[index],
            &mut headers,
        )
        .await;
        transaction.push(operation.map_err(|problem| of_change(index, problem))?);
    }
    // The result of an upsert lacks the contents that were stored as they were sent.
    let upserts: Vec<_> = (transaction.operations.iter())
        .map(|one| matches!(one.command, Command::Upsert(_)).then(|| one.clone()))
        .collect();
    let mut results = idempotency::handle(&context, &database)
        .apply_transaction(transaction)
        .await
        .map_err(|error| {
            if let Error::Refused(refusal) = &error
                && let Some(index) = refusal.operation
            {
                return of_change(index, error.into());
            }
            error.into()
        })?;
    for (result, upsert) in results.iter_mut().zip(&upserts) {
        if let Some(upsert) = upsert {
            add_stored_contents(&database, upsert, result).await;
        }
    }
    let items = (results.iter().zip(&upserts).zip(&ignored))
        .map(|((result, upsert), ignored)| item(&database, result, upsert.as_ref(), ignored));
    let items = items.collect::<Vec<_>>().join(&b',');
    Ok(Response::new(200, [&b"["[..], &items, b"]"].concat()))
}

/// Reads the contents that an upsert has stored, if they differ from those of its operation. A retry has other generated defaults.
async fn add_stored_contents(
    database: &AsyncDatabase,
    upsert: &Operation,
    result: &mut OperationResult,
) {
    let (Command::Upsert(sent), OperationResult::Upserted(result)) = (&upsert.command, result)
    else {
        return;
    };
    if result.contents.is_some()
        || result.header.revision.sha256 == Revision::new(&sent.contents).sha256
    {
        return;
    }
    let read = database.get_from_collection(result.header.id.clone(), &upsert.collection);
    // The transaction has committed, so a failed read is no error of the request.
    if let Ok(Some(stored)) = read.await
        && stored.header == result.header
    {
        result.contents = Some(stored.contents);
    }
}

/// Returns the JSON of a result. That of an upsert needs its operation.
fn item(
    database: &AsyncDatabase,
    result: &OperationResult,
    upsert: Option<&Operation>,
    ignored: &[String],
) -> Vec<u8> {
    if let OperationResult::DocumentUpdated { collection, header } = result {
        let collection = Collection::of(database.schematic(), collection);
        return written(&collection, header, ignored).to_string().into();
    }
    let (
        OperationResult::Upserted(result),
        Some(Operation {
            collection,
            command: Command::Upsert(sent),
        }),
    ) = (result, upsert)
    else {
        return b"null".to_vec();
    };
    let collection = Collection::of(database.schematic(), collection);
    let mut fields = written(&collection, &result.header, ignored);
    fields["new"] = result.is_new.into();
    let (contents, mut doc) = (
        result.contents.as_ref().unwrap_or(&sent.contents),
        Vec::new(),
    );
    // The transaction has committed, so this is no error of the request.
    if let Err(error) = collection.write(contents, &mut doc) {
        fields["error"] = error.to_string().into();
        return fields.to_string().into();
    }
    let mut json = fields.to_string().into_bytes();
    json.pop();
    [&json[..], br#","doc":"#, &doc, b"}"].concat()
}

fn of_change(index: usize, problem: Problem) -> Problem {
    Problem {
        detail: format!("change {}: {}", index + 1, problem.detail),
        ..problem.at_line(index + 1)
    }
}

/// Returns the operation of a step, and records the fields of its document that are `ignored`. With `headers`, each stored document is read once.
async fn operation(
    request: &Request,
    database: &AsyncDatabase,
    step: &OperationJson,
    json: Json<'_>,
    ignored: &mut Vec<String>,
    headers: &mut BTreeMap<(CollectionName, DocumentId), Header>,
) -> Result<Operation> {
    let (command, name) = step.command()?;
    let collection = Collection::find(database, name)?;
    let fields = json.fields().unwrap_or_default();
    let field = |name| Some(fields.iter().find(|field| field.0 == name)?.1);
    let (id, doc) = (step.id.and(field("id")), step.doc.and(field("doc")));
    let id = id.map(|id| collection.id_from_json(id)).transpose()?;
    let needed = |what: &str| Problem::invalid(format!("`{command}` needs `{what}`"));
    if command == "patch" {
        let mutation = patch::parse(
            database,
            &collection,
            doc.ok_or_else(|| needed("doc"))?.as_str().as_bytes(),
        )?;
        let target = Target::Id(id.ok_or_else(|| needed("id"))?);
        return Ok(Operation::modify(
            collection.name,
            Modification::new(target, mutation),
        ));
    }
    let document = match doc {
        Some(doc) if id.is_some() => Ok(collection.read(doc.as_str().as_bytes())?),
        Some(doc) => {
            let bytes = doc.as_str().as_bytes();
            Ok(idempotency::read_document(request, database, &collection, bytes).await?)
        }
        None => Err(needed("doc")),
    };
    if let Ok(document) = &document {
        ignored.clone_from(&document.ignored);
    }
    let name = collection.name.clone();
    if command == "insert" {
        return document.map(|new| Operation::insert(name, id.or(new.id), new.contents));
    }
    if is_upsert(command) {
        let (new, by) = (document?, step.by.as_deref().map(parse_paths).transpose()?);
        let upsert = UpsertCommand {
            id: id.or(new.id),
            by: by.unwrap_or_default(),
            contents: new.contents.into(),
            replaces: command == "upsert",
        };
        return Ok(Operation::upsert(name, upsert));
    }
    let id = id.ok_or_else(|| needed("id"))?;
    if command == "overwrite" {
        return Ok(Operation::overwrite(name, id, document?.contents));
    }
    let current = async {
        let header = match headers.entry((name.clone(), id.clone())) {
            Entry::Occupied(known) => known.get().clone(),
            Entry::Vacant(new) => {
                let stored = database.get_from_collection(id.clone(), &name).await?;
                let missing = || Error::DocumentNotFound(name.clone(), Box::new(id.clone()));
                new.insert(stored.ok_or_else(missing)?.header).clone()
            }
        };
        if let Some(revision) = &step.rev
            && !matches_revision(header.revision, revision)
        {
            database.as_blocking().count_conflict();
            return Err(Error::DocumentConflict(name.clone(), Box::new(header)).into());
        }
        Ok(header)
    };
    let header = idempotency::or_stale(request, &id, current.await)?;
    Ok(match command {
        "update" => Operation::update(name, header, document?.contents),
        "delete" => Operation::delete(name, header),
        _ => Operation {
            collection: name,
            command: Command::Check {
                id,
                revision: step.rev.as_ref().map(|_| header.revision),
            },
        },
    })
}
