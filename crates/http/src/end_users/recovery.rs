//! The background task that resolves interrupted sign-ups, expires unverified accounts, and deletes the profiles of deleted users.
//!
//! Every node runs it. Each decision is a write that names the revision of the record, so only one of several takes effect.

use std::sync::Arc;
use std::time::Duration;

use bonsaidb_core::Error;
use bonsaidb_core::connection::{AsyncLowLevelConnection, ReadLevel};
use bonsaidb_core::document::DocumentId;
use bonsaidb_core::schema::{SerializedCollection, SerializedView};
use bonsaidb_server::internal::lock;

use super::account::Account;
use super::record::{ByDueTime, EndUser, Record, State, from_now, now};
use super::{EndUsers, cascade};
use crate::problem::Result;

const INTERVAL: Duration = Duration::from_secs(1);
const BATCH_RECORDS: u32 = 1_000;
/// The time in which the profile of an aborted sign-up is still expected, as from a paused node.
const LATE_INSERT_S: u64 = 24 * 60 * 60;
/// The pause after the application's database has refused to delete a profile.
const REFUSAL_PAUSE: Duration = Duration::from_secs(60 * 60);

impl EndUsers {
    /// Resolves what is due, and starts the task. That does not keep the server open.
    pub(crate) async fn start_recovery(self: &Arc<Self>) {
        self.sweep().await;
        let this = Arc::downgrade(self);
        self.spawn(async move {
            loop {
                tokio::time::sleep(INTERVAL).await;
                let Some(this) = this.upgrade() else { return };
                this.sweep().await;
            }
        });
    }

    async fn sweep(self: &Arc<Self>) {
        let replica = self.admin.with_read_level(ReadLevel::Within(Duration::MAX));
        let due = ByDueTime::entries_async(&replica).with_key_range(0..=now());
        let due = due.limit(BATCH_RECORDS).query().await;
        let due =
            due.inspect_err(|error| tracing::debug!(%error, "failed to list unresolved end users"));
        let (mut first, mut failures) = (None, 0);
        for user in due
            .unwrap_or_default()
            .into_iter()
            .map(|entry| entry.source.id)
        {
            match self.resolve(user).await {
                Err(problem) if problem.status == 503 => break,
                // A conflict means that another node was faster.
                Err(problem) if problem.revision.is_none() => {
                    first.get_or_insert((user, problem.detail));
                    failures += 1;
                }
                _ => {}
            }
        }
        // Once, because a full disk fails the whole batch.
        if let Some((user, error)) = first {
            tracing::warn!(user, error, failures, "failed to resolve an end user");
        }
    }

    /// Does what is due for one end user.
    pub(crate) async fn resolve(self: &Arc<Self>, id: u64) -> Result<()> {
        let is_due = |record: &Record| record.contents.due_time().is_some_and(|time| time <= now());
        if let Some(mut account) = Account::get(id, &self.admin).await? {
            match account.record.contents.state {
                State::Reserved { node } if self.is_abandoned(&account.record, node) => {
                    if self.has_profile(id).await? {
                        return Ok(self.complete(account).await?);
                    }
                }
                State::Unverified if is_due(&account.record) => {
                    // An administrator has admitted the user by setting a password.
                    if account.user.contents.argon_hash.is_some() {
                        account.activate();
                        return Ok(account.save(&self.admin).await?);
                    }
                    if let Some(initial) = account.record.contents.initial_documents {
                        let Some(documents) = self.documents_of(id).await? else {
                            return Ok(()); // A node that has the database decides.
                        };
                        // The user has logged in, and a restore of the accounts has lost the verification.
                        if documents > initial {
                            account.record.contents.due_at = None;
                            return Ok(account.save(&self.admin).await?);
                        }
                    }
                }
                _ => return Ok(()),
            }
            account.delete_user(&self.admin).await?;
        }
        match EndUser::get_async(&id, &self.admin).await? {
            Some(record)
                if record.contents.user.is_none() && record.contents.due_time().is_some() =>
            {
                self.erase(record).await
            }
            _ => Ok(()),
        }
    }

    fn is_abandoned(&self, record: &Record, node: Option<u64>) -> bool {
        let age = now().abs_diff(record.contents.created_at);
        !lock(&self.running).contains(&record.header.id)
            && (node == self.server.node_id() || age >= self.settings.takeover_after.as_secs())
    }

    /// Deletes the profile of a deleted user, and replaces the record by a tombstone.
    async fn erase(&self, mut record: Record) -> Result<()> {
        let EndUser {
            state, created_at, ..
        } = record.contents;
        let age = now().saturating_sub(created_at);
        let deleted = self.delete_profile(record.header.id).await;
        let (state, due_at) = match (&deleted, state) {
            (Err(problem), _) if problem.status > 500 => return deleted,
            (Err(_), _) => (State::Deleted, Some(from_now(REFUSAL_PAUSE))),
            // The pauses double.
            (Ok(()), State::Reserved { .. } | State::Aborted) if age < LATE_INSERT_S => {
                (State::Aborted, Some(now() + age))
            }
            (Ok(()), _) => (State::Deleted, None),
        };
        record.contents = EndUser {
            state,
            created_at,
            due_at,
            ..EndUser::default()
        };
        match record.update_async(&self.admin).await {
            Ok(()) | Err(Error::DocumentConflict(..)) => deleted,
            Err(error) => Err(error.into()),
        }
    }

    pub(super) async fn has_profile(&self, id: u64) -> Result<bool, Error> {
        let Some((database, collection)) = self.profiles().await? else {
            return Ok(false);
        };
        Ok(database
            .get_from_collection(DocumentId::from_u64(id), &collection.name)
            .await?
            .is_some())
    }

    /// Returns the number of documents that a user pays for, if this node has the database.
    pub(super) async fn documents_of(&self, id: u64) -> Result<Option<u64>, Error> {
        self.has_profile(id).await?; // A replica catches up for this read.
        Ok(self.usage(id).await.map(|[_, documents]| documents))
    }

    pub(super) async fn delete_profile(&self, id: u64) -> Result<()> {
        let Some((database, collection)) = self.profiles().await? else {
            return Ok(());
        };
        Ok(cascade::delete(&database, collection.name, DocumentId::from_u64(id)).await?)
    }
}
