//! The diagnostic API that lists the documents that indexes have skipped, because they are corrupt or do not
//! deserialize.

use std::fmt::{self, Display};

use bonsaidb_collections::sort_by;
use bonsaidb_core::connection::HasSession;
use bonsaidb_core::document::Header;
use bonsaidb_core::internal::request::{Needs, Resource};
use bonsaidb_core::key::KeyLayout;
use bonsaidb_core::permissions::bonsai::{DatabaseAction, DocumentAction};
use bonsaidb_core::schema::ViewName;
use bonsaidb_core::serialization::Value;
use bonsaidb_store::Snapshot;

use crate::description::Description;
use crate::forward::owner_only;
use crate::{Database, DatabaseNonBlocking, Error, Result, Storage};
use bonsaidb_engine::stored_indexes;

/// A document that a view leaves out, because it is damaged, or cannot be read as the type of its collection.
#[derive(Clone, Debug, PartialEq)]
pub struct UnreadableDocument {
    /// The view.
    pub view: ViewName,
    /// The encoded id and the revision, which is zero if it is damaged.
    pub header: Header,
    /// The id.
    pub id: Value,
    /// The error that the indexer got.
    pub reason: String,
}

impl Display for UnreadableDocument {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(
            f,
            "document {:#} of collection `{}` is left out by view `{}`: {}",
            self.id, self.view.collection, self.view, self.reason
        )
    }
}

/// Lists the unreadable documents in the snapshots of a database's parts, by view and id.
///
/// # Errors
///
/// A missing permission, or a snapshot that cannot be read.
pub fn unreadable_documents(
    storage: &Storage,
    database: &str,
    snapshots: &[Snapshot],
) -> Result<Vec<UnreadableDocument>> {
    let mut documents = Vec::new();
    storage.check_operator(database)?;
    for snapshot in snapshots {
        for view in stored_indexes(snapshot)? {
            let skipped = view.skipped(snapshot)?;
            if skipped.is_empty() {
                continue;
            }
            let collection = &view.name().collection;
            let list = DatabaseAction::Document(DocumentAction::List);
            Needs::action(list, Resource::Collection(collection))
                .check(storage.session(), database)?;
            storage.check_stored_key(database, snapshot, collection)?;
            let key = Description::of_collection(snapshot, collection)?.map(|stored| stored.key);
            let skipped = skipped.into_iter();
            documents.extend(skipped.map(|(header, reason)| UnreadableDocument {
                view: view.name().clone(),
                id: KeyLayout::decode_or_bytes(key.as_ref(), &header.id),
                header,
                reason,
            }));
        }
    }
    sort_by(&mut documents, |a, b| {
        (&a.view, &a.header.id).cmp(&(&b.view, &b.header.id))
    });
    Ok(documents)
}

impl Database {
    /// Returns the documents that views skip because they cannot be read, for example after a type has changed. They
    /// are sorted by view, and listed once per view.
    ///
    /// A lazy view finds them when it is updated. A document is skipped until it changes, or until a program that can
    /// read it updates the view. The cost is linear in the result.
    ///
    /// # Errors
    ///
    /// [`core::Error::PermissionDenied`](bonsaidb_core::Error) unless the handle may list the documents of the
    /// collections that have any; [`Error::Store`] if the database is closed or deleted.
    pub fn unreadable_documents(&self) -> Result<Vec<UnreadableDocument>> {
        owner_only!(self.storage, "unreadable_documents", |owner| owner
            .open_by_name(self.name())?
            .unreadable_documents());
        if self.state.is_superseded() {
            return self.latest()?.unreadable_documents();
        }
        let snapshot = |part: &Self| {
            self.storage.catalog().check_local(&part.state.name)?;
            Ok::<_, Error>(part.current_replica()?.state.store.snapshot()?)
        };
        let mut snapshots = vec![snapshot(self)?];
        for shard in self.each_shard() {
            snapshots.push(snapshot(&shard?)?);
        }
        unreadable_documents(&self.storage, self.name(), &snapshots)
    }
}
