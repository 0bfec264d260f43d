//! Answers the [reads](super::forwarded) of nodes that do not have the database, and checks the permissions that come with them.

use bonsaidb_core::arc_bytes::serde::Bytes;
use bonsaidb_core::connection::{Connection, LowLevelConnection};
#[allow(clippy::wildcard_imports)] // the names in the tables' rows
use bonsaidb_core::operations::*;
use serde::Serialize;

use super::forwarded::decode;
use super::{Answered, Call, ForwardedRead, Read, encode};
use crate::{Database, Pages, Storage};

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
            let keys = &here.data.key_value;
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
                Read::Deletions(query) => encode(&here.access().deletions(query)?),
                Read::Nothing => encode(&()),
                Read::Entry(operation) => encode(&keys.committed(operation)?),
                Read::Keys(range) => encode(&keys.list_at(range, routed.cluster.now())?),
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
    Err(Error::unsupported(format!(
        "the node that has the database runs a version without `{name}`"
    )))
}
