//! The protocol of [closure transactions](crate::transaction). The database keeps the snapshot and the read set of each *attempt*,
//! and the caller its writes.
//!
//! | request | meaning |
//! |---|---|
//! | a [`ClosureRead`] | Reads the snapshot of an attempt, which the first read begins. That state may not be durable yet. |
//! | a [`Write`](super::Write) with [`Reads`] and operations | Commits them if all reads still hold, and ends the attempt. A document that it checks must outlast its cascades. |
//! | a `Write` with `Reads` alone | Confirms that the snapshot is durable, and ends the attempt. |
//!
//! A request for an attempt that the database has lost fails with [`Error::TransactionConflict`](crate::Error::TransactionConflict).

use std::any::Any;
use std::collections::BTreeSet;
use std::sync::Arc;

use arc_bytes::serde::Bytes;
use serde::{Deserialize, Serialize};

use crate::request::page::Page;
use crate::request::query::{Aggregation, Group, Projection, Query, Yields};
use crate::support::one_or_many::OneOrMany;
use crate::value::document::{DocumentId, OwnedDocument, Revision};
use crate::value::names::{CollectionName, ViewName};

/// The most ids that one request may reserve.
pub const NEW_IDS_MAX: usize = 1_024;

/// The identity of an attempt, which the database assigns.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct AttemptId {
    /// Numbers that the database chooses, and nobody can guess.
    pub key: [u64; 3],
    /// The attempt itself, if its caller is in the same process. Dropping it ends the attempt, so it needs no lease.
    #[serde(skip)]
    pub state: Option<Arc<dyn Any + Send + Sync>>,
}

/// The attempt to which a read belongs.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub enum Attempt {
    /// A new one, which may follow one whose commit has failed.
    Begin(Option<AttemptId>),
    /// A new one that will write nothing. Its snapshot is durable, and its reads are not recorded.
    BeginReadOnly,
    /// A running one, and the number of this read in it. A delayed copy of an earlier read is refused.
    Continue(AttemptId, u64),
}

/// The next read of a closure.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct ClosureRead {
    /// The attempt. Ids are reserved without one.
    pub attempt: Attempt,
    /// The read.
    pub read: Read,
    /// The user whose limits apply. The layer that authorizes the request sets it.
    pub owner: Option<u64>,
    /// Whether the request has not left the process of its caller.
    #[serde(skip)]
    pub is_local: bool,
}

/// The reads that a [`Write`](super::Write) depends on, each kind with the collection that its conflict names.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub enum Reads {
    /// Those of an attempt. A caller in this process adds what it knows of each operation, and so vouches that its reads cover the
    /// revisions in them.
    Attempt(CollectionName, AttemptId, #[serde(skip)] Vec<Known>),
    /// The documents of the collection that were found by one of their references.
    Referrers(CollectionName, Referrers),
}

/// What a closure knows of an operation, so that its commit need not find that out again.
#[derive(Clone, Copy, Debug, Default)]
pub struct Known {
    /// The SHA-256 of its contents, if it has any.
    pub sha256: [u8; 32],
    /// The document that it replaces.
    pub before: Before,
}

/// The state of a document in the snapshot of an attempt.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Before {
    /// It was not read.
    #[default]
    Unknown,
    /// It did not exist.
    Absent,
    /// It existed.
    Stored {
        /// The length of its contents.
        bytes: usize,
        /// The version of their type.
        version: u16,
    },
}

/// The documents that refer to one target. The read holds until too many others refer to it, so it can keep a limit on their number.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Referrers {
    /// The index of the foreign key.
    pub index: ViewName,
    /// The document that they refer to.
    pub target: DocumentId,
    /// The documents that were found.
    pub ids: BTreeSet<DocumentId>,
    /// The most others that may refer to the target.
    pub others_max: u32,
}

/// One read of a transaction.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub enum Read {
    /// Reads documents by id.
    Documents(OneOrMany<(CollectionName, DocumentId)>),
    /// Executes a query.
    Query(Box<QueryRead>),
    /// Reserves this many ids for new documents, or the last ones of their type.
    NewIds(CollectionName, usize),
}

/// A query within a transaction.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct QueryRead {
    /// The documents.
    pub query: Query,
    /// The form of the result.
    pub output: Output,
    /// The transaction's writes to the collection since its previous query there.
    pub writes: Vec<OwnWrite>,
    /// The same for each other collection that it joins.
    pub joined_writes: Vec<(CollectionName, Vec<OwnWrite>)>,
}

/// A write that the queries of its transaction must see.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct OwnWrite {
    /// The document.
    pub id: DocumentId,
    /// Its new state, or `None` if it is deleted.
    pub new: Option<(Revision, Bytes)>,
    /// Whether the snapshot has the document.
    pub is_stored: bool,
}

/// The form of a query's result.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub enum Output {
    /// One page.
    Rows(Projection),
    /// A list of groups.
    Groups(Aggregation),
}

impl Output {
    /// Returns its borrowed form.
    pub const fn yields(&self) -> Yields<'_> {
        match self {
            Self::Rows(projection) => Yields::Rows(projection),
            Self::Groups(aggregation) => Yields::Groups(aggregation),
        }
    }
}

/// The result of a [`ClosureRead`].
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct ReadResult {
    /// The attempt, if the read has begun it.
    pub attempt: Option<AttemptId>,
    /// Whether the snapshot of that attempt needs no confirmation: it is durable, and no other node can lead.
    pub is_confirmed: bool,
    /// What was read.
    pub found: ReadValue,
}

/// The answer to a [`Read`].
#[derive(Clone, Debug, Serialize, Deserialize)]
pub enum ReadValue {
    /// The document of each id, if there is one.
    Documents(OneOrMany<Option<OwnedDocument>>),
    /// The rows of a query.
    Page(Page),
    /// The groups of a query.
    Groups(Vec<Group>),
    /// The reserved ids.
    Ids(Vec<DocumentId>),
}

impl AttemptId {
    /// Whether the attempt has begun with priority. The lowest bit of the second number tells that to the nodes on its way.
    pub const fn has_priority(&self) -> bool {
        self.key[1] & 1 == 1
    }
}

impl ClosureRead {
    /// Returns the first read of a transaction in this process.
    pub const fn first(read: Read) -> Self {
        Self {
            attempt: Attempt::Begin(None),
            read,
            owner: None,
            is_local: true,
        }
    }

    /// Whether it executes a query.
    pub const fn is_query(&self) -> bool {
        matches!(self.read, Read::Query(_))
    }

    /// Returns the number of documents that it names, and at least 1.
    pub fn count_items(&self) -> usize {
        let count = match &self.read {
            Read::Documents(ids) => ids.len(),
            Read::NewIds(_, count) => NEW_IDS_MAX.min(*count),
            Read::Query(read) => read.writes.len(),
        };
        count.max(1)
    }
}

impl Read {
    /// Returns its first collection, unless it reads no document.
    pub fn collection(&self) -> Option<&CollectionName> {
        match self {
            Self::Documents(ids) => ids.first().map(|(collection, _)| collection),
            Self::Query(read) => Some(&read.query.collection),
            Self::NewIds(collection, _) => Some(collection),
        }
    }
}
