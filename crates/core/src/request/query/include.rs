//! The untyped form of `include` (eager loading): the ids in the reference fields of a query's rows, and their documents.

use std::collections::BTreeSet;

use serde::{Deserialize, Serialize};

use crate::catalog::Schematic;
use crate::error::display;
use crate::expr::evaluate::{Column, Contents, Evaluator};
use crate::expr::syntax::{DisplayPath, Path};
use crate::request::page::Page;
use crate::request::query::Query;
use crate::value::document::{DocumentId, OwnedDocument};
use crate::value::names::CollectionName;
use crate::{Error, Result};

/// The most fields that one query includes.
const INCLUDES_MAX: usize = 8;

/// A field whose targets a query reads with its rows.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Include {
    /// The field: an id, an option of one, or a list of them.
    pub path: Path,
    /// The collection that it refers to.
    pub target: CollectionName,
}

/// The rows of a query, and the targets of their references.
#[derive(Debug, Serialize, Deserialize)]
pub struct Included {
    /// The rows.
    pub page: Page,
    /// One item for each [`Include`].
    pub fields: Vec<IncludedField>,
}

/// The targets of one field.
#[derive(Debug, Serialize, Deserialize)]
pub struct IncludedField {
    /// The collection of the targets.
    pub target: CollectionName,
    /// The ids in each row.
    pub ids: Vec<Vec<DocumentId>>,
    /// The targets that exist, by ascending id.
    pub documents: Vec<OwnedDocument>,
}

impl IncludedField {
    /// Returns the ids of all rows, each once, ascending.
    pub fn distinct_ids(&self) -> Vec<DocumentId> {
        self.ids
            .iter()
            .flatten()
            .collect::<BTreeSet<_>>()
            .into_iter()
            .cloned()
            .collect()
    }
}

/// The includes of a query, bound to its collection. Its functions run user code.
#[doc(hidden)]
#[derive(Debug)]
pub struct BoundIncludes {
    collection: CollectionName,
    evaluator: Evaluator,
    columns: Vec<(Column, CollectionName)>,
    skips_unreadable: bool,
    /// The most references in all rows.
    budget: u64,
}

#[doc(hidden)]
impl BoundIncludes {
    /// Fails unless each field holds ids of its target.
    pub fn new(schematic: &Schematic, query: &Query, includes: Vec<Include>) -> Result<Self> {
        if includes.len() > INCLUDES_MAX {
            return Err(Error::limit_exceeded(format!(
                "a query can include at most {INCLUDES_MAX} fields"
            )));
        }
        let (evaluator, mut columns) = (schematic.evaluator(&query.collection)?, Vec::new());
        for Include { path, target } in includes {
            let column = evaluator.column(&path)?;
            let layout = &schematic.collection(&target)?.layout;
            if column
                .element_key()
                .is_none_or(|key| (key.layout)() != *layout)
            {
                let path = DisplayPath(&path);
                return Err(Error::invalid_request(format!(
                    "`{path}` cannot be included: it is not known to hold ids of `{target}`"
                )));
            }
            columns.push((column, target));
        }
        Ok(Self {
            collection: query.collection.clone(),
            evaluator,
            columns,
            skips_unreadable: query.skip_unreadable,
            budget: query.scan_budget.unwrap_or(u64::MAX),
        })
    }

    /// Finds the ids in the rows. The caller then reads their documents.
    pub fn collect_ids(mut self, page: Page) -> Result<Included> {
        let fields = self.columns.iter().map(|(_, target)| IncludedField {
            target: target.clone(),
            ids: Vec::new(),
            documents: Vec::new(),
        });
        let (mut fields, mut count) = (fields.collect::<Vec<_>>(), 0);
        for OwnedDocument { header, contents } in &page.documents {
            let mut row = self.evaluator.row(&header.id, Contents::Plain(contents));
            for ((column, _), field) in self.columns.iter().zip(&mut fields) {
                let mut ids = Vec::new();
                let read = row.element_keys(column, &mut |id| {
                    count += 1;
                    if count > self.budget {
                        return Err(Error::limit_exceeded(format!(
                            "the query includes more references than its scan budget of {}: set a \
                             limit",
                            self.budget
                        )));
                    }
                    ids.extend(DocumentId::try_from(id)); // No document has a longer id.
                    Ok(())
                });
                match read {
                    Err(Error::Other { .. }) if self.skips_unreadable => {}
                    read => read.map_err(|error| {
                        error.context(|| display::unreadable(&self.collection, &header.id))
                    })?,
                }
                field.ids.push(ids);
            }
        }
        Ok(Included { page, fields })
    }
}
