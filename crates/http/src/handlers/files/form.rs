//! The insert of a document with its attachments, from `multipart/form-data`, in one transaction.

use std::collections::BTreeMap;
use std::convert::Infallible;

use bonsaidb_core::Error;
use bonsaidb_core::access::AccessAction;
use bonsaidb_core::connection::{AsyncLowLevelConnection, HasSession, Session};
use bonsaidb_core::document::DocumentId;
use bonsaidb_core::internal::request::Request;
use bonsaidb_core::internal::request::write::reads::{ClosureRead, Read, ReadResult, ReadValue};
use bonsaidb_core::permissions::bonsai::{
    BonsaiAction, DatabaseAction, DocumentAction, collection_resource_name,
};
use bonsaidb_core::permissions::{Permissions, Statement};
use bonsaidb_core::schema::CollectionName;
use bonsaidb_core::transaction::{Operation, Transaction};
use bonsaidb_files::Attached;
use bonsaidb_local::{AsyncDatabase, StorageNonBlocking};
use futures_util::stream;
use hyper::body::Bytes;

use super::{UNKNOWN_TYPE, guess_type, upload};
use crate::handlers::{Problem, RequestContext, Response, Result, documents, idempotency};
use crate::lookup::Collection;
use crate::restriction::unrestricted;

const FILES_MAX: usize = 100;

struct Form {
    document: Bytes,
    /// The media type and the contents under each name.
    files: BTreeMap<String, (String, Bytes)>,
}

/// Inserts the document of a form with its files. Who may create the first may add the others.
pub async fn add(context: &RequestContext<'_>, collection: &Collection) -> Result<Response> {
    let Form {
        document: json,
        files,
    } = parse(context).await?;
    let document = collection.read(&json)?;
    let internal = unrestricted(context.storage)
        .database_by_name(context.param(0))
        .await?;
    let id = match document.id {
        Some(id) => id,
        None => reserve_id(&internal, &collection.name).await?,
    };
    let attached = Attached::by_name(&collection.name, id.clone(), &internal)?;
    let (mut transaction, mut parts, limits) =
        (Transaction::new(), vec![&json[..]], attached.definition());
    if files.len() > limits.count_max as usize {
        return Err(
            Error::refused("file", format!("may be given {} times", limits.count_max)).into(),
        );
    }
    for (name, (media_type, bytes)) in &files {
        upload::check_size(bytes.len() as u64, limits.bytes_max)?;
        let entry = reserve_id(&internal, &limits.entries).await?;
        transaction
            .operations
            .extend(attached.inserts(entry, name, media_type, bytes)?);
        parts.extend([name.as_bytes(), bytes]);
    }
    transaction.push(Operation::insert(
        collection.name.clone(),
        Some(id),
        document.contents,
    ));
    // The body has another boundary in each attempt.
    let database = idempotency::for_parts(context, &attaching(context, &attached).await?, &parts);
    let results = database.apply_transaction(transaction).await?;
    documents::respond(context, collection, results, 201, &document.ignored).await
}

async fn parse(context: &RequestContext<'_>) -> Result<Form> {
    let invalid = |error| Problem::invalid(format!("the form is invalid: {error}"));
    let usage = || {
        Problem::invalid(format!(
            "a form has the JSON of a document in the field `doc`, and up to {FILES_MAX} files \
             with different names"
        ))
    };
    let boundary =
        multer::parse_boundary(context.request.header("content-type").unwrap_or_default())
            .map_err(invalid)?;
    let mut fields = multer::Multipart::new(
        stream::iter([Ok::<_, Infallible>(context.request.body.clone())]),
        boundary,
    );
    let (mut document, mut files) = (None, BTreeMap::new());
    while let Some(field) = fields.next_field().await.map_err(invalid)? {
        let (is_document, name) = (
            field.name() == Some("doc"),
            field.file_name().map(str::to_owned),
        );
        let claimed = field
            .content_type()
            .map(ToString::to_string)
            .filter(|kind| kind != UNKNOWN_TYPE);
        let bytes = field.bytes().await.map_err(invalid)?;
        let is_new = match name {
            _ if is_document => document.replace(bytes).is_none(),
            // A file input without a choice.
            Some(name) if name.is_empty() && bytes.is_empty() => true,
            Some(name) => {
                let media_type = claimed.unwrap_or_else(|| guess_type(&name).to_owned());
                // Browsers escape quotes in this way, but not percent signs.
                files
                    .insert(name.replace("%22", "\""), (media_type, bytes))
                    .is_none()
            }
            None => false,
        };
        if !is_new || files.len() > FILES_MAX {
            return Err(usage());
        }
    }
    Ok(Form {
        document: document.ok_or_else(usage)?,
        files,
    })
}

async fn reserve_id(
    database: &AsyncDatabase,
    collection: &CollectionName,
) -> Result<DocumentId, Error> {
    let read = ClosureRead::first(Read::NewIds(collection.clone(), 1));
    let response = database
        .execute_request(Request::ClosureRead(Box::new(read)))
        .await?;
    match Box::<ReadResult>::try_from(response)?.found {
        ReadValue::Ids(mut ids) => ids.pop(),
        _ => None,
    }
    .ok_or_else(|| Error::protocol("no id was reserved"))
}

/// Opens the database as the caller, who may also insert attachments.
async fn attaching(context: &RequestContext<'_>, attached: &Attached) -> Result<AsyncDatabase> {
    let Some(session) = context.storage.session() else {
        return context.database().await;
    };
    let (name, insert) = (
        context.param(0),
        BonsaiAction::Database(DatabaseAction::Document(DocumentAction::Insert)),
    );
    let allow = |collection| {
        Statement::for_resource(collection_resource_name(name.to_owned(), collection))
            .allowing(&insert)
    };
    let added = Permissions::from(vec![
        allow(&attached.definition().entries),
        allow(&attached.definition().chunks),
        Statement::for_any().allowing(&AccessAction::Attach),
    ]);
    let storage = unrestricted(context.storage).assume_session(Session {
        id: None,
        authentication: session.authentication.clone(),
        permissions: Permissions::merged([&session.permissions, &added]),
    })?;
    Ok(storage.database_by_name(name).await?)
}
