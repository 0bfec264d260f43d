//! The [limits and the usage](bonsaidb_engine::usage) of end users, as a database handle applies them.

use bonsaidb_core::connection::HasSession;
use bonsaidb_engine::rules::Actor;
use bonsaidb_engine::usage::{self, Limits, Quota};

use super::Database;
use crate::Result;
use crate::auth::staff::END_USER_IDS;

impl Database {
    /// Limits an end user or an anonymous client. Each shard allows its share.
    pub(super) fn with_quota(&self, mut actor: Actor) -> Actor {
        if let Some(limits) = self.storage.state.auth.limits.get() {
            let shards = self.shards().max(1);
            let limits = Limits {
                stored_bytes: limits.stored_bytes.div_ceil(shards.into()),
                documents: limits.documents.div_ceil(shards.into()),
                writes_per_minute: limits.writes_per_minute.div_ceil(shards.into()),
                ..*limits
            };
            let user = actor
                .user()
                .filter(|id| END_USER_IDS.contains(id))
                .or(actor.identity.is_none().then_some(0));
            actor.quota = user.map(|user| Quota { user, limits });
        }
        actor
    }

    /// Sets the limits of end users in all databases of the storage, once.
    #[doc(hidden)]
    pub fn limit_end_users(&self, limits: Limits) {
        self.storage.state.auth.limits.get_or_init(|| limits);
    }

    /// Returns a handle without permissions and rules for the chunks of an upload, which this session pays for.
    #[doc(hidden)]
    #[must_use]
    pub fn for_upload(&self) -> Self {
        let mut storage = self.storage.unrestricted();
        if let Some(session) = self.session().filter(|_| self.as_operator().is_none()) {
            let actor = self.with_quota(Actor::of(session, &self.state.name).into_operator());
            if actor.quota.is_some() {
                storage = storage.for_actor(actor);
            }
        }
        Self {
            storage,
            ..self.clone()
        }
    }

    /// Returns the bytes and the documents that an end user pays for, as this node's replicas have them.
    #[doc(hidden)]
    pub fn usage_of(&self, user: u64) -> Result<[u64; 2]> {
        let read = |part: &Self| {
            usage::read(
                &self
                    .storage
                    .open_local(&part.state.name)?
                    .state
                    .store
                    .snapshot()?,
                user,
            )
        };
        match self.shards() {
            ..=1 => read(self),
            shards => (1..=shards).try_fold([0, 0], |[bytes, documents], number| {
                read(&self.shard(number)?).map(|more| [bytes + more[0], documents + more[1]])
            }),
        }
    }
}
