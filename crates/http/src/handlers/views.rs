//! The HTTP route that queries a view (a map/reduce index) for its entries, their aggregate, or one aggregate per key.

use async_trait::async_trait;
use bonsaidb_core::Error;
use bonsaidb_core::arc_bytes::serde::Bytes;
use bonsaidb_core::connection::{
    AccessPolicy, AsyncLowLevelConnection, Position, SerializedQueryKey,
};
use bonsaidb_core::document::DocumentId;
use bonsaidb_core::internal::request::page::Page;
use bonsaidb_core::internal::request::query::ViewQuery;
use bonsaidb_core::schema::view::map::Serialized;
use bonsaidb_maintenance::inspect::{Contents, key_json};
use serde_json::{Value, json};

use super::lists::{Item, Items, Pages, Pagination, take_order, take_range};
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
    let range = take_range(query, &view.layout)?.map(Bytes::from);
    let key = Some(SerializedQueryKey::Range(range));
    let access_policy = if query.take_flag("stale")? {
        AccessPolicy::NoUpdate
    } else {
        AccessPolicy::UpdateBefore
    };
    let mut selected = ViewQuery::new(&view.name, key, access_policy);
    selected.skip_unreadable = query.take_flag("skip_unreadable")?;
    let is_grouped = query.take_flag("group")?;
    if is_grouped || query.take_flag("reduce")? {
        (selected.order, selected.limit) = (take_order(query)?, query.take_number("limit")?);
        query.finish()?;
        if !is_grouped {
            let value = database.reduce_selected(selected).await?;
            return Ok(Response::json(200, &view.value_json(&value))?);
        }
        let groups = database.reduce_selected_grouped(selected).await?;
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
    let mut pagination = Pagination::take(context.request, query)?;
    let after = pagination.after.as_deref().map(position).transpose()?;
    selected.after.clone_from(&after);
    let limit = pagination.read_limit(context.request);
    let selection = selected.select(pagination.order, limit, with_documents);
    let pages = pagination.read(&database, selection).await?;
    let mappings = Mappings {
        collection,
        view,
        pages,
        with_documents,
        last: after,
    };
    pagination.respond(context.request, mappings).await
}

impl View {
    fn key_json(&self, key: &[u8]) -> Value {
        key_json(Some(&self.layout), key)
    }

    fn value_json(&self, value: &[u8]) -> Value {
        Contents::read(value).result_json(&self.shape)
    }
}

/// Encodes a cursor: the key's length, the count of the document's mappings with this key so far, the key, and the id.
fn cursor(Position { key, id, taken }: &Position) -> Vec<u8> {
    let length = u32::try_from(key.len()).unwrap_or(u32::MAX);
    [&length.to_le_bytes()[..], &taken.to_le_bytes(), key, id].concat()
}

fn position(cursor: &[u8]) -> Result<Position> {
    let parts = || {
        let (length, rest) = cursor.split_first_chunk()?;
        let (taken, rest) = rest.split_first_chunk()?;
        let (key, id) = rest.split_at_checked(u32::from_le_bytes(*length) as usize)?;
        Some((*taken, key, id))
    };
    let invalid = || Problem::invalid("`after` must be the field `after` of the previous page");
    let (taken, key, id) = parts().ok_or_else(invalid)?;
    Ok(Position {
        key: Bytes::from(key.to_vec()),
        id: DocumentId::try_from(id)?,
        taken: u32::from_le_bytes(taken),
    })
}

struct Mappings {
    collection: Collection,
    view: View,
    pages: Pages,
    with_documents: bool,
    /// The position after the last item.
    last: Option<Position>,
}

#[async_trait]
impl Items for Mappings {
    async fn next(&mut self) -> Result<Option<Vec<Item>>, Error> {
        let page = self.pages.next_page().await?;
        page.map(|page| {
            let mappings = page.mappings.iter();
            mappings.map(|mapping| self.item(&page, mapping)).collect()
        })
        .transpose()
    }
}

impl Mappings {
    fn item(&mut self, page: &Page, mapping: &Serialized) -> Result<Item, Error> {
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
        let mut position = Position {
            key: mapping.key.clone(),
            id: source.id.clone(),
            taken: 1,
        };
        if let Some(last) = &self.last {
            position.count_after(last);
        }
        let cursor = cursor(self.last.insert(position));
        Ok(Item { json, cursor })
    }
}
