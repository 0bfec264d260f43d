//! The lookups of a row: the target of a reference, and its referrers.

use std::sync::Arc;

use bonsaidb_core as core;
use bonsaidb_core::document::{DocumentId, OwnedDocument};
use bonsaidb_core::internal::error::display;
use bonsaidb_core::internal::expr::evaluate::{Contents, Related};
use bonsaidb_core::internal::expr::syntax::Referrers;
use bonsaidb_core::internal::request::query::{Aggregate, Aggregation};
use bonsaidb_core::schema::CollectionName;
use bonsaidb_core::serialization::{Value, to_vec};
use bonsaidb_store::Read;

use super::Joins;
use super::planner::Planner;
use crate::context::Context;
use crate::documents::{Collection, describe_damage, packed};
use crate::query::aggregate::aggregate;
use crate::query::delta::Writes;
use crate::query::prepared::Execution;
use crate::query::rows::{Counters, Stored};
use crate::query::scope::{ScopeTest, unknown_scope};
use crate::query::{Base, Overlay, Prepared};
use crate::sync::lock;
use crate::tables::ABSENT;
use crate::{Error, Result};

type Visitor<'a> = &'a mut dyn FnMut(&Collection, Stored<'_>) -> Result<()>;

impl Joins {
    /// Calls `visit` with a document, unless it is missing, expired or hidden.
    pub(super) fn visit_target(
        &self,
        context: &Context,
        name: &CollectionName,
        id: &[u8],
        visit: Visitor<'_>,
    ) -> Result<()> {
        self.spend(&Counters {
            documents: 1,
            ..Counters::default()
        })?;
        let Ok(id) = DocumentId::try_from(id) else {
            return Ok(());
        };
        match self.visit_visible(context.collection(name)?, &id, Writes::All, visit) {
            Err(Error::Core(error)) => Err(error
                .context(|| display::Document(name, &id).to_string())
                .into()),
            Err(error) => Err(describe_damage(name, &id, error)?.into()),
            Ok(()) => Ok(()),
        }
    }

    /// Whether a document exists, and is neither expired nor hidden. It spends no budget.
    pub(super) fn is_visible(
        &self,
        collection: &Collection,
        id: &[u8],
        writes: Writes,
    ) -> Result<bool> {
        let mut is_found = false;
        self.visit_visible(collection, id, writes, &mut |_, _| {
            is_found = true;
            Ok(())
        })?;
        Ok(is_found)
    }

    /// Returns the uncommitted version of a document, which may be its deletion.
    #[allow(clippy::option_option)]
    fn written(
        &self,
        name: &CollectionName,
        id: &[u8],
        writes: Writes,
    ) -> Option<Option<OwnedDocument>> {
        lock(self.deltas.as_ref()?)
            .get(name)?
            .last(id, writes)
            .cloned()
    }

    /// Reads the snapshot, with uncommitted writes on top.
    fn visit_visible(
        &self,
        collection: &Collection,
        id: &[u8],
        writes: Writes,
        visit: Visitor<'_>,
    ) -> Result<()> {
        let (side, snapshot) = (self.side(&collection.name)?, &self.pinned.documents);
        let (scope, expired) = (
            ScopeTest {
                bound: &side.all,
                collection,
                snapshot,
            },
            side.expired.as_ref(),
        );
        let by_parent = |stored: Stored<'_>| match (&side.parent, stored) {
            (None, _) => Ok(false),
            (Some(parent), Stored::Overlay(document)) => {
                parent.admits(self, &side.all, id, &document.contents)
            }
            (Some(parent), Stored::Row(row)) => {
                let document =
                    packed::document(snapshot, &collection.packing, row, id.try_into()?)?;
                parent.admits(self, &side.all, id, &document.contents)
            }
        };
        let mut admit = |stored: Stored<'_>, has_expired: bool| {
            if !has_expired && (scope.admits(id, stored)? || by_parent(stored)?) {
                visit(collection, stored)
            } else {
                Ok(())
            }
        };
        match self.written(&collection.name, id, writes) {
            Some(Some(document)) => admit(
                Stored::Overlay(&document),
                side.expired_writes
                    .as_ref()
                    .map_or(Ok(false), |all| all.covers(&document))?,
            ),
            None if collection.documents != ABSENT => {
                match snapshot.get(collection.documents, id)? {
                    Some(row) => admit(
                        Stored::Row(&row),
                        expired.map_or(Ok(false), |all| all.contains(snapshot, id))?,
                    ),
                    None => Ok(()),
                }
            }
            _ => Ok(()),
        }
    }

    /// Plans the query of the referrers of `id`, and runs it. The caller returns its counters.
    pub(super) fn with_referrers(
        self: &Arc<Self>,
        referrers: &Referrers,
        aggregation: Option<&Aggregation>,
        id: &[u8],
        run: &mut dyn FnMut(&Execution<'_>) -> Result<Counters>,
    ) -> Result<()> {
        let (context, side) = (self.context.upgrade(), self.side(&referrers.collection)?);
        let reference = side
            .references
            .iter()
            .find(|one| one.field == referrers.field);
        let (context, reference) = context
            .as_ref()
            .zip(reference)
            .ok_or(Error::InternalCommunication)?;
        let mut query = side
            .query()
            .and(reference.column.refers_to(id) & referrers.filter.clone());
        if let Some(parent) = &side.parent
            && reference.is_to_parent
        {
            parent.narrow(self, &mut query, id)?;
        }
        query.order.clone_from(&referrers.order);
        (query.limit, query.require_index) = (referrers.limit, true);
        let planner = Planner {
            context,
            views: &reference.views,
            pinned: &self.pinned,
            joins: self,
        };
        let prepared = reference.plan(&planner, planner.bind(query, aggregation)?, id)?;
        let mut counters = run(&prepared.execution(context, &prepared.own_writes(context)?)?)?;
        if self.scan_budget.is_some() {
            // Each lookup binds them again.
            counters.steps += to_vec(&(referrers, aggregation))?.len() as u64;
        }
        self.spend(&counters)
    }
}

impl Prepared {
    /// Returns the uncommitted documents that a query with joins must evaluate.
    pub(super) fn own_writes(&self, context: &Context) -> Result<Overlay> {
        let (name, deltas) = (
            &self.bound.query.collection,
            self.joins
                .as_ref()
                .and_then(|joins| joins.deltas.as_deref()),
        );
        let mut deltas = deltas.map(lock);
        let Some(delta) = deltas.as_mut().and_then(|all| all.get_mut(name)) else {
            return Ok(Overlay::new());
        };
        let base = Base {
            context,
            collection: context.collection(name)?,
            snapshot: self.snapshot(),
        };
        let count = delta.len();
        self.overlay(base, (delta, count), false)
    }
}

impl Execution<'_> {
    /// Whether the query may see a document of its collection, if it [tests parents](crate::query::bind::BoundQuery::tests_parents).
    pub(in crate::query) fn is_visible(&self, id: &[u8]) -> Result<bool> {
        let (joins, name) = (self.joins()?, &self.collection.name);
        // Without the overlay the query would read the stored version, which a write must not vouch for.
        if joins.written(name, id, Writes::All).is_some()
            && !self.overlay.contains_key(&DocumentId::try_from(id)?)
        {
            return Ok(false);
        }
        let is_unreadable = |error: &Error| {
            error.is_damaged_data()
                || matches!(error, Error::Core(error) if error.is_serialization())
        };
        match joins.is_visible(self.collection, id, Writes::All) {
            Err(error) if !is_unreadable(&error) => Err(error),
            Err(_) if !self.bound.query.skip_unreadable => Err(unknown_scope(name)),
            Ok(true) => Ok(true),
            _ => joins.pass_hidden(self.context, name).map(|()| false),
        }
    }

    pub(super) fn joins(&self) -> Result<&Arc<Joins>> {
        self.joins.ok_or(Error::InternalCommunication)
    }
}

impl Related for Execution<'_> {
    fn read(
        &self,
        name: &CollectionName,
        id: &[u8],
        visit: &mut dyn FnMut(Contents<'_>) -> core::Result<()>,
    ) -> core::Result<()> {
        let joins = self.joins()?;
        let (snapshot, names) = (&joins.pinned.documents, &joins.side(name)?.names);
        Ok(
            joins.visit_target(self.context, name, id, &mut |collection, stored| {
                let mut buffer = Vec::new();
                Ok(visit(match stored {
                    Stored::Row(row) => packed::contents(
                        snapshot,
                        &collection.packing,
                        names,
                        (id, row),
                        &mut buffer,
                    )?,
                    Stored::Overlay(document) => Contents::Plain(&document.contents),
                })?)
            })?,
        )
    }

    fn aggregate(
        &self,
        referrers: &Referrers,
        function: &Aggregate,
        id: &[u8],
    ) -> core::Result<Value> {
        let mut value = Value::None;
        self.joins()?.with_referrers(
            referrers,
            Some(&function.clone().into()),
            id,
            &mut |execution| {
                let (groups, counters) = aggregate(execution)?;
                let result = groups.first().and_then(|group| group.results.first());
                value = result.ok_or(Error::InternalCommunication)?.value()?;
                Ok(counters)
            },
        )?;
        Ok(value)
    }
}
