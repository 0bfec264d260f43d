//! The documents of a query, or chosen fields of them: as a page with its token, or as NDJSON from one snapshot.

use bonsaidb_core::Error;
use bonsaidb_core::connection::Sort;
use bonsaidb_core::document::OwnedDocument;
use bonsaidb_core::internal::expr::evaluate::Contents;
use bonsaidb_core::internal::request::page::Page;
use bonsaidb_core::internal::request::query;
use bonsaidb_core::internal::request::query::{IdRange, Projection};
use bonsaidb_core::internal::value::json::Json;
use bonsaidb_local::AsyncDatabase;

use super::field::{Field, write_object};
use super::include::{Includes, LookedUp};
use super::{CollectionQuery, search};
use crate::block_in_place::run_cpu_bound;
use crate::handlers::lists::{self, Items, Limit, Pages, Rows};
use crate::handlers::{Problem, Query, Request, Response, Result};
use crate::live::Dependencies;
use crate::message::LIVE;

pub async fn respond(
    request: &Request,
    mut source: CollectionQuery,
    parameters: &mut Query,
    is_explained: bool,
) -> Result<Response> {
    let fields = source.take_fields(parameters, "fields")?;
    let includes = Includes::take(&source, parameters)?;
    let (limit, query) = (Limit::take(request, parameters)?, &mut source.query);
    query.limit = limit.items().map(u64::from);
    query.skip = parameters.take_number("skip")?.unwrap_or_default();
    query.after = parameters.take("after").unwrap_or_default();
    if query.skip > 0 && !query.after.is_empty() {
        return Err(Problem::invalid(
            "`skip` is for the first page: `after` already points past those documents",
        ));
    }
    let is_page = matches!(limit, Limit::Page(_));
    match &mut query.search {
        Some(search) => {
            search.snippet_words = parameters.take_number("snippets")?.unwrap_or_default();
            // A live result is always current, and the random id of a pinned snapshot would make each one differ.
            search.is_paged = is_page && request.header(LIVE).is_none();
        }
        None => query.pauses_at_budget = is_page,
    }
    parameters.finish()?;
    let paths = fields.iter().map(|field| &field.path).collect::<Vec<_>>();
    let mut warnings = source.check_untyped(&paths, &[]).await?;
    if is_explained {
        return source.explain(None).await;
    }
    source.query.limit = limit.rows().map(u64::from);
    let is_projected = fields.iter().any(|field| field.column.is_derived());
    let projection = match (is_projected, includes.untyped()) {
        (false, none) if none.is_empty() => Projection::Documents,
        (false, all) => Projection::Including(Vec::new(), all),
        (true, all) => Projection::Including(paths.into_iter().cloned().collect(), all),
    };
    let pages = Pages::start(&source.database, source.query.clone().select(projection)).await?;
    warnings.extend(pages.peek().and_then(search::warning));
    let flags: Vec<_> = pages.peek().into_iter().flat_map(search::flags).collect();
    let documents = Documents {
        looked_up: request.header(LIVE).map(|_| Vec::new()),
        source,
        fields,
        is_projected,
        includes,
    };
    let response = lists::respond(request, limit, pages, documents, &flags).await?;
    Ok(response.with_warnings(&warnings))
}

/// Returns the first document of a query.
pub async fn first(
    database: &AsyncDatabase,
    mut query: query::Query,
) -> Result<Option<OwnedDocument>, Error> {
    query.limit = Some(query.limit.map_or(1, |limit| limit.min(1)));
    let mut pages = Pages::start(database, query.select(Projection::Documents)).await?;
    while let Some(mut page) = pages.next_page().await? {
        if let Some(document) = page.documents.pop() {
            return Ok(Some(document));
        }
    }
    Ok(None)
}

/// The conversion of the rows of a query.
struct Documents {
    source: CollectionQuery,
    /// Empty for whole documents.
    fields: Vec<Field>,
    /// Whether the rows have the values of these, and no revisions. Only the database can compute some values.
    is_projected: bool,
    includes: Includes,
    /// Set for a live query, as long as they are known.
    looked_up: Option<LookedUp>,
}

impl Rows for Documents {
    fn dependencies(&self) -> Option<Dependencies> {
        self.includes.dependencies(
            self.source.database.as_blocking().schematic(),
            self.looked_up.as_ref()?,
        )
    }

    fn write(&mut self, page: &Page, items: &mut Items) -> Result<(), Error> {
        self.looked_up = self
            .looked_up
            .take()
            .and_then(|all| self.includes.record(all, page));
        if let Some(ids) = self.source.query.as_list() {
            return self.write_list(page, ids.order, items);
        }
        for (row, key) in (0..page.documents.len()).zip(page.sort_keys.iter()) {
            items.add(key, || {
                let mut item = self.item(page, row)?;
                self.includes.extend(page, row, &mut item)?;
                Ok(item)
            })?;
        }
        let (collection, damaged) = (&self.source.collection, page.damaged.iter());
        let skipped = damaged.map(|one| collection.error_item(&one.id, &one.error));
        items.skipped.extend(skipped);
        Ok(())
    }
}

impl Documents {
    /// Adds a page of a list. An unreadable document appears in its position, with its error.
    fn write_list(&mut self, page: &Page, order: Sort, items: &mut Items) -> Result<(), Error> {
        let mut damaged = page.damaged.iter().peekable();
        for row in 0..=page.documents.len() {
            while let Some(one) = damaged.next_if(|damaged| damaged.after <= row) {
                let item = || Ok(self.source.collection.error_item(&one.id, &one.error));
                items.add(&IdRange::position(&one.id, order), item)?;
            }
            if let Some(document) = page.documents.get(row) {
                let id = &document.header.id;
                items.add(&IdRange::position(id, order), || {
                    let item = self.readable_item(document);
                    Ok(item.unwrap_or_else(|error| self.source.collection.error_item(id, &error)))
                })?;
            }
        }
        Ok(())
    }

    fn item(&mut self, page: &Page, row: usize) -> Result<Vec<u8>, Error> {
        let document = &page.documents[row];
        let item = run_cpu_bound(document.contents.len() * self.fields.len(), || {
            let mut item = self.readable_item(document)?;
            search::extend(page, row, &mut item)?;
            Ok(item)
        });
        let (
            CollectionQuery {
                collection, query, ..
            },
            id,
        ) = (&self.source, &document.header.id);
        match item {
            Err(error @ Error::LimitExceeded(_)) => Err(error),
            Err(error) if query.skip_unreadable => Ok(collection.error_item(id, &error)),
            item => item.map_err(|error| {
                error.context(|| {
                    format!(
                        "document {} is unreadable (`skip_unreadable` leaves it out)",
                        collection.id_json(id)
                    )
                })
            }),
        }
    }

    fn readable_item(
        &mut self,
        OwnedDocument { header, contents }: &OwnedDocument,
    ) -> Result<Vec<u8>, Error> {
        let (
            CollectionQuery {
                collection,
                evaluator,
                ..
            },
            mut whole,
        ) = (&mut self.source, Vec::new());
        if self.fields.is_empty() {
            collection.write_item(&header.id, header.revision, contents, &mut whole)?;
            return Ok(whole);
        }
        if self.is_projected {
            let mut item =
                format!(r#"{{"id":{},"fields":"#, collection.id_json(&header.id)).into_bytes();
            let values = self.fields.iter().zip(query::values(contents)?);
            write_object(
                values.map(|(field, value)| (&field.name, field.json(&value))),
                &mut item,
            )?;
            item.push(b'}');
            return Ok(item);
        }
        // The planner's projection would lack the effect of `#[serde(with = ..)]`.
        collection.write(contents, &mut whole)?;
        let (whole, mut row) = (
            Json::parse(&whole)?,
            evaluator.row(&header.id, Contents::Plain(contents)),
        );
        let mut spare = 2 * whole.as_str().len() + (64 << 10);
        let mut value = |field: &Field| {
            let json = match field.within(whole) {
                Some(json) => json.as_str().into(),
                None => field.json(&row.value(&field.column)?)?,
            };
            spare = spare.checked_sub(json.len()).ok_or_else(|| {
                Error::limit_exceeded("the fields repeat too much of the document")
            })?;
            Ok(json)
        };
        let (id, revision) = (collection.id_json(&header.id), header.revision);
        let mut item = format!(r#"{{"id":{id},"rev":"{revision}","fields":"#).into_bytes();
        write_object(
            self.fields.iter().map(|field| (&field.name, value(field))),
            &mut item,
        )?;
        item.push(b'}');
        Ok(item)
    }
}
