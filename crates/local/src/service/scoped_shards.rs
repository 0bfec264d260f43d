//! The sharding layer under access rules. A user's memberships may be on any shard, so it gathers them for each request.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use async_trait::async_trait;
use bonsaidb_core::connection::ReadLevel;
use bonsaidb_core::internal::request::page::{AsyncPages, Page, Selection};
use bonsaidb_core::internal::request::query::Projection;
use bonsaidb_core::internal::request::{AsyncService, Effect, Request, Response};
use bonsaidb_core::schema::CollectionName;
use bonsaidb_core::{Error, Result};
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

    /// Runs a read with the memberships that the user has both before and after it. Also returns the actor with them.
    async fn read<T, F: Future<Output = Result<T>>>(
        &self,
        read: impl Fn(LocalService) -> F,
    ) -> Result<(T, Actor)> {
        let mut before = self.resolve().await?;
        for _ in 0..Actor::READ_ATTEMPTS_MAX {
            let result = read(self.service(before.clone())).await;
            let after = self.resolve().await?;
            if after.memberships == before.memberships {
                return result.map(|output| (output, after));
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
            .map(|(response, _)| response)
    }

    async fn scan(&self, selection: Selection, page_bytes: usize) -> Result<Box<dyn AsyncPages>> {
        let selection = &selection;
        let (pages, actor) =
            self.read(|service| async move {
                Sharded(&service).scan(selection.clone(), page_bytes).await
            })
            .await?;
        if let Selection::Find {
            projection: Projection::Including(..),
            ..
        } = selection
        {
            return Ok(Box::new(CheckedPages {
                pages: Some(pages),
                service: self.0.clone(),
                actor,
            }));
        }
        Ok(pages)
    }
}

/// The pages of a query with `include`. Their targets are newer than its snapshot, so each page checks the memberships again.
struct CheckedPages {
    /// `None` after an error, or if the future of a page was dropped.
    pages: Option<Box<dyn AsyncPages>>,
    service: LocalService,
    /// The actor with the memberships under which the pages are read.
    actor: Actor,
}

#[async_trait]
impl AsyncPages for CheckedPages {
    async fn next_page(&mut self) -> Result<Option<Page>> {
        let mut pages = self
            .pages
            .take()
            .ok_or(bonsaidb_engine::Error::InternalCommunication)?;
        let page = pages.next_page().await?;
        if page.is_some() {
            let shards = ScopedShards(&self.service, self.actor.clone());
            let current = shards.resolve().await?;
            if !roles(&self.actor).is_subset(&roles(&current)) {
                return Err(Error::limit_exceeded(
                    "the user has lost a membership during this read: try again",
                ));
            }
        }
        self.pages = Some(pages);
        Ok(page)
    }
}

/// Returns the collection, the scope and the role of each membership.
fn roles(actor: &Actor) -> BTreeSet<(&CollectionName, &[u8], &[u8])> {
    let mut roles = BTreeSet::new();
    for (name, memberships) in actor.memberships.as_deref().into_iter().flatten() {
        for one in memberships {
            roles.insert((name, &one.scope[..], &one.role[..]));
        }
    }
    roles
}
