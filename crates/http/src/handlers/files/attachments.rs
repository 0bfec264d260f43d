//! The routes for the attachments of a document.
//!
//! The caller's handle decides access, by a read or a trial update of the document. An unrestricted handle then does the
//! work. Access is checked again afterwards, since the id may have passed to another document in between.

use async_trait::async_trait;
use bonsaidb_core::Error;
use bonsaidb_core::connection::AsyncLowLevelConnection;
use bonsaidb_core::internal::expr::syntax::Update;
use bonsaidb_core::internal::request::write::{Modification, Mutation, Target};
use bonsaidb_files::{Attached, Attachment};
use bonsaidb_local::AsyncDatabase;

use super::download::{self, ReadAt};
use super::upload::{Cleanup, Parts};
use super::{Description, guess_type, not_found};
use crate::handlers::documents::DocumentRef;
use crate::handlers::{Problem, Query, RequestContext, Response, Result};
use crate::restriction::unrestricted;

/// Lists the attachments.
pub async fn list(context: RequestContext<'_>, _: &mut Query) -> Result<Response> {
    let files = Owner::of(&context, Intent::Read).await?.list().await?;
    let files = files.iter().map(|file| describe(file).json());
    Ok(Response::json(200, &files.collect::<Result<Vec<_>>>()?)?)
}

/// Downloads one, or its thumbnail.
pub async fn get(context: RequestContext<'_>, query: &mut Query) -> Result<Response> {
    let owner = Owner::of(&context, Intent::Read).await?;
    let file = owner.find(context.param(3)).await?;
    let (description, version) = (describe(&file), file.created_at().representation());
    // A cache goes on serving a file that has become private, so neither time is long.
    let caching = match (is_public(&context, &owner.document).await, query.take("v")) {
        (true, Some(_)) => "public, max-age=86400",
        (true, None) => "public, max-age=60",
        (false, _) => download::PRIVATE,
    };
    match query.take_number::<u32>("thumbnail")? {
        None => Ok(download::respond(
            context.request,
            &description,
            version,
            caching,
            (owner, file),
        )),
        #[cfg(feature = "thumbnails")]
        Some(pixels) => {
            let (media_type, bytes) = super::thumbnail::of(
                &context,
                &owner.attached,
                &file,
                pixels,
                &owner.unrestricted,
            )
            .await?;
            let description = Description {
                size: bytes.len() as u64,
                media_type: media_type.to_owned(),
                ..description
            };
            Ok(download::respond(
                context.request,
                &description,
                version,
                caching,
                bytes,
            ))
        }
        #[cfg(not(feature = "thumbnails"))]
        Some(_) => Err(Error::unsupported("build the server with the feature `thumbnails`").into()),
    }
}

/// Whether a client without a login may read a document.
async fn is_public(context: &RequestContext<'_>, document: &DocumentRef) -> bool {
    let read = async {
        let database = context
            .access
            .logins?
            .anonymous()
            .database_by_name(context.param(0))
            .await
            .ok()?;
        database
            .get_from_collection(document.id.clone(), &document.collection.name)
            .await
            .ok()?
    };
    read.await.is_some()
}

/// Uploads one.
pub async fn put(context: RequestContext<'_>, _: &mut Query) -> Result<Response> {
    let (owner, name) = (Owner::of(&context, Intent::Change).await?, context.param(3));
    let mut parts = Parts::of(&context, owner.attached.bytes_max())?;
    let media_type = context
        .request
        .header("content-type")
        .filter(|kind| !kind.is_empty())
        .unwrap_or_else(|| guess_type(name));
    let (attached, database) = (owner.attached.clone(), owner.unrestricted.clone());
    let paying = owner
        .document
        .database
        .as_blocking()
        .for_upload()
        .into_async();
    let mut upload = attached.upload_async(name, media_type, &paying).await?;
    let unfinished = upload.file().clone();
    let abort = Cleanup::new(async move { attached.delete_async(&unfinished, &database).await });
    while let Some(part) = parts.next().await? {
        upload = upload.write_async(&part.bytes, &paying).await?;
    }
    owner.authorize().await?;
    // A commit may succeed although the request is cancelled. An abort would then lose both the old file and the new one.
    abort.cancel();
    let unfinished = upload.file().clone();
    let file = upload.finish_async(&paying).await;
    if matches!(file, Err(Error::QuotaExceeded(_) | Error::Refused(_))) {
        owner
            .attached
            .delete_async(&unfinished, &owner.unrestricted)
            .await?;
    }
    let file = file?;
    Ok(Response::json(200, &describe(&file).json()?)?)
}

/// Deletes one.
pub async fn delete(context: RequestContext<'_>, _: &mut Query) -> Result<Response> {
    let owner = Owner::of(&context, Intent::Change).await?;
    let file = owner.find(context.param(3)).await?;
    owner
        .attached
        .delete_async(&file, &owner.unrestricted)
        .await?;
    Ok(Response::no_content())
}

fn describe(file: &Attachment) -> Description {
    Description {
        name: file.name().to_owned(),
        size: file.size(),
        media_type: file.media_type().to_owned(),
        created_at: file.created_at(),
    }
}

enum Intent {
    Read,
    Change,
}

/// A document that the caller may read or change.
struct Owner {
    document: DocumentRef,
    intent: Intent,
    attached: Attached,
    unrestricted: AsyncDatabase,
}

impl Owner {
    async fn of(context: &RequestContext<'_>, intent: Intent) -> Result<Self> {
        let document = DocumentRef::of(context).await?;
        let attached = Attached::by_name(
            &document.collection.name,
            document.id.clone(),
            &document.database,
        )
        .map_err(|error| Problem::new(404, "no-files", error.to_string()))?;
        let unrestricted = unrestricted(context.storage)
            .database_by_name(context.param(0))
            .await?;
        let owner = Self {
            document,
            intent,
            attached,
            unrestricted,
        };
        owner.authorize().await?;
        Ok(owner)
    }

    async fn authorize(&self) -> Result<(), Error> {
        let DocumentRef {
            database,
            collection,
            id,
        } = &self.document;
        match self.intent {
            Intent::Read => {
                let found = database
                    .get_from_collection(id.clone(), &collection.name)
                    .await?;
                found.map(drop).ok_or_else(|| {
                    Error::DocumentNotFound(collection.name.clone(), Box::new(id.clone()))
                })
            }
            Intent::Change => {
                let trial = Modification::new(
                    Target::Id(id.clone()),
                    Mutation::Update(Update {
                        changes: Vec::new(),
                    }),
                );
                trial
                    .dry_run_async(collection.name.clone(), database)
                    .await
                    .map(drop)
            }
        }
    }

    async fn list(&self) -> Result<Vec<Attachment>, Error> {
        let files = self.attached.list_async(&self.unrestricted).await?;
        self.authorize().await.map(|()| files)
    }

    async fn find(&self, name: &str) -> Result<Attachment> {
        let found = self
            .list()
            .await?
            .into_iter()
            .find(|file| file.name() == name);
        found.ok_or_else(|| not_found(name))
    }
}

#[async_trait]
impl ReadAt for (Owner, Attachment) {
    async fn read_at(&mut self, offset: u64) -> Result<Vec<u8>, Error> {
        let (owner, file) = self;
        owner.authorize().await?;
        owner
            .attached
            .read_async(file, offset, &owner.unrestricted)
            .await
    }
}
