//! The parameter `include`: the documents that the rows of a query refer to, or that refer to them, read in the same request.

use std::collections::BTreeSet;

use bonsaidb_core::Error;
use bonsaidb_core::connection::HasSchema;
use bonsaidb_core::document::DocumentId;
use bonsaidb_core::internal::expr::syntax::{Filter, Joined, Literal, Segment, Test};
use bonsaidb_core::internal::request::page::Page;
use bonsaidb_core::internal::request::query::include::{Include, Included};
use bonsaidb_core::schema::Schematic;

use super::CollectionQuery;
use super::field::write_object;
use crate::handlers::{Query, Result};
use crate::joins::{Named, includes};
use crate::live::Dependencies;
use crate::lookup::Collection;

/// The size limit of the targets of one field of one document. A list may name a large target many times.
const TARGETS_BYTES_MAX: usize = 32 << 20;

/// The includes of a request, each with the collection of its documents.
pub struct Includes(Vec<(Named, Collection)>);

/// The most ids that a live query subscribes to. Beyond that, it watches the whole collections.
const WATCHED_IDS_MAX: usize = 1_000;

/// The ids that each include has looked up.
pub type LookedUp = Vec<BTreeSet<DocumentId>>;

impl Includes {
    pub fn take(source: &CollectionQuery, parameters: &mut Query) -> Result<Self> {
        let all = parameters.take_with("include", |text| includes(&source.evaluator, text))?;
        let with_collection = |one: Named| {
            let collection = Collection::of(source.database.schematic(), one.include.collection());
            (one, collection)
        };
        Ok(Self(
            all.into_iter().flatten().map(with_collection).collect(),
        ))
    }

    pub fn untyped(&self) -> Vec<Include> {
        self.0.iter().map(|(one, _)| one.include.clone()).collect()
    }

    /// Adds the lookups of a page. Returns `None` if they are unknown or too many.
    pub fn record(&self, mut all: LookedUp, page: &Page) -> Option<LookedUp> {
        all.resize_with(self.0.len(), BTreeSet::new);
        for (ids, included) in all.iter_mut().zip(&page.included) {
            ids.extend(included.looked_up.clone()?);
        }
        all.iter()
            .all(|ids| ids.len() <= WATCHED_IDS_MAX)
            .then_some(all)
    }

    /// Returns a filter for the documents that each include depends on, unless one has further joins.
    pub fn dependencies(&self, schematic: &Schematic, all: &LookedUp) -> Option<Dependencies> {
        let of = |(index, (Named { include, .. }, _)): (usize, &(Named, _))| {
            let mut joins = 0;
            include.visit_joins(&mut |_| joins += 1);
            let path = match include {
                _ if joins > 1 => return None,
                Include::Targets(..) => vec![Segment::Id],
                Include::Referrers(_, referrers) => {
                    let column = schematic
                        .evaluator(&referrers.collection)
                        .ok()?
                        .column(&referrers.field)
                        .ok()?;
                    (column.is_key() && !column.is_optional()).then(|| referrers.field.clone())?
                }
            };
            let ids = all
                .get(index)
                .into_iter()
                .flatten()
                .map(|id| Literal::Key(id.to_vec().into()));
            Some((
                include.collection().clone(),
                Filter::Field(path, Test::In(ids.collect())),
            ))
        };
        self.0.iter().enumerate().map(of).collect()
    }

    /// Adds `included` to the item of a row.
    pub fn extend(&self, page: &Page, row: usize, item: &mut Vec<u8>) -> Result<(), Error> {
        if self.0.is_empty() {
            return Ok(());
        }
        item.pop();
        item.extend_from_slice(br#","included":"#);
        let fields = self
            .0
            .iter()
            .zip(&page.included)
            .map(|((one, collection), included)| {
                let json = items(included, row, collection).map(|items| match one.is_list {
                    true => [b"[", &*items, b"]"].concat(),
                    false if items.is_empty() => b"null".to_vec(),
                    false => items,
                });
                (&one.name, json)
            });
        write_object(fields, item)?;
        item.push(b'}');
        Ok(())
    }
}

/// Returns the items of one row's documents, between commas.
fn items(included: &Included, row: usize, collection: &Collection) -> Result<Vec<u8>, Error> {
    let mut json = Vec::new();
    let positions = included.rows.get(row).into_iter().flatten();
    for target in positions.filter_map(|position| included.documents.get(*position)) {
        let (id, start) = (&target.header.id, json.len());
        if start > TARGETS_BYTES_MAX {
            return Err(Error::limit_exceeded("one field includes more than 32 MiB"));
        }
        if let Err(error) =
            collection.write_item(id, target.header.revision, &target.contents, &mut json)
        {
            json.splice(start.., collection.error_item(id, &error));
        }
        json.push(b',');
    }
    json.pop();
    Ok(json)
}
