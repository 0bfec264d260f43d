//! Reads as data, for a node that does not have the database.

use std::time::Instant;

use bonsaidb_core::arc_bytes::serde::Bytes;
use bonsaidb_core::connection::{Bookmark, HasSession, ReadLevel, Selection};
#[allow(clippy::wildcard_imports)] // the names in the tables' rows
use bonsaidb_core::operations::*;
use bonsaidb_core::permissions::Permissions;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};

use super::backoff::Backoff;
use super::deadline;
use super::routed::Routed;
use crate::{Database, Pages};

/// A read on its way to another node.
#[derive(Debug, Serialize, Deserialize)]
pub struct ForwardedRead {
    pub(super) level: Option<ReadLevel>,
    pub(super) bookmark: Bookmark,
    /// Those of the session, if there is one.
    pub(super) permissions: Option<Permissions>,
    pub(super) read: Read,
}

/// The answer to a read; and if it has pages, what returns the next one of about so many bytes.
pub type Answered = (
    Bytes,
    Option<Box<dyn FnMut(usize) -> Result<Bytes, Error> + Send>>,
);

/// New kinds go to the end.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) enum Read {
    /// A row of the tables of operations: its name and its arguments.
    Operation(String, Bytes),
    Pages(Selection),
    HeaderPages(Range<DocumentId>, Sort, Option<u32>, CollectionName),
    /// What deleting through a view deletes.
    Deletions(ViewQuery),
    /// The guards of these two are passed where they are asked.
    Entry(KeyOperation),
    Keys(KeyRange),
    /// Only the waiting that its level asks for.
    Nothing,
}

pub(crate) fn encode(value: &impl Serialize) -> Result<Bytes, Error> {
    postcard::to_stdvec(value)
        .map(Bytes::from)
        .map_err(Error::protocol)
}

pub(super) fn decode<T: DeserializeOwned>(bytes: &[u8]) -> Result<T, Error> {
    postcard::from_bytes(bytes).map_err(Error::protocol)
}

impl Routed<'_> {
    /// Has `here` answer if this node has the database, and otherwise another node the same as data.
    pub fn read<T: DeserializeOwned>(
        &self,
        here: impl Fn(&Database) -> Result<T, Error>,
        read: impl Fn() -> Result<Read, Error>,
    ) -> Result<T, Error> {
        self.read_anywhere(&here, &read, &|(answer, _)| decode(&answer))
    }

    /// The same for pages, which all come from one node.
    pub fn read_pages<T: DeserializeOwned>(
        &self,
        here: impl Fn(&Database) -> Result<Pages<T>, Error>,
        read: impl Fn() -> Read,
    ) -> Result<Pages<T>, Error> {
        self.read_anywhere(&here, &|| Ok(read()), &|(_, next)| {
            let mut next = next.ok_or(crate::Error::InternalCommunication)?;
            Ok(Pages::relayed(self.database.clone(), move |bytes| {
                decode(&next(bytes)?)
            }))
        })
    }

    fn read_anywhere<T>(
        &self,
        here: &dyn Fn(&Database) -> Result<T, Error>,
        read: &dyn Fn() -> Result<Read, Error>,
        take: &dyn Fn(Answered) -> Result<T, Error>,
    ) -> Result<T, Error> {
        let (until, mut backoff) = (deadline(), Backoff::new());
        loop {
            if let Some(answer) = self.read_here(here)? {
                return Ok(answer);
            }
            let read = ForwardedRead {
                read: read()?,
                level: self.call.level,
                bookmark: self.call.bookmark.max(self.cluster.bookmark(self.name())),
                permissions: self
                    .database
                    .session()
                    .map(|session| session.permissions.clone()),
            };
            self.present()?;
            match self.cluster.forward_read(self.name(), &read) {
                Err(error) if error.is_unavailable() && Instant::now() < until => backoff.sleep(),
                answered => return take(answered?),
            }
        }
    }
}
