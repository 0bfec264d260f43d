//! The documents of a query, or chosen fields of them: as a page with its token, or as NDJSON from one snapshot.

use async_trait::async_trait;
use bonsaidb_core::Error;
use bonsaidb_core::document::OwnedDocument;
use bonsaidb_core::internal::expr::evaluate::Contents;
use bonsaidb_core::internal::request::page::Page;
use bonsaidb_core::internal::request::query;
use bonsaidb_core::internal::request::query::Projection;
use bonsaidb_core::internal::value::json::Json;
use bonsaidb_local::AsyncDatabase;

use super::field::{Field, write_object};
use super::include::Includes;
use super::{CollectionQuery, search};
use crate::block_in_place::run_cpu_bound;
use crate::handlers::lists::{PAGE_BYTES, Pages, page_response, take_limit};
use crate::handlers::{BodyStream, Problem, Query, Request, Response, Result};
use crate::message::LIVE;

pub async fn respond(
    request: &Request,
    mut source: CollectionQuery,
    parameters: &mut Query,
    is_explained: bool,
) -> Result<Response> {
    let fields = source.take_fields(parameters, "fields")?;
    let mut includes = Includes::take(&source, parameters)?;
    let (limit, query) = (take_limit(request, parameters)?, &mut source.query);
    query.limit = limit.map(u64::from);
    query.skip = parameters.take_number("skip")?.unwrap_or_default();
    query.after = parameters.take("after").unwrap_or_default();
    if query.skip > 0 && !query.after.is_empty() {
        return Err(Problem::invalid(
            "`skip` is for the first page: `after` already points past those documents",
        ));
    }
    let page_limit = limit.filter(|_| !request.accepts_ndjson());
    match &mut query.search {
        Some(search) => {
            search.snippet_words = parameters.take_number("snippets")?.unwrap_or_default();
            // A live result is always current, and the random id of a pinned snapshot would make each one differ.
            search.is_paged = page_limit.is_some() && request.header(LIVE).is_none();
        }
        None => query.pauses_at_budget = page_limit.is_some(),
    }
    if page_limit.is_none() && !includes.is_empty() {
        return Err(Problem::invalid("`include` is for pages, not for NDJSON"));
    }
    parameters.finish()?;
    let mut warnings = source.check_untyped(&Vec::from_iter(&fields), &[]).await?;
    if is_explained {
        return source.explain(None).await;
    }
    if let Some(limit @ 1..) = page_limit {
        // One more document shows that there is a next page.
        source.query.limit = Some(u64::from(limit) + 1);
    }
    let pages = if includes.is_empty() {
        Pages::start(
            &source.database,
            source.query.clone().select(Projection::Documents),
        )
        .await?
    } else {
        includes.read(&source).await?.into()
    };
    warnings.extend(pages.peek().and_then(search::warning));
    let documents = Documents {
        source,
        fields,
        includes,
        pages,
    };
    let response = match page_limit {
        Some(limit) => documents.page(request, limit as usize).await?,
        None => Response::ndjson(documents),
    };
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

/// The unsent result of a query.
struct Documents {
    source: CollectionQuery,
    /// Empty for whole documents.
    fields: Vec<Field>,
    includes: Includes,
    pages: Pages,
}

impl Documents {
    /// Reads up to the limit, the size of a page, or the scan budget.
    async fn page(mut self, request: &Request, limit: usize) -> Result<Response, Error> {
        let (mut items, mut skipped, mut bytes) = (Vec::new(), Vec::new(), 0);
        let (mut last_key, mut after) = (Vec::new(), None);
        let flags: Vec<_> = self
            .pages
            .peek()
            .into_iter()
            .flat_map(search::flags)
            .collect();
        while after.is_none()
            && let Some(page) = self.pages.next_page().await?
        {
            skipped.extend(self.skipped(&page));
            let mut end = page.paused_at.as_ref().map(|key| key.to_vec());
            for (row, key) in (0..page.documents.len()).zip(page.sort_keys.iter()) {
                if items.len() == limit || bytes >= PAGE_BYTES {
                    end = Some(last_key.clone());
                    break;
                }
                let mut item = self.item(&page, row)?;
                self.includes.extend(items.len(), &mut item)?;
                bytes += item.len();
                items.push(item);
                key.clone_into(&mut last_key);
            }
            after = end.map(|key| self.source.query.token(&key, &page));
        }
        Ok(page_response(
            request,
            items.iter().chain(&skipped).map(Vec::as_slice),
            after.as_deref(),
            flags,
        ))
    }

    fn skipped(&self, page: &Page) -> impl Iterator<Item = Vec<u8>> {
        page.damaged.iter().map(|damaged| {
            self.source
                .collection
                .error_item(&damaged.id, &damaged.error)
        })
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

#[async_trait]
impl BodyStream for Documents {
    async fn next(&mut self) -> Result<Option<Vec<u8>>, Error> {
        let Some(page) = self.pages.next_page().await? else {
            return Ok(None);
        };
        let mut items = (0..page.documents.len())
            .map(|row| self.item(&page, row))
            .collect::<Result<Vec<_>, _>>()?;
        items.extend(self.skipped(&page));
        items.push(Vec::new());
        Ok(Some(items.join(&b'\n')))
    }
}
