//! The HTTP route that queries a view (a map/reduce index) for its entries, their aggregate, or one aggregate per key.

use bonsaidb_core::Error;
use bonsaidb_core::arc_bytes::serde::Bytes;
use bonsaidb_core::connection::{AccessPolicy, AsyncLowLevelConnection, SerializedQueryKey};
use bonsaidb_core::internal::request::page::{Page, Position};
use bonsaidb_core::internal::request::query::{GroupLevel, ViewQuery};
use bonsaidb_core::schema::view::map::{MappedSerializedValue, Serialized};
use bonsaidb_maintenance::inspect::{Contents, key_json};
use serde_json::{Value, json};

use super::lists::{self, Items, KeyRange, Limit, Pages, Rows, take_order, take_range};
use super::{Problem, Query, RequestContext, Response, Result};
use crate::lookup::{Collection, View};

/// The number of groups that are written between yields, and the size limit of the response.
const GROUPS_PER_YIELD: usize = 1_000;
pub(super) const GROUPS_BYTES_MAX: usize = 64 << 20;

/// Queries a view.
pub async fn query(context: RequestContext<'_>, query: &mut Query) -> Result<Response> {
    let database = context.database().await?;
    let collection = Collection::find(&database, context.param(1))?;
    let view = View::find(&database, &collection, context.param(2))?;
    let is_one_key = query.has_any(&["key"]);
    let KeyRange { keys, prefix } = take_range(query, &view.layout)?;
    let (key, prefix) = if is_one_key {
        (SerializedQueryKey::Matches(prefix), Bytes::default())
    } else {
        (SerializedQueryKey::Range(keys), prefix)
    };
    let access_policy = if query.take_flag("stale")? {
        AccessPolicy::NoUpdate
    } else {
        AccessPolicy::UpdateBefore
    };
    let mut selected = ViewQuery::new(&view.name, Some(key), access_policy);
    selected.prefix = prefix;
    selected.skip_unreadable = query.take_flag("skip_unreadable")?;
    let is_grouped = query.take_flag("group")?;
    if is_grouped || query.take_flag("reduce")? {
        (selected.order, selected.limit) = (take_order(query)?, query.take_number("limit")?);
        query.finish()?;
        if !is_grouped {
            let groups = database.reduce_selected(selected, GroupLevel::None).await?;
            let value = MappedSerializedValue::total(groups)?;
            return Ok(Response::json(200, &view.value_json(&value))?);
        }
        let groups = database.reduce_selected(selected, GroupLevel::Key).await?;
        let mut body = vec![b'['];
        for chunk in groups.chunks(GROUPS_PER_YIELD) {
            for group in chunk {
                let (key, value) = (view.key_json(&group.key), view.value_json(&group.value));
                body.extend_from_slice(format!(r#"{{"key":{key},"value":{value}}},"#).as_bytes());
            }
            if body.len() > GROUPS_BYTES_MAX {
                return Err(Problem::invalid(
                    "the groups have more than 64 MiB: give a `limit`, or a range of keys",
                ));
            }
            tokio::task::yield_now().await;
        }
        body.pop_if(|last| *last == b',');
        body.push(b']');
        return Ok(Response::new(200, body));
    }
    let with_documents = query.take_flag("docs")?;
    let (order, limit) = (take_order(query)?, Limit::take(context.request, query)?);
    selected.after = query.take("after").unwrap_or_default();
    let mappings = Mappings {
        collection,
        view,
        with_documents,
        last: selected.position()?,
    };
    let selection = selected.select(order, limit.rows(), with_documents);
    let pages = Pages::start(&database, selection).await?;
    Ok(lists::respond(context.request, limit, pages, mappings, &[]).await?)
}

impl View {
    fn key_json(&self, key: &[u8]) -> Value {
        key_json(Some(&self.layout), key)
    }

    fn value_json(&self, value: &[u8]) -> Value {
        Contents::read(value).result_json(&self.shape)
    }
}

struct Mappings {
    collection: Collection,
    view: View,
    with_documents: bool,
    /// The position after the last item.
    last: Option<Position>,
}

impl Rows for Mappings {
    fn write(&mut self, page: &Page, items: &mut Items) -> Result<(), Error> {
        for mapping in &page.mappings {
            let mut position = Position {
                key: mapping.key.clone(),
                id: mapping.source.id.clone(),
                taken: 1,
            };
            if let Some(last) = &self.last {
                position.count_after(last);
            }
            items.add(&position.encode(), || self.item(page, mapping))?;
            self.last = Some(position);
        }
        Ok(())
    }
}

impl Mappings {
    fn item(&self, page: &Page, mapping: &Serialized) -> Result<Vec<u8>, Error> {
        let source = &mapping.source;
        let key = self.view.key_json(&mapping.key);
        let id = self.collection.id_json(&source.id);
        let value = self.view.value_json(&mapping.value);
        let mut json = format!(r#"{{"key":{key},"value":{value},"id":{id}"#).into_bytes();
        if self.with_documents {
            let documents = &page.documents;
            let found = documents.binary_search_by(|document| document.header.id.cmp(&source.id));
            if let Ok(index) = found {
                let document = &documents[index];
                let revision = document.header.revision;
                json.extend_from_slice(format!(r#","rev":"{revision}","doc":"#).as_bytes());
                self.collection.write(&document.contents, &mut json)?;
            } else {
                let damaged = page.damaged.iter().find(|damaged| damaged.id == source.id);
                let text = damaged.map(|damaged| damaged.error.to_string());
                json.extend_from_slice(format!(r#","error":{}"#, json!(text)).as_bytes());
            }
        }
        json.push(b'}');
        Ok(json)
    }
}
