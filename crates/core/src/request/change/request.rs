//! `ChangeRequest`: the request that reads or waits for changes, and its subjects.

use std::time::Duration;

use bonsaidb_collections::{IteratorExt, sort};
use serde::{Deserialize, Serialize};

use crate::auth::builtin::{DatabaseAction, DocumentAction, TransactionAction};
use crate::expr::syntax::{Filter, Joined, Relation, limits};
use crate::request::limits::LIST_TRANSACTIONS_MAX_RESULTS;
use crate::request::{Needs, Request, Resource};
use crate::value::names::CollectionName;

/// A request for the *position* of a subject: a number that differs after each change of it.
///
/// It is answered as soon as the position is not `after`, or when `wait` is over.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct ChangeRequest {
    /// The data of interest.
    pub subject: Subject,
    /// The position that the caller has seen.
    pub after: Option<u64>,
    /// The longest wait for another position.
    pub wait: Duration,
}

/// The data whose changes a reader follows.
///
/// The position of the first two is a transaction id. That of the others is an opaque *version*, which may also differ without
/// a change, as after a restart, or after a minute without a request.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub enum Subject {
    /// The whole database. Its position is the id of the newest transaction, or 0 if there has been none.
    Database,
    /// The transaction log. The response lists the transactions after the position; none and 0 stand for the beginning.
    Transactions {
        /// Keeps only the transactions that changed this collection.
        collection: Option<CollectionName>,
        /// The most transactions in a response.
        limit: u32,
    },
    /// The documents that match a filter, before or after a commit.
    Documents(Matching),
    /// The key-value store, including changes that are not flushed yet.
    Keys,
    /// Like [`Documents`](Self::Documents), and all documents of the collections that a query of them joins.
    Including(
        Matching,
        #[serde(deserialize_with = "limits::list")] Vec<Relation>,
    ),
}

/// The documents of a collection that match a filter.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Matching {
    /// The collection.
    pub collection: CollectionName,
    /// The filter.
    pub filter: Filter,
    /// The identity whose quota is charged, as a hash. Authorization sets it; `None` has no quota.
    pub owner: Option<u64>,
}

impl Matching {
    /// Returns all documents of each collection that is joined, for the same owner.
    pub fn targets<'a>(&'a self, relations: &'a [Relation]) -> impl Iterator<Item = Self> + 'a {
        let mut names = relations
            .iter()
            .map(|relation| &relation.collection)
            .collect_vec();
        sort(&mut names);
        names.dedup();
        names.into_iter().map(|name| Self {
            collection: name.clone(),
            filter: Filter::TRUE,
            owner: self.owner,
        })
    }
}

impl ChangeRequest {
    /// Returns the request for the current position of a subject.
    pub const fn new(subject: Subject) -> Self {
        Self {
            subject,
            after: None,
            wait: Duration::ZERO,
        }
    }

    /// Returns the request for the transactions after an id, optionally only those on one collection.
    pub const fn transactions(after: u64, collection: Option<CollectionName>) -> Self {
        Self {
            subject: Subject::Transactions {
                collection,
                limit: LIST_TRANSACTIONS_MAX_RESULTS,
            },
            after: Some(after),
            wait: Duration::ZERO,
        }
    }

    /// Makes the request wait for a change. [`Duration::MAX`] is no limit.
    #[must_use]
    pub const fn waiting(mut self, wait: Duration) -> Self {
        self.wait = wait;
        self
    }

    /// Whether the request may wait.
    pub const fn is_long_poll(&self) -> bool {
        !self.wait.is_zero()
    }
}

impl From<ChangeRequest> for Request {
    fn from(request: ChangeRequest) -> Self {
        Self::Change(Box::new(request))
    }
}

impl Subject {
    /// Returns the subject of the documents that match a filter. A condition with a join is replaced by all documents that it may read.
    pub fn documents(collection: CollectionName, mut filter: Filter) -> Self {
        let relations = filter.relations();
        if !relations.is_empty() {
            filter = Filter::And(
                filter
                    .conjuncts()
                    .iter()
                    .filter(|one| !one.has_joins())
                    .cloned()
                    .collect_vec(),
            );
        }
        let mut subject = Self::Documents(Matching {
            collection,
            filter,
            owner: None,
        });
        subject.include(&relations);
        subject
    }

    /// Adds all documents of these collections to a subject of documents.
    pub fn include(&mut self, relations: &[Relation]) {
        for relation in relations {
            match self {
                Self::Documents(documents) => {
                    *self = Self::Including(documents.clone(), vec![relation.clone()]);
                }
                Self::Including(_, all) if !all.contains(relation) => all.push(relation.clone()),
                _ => {}
            }
        }
    }

    /// Whether its positions are versions. Shards add theirs, and each replica has its own.
    pub const fn has_versions(&self) -> bool {
        matches!(self, Self::Documents(_) | Self::Including(..) | Self::Keys)
    }

    pub(crate) const fn needs(&self) -> Needs<'_> {
        use DatabaseAction::{Document, Transaction};
        match self {
            // Both tell only when the database changes.
            Self::Database | Self::Keys => Needs::action(
                Transaction(TransactionAction::GetLastId),
                Resource::Database,
            ),
            Self::Transactions { collection, .. } => Needs::action(
                Transaction(TransactionAction::ListExecuted),
                Resource::Changes(collection.as_ref()),
            ),
            Self::Documents(documents) => Needs::action(
                Document(DocumentAction::List),
                Resource::Collection(&documents.collection),
            ),
            Self::Including(documents, relations) => {
                Needs::Related(&documents.collection, relations.as_slice())
            }
        }
    }

    /// Returns the name of the operation in spans, metrics and logs.
    pub(crate) const fn operation_name(&self) -> &'static str {
        match self {
            Self::Database => "last_transaction_id",
            Self::Transactions { .. } => "list_executed_transactions",
            Self::Documents(_) | Self::Including(..) | Self::Keys => "watch",
        }
    }
}
