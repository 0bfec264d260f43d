//! The methods of `Database` that decide where a request runs: on the local engine, on shards, or through the cluster.
//! Also the setters for a handle's read consistency level and idempotency token.

use std::sync::Arc;

use bonsaidb_core as core;
use bonsaidb_core::arc_bytes::ArcBytes;
use bonsaidb_core::connection::ReadLevel;
use bonsaidb_core::internal::catalog::CallerTypes;
use bonsaidb_core::internal::request::write::WriteToken;
use bonsaidb_core::internal::request::{Bookmark, RequestContext, Scope};

use crate::cluster::Cluster;
use crate::host::REPLICATION;
use crate::{Database, Error, Result};

/// The options of a handle's requests.
#[derive(Clone, Debug)]
pub(crate) enum Routing {
    /// The defaults of the cluster's mode.
    Default,
    /// A handle of the storage itself, which reads this node's replica without waiting.
    Local,
    /// With the client's encoding of the one request of this handle, if it can be relayed.
    Context(Arc<(RequestContext, Option<ArcBytes<'static>>)>),
}

impl Database {
    /// Returns a handle whose reads have this level if the database is replicated.
    #[must_use]
    pub fn with_read_level(&self, level: ReadLevel) -> Self {
        let context = self.context();
        self.clone().with_context(RequestContext {
            token: context.token,
            is_retry: context.is_retry,
            ..RequestContext::at(level)
        })
    }

    /// Returns a handle for one idempotent transaction: a retry with the same token returns the first results and changes nothing,
    /// also after a restart.
    ///
    /// The transaction fails if the token's slot has had a greater number, or the token was used for other operations. Outside of a
    /// cluster, a failed transaction is not recorded, so its retry may succeed.
    ///
    /// Do not use the handle for `transact`. The token records the conflict of a closure, so its later attempts fail too.
    #[must_use]
    pub fn with_token(&self, token: WriteToken) -> Self {
        self.clone().with_context(RequestContext {
            token: Some(token),
            is_retry: true,
            ..self.context()
        })
    }

    /// Returns a handle whose requests have this context. Servers make one for each request of a client.
    #[must_use]
    #[doc(hidden)]
    pub fn with_context(mut self, context: RequestContext) -> Self {
        self.routing = Routing::Context(Arc::new((context, None)));
        self
    }

    /// Returns a handle whose requests were written for these types.
    #[must_use]
    #[doc(hidden)] // for servers and the cluster
    #[inline]
    pub fn with_caller(mut self, types: Arc<CallerTypes>) -> Self {
        let own = self.schematic().caller_types();
        self.caller = (types.fingerprint() != own.fingerprint()).then_some(types);
        self
    }

    /// Returns the context of this handle's requests.
    #[doc(hidden)]
    pub fn context(&self) -> RequestContext {
        match &self.routing {
            Routing::Context(context) => context.0,
            Routing::Default | Routing::Local => RequestContext::default(),
        }
    }

    /// Returns the bytes that a client has sent for the one request of this handle, if no layer changes that request.
    #[doc(hidden)] // for the cluster
    pub fn encoded_request(&self) -> Option<&ArcBytes<'static>> {
        match &self.routing {
            Routing::Context(context) => context.1.as_ref(),
            Routing::Default | Routing::Local => None,
        }
    }

    /// Returns the session for another node, if access rules or validators apply to it.
    #[doc(hidden)] // for the cluster
    #[cfg(feature = "replication")]
    pub fn actor_for_peer(&self) -> Option<bonsaidb_engine::rules::Actor> {
        Some(
            self.access()
                .policy
                .actor()?
                .for_peer(&self.state.schematic),
        )
    }

    /// Whether the owner of a shared folder executes the queries of this handle, with the program's types.
    #[doc(hidden)] // for tools without them
    pub fn has_typed_owner(&self) -> bool {
        match &self.state {
            super::Target::Open(_) => false,
            #[cfg(feature = "shared")]
            super::Target::Remote(remote) => remote.has_typed_owner(),
        }
    }

    /// Whether this is a handle of the storage itself, whose reads are not routed.
    #[doc(hidden)]
    pub const fn is_internal(&self) -> bool {
        matches!(self.routing, Routing::Local)
    }

    /// Returns a number that changes with each commit, unless the database is replicated, sharded or with another process.
    #[doc(hidden)] // for caches
    #[inline]
    pub fn commit_count(&self) -> Option<u64> {
        self.storage.state.registry.as_ref()?;
        (!self.is_distributed() && !self.state.is_outdated()).then(|| self.state.store.commits())
    }

    /// Returns the cluster that routes requests of this scope, if the database is replicated and its node runs.
    #[inline]
    pub(crate) fn cluster_for(&self, scope: Scope) -> Option<Arc<dyn Cluster>> {
        let is_routed = REPLICATION
            && self.state.store.is_replicated()
            && !(scope == Scope::Replica && self.is_internal());
        is_routed.then(|| self.storage.cluster())?
    }

    /// Whether requests may have to pass the sharding or the routing layer.
    #[inline]
    pub(crate) fn is_distributed(&self) -> bool {
        let state = &*self.state;
        state.shards.is_some() || REPLICATION && state.store.is_replicated()
    }

    /// Whether a local write has failed only because the storage became a node meanwhile, so that it has to be routed.
    pub(crate) fn has_joined_cluster(&self, error: &Error) -> bool {
        error.is_not_leader() && self.cluster_for(Scope::Leader).is_some()
    }

    /// Returns an internal handle on the current tables. A leader changes those of a replicated database under its handles.
    pub(crate) fn current_replica(&self) -> Result<Self> {
        if let Some(replica) = self.try_current_replica() {
            return Ok(replica);
        }
        let mut replica = self.storage.open_local(&self.state.name)?;
        if !Arc::ptr_eq(&replica.state.current, &self.state.current) {
            // The name was reused by a later database.
            return Err(core::Error::DatabaseNotFound(self.state.name.clone()).into());
        }
        replica.routing = Routing::Local;
        replica.caller.clone_from(&self.caller);
        Ok(replica)
    }

    /// Like [`current_replica`](Self::current_replica), but only if the tables are already open.
    pub(crate) fn try_current_replica(&self) -> Option<Self> {
        let state = self.state.newest();
        (!state.is_outdated()).then(|| Self {
            routing: Routing::Local,
            caller: self.caller.clone(),
            ..Self::new(state, self.storage.clone())
        })
    }

    /// Returns the number of shards: 1 if the database is not sharded.
    pub(crate) fn shards(&self) -> u16 {
        self.state.shards.as_ref().map_or(1, |layout| layout.count)
    }

    /// Opens each shard for maintenance, without a session.
    pub(crate) fn each_shard(&self) -> impl Iterator<Item = Result<Self>> {
        let numbers = (1..=self.shards()).filter(|_| self.shards() > 1);
        numbers.map(|number| {
            Ok(Self {
                storage: self.storage.unrestricted(),
                ..self.shard(number)?
            })
        })
    }

    /// Opens a shard, from 1 on. Number 0 is this database.
    pub(crate) fn shard(&self, number: u16) -> Result<Self> {
        match (self.shard_if_open(number), &self.state.shards) {
            (None, Some(layout)) => {
                let open = |name: &str| {
                    let open = self.storage.catalog().open(name, None)?;
                    if open.has_due_steps() {
                        self.storage.run_steps_of(&open)?;
                    }
                    Ok(open)
                };
                let shard = layout.open(self.storage.registry(), &self.state.name, number, open)?;
                Ok(self.as_shard(shard))
            }
            (shard, _) => shard.ok_or(Error::InternalCommunication),
        }
    }

    pub(crate) fn shard_if_open(&self, number: u16) -> Option<Self> {
        if number == 0 {
            return Some(self.clone());
        }
        Some(self.as_shard(self.state.shards.as_ref()?.opened(number)?))
    }

    fn as_shard(&self, shard: Arc<super::OpenDatabase>) -> Self {
        let mut context = self.context();
        // A bookmark belongs to one Raft group. For a shard, it only means that the client may have written there.
        if context.bookmark != Bookmark::default()
            && matches!(context.level, None | Some(ReadLevel::OwnWrites))
        {
            context.level = Some(ReadLevel::Current);
        }
        context.bookmark.index = 0;
        let shard = Self {
            caller: self.caller.clone(),
            ..Self::new(shard, self.storage.clone())
        };
        shard.with_context(context)
    }
}
