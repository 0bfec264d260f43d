//! [`Request`]: every operation on a database, with the permissions that it needs, whether it writes, and where it
//! runs.

// A new variant must be classified by each method.
#![deny(clippy::wildcard_enum_match_arm)]

use arc_bytes::serde::Bytes;
use serde::{Deserialize, Serialize};

use super::change::ChangeRequest;
use super::{Effect, Needs, Resource};
use crate::auth::builtin::DatabaseAction;
use crate::auth::builtin::DatabaseAction::{Document, KeyValue, View};
use crate::auth::builtin::{DocumentAction, KeyValueAction, PubSubAction, ViewAction};
use crate::request::keyvalue::KeyRange;
use crate::request::migration::MigrationStep;
use crate::request::page::Selection;
use crate::request::query::ViewQuery;
use crate::request::query::Yields;
use crate::request::query::{Aggregate, Aggregation, GroupLevel, Projection, Query, Sort};
use crate::request::write::reads::{ClosureRead, Read};
use crate::request::write::{Operation, Write};
use crate::value::document::DocumentId;
use crate::value::key::range::Range;
use crate::value::names::CollectionName;

/// An operation on a database. Each variant names the [`Response`](super::Response) that it gets.
///
/// The order of the variants is part of the protocol: new ones go to the end.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub enum Request {
    /// Applies all changes of documents and key-value entries, or none: `Applied`.
    Write(Write),
    /// Reads for a closure transaction, on the leader: `ClosureRead`.
    ClosureRead(Box<ClosureRead>),
    /// Publishes a payload to each of the topics: `Done`.
    Publish(Vec<Vec<u8>>, Bytes),
    /// Reads the value of the entry with this namespace and key: `Value`.
    GetKey(Option<String>, String),
    /// Reads the expiration time of the entry with this namespace and key: `Expiration`.
    KeyExpiration(Option<String>, String),
    /// Reads a document by id: `Document`.
    Get(CollectionName, DocumentId),
    /// Reads documents by id, and skips absent ones: `Documents`, by ascending id.
    GetMultiple(CollectionName, Vec<DocumentId>),
    /// Reads the rows of a query, or mappings: one `Page` with all of them.
    Select(Selection),
    /// Reduces each group of the selected mappings: `Groups`.
    Reduce(ViewQuery, GroupLevel),
    /// Lists the keys of key-value entries: `Keys`.
    ListKeys(KeyRange),
    /// Reads or waits for the changes of a subject: `Change`.
    Change(Box<ChangeRequest>),
    /// Counts the shards: `Shards`.
    CountShards,
    /// Reclaims unused space: `Done`.
    Compact(CompactionTarget),
    /// Aggregates the documents of a query by filter: `Aggregated`.
    Aggregate(Box<Query>, Aggregation),
    /// Executes a query by filter, for its documents or for aggregates, and describes the execution: `Explanation`.
    Explain(Box<Query>, Option<Aggregation>),
    /// Reads the greatest id that a collection with sequential ids ever had: `Id`.
    IdCounter(CollectionName),
    /// Pins the snapshot of a search under this id, as the first phase of a search of several shards: `SearchStatistics`.
    PinSearch(Box<Query>, u64),
    /// Rewrites the next documents as their type writes them: `Migrated`.
    Migrate(Box<MigrationStep>),
}

/// The part of a database that [`Request::Compact`] names.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub enum CompactionTarget {
    /// The whole database.
    Database,
    /// One collection.
    Collection(CollectionName),
    /// The key-value store.
    KeyValue,
}

/// The node of a cluster that executes a request.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Scope {
    /// The leader of the database.
    Leader,
    /// Any replica that satisfies the read level.
    Replica,
    /// The node that received it, also without a replica or a quorum.
    Node,
}

impl Request {
    /// Returns the request that counts the documents in a range of ids. See [`Response::into_count`](super::Response::into_count).
    pub fn count(collection: &CollectionName, ids: &Range<DocumentId>) -> Self {
        let query = Query::list(collection, ids, Sort::Ascending, None);
        Self::Aggregate(Box::new(query), Aggregate::Count.into())
    }

    /// Returns the request of a [`Write`], a transaction or an operation.
    #[inline]
    pub fn write(write: impl Into<Write>) -> Self {
        Self::Write(write.into())
    }

    /// Returns the permissions that the request needs before it runs. Documents that it finds through a view are checked later.
    pub fn needs(&self) -> Needs<'_> {
        let key_value =
            |resource| Needs::action(KeyValue(KeyValueAction::ExecuteOperation), resource);
        match self {
            Self::Write(write) => Needs::Write(write),
            Self::ClosureRead(read) => Needs::ClosureRead(read),
            Self::Publish(topics, _) => Needs::Topics(PubSubAction::Publish, topics),
            Self::Get(collection, id) => Needs::action(
                Document(DocumentAction::Get),
                Resource::Document(collection, id),
            ),
            Self::GetMultiple(collection, ids) => {
                Needs::Documents(DocumentAction::Get, collection, ids)
            }
            Self::Select(selection) => selection.needs(),
            Self::Aggregate(query, _) if self.is_list() => Needs::action(
                Document(DocumentAction::Count),
                Resource::Collection(&query.collection),
            ),
            Self::Aggregate(query, of) => Needs::Query(query, Yields::Groups(of)),
            Self::Explain(query, of) => Needs::Query(query, of.as_ref().into()),
            Self::PinSearch(query, _) => Needs::Query(query, None.into()),
            Self::Reduce(query, GroupLevel::None) if query.is_partial() => {
                Needs::QueryAndReduce(&query.view)
            }
            Self::Reduce(query, _) => {
                Needs::action(View(ViewAction::Reduce), Resource::View(&query.view))
            }
            Self::ListKeys(range) => key_value(Resource::KeyNamespace(range.namespace.as_deref())),
            Self::GetKey(namespace, key) | Self::KeyExpiration(namespace, key) => {
                key_value(Resource::Key(namespace.as_deref(), key))
            }
            Self::Change(request) => request.subject.needs(),
            Self::IdCounter(collection) => Needs::action(
                Document(DocumentAction::List),
                Resource::Collection(collection),
            ),
            Self::Migrate(step) => Needs::Rewrite(&step.collection),
            Self::CountShards => Needs::Anything,
            Self::Compact(target) => Needs::action(
                DatabaseAction::Compact,
                match target {
                    CompactionTarget::Database => Resource::Database,
                    CompactionTarget::Collection(collection) => Resource::Collection(collection),
                    CompactionTarget::KeyValue => Resource::KeyValue,
                },
            ),
        }
    }

    /// Returns whether the request reads, writes or is idempotent.
    pub fn effect(&self) -> Effect {
        self.class().1
    }

    /// Returns the node of a cluster that executes the request.
    pub fn scope(&self) -> Scope {
        self.class().2
    }

    /// Whether it may change documents or keys.
    #[inline]
    pub const fn changes_data(&self) -> bool {
        matches!(self, Self::Migrate(_))
            || matches!(self, Self::Write(write) if !write.is_confirmation() && !write.dry_run)
    }

    /// Whether the request may wait for a change.
    #[inline]
    pub const fn is_long_poll(&self) -> bool {
        matches!(self, Self::Change(request) if request.is_long_poll())
    }

    /// Returns the name of the operation in spans, metrics and logs.
    pub fn name(&self) -> &'static str {
        self.class().0
    }

    #[inline]
    fn class(&self) -> (&'static str, Effect, Scope) {
        use Effect::{BufferedWrite, Idempotent, Read};
        use Scope::{Leader, Node, Replica};
        match self {
            Self::Write(write) => {
                let (name, effect) = write.class();
                (name, effect, Leader)
            }
            Self::ClosureRead(_) => ("closure_read", Read, Leader),
            Self::GetKey(..) => ("get_key", Read, Replica),
            Self::Publish(..) => ("publish", BufferedWrite, Node),
            Self::Get(..) => ("get", Read, Replica),
            Self::GetMultiple(..) => ("get_multiple", Read, Replica),
            Self::Select(Selection::Mappings { .. }) => ("query", Read, Replica),
            Self::Select(Selection::Find { query, .. }) if query.is_list => ("list", Read, Replica),
            Self::Select(Selection::Find { .. }) => ("find", Read, Replica),
            Self::Aggregate(query, _) if query.is_list => ("count", Read, Replica),
            Self::Aggregate(..) => ("aggregate", Read, Replica),
            Self::Explain(..) => ("explain", Read, Replica),
            Self::PinSearch(..) => ("pin_search", Read, Replica),
            Self::Reduce(_, GroupLevel::None) => ("reduce", Read, Replica),
            Self::Reduce(..) => ("reduce_grouped", Read, Replica),
            Self::ListKeys(_) => ("list_keys", Read, Replica),
            Self::KeyExpiration(..) => ("key_expiration", Read, Replica),
            Self::Change(request) => (request.subject.operation_name(), Read, Replica),
            Self::IdCounter(_) => ("id_counter", Read, Replica),
            Self::Migrate(_) => ("migrate", Idempotent, Leader),
            Self::CountShards => ("count_shards", Read, Node),
            Self::Compact(_) => ("compact", Idempotent, Replica),
        }
    }

    /// Whether the request reads or counts a [list](Query::as_list).
    fn is_list(&self) -> bool {
        matches!(self, Self::Select(selection) if selection.as_list().is_some())
            || matches!(self, Self::Aggregate(query, of) if query.as_counted_list(of).is_some())
    }

    /// Returns the queries in the request that a scan budget applies to: all but a list.
    pub fn queries_mut(&mut self) -> Vec<&mut Query> {
        if self.is_list() {
            return Vec::new();
        }
        if let Self::Select(Selection::Find { query, .. })
        | Self::Aggregate(query, _)
        | Self::PinSearch(query, _)
        | Self::Explain(query, _) = self
        {
            return vec![query];
        }
        if let Self::ClosureRead(read) = self {
            let Read::Query(read) = &mut read.read else {
                return Vec::new();
            };
            return vec![&mut read.query];
        }
        if let Self::Write(write) = self {
            return write.queries_mut();
        }
        Vec::new()
    }

    /// Whether its meaning depends on the types of collections.
    pub const fn has_types(&self) -> bool {
        if let Self::Write(write) = self {
            return write.has_documents() || write.view_deletion.is_some();
        }
        !matches!(
            self,
            Self::Publish(..)
                | Self::GetKey(..)
                | Self::KeyExpiration(..)
                | Self::ListKeys(_)
                | Self::CountShards
                | Self::Compact(_)
        )
    }

    /// Returns the operations on documents, if the request is a write.
    pub fn operations(&self) -> &[Operation] {
        if let Self::Write(write) = self {
            return &write.operations;
        }
        &[]
    }
}

impl Selection {
    /// Returns the permission to read the selection. The documents of mappings are checked when they are known.
    pub fn needs(&self) -> Needs<'_> {
        match self {
            Self::Find {
                query,
                projection: Projection::Headers,
            } if query.as_list().is_some() => Needs::action(
                Document(DocumentAction::ListHeaders),
                Resource::Collection(&query.collection),
            ),
            Self::Find { query, projection } => Needs::Query(query, Yields::Rows(projection)),
            Self::Mappings { query, .. } => {
                Needs::action(View(ViewAction::Query), Resource::View(&query.view))
            }
        }
    }
}
