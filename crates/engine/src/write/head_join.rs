//! The selection of a deletion or an update that has joins. Like a [query without any](super::head_query), it reads a snapshot with
//! the changes up to the head on top, but those of all its collections.

use bonsaidb_collections::IteratorExt;
use bonsaidb_core::document::{DocumentId, OwnedDocument};
use bonsaidb_core::internal::request::query::{Projection, Query};
use bonsaidb_core::internal::request::write::Mutation;
use bonsaidb_core::internal::request::write::reads::{Output, ReadValue};
use bonsaidb_core::schema::CollectionName;
use bonsaidb_store::{ALL_KEYS, Plan, Snapshot};

use super::Writer;
use super::expiry_fence::fence_read;
use super::head_query::{changed_ids, conflict};
use super::modify::memory_bytes;
use super::transaction::TransactionPlanner;
use crate::limits::Budget;
use crate::query::{Delta, Deltas, Pinned, PinnedQuery};
use crate::sync::lock;
use crate::{Error, Result};

pub(super) struct HeadJoin {
    query: PinnedQuery,
    pinned: Pinned,
    /// The collections that the request names. Writes to the parents of access rules must not starve it.
    guarded: Vec<CollectionName>,
}

impl HeadJoin {
    /// Takes the snapshot. It may update an index, so it must not be called within a plan.
    pub fn new(writer: &Writer, query: Query, mutation: &Mutation) -> Result<Box<Self>> {
        let inputs = match mutation {
            Mutation::Update(update) => update.inputs().cloned().collect_vec(),
            Mutation::Delete => Vec::new(),
        };
        let query = PinnedQuery::new(query, Output::Rows(Projection::Fields(inputs)))?;
        Ok(Box::new(Self {
            pinned: query.pin(&writer.context, &writer.views)?,
            guarded: query.collections.iter().cloned().collect_vec(),
            query,
        }))
    }

    /// Returns the selected ids, and a row for each with the values that the update assigns.
    pub fn run(
        &mut self,
        planner: &mut TransactionPlanner<'_>,
        plan: &mut Plan<'_>,
    ) -> Result<(Vec<DocumentId>, Vec<OwnedDocument>)> {
        let (writer, deltas) = (planner.writer, Deltas::default());
        if let Some(hook) = &planner.hook {
            self.query.confine(&|reach| hook.scopes(plan, reach))?;
        }
        for name in &self.query.collections {
            if self.guarded.contains(name) {
                plan.guard_range(writer.context.collection(name)?.documents, ALL_KEYS);
            }
            let delta = changes_since(writer, name, &self.pinned.documents, plan)?;
            planner
                .work
                .spend_rows(&writer.context, delta.len() as u64)?;
            lock(&deltas).insert(name.clone(), delta);
        }
        let found = self.query.run(
            (&writer.context, &writer.views),
            &self.pinned,
            &deltas,
            Budget::RESPONSE,
        )?;
        for name in &self.guarded {
            fence_read(plan, writer.context.collection(name)?)?;
        }
        planner
            .work
            .spend_query(&writer.context, self.query.rows_read)?;
        let ReadValue::Page(page) = found else {
            return Err(Error::InternalCommunication);
        };
        Ok((
            page.documents
                .iter()
                .map(|row| row.header.id.clone())
                .collect_vec(),
            page.documents,
        ))
    }
}

/// Returns the changes of a collection from a snapshot to a plan.
pub(super) fn changes_since(
    writer: &Writer,
    name: &CollectionName,
    snapshot: &Snapshot,
    plan: &Plan<'_>,
) -> Result<Delta> {
    let (collection, mut delta) = (writer.context.collection(name)?, Delta::default());
    for id in changed_ids(&writer.context, collection, snapshot, plan)? {
        let document = collection.read_live(plan, &id)?;
        delta.push(id, document, true);
        if delta.bytes() > memory_bytes(writer) {
            return Err(conflict(&writer.context, collection));
        }
    }
    delta.mark_checked();
    Ok(delta)
}
