//! The comparison of accounts with profiles. They are in two databases, which a restore or a forced failover can set back unequally.
//!
//! It only reports: the missing half may still be restored, and deleting a profile would run its cascades.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use bonsaidb_core::Result;
use bonsaidb_core::connection::{AsyncLowLevelConnection, Bound, Range, Sort};
use bonsaidb_core::document::DocumentId;
use bonsaidb_core::schema::SerializedCollection;
use bonsaidb_local::internal::END_USER_IDS;

use super::EndUsers;
use super::record::EndUser;

const INTERVAL: Duration = Duration::from_secs(60 * 60);
/// The pause after a failure, as without a leader.
const RETRY_PAUSE: Duration = Duration::from_secs(60);
const BATCH_USERS: u32 = 500;
const ORPHANS_MAX: usize = 10_000;
const LOGGED_MAX: usize = 20;

/// The ids of end users of whom only one half exists, in ascending order. The search ends when it has found 10,000.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct Orphans {
    /// The accounts without a profile.
    pub accounts: Vec<u64>,
    /// The profiles without an account.
    pub profiles: Vec<u64>,
}

impl EndUsers {
    /// Starts the task that logs orphans.
    pub(crate) fn start_audits(self: &Arc<Self>) {
        let this = Arc::downgrade(self);
        self.spawn(async move {
            let mut pause = Duration::from_secs(1);
            loop {
                tokio::time::sleep(pause).await;
                let Some(this) = this.upgrade() else { return };
                pause = match this.orphans().await {
                    Ok(orphans) => {
                        orphans.log();
                        INTERVAL
                    }
                    Err(error) => {
                        tracing::debug!(%error, "failed to compare accounts with profiles");
                        RETRY_PAUSE
                    }
                };
            }
        });
    }

    pub(crate) async fn orphans(&self) -> Result<Orphans> {
        let mut orphans = Orphans::default();
        let mut start = END_USER_IDS.start;
        while start < END_USER_IDS.end
            && orphans.accounts.len() + orphans.profiles.len() < ORPHANS_MAX
        {
            let Some(profiles) = self.profile_ids(start).await? else {
                break;
            };
            let records = EndUser::list_async(start.., &self.admin)
                .limit(BATCH_USERS)
                .await?;
            // Both lists are complete up to the end of the first full one.
            let last = BATCH_USERS as usize - 1;
            let ends = [
                profiles.get(last),
                records.get(last).map(|record| &record.header.id),
            ];
            let end = ends
                .into_iter()
                .flatten()
                .min()
                .map_or(END_USER_IDS.end, |id| id.saturating_add(1));
            let accounts = records
                .iter()
                .filter(|record| record.contents.is_signed_up());
            let accounts: BTreeSet<_> = accounts.map(|record| record.header.id).collect();
            for id in accounts.symmetric_difference(&profiles.into_iter().collect()) {
                if *id < end {
                    self.confirm_orphan(*id, &mut orphans).await?;
                }
            }
            start = end;
        }
        Ok(orphans)
    }

    /// Reads one user again, to rule out a concurrent sign-up or deletion: each changes the record before and after the profile.
    async fn confirm_orphan(&self, id: u64, orphans: &mut Orphans) -> Result<()> {
        let before = EndUser::get_async(&id, &self.admin).await?;
        let has_profile = self.has_profile(id).await?;
        let after = EndUser::get_async(&id, &self.admin).await?;
        if before.map(|record| record.header) != after.as_ref().map(|record| record.header) {
            return Ok(());
        }
        let record = after.map(|record| record.contents).unwrap_or_default();
        match (record.is_signed_up(), has_profile) {
            (true, false) => orphans.accounts.push(id),
            (false, true) if record.due_time().is_none() => orphans.profiles.push(id),
            _ => {}
        }
        Ok(())
    }

    /// Returns the first ids from `start` on, or `None` in an application without profiles.
    async fn profile_ids(&self, start: u64) -> Result<Option<Vec<u64>>> {
        let Some((database, collection)) = self.profiles().await? else {
            return Ok(None);
        };
        let ids = Range {
            start: Bound::Included(DocumentId::from_u64(start)),
            end: Bound::Excluded(DocumentId::from_u64(END_USER_IDS.end)),
        };
        let headers = database
            .list_headers_from_collection(ids, Sort::Ascending, Some(BATCH_USERS), &collection.name)
            .await?;
        headers
            .iter()
            .map(|header| header.id.deserialize().map(Some))
            .collect()
    }
}

impl Orphans {
    fn log(&self) {
        for (ids, what) in [
            (&self.accounts, "accounts have no profile"),
            (&self.profiles, "profiles have no account"),
        ] {
            if !ids.is_empty() {
                tracing::warn!(
                    count = ids.len(),
                    first = ?&ids[..ids.len().min(LOGGED_MAX)],
                    "some {what}, as after a restore or a forced failover: restore the missing \
                     half, or delete the other"
                );
            }
        }
    }
}
