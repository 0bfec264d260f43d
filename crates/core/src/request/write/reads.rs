//! The protocol of [closure transactions](crate::transaction). The caller keeps the read set, so the database keeps no state.
//!
//! Each request is a transaction that begins with one `Validate` for each collection read so far:
//!
//! | followed by | meaning |
//! |---|---|
//! | one `Read` | Reads a state in which all earlier reads still hold. That state may not be durable yet. |
//! | writes | Commits them if all reads still hold. |
//! | nothing | Confirms that the reads are those of a durable state. |

use std::collections::BTreeMap;
use std::sync::Arc;

use arc_bytes::serde::Bytes;
use serde::{Deserialize, Serialize};

use super::{Command, Operation, Target};
use crate::request::query::{Aggregation, Projection, Query};
use crate::value::record::{DocumentId, OwnedDocument, Revision};

/// The most ids that one request may reserve.
pub const NEW_IDS_MAX: usize = 1_024;

/// One state of a database. It lets validation skip the reads that no later transaction has touched.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ReadVersion {
    /// A number that differs after a restart, a rollback or a failover, each of which may reuse transaction ids.
    pub incarnation: u64,
    /// The id of the last transaction.
    pub sequence: u64,
}

/// The reads of a transaction in one collection.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct ReadSet {
    /// The last state in which they all held.
    pub version: ReadVersion,
    /// The revision of each document that was read by id, or `None` if it was absent.
    pub documents: BTreeMap<DocumentId, Option<Revision>>,
    /// The queries in order, each with the SHA-256 digest of its result.
    pub queries: Vec<(QueryRead, [u8; 32])>,
}

/// A query within a transaction.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct QueryRead {
    /// The documents.
    pub query: Query,
    /// The form of the result.
    pub output: Output,
    /// The transaction's writes to the collection since its previous query there. `None` is a deletion.
    pub writes: Vec<(DocumentId, Option<OwnedDocument>)>,
}

/// The form of a query's result.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub enum Output {
    /// One page.
    Rows(Projection),
    /// A list of groups.
    Groups(Aggregation),
}

/// One read of a transaction.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub enum Read {
    /// Reads documents by id.
    Documents(Vec<DocumentId>),
    /// Executes a query.
    Query(Box<QueryRead>),
    /// Reserves this many ids for new documents.
    NewIds(usize),
}

/// The result of a [`Read`]. The fields of the other kinds of read are empty.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct ReadResult {
    /// The state that was read.
    pub version: ReadVersion,
    /// The documents that exist.
    pub documents: Vec<OwnedDocument>,
    /// The [`Output`] of the query, in Pot.
    pub output: Bytes,
    /// The digest of that output.
    pub digest: [u8; 32],
    /// The reserved ids.
    pub ids: Vec<DocumentId>,
}

/// Whether the operations only validate reads.
pub fn is_confirmation(operations: &[Operation]) -> bool {
    !operations.is_empty()
        && operations
            .iter()
            .all(|one| matches!(one.command, Command::Validate(_)))
}

impl Command {
    /// Returns the number of queries that the command may execute.
    #[doc(hidden)]
    #[inline]
    pub fn count_queries(&self) -> usize {
        match self {
            Self::Modify(modification) => matches!(modification.target, Target::Query(_)).into(),
            Self::Validate(reads) => reads.queries.len(),
            Self::Read(Read::Query(_)) => 1,
            _ => 0,
        }
    }

    /// Returns the number of documents and queries that the command names, and at least 1.
    #[doc(hidden)]
    #[inline]
    pub fn count_items(&self) -> usize {
        1.max(match self {
            Self::Modify(modification) => modification.target.ids().len(),
            Self::Validate(reads) => reads.documents.len() + reads.queries.len(),
            Self::Read(Read::Documents(ids)) => ids.len(),
            Self::Read(Read::NewIds(count)) => NEW_IDS_MAX.min(*count),
            _ => 1,
        })
    }

    /// Appends the queries that the command may execute.
    pub(crate) fn add_queries<'a>(&'a mut self, queries: &mut Vec<&'a mut Query>) {
        match self {
            Self::Modify(modification) => {
                if let Target::Query(query) = &mut modification.target {
                    queries.push(query);
                }
            }
            Self::Validate(reads) if !reads.queries.is_empty() => {
                for (read, _) in &mut Arc::make_mut(reads).queries {
                    queries.push(&mut read.query);
                }
            }
            Self::Read(Read::Query(read)) => queries.push(&mut read.query),
            _ => {}
        }
    }
}
