//! [`Parent`]: the grants `parent(..)` of a collection. Each lookup tests one parent, however many are visible.

use bonsaidb_core::internal::expr::evaluate::{Column, Contents, Predicate};
use bonsaidb_core::internal::request::query::{FieldKeys, ParentLookup, Query, Scopes};

use super::Joins;
use crate::query::bind::BoundQuery;
use crate::query::delta::Writes;
use crate::query::scope::{is_in_scope, unknown_scope};
use crate::{Error, Result, user_code};

pub(super) struct Parent {
    pub lookup: ParentLookup,
    column: Column,
    conditions: Predicate,
}

impl Parent {
    pub fn bind(all: &BoundQuery, lookup: ParentLookup) -> Result<Self> {
        user_code::call("the query", || {
            Ok::<_, bonsaidb_core::Error>(Self {
                column: all.evaluator.column(&lookup.path)?,
                conditions: all
                    .evaluator
                    .predicate(&Scopes::any(lookup.branches.clone()).filter())?,
                lookup,
            })
        })
    }

    /// Whether its parent makes a document of `all` visible.
    pub fn admits(
        &self,
        joins: &Joins,
        all: &BoundQuery,
        id: &[u8],
        contents: &[u8],
    ) -> Result<bool> {
        let (mut evaluator, mut key) = (all.evaluator.clone(), Vec::new());
        let key = user_code::call("the parent of a document", || {
            let decoded = evaluator
                .row(id, Contents::Plain(contents))
                .key(&self.column, &mut key);
            Ok::<_, bonsaidb_core::Error>(decoded.map_or_else(
                |_| evaluator.salvage_key(&self.column, contents),
                |()| Some(key),
            ))
        })?;
        match key.zip(is_in_scope(&mut evaluator, &self.conditions, id, contents)) {
            Some((key, true)) => self
                .column
                .bare_key(&key)
                .map_or(Ok(false), |parent| self.is_visible(joins, parent)),
            Some(_) => Ok(false),
            None => Err(unknown_scope(&all.query.collection)),
        }
    }

    /// Replaces the lookups of a query by the children of one parent, if that is visible.
    pub fn narrow(&self, joins: &Joins, query: &mut Query, parent: &[u8]) -> Result<()> {
        if let Some(scopes) = &mut query.scopes
            && scopes.parent.take().is_some()
            && self.is_visible(joins, parent)?
        {
            let test = [FieldKeys::new(
                self.column.path(),
                vec![self.column.key_of_id(parent)],
            )];
            scopes.branches.extend(
                self.lookup
                    .branches
                    .iter()
                    .map(|conditions| [&test, &conditions[..]].concat()),
            );
        }
        Ok(())
    }

    /// No rule has checked the writes of a closure yet, so they can only hide a parent.
    fn is_visible(&self, joins: &Joins, id: &[u8]) -> Result<bool> {
        let context = joins
            .context
            .upgrade()
            .ok_or(Error::InternalCommunication)?;
        let collection = context.collection(&self.lookup.collection)?;
        let find = |writes| joins.is_visible(collection, id, writes);
        Ok(find(Writes::Checked)? && (joins.deltas.is_none() || find(Writes::All)?))
    }
}
