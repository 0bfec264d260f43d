//! Request authorization: a description of the permissions that a request requires, and its check against the caller's
//! session. Unrestricted embedded callers have no session, and skip the check.

use crate::Result;
use crate::auth::builtin::{
    BonsaiAction, DatabaseAction, DocumentAction, KeyValueAction, PubSubAction, ServerAction,
    ViewAction, bonsaidb_resource_name, collection_resource_name, database_resource_name,
    document_resource_name, keyvalue_key_resource_name, kv_resource_name,
    pubsub_topic_resource_name, user_resource_name, view_resource_name,
};
use crate::auth::login::Session;
use crate::auth::statements::{Identifier, ResourceName};
use crate::expr::syntax::{Joined, Relation};
use crate::request::query::{Query, Yields};
use crate::request::write::reads::{ClosureRead, Read};
use crate::request::write::{Command, Mutation, Operation, Target, Write};
use crate::value::document::{DocumentId, NamedReference};
use crate::value::names::{CollectionName, ViewName};

/// The actions and resources that an operation requires.
#[derive(Clone, Copy, Debug)]
pub enum Needs<'a> {
    /// Any action on any resource in the database, so that only its users learn that it exists.
    Anything,
    /// One action.
    Action(BonsaiAction, Resource<'a>),
    /// Both querying and reducing a view: a reduction with a limit or a position reveals single mappings.
    QueryAndReduce(&'a ViewName),
    /// Listing the collection of a query, and reading those that it joins. Even a count needs that, because a filter reveals contents.
    Query(&'a Query, Yields<'a>),
    /// Listing a collection, and reading others.
    Related(&'a CollectionName, &'a [Relation]),
    /// Listing a collection, and updating any of its documents.
    Rewrite(&'a CollectionName),
    /// One action on each of several documents.
    Documents(DocumentAction, &'a CollectionName, &'a [DocumentId]),
    /// The permissions of each operation on documents.
    Operations(&'a [Operation]),
    /// The permissions of each part of a write.
    Write(&'a Write),
    /// The permissions of a closure's read, and of its earlier ones.
    ClosureRead(&'a ClosureRead),
    /// One action on each of several topics.
    Topics(PubSubAction, &'a [Vec<u8>]),
    /// One action on a user. The storage resolves the id first, and checks [`Resource::User`]. An unresolved reference
    /// requires the action on all users.
    User(ServerAction, &'a NamedReference<'a, u64>),
}

/// The target of an action.
#[derive(Clone, Copy, Debug)]
pub enum Resource<'a> {
    /// The storage itself.
    Storage,
    /// The database.
    Database,
    /// The change feed of one collection, or of all. It has the name of the database.
    Changes(Option<&'a CollectionName>),
    /// A database by name, which need not exist.
    DatabaseNamed(&'a str),
    /// A user by id; 0 for an unknown user.
    User(u64),
    /// A collection of the database.
    Collection(&'a CollectionName),
    /// A document of a collection.
    Document(&'a CollectionName, &'a DocumentId),
    /// Every document of a collection.
    AllDocuments(&'a CollectionName),
    /// A view of the database.
    View(&'a ViewName),
    /// The key-value store of the database.
    KeyValue,
    /// A topic of the database.
    Topic(&'a [u8]),
    /// All keys of a namespace.
    KeyNamespace(Option<&'a str>),
    /// A key of a namespace.
    Key(Option<&'a str>, &'a str),
}

/// The use that an operation makes of stored documents, including their ids and index entries.
#[derive(Clone, Copy, Debug)]
pub enum DataUse<'a> {
    /// It reads a collection.
    Read(&'a CollectionName),
    /// It reads all collections.
    ReadAll,
    /// It stores documents.
    Write(&'a CollectionName),
    /// It deletes documents.
    Delete(&'a CollectionName),
}

type CheckUse<'a> = &'a dyn Fn(DataUse<'_>) -> Result<()>;

impl<'a> Resource<'a> {
    /// Passes each use of documents that `action` on this resource makes to `check`.
    fn check_uses(self, action: BonsaiAction, check: CheckUse<'_>) -> Result<()> {
        use DatabaseAction::{Compact, Document, View};
        use DocumentAction::{Delete, Insert, Overwrite, Update};
        let collection = match self {
            Self::Collection(collection)
            | Self::Document(collection, _)
            | Self::AllDocuments(collection)
            | Self::Changes(Some(collection)) => collection,
            Self::View(view) => &view.collection,
            Self::Changes(None) => return check(DataUse::ReadAll),
            _ => return Ok(()),
        };
        match action {
            BonsaiAction::Database(Compact) => Ok(()),
            BonsaiAction::Database(Document(Insert | Update | Overwrite)) => {
                check(DataUse::Write(collection))
            }
            BonsaiAction::Database(Document(Delete)) => check(DataUse::Delete(collection)),
            BonsaiAction::Database(View(ViewAction::DeleteDocs)) => {
                check(DataUse::Read(collection))?;
                check(DataUse::Delete(collection))
            }
            _ => check(DataUse::Read(collection)),
        }
    }

    fn name(self, database: &'a str) -> ResourceName<'a> {
        match self {
            Self::Storage => bonsaidb_resource_name(),
            Self::Database | Self::Changes(_) => database_resource_name(database),
            Self::DatabaseNamed(name) => database_resource_name(name),
            Self::User(id) => user_resource_name(id),
            Self::Collection(collection) => collection_resource_name(database, collection),
            Self::Document(collection, id) => document_resource_name(database, collection, id),
            Self::AllDocuments(collection) => collection_resource_name(database, collection)
                .and("document")
                .and(Identifier::Any),
            Self::View(view) => view_resource_name(database, view),
            Self::KeyValue => kv_resource_name(database),
            Self::Topic(topic) => pubsub_topic_resource_name(database, topic),
            Self::KeyNamespace(namespace) => {
                kv_resource_name(database).and(namespace.unwrap_or_default())
            }
            Self::Key(namespace, key) => keyvalue_key_resource_name(database, namespace, key),
        }
    }
}

impl<'a> Needs<'a> {
    /// The permission to create a subscriber.
    pub const CREATE_SUBSCRIBER: Self = Self::action(
        DatabaseAction::PubSub(PubSubAction::CreateSuscriber),
        Resource::Database,
    );

    /// Needs one action on one resource.
    pub const fn action(action: DatabaseAction, resource: Resource<'a>) -> Self {
        Self::Action(BonsaiAction::Database(action), resource)
    }

    /// Needs one action of a storage on one resource.
    pub const fn storage(action: ServerAction, resource: Resource<'a>) -> Self {
        Self::Action(BonsaiAction::Server(action), resource)
    }

    /// Returns the number of resources that a [check](Self::check) looks up, which its time is proportional to.
    pub fn count(self) -> usize {
        match self {
            Self::Documents(_, _, ids) => ids.len(),
            Self::Related(_, relations) => 1 + relations.len(),
            Self::Rewrite(_) => 2,
            Self::Topics(_, topics) => topics.len(),
            Self::Operations(operations) => operations.len(),
            Self::Write(write) => write.count_items(),
            Self::ClosureRead(read) => read.count_items(),
            Self::Anything
            | Self::Action(..)
            | Self::QueryAndReduce(_)
            | Self::Query(..)
            | Self::User(..) => 1,
        }
    }

    /// Fails unless `session` may do all of this in `database`. Without a session all is allowed.
    ///
    /// # Errors
    ///
    /// [`Error::PermissionDenied`](crate::Error::PermissionDenied) of the first action that is not allowed.
    pub fn check(self, session: Option<&Session>, database: &str) -> Result<()> {
        let limited = session.filter(|session| !session.permissions.allow_everything());
        limited.map_or(Ok(()), |session| self.check_with(session, database, None))
    }

    /// Like [`check`](Self::check), and each use of documents must also pass `check_use`.
    ///
    /// # Errors
    ///
    /// Those of `check` and of `check_use`.
    pub fn check_with(
        self,
        session: &Session,
        database: &str,
        check_use: Option<CheckUse<'_>>,
    ) -> Result<()> {
        let check = |action, resource: Resource<'_>| {
            session.check_permission(resource.name(database), &action)?;
            check_use.map_or(Ok(()), |check| resource.check_uses(action, check))
        };
        let in_database =
            |action, resource: Resource<'_>| check(BonsaiAction::Database(action), resource);
        let document = |action| BonsaiAction::Database(DatabaseAction::Document(action));
        match self {
            // An empty request needs any permission in the database.
            _ if self.count() == 0 => Self::Anything.check(Some(session), database),
            Self::Anything => session.check_any_within(
                &database_resource_name(database),
                BonsaiAction::of_databases(),
            ),
            Self::Action(action, resource) => check(action, resource),
            Self::QueryAndReduce(view) => [ViewAction::Query, ViewAction::Reduce]
                .map(|action| BonsaiAction::Database(DatabaseAction::View(action)))
                .into_iter()
                .try_for_each(|action| check(action, Resource::View(view))),
            Self::Query(query, yields) => check_query(query, yields, &in_database),
            Self::Related(name, relations) => {
                check(document(DocumentAction::List), Resource::Collection(name))?;
                check_relations(relations, &in_database)
            }
            Self::Rewrite(name) => {
                check(document(DocumentAction::List), Resource::Collection(name))?;
                check(
                    document(DocumentAction::Update),
                    Resource::AllDocuments(name),
                )
            }
            Self::User(action, _) => check(BonsaiAction::Server(action), Resource::User(0)),
            Self::Documents(action, collection, ids) => ids
                .iter()
                .try_for_each(|id| check(document(action), Resource::Document(collection, id))),
            Self::Topics(action, topics) => {
                let action = BonsaiAction::Database(DatabaseAction::PubSub(action));
                let mut topics = topics.iter();
                topics.try_for_each(|topic| check(action, Resource::Topic(topic)))
            }
            Self::Operations(operations) => operations
                .iter()
                .try_for_each(|operation| check_operation(operation, &in_database)),
            Self::Write(write) => check_write(write, &in_database),
            Self::ClosureRead(read) => check_closure_read(read, &in_database),
        }
    }
}

type CheckAction<'a> = &'a dyn Fn(DatabaseAction, Resource<'_>) -> Result<()>;

fn check_query(query: &Query, yields: Yields<'_>, check: CheckAction<'_>) -> Result<()> {
    check(
        DatabaseAction::Document(DocumentAction::List),
        Resource::Collection(&query.collection),
    )?;
    check_relations(&(query, &yields).relations(), check)
}

fn check_relations(relations: &[Relation], check: CheckAction<'_>) -> Result<()> {
    use DatabaseAction::Document;
    relations.iter().try_for_each(|one| {
        if one.is_listed {
            check(
                Document(DocumentAction::List),
                Resource::Collection(&one.collection),
            )
        } else {
            check(
                Document(DocumentAction::Get),
                Resource::AllDocuments(&one.collection),
            )
        }
    })
}

/// Passes each permission that a write needs to `check`.
fn check_write(write: &Write, check: CheckAction<'_>) -> Result<()> {
    use DatabaseAction::{Compact, Document, KeyValue, View};
    // Its validation reveals what the read would. The reads of an attempt were checked when they ran.
    if let Some(referrers) = write.referrers() {
        check(View(ViewAction::Query), Resource::View(&referrers.index))?;
    }
    for (collection, _) in &write.id_counters {
        check(
            Document(DocumentAction::Insert),
            Resource::Collection(collection),
        )?;
    }
    for operation in &write.operations {
        check_operation(operation, check)?;
    }
    if let Some(query) = &write.view_deletion {
        check(View(ViewAction::DeleteDocs), Resource::View(&query.view))?;
    }
    // As `verify` does, which lists the references that remain dangling.
    if !write.unchecked_references.is_empty() {
        check(Compact, Resource::Database)?;
    }
    let Some(keys) = &write.keys else {
        return Ok(());
    };
    let execute = KeyValue(KeyValueAction::ExecuteOperation);
    keys.names()
        .try_for_each(|(namespace, key)| check(execute, Resource::Key(namespace, key)))
}

/// Passes each permission that a closure's read needs to `check`.
fn check_closure_read(read: &ClosureRead, check: CheckAction<'_>) -> Result<()> {
    use DatabaseAction::Document;
    use DocumentAction::{Get, Insert};
    match &read.read {
        Read::NewIds(collection, _) => check(Document(Insert), Resource::Collection(collection)),
        Read::Documents(keys) => keys.iter().try_for_each(|(collection, id)| {
            check(Document(Get), Resource::Document(collection, id))
        }),
        Read::Query(read) => check_query(&read.query, read.output.yields(), check),
    }
}

/// Passes each permission that an operation needs to `check_any`.
fn check_operation(
    Operation {
        collection,
        command,
    }: &Operation,
    check_any: CheckAction<'_>,
) -> Result<()> {
    use DocumentAction::{Delete, Get, Insert, List, Overwrite, Update};
    let check =
        |action, resource: Resource<'_>| check_any(DatabaseAction::Document(action), resource);
    let on_document = |action, id| check(action, Resource::Document(collection, id));
    let on_collection = |action| check(action, Resource::Collection(collection));
    match command {
        Command::Insert { .. } => on_collection(Insert),
        Command::Update { header, .. } => on_document(Update, &header.id),
        Command::Save {
            id,
            revision: Some(_),
            ..
        } => on_document(Update, id),
        Command::Overwrite { id, .. } | Command::Save { id, .. } => on_document(Overwrite, id),
        Command::Delete { header } => on_document(Delete, &header.id),
        Command::Check { id, .. } => on_document(Get, id),
        // The result tells whether the document existed, and may have its contents.
        Command::Upsert(upsert) => {
            let (read, searched, replaced) = match upsert.by_id() {
                Some(id) => {
                    let document = Resource::Document(collection, id);
                    (Get, document, document)
                }
                None => (
                    List,
                    Resource::Collection(collection),
                    Resource::AllDocuments(collection),
                ),
            };
            if upsert.replaces {
                check(Overwrite, replaced)?;
            } else {
                on_collection(Insert)?;
            }
            check(read, searched)
        }
        Command::Modify(modification) => {
            let action = match modification.mutation {
                Mutation::Delete => Delete,
                Mutation::Update(_) => Update,
            };
            check_relations(&modification.relations(), check_any)?;
            // A filter, and the revision or the failure of an update, reveal contents.
            match &modification.target {
                Target::Id(id) if modification.is_deletion_by_id() => on_document(action, id),
                Target::Id(id) => on_document(action, id).and_then(|()| on_document(Get, id)),
                Target::Ids(ids, _) => {
                    on_collection(List)?;
                    ids.iter().try_for_each(|id| on_document(action, id))
                }
                Target::Query(_) => on_collection(List)
                    .and_then(|()| check(action, Resource::AllDocuments(collection))),
            }
        }
    }
}
