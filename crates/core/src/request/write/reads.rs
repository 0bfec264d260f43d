//! The protocol of [closure transactions](crate::transaction). The caller keeps the read set, so the database keeps no state.
//!
//! | request | meaning |
//! |---|---|
//! | a [`ClosureRead`] | Reads a state in which all earlier reads still hold. That state may not be durable yet. |
//! | a [`Write`](super::Write) with reads and operations | Commits them if all reads still hold. |
//! | a `Write` with reads alone | Confirms that the reads are those of a durable state. |

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use arc_bytes::serde::Bytes;
use serde::{Deserialize, Serialize};

use crate::request::query::{Aggregation, Projection, Query};
use crate::value::document::{DocumentId, OwnedDocument, Revision};
use crate::value::names::{CollectionName, ViewName};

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

/// The next read of a closure.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct ClosureRead {
    /// The earlier reads, which must still hold.
    pub earlier: ReadSets,
    /// The collection to read.
    pub collection: CollectionName,
    /// The read.
    pub read: Read,
}

/// The reads of a transaction, by collection.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct ReadSets(pub Vec<(CollectionName, Arc<ReadSet>)>);

/// The reads of a transaction in one collection.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct ReadSet {
    /// The last state in which they all held.
    pub version: ReadVersion,
    /// The revision of each document that was read by id, or `None` if it was absent.
    pub documents: BTreeMap<DocumentId, Option<Revision>>,
    /// The queries in order, each with the SHA-256 digest of its result.
    pub queries: Vec<(QueryRead, [u8; 32])>,
    /// The documents of this collection that were found by one of their references.
    pub referrers: Option<Box<Referrers>>,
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

impl ClosureRead {
    /// Returns a read that depends on no earlier one.
    pub const fn first(collection: CollectionName, read: Read) -> Self {
        Self {
            earlier: ReadSets(Vec::new()),
            collection,
            read,
        }
    }

    /// Returns the number of queries that it may execute.
    pub fn count_queries(&self) -> usize {
        self.earlier.count_queries() + usize::from(matches!(self.read, Read::Query(_)))
    }

    /// Returns the number of documents and queries that it names, and at least 1.
    pub fn count_items(&self) -> usize {
        let own = match &self.read {
            Read::Documents(ids) => ids.len(),
            Read::NewIds(count) => NEW_IDS_MAX.min(*count),
            Read::Query(_) => 1,
        };
        self.earlier.count_items() + own.max(1)
    }

    /// Returns its queries, and the earlier ones.
    pub fn queries_mut(&mut self) -> Vec<&mut Query> {
        let mut queries = self.earlier.queries_mut();
        if let Read::Query(read) = &mut self.read {
            queries.push(&mut read.query);
        }
        queries
    }
}

impl ReadSets {
    /// Returns the reads of one collection.
    pub fn of(collection: CollectionName, reads: ReadSet) -> Self {
        Self(vec![(collection, Arc::new(reads))])
    }

    /// Whether no collection was read.
    #[inline]
    pub const fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// Returns the number of documents and queries, with at least 1 for each collection.
    pub fn count_items(&self) -> usize {
        let count = |reads: &ReadSet| {
            let referrers = reads.referrers.as_ref().map_or(0, |read| read.ids.len());
            reads.documents.len() + reads.queries.len() + referrers
        };
        self.0.iter().map(|(_, reads)| count(reads).max(1)).sum()
    }

    /// Returns the number of queries, by filter or by reference.
    pub fn count_queries(&self) -> usize {
        let count = |reads: &ReadSet| reads.queries.len() + usize::from(reads.referrers.is_some());
        self.0.iter().map(|(_, reads)| count(reads)).sum()
    }

    pub(super) fn queries_mut(&mut self) -> Vec<&mut Query> {
        let mut queries = Vec::new();
        for (_, reads) in &mut self.0 {
            if !reads.queries.is_empty() {
                for (read, _) in &mut Arc::make_mut(reads).queries {
                    queries.push(&mut read.query);
                }
            }
        }
        queries
    }
}
