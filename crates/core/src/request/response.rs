//! [`Response`]: the enum of the results of all database requests, such as documents, index entries and counts, with
//! conversions to and from each type.

use serde::{Deserialize, Serialize};

use crate::catalog::{Database, SchemaSummary};
use crate::request::change::Change;
use crate::request::keyvalue::Value;
use crate::request::migration::MigratedBatch;
use crate::request::page::Page;
use crate::request::query::{Explanation, Group, Partial, SearchStatistics};
use crate::request::write::Applied;
use crate::request::write::reads::ReadResult;
use crate::value::document::{DocumentId, OwnedDocument};
use crate::value::key::timestamp::Timestamp;
use crate::value::mapping::MappedSerializedValue;
use crate::{Error, Result};

macro_rules! responses {
    ($($(#[$docs:meta])* $variant:ident($value:ty),)*) => {
        /// The result of a request. Each variant holds another type, and converts from it by `From` and to it by `TryFrom`.
        ///
        /// The order of the variants is part of the protocol: new ones go to the end.
        #[derive(Debug, Serialize, Deserialize)]
        pub enum Response {
            $($(#[$docs])* $variant($value),)*
        }

        $(impl From<$value> for Response {
            #[inline]
            fn from(value: $value) -> Self {
                Self::$variant(value)
            }
        }

        impl TryFrom<Response> for $value {
            type Error = Error;

            #[inline]
            fn try_from(response: Response) -> Result<Self> {
                match response {
                    Response::$variant(value) => Ok(value),
                    other => Err(mismatch(other, stringify!($variant))),
                }
            }
        })*
    };
}

responses! {
    /// Success without a value.
    Done(()),
    /// The result of a write, or `None` if a key-value condition does not hold.
    Applied(Option<Applied>),
    /// The result of a closure's read.
    ClosureRead(Box<ReadResult>),
    /// The value of an entry, if it exists.
    Value(Option<Value>),
    /// The expiration time of an entry, or `None` if it has none or does not exist.
    Expiration(Option<Timestamp>),
    /// A document, if it exists.
    Document(Option<OwnedDocument>),
    /// Documents by ascending id.
    Documents(Vec<OwnedDocument>),
    /// Selected rows or mappings.
    Page(Page),
    /// A count or an id.
    Number(u64),
    /// The reduced value of each group of mappings, in the format of their view.
    Groups(Vec<MappedSerializedValue>),
    /// Keys of key-value entries, ascending.
    Keys(Vec<String>),
    /// The position of a subject, and what has changed up to it.
    Change(Change),
    /// The number of shards; 1 if the database is not sharded.
    Shards(u16),
    /// The databases of a storage.
    Databases(Vec<Database>),
    /// The registered schemas.
    Schemas(Vec<SchemaSummary>),
    /// The groups of an aggregation, ascending.
    Aggregated(Vec<Group>),
    /// The plan and the counters of a query.
    Explanation(Explanation),
        /// A document id, if there is one.
    Id(Option<DocumentId>),
    /// The statistics of a search.
    SearchStatistics(SearchStatistics),
    /// The result of one step of a migration.
    Migrated(Box<MigratedBatch>),
}

impl Response {
    /// Returns the result of an aggregation that only counts.
    ///
    /// # Errors
    ///
    /// [`Error::Protocol`] for any other response.
    pub fn into_count(self) -> Result<u64> {
        let groups = Vec::<Group>::try_from(self)?;
        match groups.first().and_then(|group| group.results.first()) {
            Some(Partial::Count(count)) => Ok(*count),
            _ => Err(Error::protocol("the response is no count")),
        }
    }

    /// Returns the result of a write without conditions.
    ///
    /// # Errors
    ///
    /// [`Error::Protocol`] for any other response.
    #[inline]
    pub fn into_applied(self) -> Result<Applied> {
        match self {
            Self::Applied(Some(applied)) => Ok(applied),
            other => Err(mismatch(other, "Applied")),
        }
    }
}

#[cold]
fn mismatch(_: Response, expected: &str) -> Error {
    Error::protocol(format_args!("the response is not of the kind `{expected}`"))
}
