//! The parameter `include`: the documents that the reference fields of a page refer to, read in the same request.

use bonsaidb_core::Error;
use bonsaidb_core::connection::{AsyncLowLevelConnection, HasSchema};
use bonsaidb_core::document::DocumentId;
use bonsaidb_core::internal::request;
use bonsaidb_core::internal::request::page::Page;
use bonsaidb_core::internal::request::query::include::{Include, Included, IncludedField};

use super::CollectionQuery;
use super::field::{Field, write_object};
use crate::handlers::{Problem, Query, Result};
use crate::lookup::Collection;

/// The size limit of the targets of one field of one document. A list may name a large target many times.
const TARGETS_BYTES_MAX: usize = 32 << 20;

/// The included fields of a request, each with the collection that it refers to.
pub struct Includes {
    fields: Vec<(Field, Collection)>,
    /// Their targets, once they are read.
    targets: Vec<IncludedField>,
}

impl Includes {
    pub fn take(source: &CollectionQuery, parameters: &mut Query) -> Result<Self> {
        let schematic = source.database.schematic();
        let resolve = |field: Field| {
            let mut keys = schematic.foreign_keys().iter();
            let key = keys.find(|key| {
                key.index.collection == source.collection.name
                    && field.column.rust_names() == Some(vec![key.field])
            });
            let Some(key) = key else {
                let detail = format!(
                    "`{}` is not known as a foreign key: it needs `#[references]` without \
                     `unchecked`",
                    field.name
                );
                return Err(Problem::of_parameter("include", Problem::invalid(detail)));
            };
            Ok((field, Collection::of(schematic, &key.target)))
        };
        let fields = source
            .take_fields(parameters, "include")?
            .into_iter()
            .map(resolve)
            .collect::<Result<_>>()?;
        Ok(Self {
            fields,
            targets: Vec::new(),
        })
    }

    pub const fn is_empty(&self) -> bool {
        self.fields.is_empty()
    }

    /// Runs the query. Returns all its documents, and keeps their targets.
    pub async fn read(&mut self, source: &CollectionQuery) -> Result<Page, Error> {
        let includes = self.fields.iter().map(|(field, target)| Include {
            path: field.path.clone(),
            target: target.name.clone(),
        });
        let request = request::Request::Include(Box::new(source.query.clone()), includes.collect());
        let result: Box<Included> = source.database.execute_request(request).await?.try_into()?;
        self.targets = result.fields;
        Ok(result.page)
    }

    /// Adds `included` to the item of a row.
    pub fn extend(&self, row: usize, item: &mut Vec<u8>) -> Result<(), Error> {
        if self.is_empty() {
            return Ok(());
        }
        item.pop();
        item.extend_from_slice(br#","included":"#);
        let fields = self
            .fields
            .iter()
            .zip(&self.targets)
            .map(|((field, collection), targets)| {
                let json = items(
                    targets.ids.get(row).map_or(&[], Vec::as_slice),
                    targets,
                    collection,
                )
                .map(|items| match field.column.is_key() {
                    true if items.is_empty() => b"null".to_vec(),
                    true => items,
                    false => [b"[", &*items, b"]"].concat(),
                });
                (&field.name, json)
            });
        write_object(fields, item)?;
        item.push(b'}');
        Ok(())
    }
}

/// Returns the items of those `ids` that exist, between commas.
fn items(
    ids: &[DocumentId],
    targets: &IncludedField,
    collection: &Collection,
) -> Result<Vec<u8>, Error> {
    let mut json = Vec::new();
    for id in ids {
        let Ok(position) = targets
            .documents
            .binary_search_by(|target| target.header.id.cmp(id))
        else {
            continue;
        };
        let (target, start) = (&targets.documents[position], json.len());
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
