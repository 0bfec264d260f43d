//! The routes for the files of the default `FilesSchema`, with the caller's permissions on its two collections.

use std::io::{Seek, SeekFrom};

use async_trait::async_trait;
use bonsaidb_core::Error;
use bonsaidb_core::connection::HasSchema;
use bonsaidb_files::direct::{Async, Contents};
use bonsaidb_files::internal::serving::{self, File, STAGING};
use bonsaidb_files::{BonsaiFiles, FileConfig};
use bonsaidb_local::AsyncDatabase;
use futures_util::TryStreamExt;
use serde_json::json;

use super::download::{self, ReadAt};
use super::upload::{Cleanup, Parts};
use super::{Description, guess_type, not_found};
use crate::handlers::{Problem, Query, RequestContext, Response, Result};
use crate::restriction::unrestricted;

const PATH_BYTES_MAX: usize = 1_024;

/// Lists a page of files.
pub async fn list(context: RequestContext<'_>, query: &mut Query) -> Result<Response> {
    let database = database(&context).await?;
    let (prefix, after) = (
        absolute(&query.take("prefix").unwrap_or_default()),
        query.take("after").unwrap_or_default(),
    );
    let limit @ 1..=1_000 = query.take_number::<u32>("limit")?.unwrap_or(100) else {
        return Err(Problem::invalid("a page has 1 to 1000 files"));
    };
    let (mut files, next) = serving::page(&prefix, &after, limit, &database).await?;
    let mut items = Vec::new();
    for file in &mut files {
        if file.containing_path() != STAGING {
            let size = file.len().await?;
            items.push(describe(file, file.path(), size).json()?);
        }
    }
    let mut page = json!({ "items": items });
    if let Some(token) = next {
        page["after"] = token.into();
    }
    Ok(Response::json(200, &page)?)
}

/// Downloads a file.
pub async fn get(context: RequestContext<'_>, query: &mut Query) -> Result<Response> {
    query.take("v");
    let file = find(&context).await?;
    // One block at a time: the quota counts only the bytes that are being sent.
    let contents = file.contents().await?.with_buffer_size(0);
    let version = contents
        .last_appended_at()
        .unwrap_or(file.created_at())
        .representation();
    Ok(download::respond(
        context.request,
        &describe(&file, file.path(), contents.len()),
        version,
        download::PRIVATE,
        contents,
    ))
}

/// Creates or replaces a file.
pub async fn put(context: RequestContext<'_>, _: &mut Query) -> Result<Response> {
    let (database, path) = (database(&context).await?, absolute(context.param(1)));
    let is_normal = path
        .split('/')
        .skip(1)
        .all(|name| !matches!(name, "" | "." | ".."));
    if !is_normal
        || path.starts_with(STAGING)
        || path.len() > PATH_BYTES_MAX
        || path.contains(char::is_control)
    {
        return Err(Problem::invalid(format!(
            "a path has at most {PATH_BYTES_MAX} bytes, no control characters, no empty name, `.` \
             or `..`, and is not in `{STAGING}`"
        )));
    }
    let mut parts = Parts::of(&context, u64::MAX)?;
    let janitor = unrestricted(context.storage)
        .database_by_name(context.param(0))
        .await?;
    let file = serving::stage(&database).await?;
    // In the end, this path has the failed upload, the replaced file, or nothing.
    let staged = file.path();
    let cleanup = Cleanup::new(async move { BonsaiFiles::delete_async(&staged, &janitor).await });
    let mut size = 0;
    while let Some(part) = parts.next().await? {
        file.append(&part.bytes).await?;
        size += part.bytes.len() as u64;
    }
    let description = describe(&file, path.clone(), size);
    // In a task, so that the cleanup of a cancelled request cannot overtake the swap.
    let swapped = tokio::spawn(async move {
        let swapped = serving::swap(&file, &path, &database).await;
        if swapped
            .as_ref()
            .is_err_and(|error| !matches!(error, Error::PermissionDenied(_)))
        {
            cleanup.cancel(); // The swap may still commit.
        }
        swapped
    });
    swapped.await.map_err(Error::internal)??;
    Ok(Response::json(200, &description.json()?)?)
}

/// Deletes a file.
pub async fn delete(context: RequestContext<'_>, _: &mut Query) -> Result<Response> {
    find(&context).await?.delete().await.map_err(Error::from)?;
    Ok(Response::no_content())
}

async fn database(context: &RequestContext<'_>) -> Result<AsyncDatabase> {
    let database = context.database().await?;
    if !serving::has_files(database.schematic()) {
        return Err(Problem::new(
            404,
            "no-files",
            "this database has no files: add `include = [FilesSchema]` to its schema",
        ));
    }
    Ok(database)
}

async fn find(context: &RequestContext<'_>) -> Result<File<AsyncDatabase>> {
    let path = absolute(context.param(1));
    let file = BonsaiFiles::load_async(&path, &database(context).await?).await;
    file.map_err(Error::from)?.ok_or_else(|| not_found(&path))
}

fn absolute(path: &str) -> String {
    format!("/{}", path.strip_prefix('/').unwrap_or(path))
}

fn describe(file: &File<AsyncDatabase>, name: String, size: u64) -> Description {
    Description {
        media_type: guess_type(&name).to_owned(),
        name,
        size,
        created_at: file.created_at(),
    }
}

#[async_trait]
impl ReadAt for Contents<Async<AsyncDatabase>, BonsaiFiles> {
    async fn read_at(&mut self, offset: u64) -> Result<Vec<u8>, Error> {
        let failed = |error: std::io::Error| error.downcast().unwrap_or_else(Error::internal);
        self.seek(SeekFrom::Start(offset)).map_err(failed)?;
        Ok(self.try_next().await.map_err(failed)?.unwrap_or_default())
    }
}
