//! [`Visibility`]: the effect of access rules on the reads of a closure transaction.

#![cfg_attr(
    not(feature = "access"),
    allow(unused, clippy::pedantic, clippy::nursery)
)] // everything is visible

use bonsaidb_core::document::DocumentId;
use bonsaidb_core::internal::request::query::Query;
use bonsaidb_store::Plan;

use super::Writer;
use crate::Result;
use crate::documents::Collection;
#[cfg(feature = "access")]
use crate::rules::{Actor, Rights};

/// The documents that a closure may read.
#[derive(Clone, Copy)]
pub(super) struct Visibility<'a> {
    writer: &'a Writer,
    #[cfg(feature = "access")]
    actor: Option<&'a Actor>,
}

impl<'a> Visibility<'a> {
    pub const fn all(writer: &'a Writer) -> Self {
        Self {
            writer,
            #[cfg(feature = "access")]
            actor: None,
        }
    }

    #[cfg(feature = "access")]
    pub fn of(writer: &'a Writer, actor: Option<&'a Actor>) -> Self {
        Self {
            writer,
            actor: actor.filter(|actor| !actor.is_operator),
        }
    }

    /// Whether rules apply. The reader must then not learn the version of the database, which counts the writes of all scopes.
    pub const fn is_restricted(self) -> bool {
        #[cfg(feature = "access")]
        if self.actor.is_some() {
            return true;
        }
        false
    }

    pub fn is_hidden(
        self,
        plan: &Plan<'_>,
        collection: &Collection,
        id: &DocumentId,
    ) -> Result<bool> {
        #[cfg(feature = "access")]
        if let Some(rights) = self.rights() {
            return rights.is_hidden(plan, &collection.name, id);
        }
        Ok(false)
    }

    /// Fails with a conflict if the scopes of the user have changed since the query was confined to them.
    pub fn check_scopes(
        self,
        plan: &Plan<'_>,
        collection: &Collection,
        query: &Query,
    ) -> Result<()> {
        #[cfg(feature = "access")]
        if let Some(rights) = self.rights()
            && rights.scopes(plan, &collection.name)? != query.scopes
        {
            return Err(super::head_query::conflict(
                &self.writer.context,
                collection,
            ));
        }
        Ok(())
    }

    #[cfg(feature = "access")]
    fn rights(self) -> Option<Rights<'a>> {
        Some(Rights::new(
            &self.writer.context,
            &self.writer.memberships,
            self.actor?,
        ))
    }
}
