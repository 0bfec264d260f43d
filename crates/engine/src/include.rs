//! The execution of `include` (eager loading): a query's rows, and then the documents that they refer to, from one snapshot.

use bonsaidb_core::document::OwnedDocument;
use bonsaidb_core::find::{BoundIncludes, Include, Included, Projection, Query};

use crate::cursor::documents;
use crate::database::Engine;
use crate::find::Overlay;
use crate::limits::Budget;
use crate::views::Expired;
use crate::{Result, user_code};

/// Reads rows and targets, which share `budget`.
pub fn read(
    engine: &Engine,
    query: Query,
    includes: Vec<Include>,
    mut budget: Budget,
) -> Result<Included> {
    let bound = user_code::call("the query", || {
        BoundIncludes::new(&engine.schematic, &query, includes)
    })?;
    let mut prepared = engine.prepare(query, None)?;
    let page = prepared.rows(engine, &Projection::Documents, &Overlay::new(), budget)?;
    budget.spend(bytes(&page.documents))?;
    let mut result = user_code::call("the query", || bound.collect_ids(page))?;
    for field in &mut result.fields {
        let targets = documents(engine, prepared.snapshot(), &field.target)?;
        let ids = Expired::remove_from(field.distinct_ids(), targets.collection, targets.reader)?;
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
