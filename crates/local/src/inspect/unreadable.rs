//! The list of unreadable documents that views leave out.

use std::fmt::{self, Display};

use bonsaidb_core::document::Header;
use bonsaidb_core::permissions::bonsai::{DatabaseAction, DocumentAction};
use bonsaidb_core::request::{Needs, Resource};
use bonsaidb_core::schema::ViewName;
use serde_json::Value;

use super::{Inspection, id_json, parts};
use crate::description::Description;
use crate::views::stored_views;
use crate::{Database, DatabaseNonBlocking, Error};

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
            "document {} of collection `{}` is left out by view `{}`: {}",
            self.id, self.view.collection, self.view, self.reason
        )
    }
}

impl Inspection {
    /// Returns the documents that views leave out because they cannot be read. See
    /// [`Database::unreadable_documents`].
    ///
    /// # Errors
    ///
    /// [`Error::Damaged`], and [`core::Error::PermissionDenied`](bonsaidb_core::Error) unless the storage's handle may
    /// list the documents of the collections that have any.
    pub fn unreadable_documents(&self) -> Result<Vec<UnreadableDocument>, Error> {
        if !self.shards.is_empty() {
            return self.first_of_shards(usize::MAX, Self::unreadable_documents, |one| {
                (one.view.clone(), one.header.id.clone())
            });
        }
        let mut documents = Vec::new();
        for view in stored_views(&self.snapshot)? {
            let left_out = view.left_out(&self.snapshot)?;
            if left_out.is_empty() {
                continue;
            }
            let collection = &view.name.collection;
            let list = DatabaseAction::Document(DocumentAction::List);
            self.check(Needs::action(list, Resource::Collection(collection)))?;
            let (key, _) = parts(Description::of_stored(&self.snapshot, collection)?);
            let left_out = left_out.into_iter();
            documents.extend(left_out.map(|(header, reason)| UnreadableDocument {
                view: view.name.clone(),
                id: id_json(key.as_ref(), &header.id),
                header,
                reason,
            }));
        }
        Ok(documents)
    }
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
    pub fn unreadable_documents(&self) -> Result<Vec<UnreadableDocument>, Error> {
        if self.shards() > 1 {
            return self.storage.inspect(self.name())?.unreadable_documents();
        }
        self.storage.catalog().check_local(self.name())?;
        let inspection = Inspection {
            shards: Vec::new(),
            storage: self.storage.clone(),
            name: self.name().to_owned(),
            snapshot: self.here()?.data.store.snapshot()?,
        };
        inspection.unreadable_documents()
    }
}
