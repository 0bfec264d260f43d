//! The operations on [`BonsaiFiles`] that only the HTTP interface needs: pages of a listing, and atomic replacement.
//!
//! An upload is a file in [`STAGING`]. It swaps its path with the file that it replaces, which is then deleted.

#![allow(missing_docs, clippy::missing_errors_doc)] // internal

use bonsaidb_core::connection::AsyncConnection;
use bonsaidb_core::document::DocumentId;
use bonsaidb_core::internal::request::page::{Position, Token};
use bonsaidb_core::key::time::TimestampAsNanoseconds;
use bonsaidb_core::key::{ByteSource, Key};
use bonsaidb_core::schema::{Schematic, SerializedCollection, SerializedView};
use bonsaidb_core::transaction::{Operation, Transaction};
use bonsaidb_core::{Error, Result};

use crate::direct::AsyncHandle;
use crate::layout::UPLOAD_LEASE;
use crate::path::{FilePath, prefix_range};
use crate::schema::{ByPath, Entry};
use crate::{BonsaiFiles, FileConfig};

/// The folder of uploads in progress.
pub const STAGING: &str = "/.uploads/";
/// The number of the oldest uploads that each new one inspects.
const SWEPT: u32 = 16;

pub type File<D> = AsyncHandle<D, BonsaiFiles>;
type Stored = Entry<BonsaiFiles>;

/// Returns whether a schema has the default files.
pub fn has_files(schematic: &Schematic) -> bool {
    schematic.contains_collection::<Stored>()
}

/// Returns the files whose folder begins with `prefix`, after a page token, and the token of the next page if there is one.
pub async fn page<D: AsyncConnection + Clone>(
    prefix: &str,
    after: &str,
    limit: u32,
    database: &D,
) -> Result<(Vec<File<D>>, Option<String>)> {
    // A prefix is a range, which does not bind a token.
    if let Some(token) = Token::parse(after)? {
        let key = Position::of(&token)?.key;
        let path = <(String, String)>::from_ord_bytes(ByteSource::Borrowed(&key[..]));
        if !path.is_ok_and(|(folder, _)| folder.starts_with(prefix)) {
            return Err(Error::invalid_request("`after` belongs to another prefix"));
        }
    }
    let view = ByPath::<BonsaiFiles>::entries_async(database).with_key_range(prefix_range(prefix));
    let view = view.after(after).limit(limit.saturating_add(1));
    let (mut entries, mut files) = (view.stream_with_collection_docs().await?, Vec::new());
    while files.len() < limit as usize
        && let Some(entry) = entries.next().await
    {
        files.push(File::new(entry?.1, database));
    }
    let token = entries.token();
    Ok((files, entries.next().await.map(|_| token)))
}

/// Creates the file of an upload, and deletes those that a crash has left.
pub async fn stage<D: AsyncConnection + Clone>(database: &D) -> Result<File<D>> {
    let now = TimestampAsNanoseconds::now();
    for mut file in page(STAGING, "", SWEPT, database).await?.0 {
        let written_at = file.last_appended_at().await?.unwrap_or(file.created_at());
        if now.duration_since(&written_at)? > Some(UPLOAD_LEASE) {
            BonsaiFiles::delete_async(&file.path(), database).await?;
        }
    }
    let (time, random) = (
        now.representation().abs_diff(i64::MIN),
        getrandom::u32().map_err(Error::no_entropy)?,
    );
    Ok(
        BonsaiFiles::build(format!("{STAGING}{time:016x}{random:08x}"))
            .create_async(database)
            .await?,
    )
}

/// Moves an upload to `path`, and a file that is there to the upload's path, in one transaction.
pub async fn swap<D: AsyncConnection + Clone>(
    upload: &File<D>,
    path: &str,
    database: &D,
) -> Result<()> {
    let FilePath { folder, name } = FilePath::new(path);
    let paths = [
        (folder, name),
        (STAGING.to_owned(), upload.name().to_owned()),
    ];
    loop {
        let missing = || {
            Error::DocumentNotFound(
                BonsaiFiles::files_name(),
                Box::new(DocumentId::from_u32(upload.id())),
            )
        };
        let new = Stored::get_async(&upload.id(), database)
            .await?
            .ok_or_else(missing)?;
        let old = ByPath::<BonsaiFiles>::entries_async(database)
            .with_key(&paths[0])
            .document()
            .await?;
        let old = old.filter(|old| old.header.id != upload.id());
        let mut transaction = Transaction::new();
        for (mut entry, path) in [new].into_iter().chain(old).zip(paths.clone()) {
            (entry.contents.folder, entry.contents.name) = path;
            transaction.push(Operation::update_serialized::<Stored>(
                entry.header,
                &entry.contents,
            )?);
        }
        match database.apply_transaction(transaction).await {
            // Another writer of this path has succeeded.
            Err(
                Error::DocumentConflict(..)
                | Error::DocumentNotFound(..)
                | Error::UniqueKeyViolation { .. },
            ) => {}
            result => return result.map(drop),
        }
    }
}
