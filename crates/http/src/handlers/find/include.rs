//! The parameter `include`: the documents that the rows of a query refer to, or that refer to them, read in the same request.

use bonsaidb_core::Error;
use bonsaidb_core::connection::HasSchema;
use bonsaidb_core::internal::request::page::Page;
use bonsaidb_core::internal::request::query::include::{Include, Included};

use super::CollectionQuery;
use super::field::write_object;
use crate::handlers::{Query, Result};
use crate::joins::{Named, includes};
use crate::lookup::Collection;

/// The size limit of the targets of one field of one document. A list may name a large target many times.
const TARGETS_BYTES_MAX: usize = 32 << 20;

/// The includes of a request, each with the collection of its documents.
pub struct Includes(Vec<(Named, Collection)>);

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
