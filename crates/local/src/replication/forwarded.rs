//! Reads as data, for a node that does not have the database. The node that answers checks the permissions that come with them.

use std::time::Instant;

use bonsaidb_core::arc_bytes::serde::Bytes;
use bonsaidb_core::connection::{
    Bookmark, Connection, HasSession, LowLevelConnection, ReadLevel, Selection,
};
#[allow(clippy::wildcard_imports)] // the names in the tables' rows
use bonsaidb_core::operations::*;
use bonsaidb_core::permissions::Permissions;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};

use super::routed::{RETRY, Routed};
use super::{Call, deadline};
use crate::{Database, Pages, Storage};

/// A read on its way to another node.
#[derive(Debug, Serialize, Deserialize)]
pub struct ForwardedRead {
    level: Option<ReadLevel>,
    bookmark: Bookmark,
    /// Those of the session, if there is one.
    permissions: Option<Permissions>,
    read: Read,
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
    Deletions(ViewName, Option<SerializedQueryKey>, AccessPolicy),
    /// The guards of these two are passed where they are asked.
    Entry(KeyOperation),
    Keys(KeyRange),
    /// Only the waiting that its level asks for.
    Nothing,
}

pub(crate) fn encode(value: &impl Serialize) -> Result<Bytes, Error> {
    postcard::to_stdvec(value)
        .map(Bytes::from)
        .map_err(|error| Error::other("cluster", error))
}

fn decode<T: DeserializeOwned>(bytes: &[u8]) -> Result<T, Error> {
    postcard::from_bytes(bytes).map_err(|error| Error::other("cluster", error))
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
        let until = deadline();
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
                Err(error) if error.is_unavailable() && Instant::now() < until => {
                    std::thread::sleep(RETRY);
                }
                answered => return take(answered?),
            }
        }
    }
}

impl Storage {
    /// Answers the read of another node. Returns `None` if this one does not have the database.
    ///
    /// # Errors
    ///
    /// Those of the read.
    #[doc(hidden)]
    pub fn answer_read(
        &self,
        database: &str,
        forwarded: &ForwardedRead,
    ) -> Result<Option<Answered>, Error> {
        let storage = self.unrestricted();
        let limited = forwarded
            .permissions
            .clone()
            .and_then(|permissions| storage.with_effective_permissions(permissions));
        let call = Call {
            level: forwarded.level,
            bookmark: forwarded.bookmark,
            ..Call::default()
        };
        let database = limited
            .unwrap_or(storage)
            .named_here(database)?
            .with_call(call);
        let Some(routed) = database.routed() else {
            return Ok(None);
        };
        routed.read_here(&|here| {
            let (data, keys) = (&here.data, &here.data.key_value);
            let answer = match &forwarded.read {
                Read::Pages(selection) => {
                    return Ok(relay(here.select_in_pages(selection.clone())?));
                }
                Read::HeaderPages(ids, order, limit, collection) => {
                    return Ok(relay(here.list_headers_in_pages(
                        ids.clone(),
                        *order,
                        *limit,
                        collection,
                    )?));
                }
                Read::Operation(name, arguments) => low_level(here, name, arguments),
                Read::Deletions(view, key, policy) => {
                    encode(&here.access().deletions(view, key.as_ref(), *policy)?)
                }
                Read::Nothing => encode(&()),
                Read::Entry(operation) => encode(&keys.committed(data, operation)?),
                Read::Keys(range) => encode(&keys.list_at(data, range, routed.cluster.now())?),
            };
            Ok((answer?, None))
        })
    }
}

fn relay<T: Default + Serialize + 'static>(mut pages: Pages<T>) -> Answered {
    let next = move |bytes| encode(&(pages.next(bytes)?, pages.has_ended()));
    (Bytes::default(), Some(Box::new(next)))
}

macro_rules! pass {
    (lend $value:ident) => {
        &$value
    };
    (give $value:ident) => {
        $value
    };
}

/// A function that runs the operations of one table by their names, and hands others on.
macro_rules! by_name {
    ($table:ident, $others:ident, $({
        $(#[$cfg:meta])* $name:ident $operation:ident [] (
            $($argument:ident: $param:ty => $pass:ident $owned:ty as $seen:ty),*
        ) -> $output:ty; $($needs:tt)*
    })*) => {
        fn $table(here: &Database, name: &str, arguments: &[u8]) -> Result<Bytes, Error> {
            match name {
                $($(#[$cfg])* stringify!($name) => {
                    let ($($argument,)*): ($($owned,)*) = decode(arguments)?;
                    encode(&here.$name($(pass!($pass $argument)),*)?)
                })*
                _ => $others(here, name, arguments),
            }
        }
    };
}

macro_rules! low_level {
    ($($rows:tt)*) => { by_name! { low_level, connection, $($rows)* } };
}
bonsaidb_core::__low_level_operations!(low_level);

macro_rules! connection {
    ($($rows:tt)*) => { by_name! { connection, unknown, $($rows)* } };
}
bonsaidb_core::__connection_operations!(connection);

fn unknown(_: &Database, name: &str, _: &[u8]) -> Result<Bytes, Error> {
    Err(Error::other(
        "cluster",
        format!("the node that has the database runs a version without `{name}`"),
    ))
}
