//! The atomic upload of an attachment, in several transactions.
//!
//! 1. Each transaction updates the entry at its known revision. It thus fails if the document was deleted, the lease has
//!    expired, or another upload has taken the name.
//! 2. The last one replaces all other entries of that name, including uploads. So names are unique.
//! 3. An upload counts the names of all earlier entries after it has inserted its own. So concurrent ones keep the limit.

use std::collections::BTreeSet;
use std::mem::take;

use bonsaidb_core::connection::{AsyncConnection, Connection};
use bonsaidb_core::document::Header;
use bonsaidb_core::key::time::TimestampAsNanoseconds;
use bonsaidb_core::transaction::{Operation, OperationResult, Transaction};
use bonsaidb_core::{Error, Result};
use bonsaidb_macros::twin;

use super::schema::{CHUNK_BYTES, Entry, chunk_id};
use super::{Attached, Attachment};

/// The longest name or media type.
const TEXT_BYTES_MAX: usize = 255;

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
    /// for an invalid name or media type.
    pub async fn upload_async<D: AsyncConnection>(
        &self,
        name: &str,
        media_type: &str,
        database: &D,
    ) -> Result<Upload> {
        check_texts(name, media_type)?;
        let entry = Entry {
            document: Some(self.document.clone()),
            name: name.to_owned(),
            media_type: media_type.to_owned(),
            written_at: TimestampAsNanoseconds::now(),
            ..Entry::default()
        };
        let insert = Operation::insert(self.definition.entries.clone(), None, entry.encode()?);
        let header = match database.apply_transaction(insert.into()).await {
            Err(Error::ReferenceNotFound(_)) => {
                return Err(Error::DocumentNotFound(
                    self.definition.documents.clone(),
                    Box::new(self.document.clone()),
                ));
            }
            results => first_header(results?)?,
        };
        let file = Attachment {
            id: header.id.deserialize()?,
            entry,
        };
        let (entries, limit) = (
            self.entries_async(database).await?,
            self.definition.count_max,
        );
        let names: BTreeSet<_> = entries
            .iter()
            .filter(|other| other.id <= file.id)
            .map(Attachment::name)
            .collect();
        if names.len() > limit as usize {
            self.delete_async(&file, database).await?;
            return Err(Error::limit_exceeded(format!(
                "a document may have {limit} attachments: delete one first"
            )));
        }
        Ok(Upload {
            attached: self.clone(),
            file,
            header,
            tail: Vec::new(),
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
        for bytes in take(&mut self.tail).chunks(CHUNK_BYTES) {
            let contents = [&id.to_be_bytes()[..], bytes].concat();
            transaction.push(Operation::insert(
                definition.chunks.clone(),
                Some(chunk_id(*id, entry.size)?),
                contents,
            ));
            entry.size += bytes.len() as u64;
        }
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
