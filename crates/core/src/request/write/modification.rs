//! `Modification`: a deletion or field update that the database evaluates, so that the caller reads nothing first.

use std::slice;

use bonsaidb_collections::IteratorExt;
use serde::{Deserialize, Serialize};

use super::{Command, Operation};
use crate::expr::syntax::{Filter, JoinVisitor, Joined, Literal, Segment, Test, Update};
use crate::request::query::Query;
use crate::value::document::{DocumentId, OwnedDocument};
use crate::value::names::CollectionName;

/// A deletion or field update of the documents that a [`Target`] selects at the moment of the commit.
///
/// It sees the earlier operations of its transaction, and never conflicts with another writer.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Modification {
    /// The documents.
    pub target: Target,
    /// The change to each of them.
    pub mutation: Mutation,
    /// Whether the result has the [documents](Modified::documents).
    pub returning: bool,
}

/// The documents of a [`Modification`].
#[derive(Clone, Debug, Serialize, Deserialize)]
pub enum Target {
    /// One document, which must exist.
    Id(DocumentId),
    /// Those of these documents that exist and match the filter.
    Ids(Vec<DocumentId>, Filter),
    /// The result of a query on the operation's collection. With shards, its filter must name ids of one shard.
    Query(Query),
}

/// The change that a [`Modification`] makes to each document.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub enum Mutation {
    /// Deletes it.
    Delete,
    /// Updates its fields.
    Update(Update),
}

/// The result of a [`Modification`].
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct Modified {
    /// The number of selected documents, including those that an update left as they were.
    pub count: u64,
    /// With `returning`, the documents in the target's order: after an update, or before a deletion.
    pub documents: Vec<OwnedDocument>,
}

impl Modification {
    /// Returns a modification that returns no documents.
    pub const fn new(target: Target, mutation: Mutation) -> Self {
        Self {
            target,
            mutation,
            returning: false,
        }
    }

    /// Whether it deletes one id, and so neither depends on contents nor reveals them.
    pub(crate) const fn is_deletion_by_id(&self) -> bool {
        matches!(self.target, Target::Id(_))
            && matches!(self.mutation, Mutation::Delete)
            && !self.returning
    }
}

impl Joined for Modification {
    fn visit_joins<'a>(&'a self, visit: JoinVisitor<'a, '_>) {
        match &self.target {
            Target::Id(_) => {}
            Target::Ids(_, filter) => filter.visit_joins(visit),
            Target::Query(query) => query.visit_joins(visit),
        }
        if let Mutation::Update(update) = &self.mutation {
            update.visit_joins(visit);
        }
    }
}

impl Target {
    /// Returns the query of its documents, which are those of `collection`.
    pub fn to_query(&self, collection: &CollectionName) -> Query {
        let filter = match self {
            Self::Id(_) => Filter::TRUE,
            Self::Ids(_, filter) => filter.clone(),
            Self::Query(query) => return query.clone(),
        };
        let ids = self.ids().iter().map(|id| Literal::Key(id.to_vec().into()));
        Query::new(collection.clone())
            .and(Filter::Field(vec![Segment::Id], Test::In(ids.collect_vec())) & filter)
    }

    /// Returns the ids that it lists. A query lists none.
    pub fn ids(&self) -> &[DocumentId] {
        match self {
            Self::Id(id) => slice::from_ref(id),
            Self::Ids(ids, _) => ids,
            Self::Query(_) => &[],
        }
    }
}

impl Operation {
    /// Deletes documents or updates their fields.
    ///
    /// The result is [`Modified`](super::OperationResult::Modified). For a [`Target::Id`] without `returning`, it is that of a plain
    /// update or deletion.
    #[doc(hidden)]
    pub fn modify(collection: CollectionName, modification: Modification) -> Self {
        Self {
            collection,
            command: Command::Modify(Box::new(modification)),
        }
    }
}
