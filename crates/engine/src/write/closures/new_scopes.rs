//! [`NewScopes`]: the own writes of an attempt that reach beyond the scopes of its snapshot.
//!
//! Only the commit decides whether the user may join a scope, so no query may read it before. It is refused, and does not omit it.

use std::collections::BTreeSet;

use bonsaidb_collections::LiteMap;
use bonsaidb_core as core;
use bonsaidb_core::document::{DocumentId, OwnedDocument};
use bonsaidb_core::internal::request::query::Query;
use bonsaidb_core::schema::CollectionName;
use bonsaidb_store::Snapshot;

use super::ReadRules;
use crate::Result;

/// For each collection, the own writes because of which its queries would be incomplete.
#[derive(Default)]
pub(super) struct NewScopes(LiteMap<CollectionName, BTreeSet<(CollectionName, DocumentId)>>);

impl NewScopes {
    /// Records the newest state of an own write, and returns about the memory that this takes.
    pub fn record(
        &mut self,
        (rules, snapshot): (&dyn ReadRules, &Snapshot),
        key: &(CollectionName, DocumentId),
        document: Option<&OwnedDocument>,
    ) -> Result<usize> {
        for (_, writes) in &mut self.0 {
            writes.remove(key);
        }
        let Some(document) = document else {
            return Ok(0);
        };
        let widened = rules.widened_by(snapshot, &key.0, document)?;
        let bytes = widened.len() * (2 * size_of_val(key) + key.1.len());
        for name in widened {
            self.0.entry(name).or_default().insert(key.clone());
        }
        Ok(bytes)
    }

    /// Fails if the result of a query could be incomplete, because it reads this collection.
    pub fn check(&self, query: &Query, name: &CollectionName) -> Result<()> {
        match self.0.get(name).and_then(BTreeSet::first) {
            Some((written, _)) if query.limit != Some(0) => Err(core::Error::unsupported(format!(
                "the closure has written to `{written}` in a scope that the user cannot read \
                 until the commit, so a query of `{name}` would omit it: query before that \
                 write, or in a second transaction"
            ))
            .into()),
            _ => Ok(()),
        }
    }
}
