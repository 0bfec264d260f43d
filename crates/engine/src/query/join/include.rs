//! The execution of `include` (eager loading): the related documents of each row of a page.

use std::collections::BTreeMap;
use std::ops::Range;

use bonsaidb_collections::IteratorExt;
use bonsaidb_core::document::{DocumentId, OwnedDocument};
use bonsaidb_core::internal::expr::evaluate::Column;
use bonsaidb_core::internal::request::query::Projection;
use bonsaidb_core::internal::request::query::include::{Include, Included};

use crate::documents::packed;
use crate::limits::Budget;
use crate::query::Scanner;
use crate::query::prepared::Execution;
use crate::query::rows::{Counters, Stored};
use crate::{Result, user_code};

/// The includes of a query, each with the column of its ids.
pub(in crate::query) struct Includes {
    all: Vec<Include>,
    columns: Vec<Column>,
}

/// The related documents of one page.
pub(in crate::query) struct IncludedPage<'a> {
    includes: &'a Includes,
    /// For each include, also the positions of the documents of each id so far.
    parts: Vec<(Included, BTreeMap<DocumentId, Range<usize>>)>,
    bytes: usize,
}

impl Includes {
    pub fn bind(execution: &Execution<'_>, all: &[Include]) -> Result<Box<Self>> {
        let bind = || {
            Include::bind(
                all,
                &execution.context.schematic,
                &execution.bound.evaluator,
            )
        };
        Ok(Box::new(Self {
            columns: user_code::call("the query", bind)?,
            all: all.to_vec(),
        }))
    }

    /// Returns the columns whose keys it needs of each row.
    pub fn columns(&self) -> &[Column] {
        &self.columns
    }

    pub fn begin_page(&self) -> IncludedPage<'_> {
        IncludedPage {
            includes: self,
            parts: vec![Default::default(); self.all.len()],
            bytes: 0,
        }
    }
}

impl IncludedPage<'_> {
    /// Adds the documents of the next row, and returns the size of those that are new.
    pub fn push(&mut self, execution: &Execution<'_>, keys: &[Vec<u8>]) -> Result<usize> {
        let (before, Includes { all, columns }) = (self.bytes, self.includes);
        for (number, (included, known)) in self.parts.iter_mut().enumerate() {
            let mut row = Vec::new();
            for id in Include::ids(&columns[number], &keys[number]) {
                if let Some(positions) = known.get(&id) {
                    let steps = positions.len() as u64;
                    execution.joins()?.spend(&Counters {
                        steps,
                        ..Counters::default()
                    })?;
                    row.extend(positions.clone());
                    continue;
                }
                let first = included.documents.len();
                read(execution, &all[number], &id, &mut |document| {
                    self.bytes += size_of_val(&document) + document.contents.len();
                    included.documents.push(document);
                    Budget::of_query(&execution.bound.query).spend(self.bytes)
                })?;
                row.extend(first..included.documents.len());
                known.insert(id, first..included.documents.len());
            }
            self.bytes += size_of_val(&row[..]);
            included.rows.push(row);
        }
        Ok(self.bytes - before)
    }

    /// Returns the documents of the first `rows` rows. A query may have paused within the next.
    pub fn finish(self, rows: usize) -> Box<[Included]> {
        self.parts
            .into_iter()
            .map(|(mut included, known)| {
                included.looked_up = Some(known.into_keys().collect_vec());
                included.rows.truncate(rows);
                included
            })
            .collect()
    }
}

/// Passes the target with this id to `add`, or each of its referrers.
fn read(
    execution: &Execution<'_>,
    include: &Include,
    id: &DocumentId,
    add: &mut dyn FnMut(OwnedDocument) -> Result<()>,
) -> Result<()> {
    let joins = execution.joins()?;
    match include {
        Include::Targets(_, name) => {
            joins.visit_target(execution.context, name, id, &mut |collection, stored| {
                add(match stored {
                    Stored::Row(row) => packed::document(
                        &joins.pinned.documents,
                        &collection.packing,
                        row,
                        id.clone(),
                    )?,
                    Stored::Overlay(document) => document.clone(),
                })
            })
        }
        Include::Referrers(_, referrers) => {
            joins.with_referrers(referrers, None, id, &mut |execution| {
                Scanner::run(execution, &Projection::Documents, &mut |page| {
                    page.documents.into_iter().try_for_each(&mut *add)
                })
            })
        }
    }
}
