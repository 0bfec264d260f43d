//! The sharding layer under access rules. A user's memberships may be on any shard, so it gathers them for each request.

use std::collections::BTreeMap;
use std::sync::Arc;

use async_trait::async_trait;
use bonsaidb_core::Result;
use bonsaidb_core::connection::ReadLevel;
use bonsaidb_core::internal::request::page::{AsyncPages, Page, Selection};
use bonsaidb_core::internal::request::{AsyncService, Effect, Request, Response};
use bonsaidb_engine::rules::Actor;
use bonsaidb_shard::Sharded;

use super::LocalService;
use crate::Database;

/// A sharded database, for an actor without its memberships.
pub(super) struct ScopedShards<'a>(pub &'a LocalService, pub Actor);

impl ScopedShards<'_> {
    /// Returns the actor with its current memberships.
    async fn resolve(&self) -> Result<Actor> {
        let Self(service, actor) = self;
        let mut actor = actor.clone();
        let Some(user) = actor.user().filter(|_| !actor.is_operator) else {
            return Ok(actor);
        };
        // Shards lag independently, so a stale membership could meet a newer document.
        let unrestricted = service.with(Database {
            storage: service.storage.unrestricted(),
            caller: None,
            ..service.with_read_level(ReadLevel::Current)
        });
        let mut all = BTreeMap::new();
        for index in service
            .state
            .writer
            .membership_indexes()
            .collect::<Vec<_>>()
        {
            let page = Page::try_from(
                Sharded(&unrestricted)
                    .call(Request::Select(index.selection(user)))
                    .await?,
            )?;
            let found = page
                .mappings
                .into_iter()
                .map(|entry| index.decode(&entry.key, entry.source.id));
            all.insert(index.collection().clone(), found.collect::<Result<_, _>>()?);
        }
        actor.memberships = Some(Arc::new(all));
        Ok(actor)
    }

    fn service(&self, actor: Actor) -> LocalService {
        self.0.with(Database {
            storage: self.0.storage.for_actor(actor),
            ..Database::clone(self.0)
        })
    }

    /// Runs a read with the memberships that the user has both before and after it.
    async fn read<T, F: Future<Output = Result<T>>>(
        &self,
        read: impl Fn(LocalService) -> F,
    ) -> Result<T> {
        let mut before = self.resolve().await?;
        for _ in 0..Actor::READ_ATTEMPTS_MAX {
            let result = read(self.service(before.clone())).await;
            let after = self.resolve().await?;
            if after.memberships == before.memberships {
                return result;
            }
            before = after;
        }
        Err(Actor::unstable_memberships())
    }
}

#[async_trait]
impl AsyncService for ScopedShards<'_> {
    async fn call(&self, request: Request) -> Result<Response> {
        if request.effect() != Effect::Read {
            return Sharded(&self.service(self.resolve().await?))
                .call(request)
                .await;
        }
        let request = &request;
        self.read(|service| async move { Sharded(&service).call(request.clone()).await })
            .await
    }

    async fn scan(&self, selection: Selection, page_bytes: usize) -> Result<Box<dyn AsyncPages>> {
        let selection = &selection;
        self.read(
            |service| async move { Sharded(&service).scan(selection.clone(), page_bytes).await },
        )
        .await
    }
}
