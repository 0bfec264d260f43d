//! The atomic upload of an attachment, in several transactions.
//!
//! 1. Each transaction updates the entry at its known revision. It thus fails if the document was deleted, the lease has
//!    expired, or another upload has taken the name.
//! 2. The last one replaces all other entries of that name, including uploads. So names are unique.
//! 3. The first one commits only if the entries that were added since the count cannot have filled the document. So concurrent uploads
//!    keep the limit. Ids cannot decide this, because they do not commit in order.

use std::collections::BTreeSet;
use std::mem::take;

use bonsaidb_core::connection::{AsyncConnection, Connection};
use bonsaidb_core::document::{DocumentId, Header};
use bonsaidb_core::internal::request::Request;
use bonsaidb_core::internal::request::write::Write;
use bonsaidb_core::internal::request::write::reads::{Reads, Referrers};
use bonsaidb_core::key::time::TimestampAsNanoseconds;
use bonsaidb_core::transaction::{Operation, OperationResult, Transaction};
use bonsaidb_core::{Error, Result};
use bonsaidb_macros::twin;

use super::schema::{CHUNK_BYTES, Entry};
use super::{Attached, Attachment, media_types};

/// The longest name or media type.
const TEXT_BYTES_MAX: usize = 255;
/// The most times that an upload counts the entries. Each repetition follows the start of another upload to the nearly full document.
const ATTEMPTS_MAX: u32 = 256;

/// An attachment that is being written, from [`Attached::upload`]. Nobody sees it before [`finish`](Self::finish).
///
/// An upload that stores nothing for ten minutes is deleted.
#[derive(Debug)]
#[must_use]
pub struct Upload {
    attached: Attached,
    file: Attachment,
    header: Header,
    /// The bytes after the last whole chunk.
    tail: Vec<u8>,
}

#[twin(methods)]
impl Attached {
    /// Begins a file, which will replace one of the same name.
    ///
    /// # Errors
    ///
    /// [`Error::DocumentNotFound`], [`Error::LimitExceeded`] if the document has too many files, and [`Error::InvalidRequest`]
    /// for an invalid name or media type. [`Error::Refused`] for a type that is not allowed, also later by the contents.
    pub async fn upload_async<D: AsyncConnection>(
        &self,
        name: &str,
        media_type: &str,
        database: &D,
    ) -> Result<Upload> {
        let entry = self.new_entry(name, media_type, None)?;
        let mut attempts = 1..ATTEMPTS_MAX;
        let header = loop {
            let insert = self.insertion(&entry, &self.entries_async(database).await?)?;
            match database.execute_request(Request::Write(insert)).await {
                Err(Error::TransactionConflict { .. }) if attempts.next().is_some() => {}
                Err(Error::ReferenceNotFound(_)) => {
                    return Err(Error::DocumentNotFound(
                        self.definition.documents.clone(),
                        Box::new(self.document.clone()),
                    ));
                }
                response => break first_header(response?.into_applied()?.documents)?,
            }
        };
        let file = Attachment {
            id: header.id.deserialize()?,
            entry,
        };
        Ok(Upload {
            attached: self.clone(),
            file,
            header,
            tail: Vec::new(),
        })
    }
}

impl Attached {
    /// Returns the inserts of a whole file under a reserved id, for the transaction that inserts the document. The caller limits the
    /// number and the size of the files, and keeps their names distinct.
    #[doc(hidden)]
    pub fn inserts(
        &self,
        id: DocumentId,
        name: &str,
        media_type: &str,
        bytes: &[u8],
    ) -> Result<Vec<Operation>> {
        let entry = Entry {
            size: bytes.len() as u64,
            is_complete: true,
            ..self.new_entry(name, media_type, Some(bytes))?
        };
        let mut inserts = self.chunks(id.deserialize()?, 0, bytes)?;
        inserts.push(Operation::insert(
            self.definition.entries.clone(),
            Some(id),
            entry.encode()?,
        ));
        Ok(inserts)
    }

    fn new_entry(&self, name: &str, media_type: &str, bytes: Option<&[u8]>) -> Result<Entry> {
        check_texts(name, media_type)?;
        media_types::check(self.definition.media_types, name, media_type, bytes)?;
        Ok(Entry {
            document: Some(self.document.clone()),
            name: name.to_owned(),
            media_type: media_type.to_owned(),
            written_at: TimestampAsNanoseconds::now(),
            ..Entry::default()
        })
    }

    /// Returns the write that inserts `entry` beside the `seen` ones. It conflicts if further entries may have taken the last room.
    fn insertion(&self, entry: &Entry, seen: &[Attachment]) -> Result<Write> {
        let (entries, limit) = (&self.definition.entries, self.definition.count_max);
        let mut names: BTreeSet<_> = seen.iter().map(Attachment::name).collect();
        names.insert(&entry.name);
        let count = u32::try_from(names.len()).ok();
        let Some(room) = count.and_then(|count| limit.checked_sub(count)) else {
            return Err(Error::limit_exceeded(format!(
                "a document may have {limit} attachments: delete one first"
            )));
        };
        let referrers = Referrers {
            index: self.index(),
            target: self.document.clone(),
            ids: seen
                .iter()
                .map(|one| DocumentId::from_u64(one.id))
                .collect(),
            others_max: room,
        };
        Ok(Write {
            reads: Some(Box::new(Reads::Referrers(entries.clone(), referrers))),
            ..Operation::insert(entries.clone(), None, entry.encode()?).into()
        })
    }
}

#[twin(methods)]
impl Upload {
    /// Returns the unfinished file. [Deleting](Attached::delete) it aborts the upload.
    pub const fn file(&self) -> &Attachment {
        &self.file
    }

    /// Appends bytes, in at most one transaction. About a mebibyte at a time is efficient.
    ///
    /// # Errors
    ///
    /// [`Error::LimitExceeded`] if the file becomes too long, and those of [`finish`](Self::finish).
    pub async fn write_async<D: AsyncConnection>(
        mut self,
        bytes: &[u8],
        database: &D,
    ) -> Result<Self> {
        let limit = self.attached.bytes_max();
        if self.file.size() + (self.tail.len() + bytes.len()) as u64 > limit {
            return Err(Error::limit_exceeded(format!(
                "an attachment may have {limit} bytes"
            )));
        }
        self.tail.extend_from_slice(bytes);
        let tail = self
            .tail
            .split_off(self.tail.len() / CHUNK_BYTES * CHUNK_BYTES);
        if !self.tail.is_empty() {
            self.commit_async(Transaction::new(), database).await?;
        }
        Ok(Self { tail, ..self })
    }

    /// Publishes the file.
    ///
    /// # Errors
    ///
    /// [`Error::Expired`] if the document was deleted, another upload of the name has finished first, or this one was idle for
    /// too long.
    pub async fn finish_async<D: AsyncConnection>(mut self, database: &D) -> Result<Attachment> {
        let mut transaction = Transaction::new();
        for other in self.attached.entries_async(database).await? {
            if other.name() == self.file.name() && other.id != self.file.id {
                transaction.push(self.attached.tombstone(other.id)?);
            }
        }
        self.file.entry.is_complete = true;
        self.commit_async(transaction, database).await?;
        Ok(self.file)
    }

    /// Stores the buffered bytes together with `transaction`, and renews the lease.
    async fn commit_async<D: AsyncConnection>(
        &mut self,
        mut transaction: Transaction,
        database: &D,
    ) -> Result<()> {
        let (Attachment { id, entry }, definition) = (&mut self.file, &self.attached.definition);
        let bytes = take(&mut self.tail);
        if entry.size == 0 {
            media_types::check(
                definition.media_types,
                &entry.name,
                &entry.media_type,
                Some(&bytes),
            )?;
        }
        transaction
            .operations
            .extend(self.attached.chunks(*id, entry.size, &bytes)?);
        entry.size += bytes.len() as u64;
        entry.written_at = TimestampAsNanoseconds::now();
        transaction.operations.insert(
            0,
            Operation::update(
                definition.entries.clone(),
                self.header.clone(),
                entry.encode()?,
            ),
        );
        self.header = match database.apply_transaction(transaction).await {
            Err(Error::DocumentNotFound(..) | Error::DocumentConflict(..)) => {
                return Err(Error::Expired(format!(
                    "the upload of `{}` has ended: another one has finished first, its document \
                     was deleted, or it was idle for too long",
                    entry.name
                )));
            }
            results => first_header(results?)?,
        };
        Ok(())
    }
}

fn check_texts(name: &str, media_type: &str) -> Result<()> {
    let is_invalid = |text: &str| text.len() > TEXT_BYTES_MAX || text.contains(char::is_control);
    if is_invalid(name) || is_invalid(media_type) {
        return Err(Error::invalid_request(
            "the name and the media type of an attachment have at most 255 bytes, and no control \
             characters",
        ));
    }
    if matches!(name, "" | "." | "..") || name.contains(['/', '\\']) {
        return Err(Error::invalid_request(format!(
            "`{name}` is not the name of a file: leave out its folder"
        )));
    }
    Ok(())
}

fn first_header(results: Vec<OperationResult>) -> Result<Header> {
    match results.into_iter().next() {
        Some(OperationResult::DocumentUpdated { header, .. }) => Ok(header),
        _ => Err(Error::protocol(
            "the response lacks the entry of the attachment",
        )),
    }
}

#[cfg(test)]
mod tests {
    use std::thread;

    use bonsaidb_core::internal::request::write::reads::{ClosureRead, Read, ReadValue};
    use bonsaidb_core::internal::request::{Response, Service};
    use bonsaidb_core::schema::{Collection, Schema, SerializedCollection};
    use bonsaidb_core::transaction::Command;
    use bonsaidb_local::Database;
    use bonsaidb_local::config::{Builder, StorageConfiguration};
    use serde::{Deserialize, Serialize};

    use super::*;
    use crate::Attachments;

    #[derive(Debug, Serialize, Deserialize, Collection)]
    #[collection(name = "issues")]
    struct Issue;

    #[derive(Debug, Schema)]
    #[schema(name = "tracker", collections = [Issue], include = [Attachments<Issue, 1_000, 3>])]
    struct Tracker;

    fn tracker() -> (Database, Attached) {
        let db = Database::open::<Tracker>(StorageConfiguration::default().memory_only()).unwrap();
        Issue.push_into(&db).unwrap();
        let files = Attached::to::<Issue>(&1, &db).unwrap();
        (db, files)
    }

    /// Counts the entries, and reserves an id. Returns the insert, which has not committed.
    fn delayed_insert(db: &Database, files: &Attached, name: &str) -> Request {
        let entry = Entry {
            document: Some(files.document.clone()),
            name: name.to_owned(),
            written_at: TimestampAsNanoseconds::now(),
            ..Entry::default()
        };
        let mut write = files
            .insertion(&entry, &files.entries(db).unwrap())
            .unwrap();
        let reserve = ClosureRead::first(Read::NewIds(files.definition.entries.clone(), 1));
        let reserved = db.call(Request::ClosureRead(Box::new(reserve))).unwrap();
        let (Response::ClosureRead(reserved), Command::Insert { id, .. }) =
            (reserved, &mut write.operations[0].command)
        else {
            panic!("no id was reserved");
        };
        if let ReadValue::Ids(mut ids) = reserved.found {
            *id = ids.pop();
        }
        Request::Write(write)
    }

    /// Regression: an upload counted only the entries with smaller ids, and so exceeded the limit.
    #[test]
    fn an_entry_with_a_greater_id_that_commits_first_counts() {
        let (db, files) = tracker();
        let [fits, exceeds] = ["a", "b"].map(|name| delayed_insert(&db, &files, name));
        for name in ["c", "d"] {
            drop(files.upload(name, "text/plain", &db).unwrap());
        }
        db.call(fits).unwrap();
        assert!(matches!(
            db.call(exceeds),
            Err(Error::TransactionConflict { .. })
        ));
        assert!(matches!(
            files.upload("b", "text/plain", &db),
            Err(Error::LimitExceeded(_))
        ));
        drop(files.upload("c", "text/plain", &db).unwrap());
    }

    #[test]
    fn concurrent_uploads_fill_exactly_the_room() {
        let (db, files) = &tracker();
        let upload = |name: usize| match files.upload(&name.to_string(), "text/plain", db) {
            Err(Error::LimitExceeded(_)) => false,
            upload => upload.unwrap().finish(db).map(|_| true).unwrap(),
        };
        let admitted = thread::scope(|scope| {
            let threads = std::array::from_fn::<_, 16, _>(|name| scope.spawn(move || upload(name)));
            let results = threads.into_iter().map(|thread| thread.join().unwrap());
            results.filter(|is_admitted| *is_admitted).count()
        });
        assert_eq!((admitted, files.list(db).unwrap().len()), (3, 3));
    }
}
