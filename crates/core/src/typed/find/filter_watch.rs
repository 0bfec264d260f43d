//! `FilterWatch`: change notifications for the documents that match a filter, without their types.

use std::time::Duration;

use bonsaidb_macros::twin;

use crate::Result;
use crate::expr::syntax::{Filter, Relation};
use crate::request::change::{Change, ChangeRequest, Subject};
#[cfg(feature = "async")]
use crate::typed::connection::AsyncLowLevelConnection;
use crate::typed::connection::LowLevelConnection;
use crate::value::names::CollectionName;

/// A subscription to the changes of the documents that match a filter.
///
/// Read the documents each time that [`changed`](Self::changed) returns true. No change is then missed.
#[derive(Clone, Debug)]
pub struct FilterWatch(ChangeRequest);

#[twin(methods, optional)]
impl FilterWatch {
    /// Returns a watch, which subscribes at its first use.
    #[must_use]
    pub fn new(collection: CollectionName, filter: Filter) -> Self {
        Self(ChangeRequest::new(Subject::documents(collection, filter)))
    }

    /// Also watches these collections. If one is new, the next call reports a change.
    pub(super) fn include(&mut self, relations: &[Relation]) {
        self.0.subject.include(relations);
    }

    /// Makes the next call report a change. The version stays `Some`, with which a client waits for its server.
    pub(super) fn forget_version(&mut self) {
        self.0.after = self.0.after.map(|version| version.wrapping_add(1));
    }

    /// Waits until a document that matches, or that matched, has changed since the previous call. Returns false after
    /// `timeout`, which may be [`Duration::MAX`].
    ///
    /// The first call returns true at once. So does a call after the database has lost the subscription, as by a restart.
    /// @async
    /// @async This method is cancel safe.
    ///
    /// # Errors
    ///
    /// The filter is invalid, the session may not list the collection or has too many subscriptions, the database is
    /// deleted or closed, or the server stays unreachable for the request timeout.
    pub async fn changed_async<Cn: AsyncLowLevelConnection>(
        &mut self,
        connection: &Cn,
        timeout: Duration,
    ) -> Result<bool> {
        if let Subject::Documents(documents) | Subject::Including(documents, _) = &self.0.subject {
            documents.filter.check()?;
        }
        let request = self.0.clone().waiting(timeout).into();
        let version = Change::try_from(connection.execute_request(request).await?)?.position;
        Ok(self.0.after.replace(version) != Some(version))
    }
}
