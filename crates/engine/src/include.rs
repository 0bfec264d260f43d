//! The execution of `include` (eager loading): a query's rows, and then the documents that they refer to, from one snapshot.

use bonsaidb_core::document::{DocumentId, OwnedDocument};
use bonsaidb_core::internal::request::query::HitDetails;
use bonsaidb_core::internal::request::query::include::{BoundIncludes, Include, Included};
use bonsaidb_core::internal::request::query::{Projection, Query};
use bonsaidb_core::schema::CollectionName;
use bonsaidb_store::Snapshot;

use crate::cursor::documents;
use crate::database::Engine;
use crate::limits::Budget;
use crate::query::Overlay;
use crate::views::Expired;
use crate::{Result, user_code};

/// Removes the ids of hidden targets.
type RetainVisible<'a> =
    dyn Fn(&Snapshot, &CollectionName, &mut Vec<DocumentId>) -> Result<()> + 'a;

/// Reads rows and targets, which share `budget`.
pub fn read(
    engine: &Engine,
    query: Query,
    includes: Vec<Include>,
    mut budget: Budget,
    retain_visible: &RetainVisible<'_>,
) -> Result<Included> {
    let bound = user_code::call("the query", || {
        BoundIncludes::new(&engine.schematic, &query, includes)
    })?;
    let mut prepared = engine.prepare(query, None)?;
    let page = prepared.rows(engine, &Projection::Documents, &Overlay::new(), budget)?;
    budget.spend(bytes(&page.documents))?;
    budget.spend(page.hits().iter().map(HitDetails::bytes).sum())?;
    let mut result = user_code::call("the query", || bound.collect_ids(page))?;
    for field in &mut result.fields {
        let targets = documents(engine, prepared.snapshot(), &field.target)?;
        let mut ids =
            Expired::remove_from(field.distinct_ids(), targets.collection, targets.reader)?;
        retain_visible(targets.reader, &field.target, &mut ids)?;
        field.documents = targets.get_multiple(&ids, budget)?;
        budget.spend(bytes(&field.documents))?;
    }
    Ok(result)
}

fn bytes(documents: &[OwnedDocument]) -> usize {
    documents
        .iter()
        .map(|document| document.contents.len())
        .sum()
}
