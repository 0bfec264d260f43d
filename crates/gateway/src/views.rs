//! Queries of views: their mappings, or what these are reduced to.

use async_trait::async_trait;
use bonsaidb_core::Error;
use bonsaidb_core::arc_bytes::serde::Bytes;
use bonsaidb_core::connection::{
    AccessPolicy, AsyncLowLevelConnection, AsyncPages, Bound, Page, Position, Range, Selection,
    SerializedQueryKey,
};
use bonsaidb_core::document::DocumentId;
use bonsaidb_core::schema::view::map::Serialized;
use bonsaidb_local::inspect::{Contents, key_json};
use serde_json::{Value, json};

use crate::asked::Asked;
use crate::lists::{Item, Items, Part, take_range};
use crate::lookup::{Collection, View};
use crate::message::Response;
use crate::problem::Problem;
use crate::query::Query;

/// Queries a view.
pub async fn query(asked: Asked<'_>, query: &mut Query) -> Result<Response, Problem> {
    let database = asked.database().await?;
    let collection = Collection::find(&database, asked.name(1))?;
    let view = View::find(&database, &collection, asked.name(2))?;
    let bytes = |bound| match bound {
        Bound::Unbounded => Bound::Unbounded,
        Bound::Included(key) => Bound::Included(Bytes::from(key)),
        Bound::Excluded(key) => Bound::Excluded(Bytes::from(key)),
    };
    let Range { start, end } = take_range(query, &view.layout)?;
    let key = Some(SerializedQueryKey::Range(Range {
        start: bytes(start),
        end: bytes(end),
    }));
    // Nothing can be indexed there.
    let access_policy = if asked.storage.as_blocking().is_read_only() {
        AccessPolicy::NoUpdate
    } else {
        AccessPolicy::UpdateBefore
    };
    if query.take_flag("reduce")? {
        let value = database.reduce_by_name(&view.name, key, access_policy);
        return Ok(Response::json(200, &Contents::read(&value.await?).json())?);
    }
    if query.take_flag("group")? {
        let groups = database.reduce_grouped_by_name(&view.name, key, access_policy);
        let mut groups = groups.await?;
        if let Some(limit) = query.take_number("limit")? {
            groups.truncate(limit);
        }
        let groups = groups.iter().map(|group| {
            let (key, value) = (view.key_json(&group.key), Contents::read(&group.value));
            json!({ "key": key, "value": value.json() })
        });
        return Ok(Response::json(200, &groups.collect::<Vec<_>>())?);
    }
    let with_documents = query.take_flag("docs")?;
    let part = Part::take(asked.request, query)?;
    let selection = Selection::Mappings {
        view: view.name.clone(),
        key,
        after: part.after.as_deref().map(position).transpose()?,
        order: part.order,
        limit: part.read_limit(asked.request),
        access_policy,
        with_documents,
    };
    let mappings = Mappings {
        pages: database.read_in_pages(selection).await?,
        collection,
        view,
        with_documents,
    };
    part.respond(asked.request, mappings).await
}

impl View {
    fn key_json(&self, key: &[u8]) -> Value {
        key_json(Some(&self.layout), key)
    }
}

/// The place of a mapping: the length of its key, the key, and the id of its document.
fn place(mapping: &Serialized) -> Vec<u8> {
    let length = u32::try_from(mapping.key.len()).unwrap_or(u32::MAX);
    let mut place = length.to_le_bytes().to_vec();
    place.extend_from_slice(&mapping.key);
    place.extend_from_slice(&mapping.source.id);
    place
}

fn position(place: &[u8]) -> Result<Position, Problem> {
    let parts = || {
        let (length, rest) = place.split_first_chunk()?;
        rest.split_at_checked(u32::from_le_bytes(*length) as usize)
    };
    let invalid = || Problem::invalid("`after` is what `next` of the last page has");
    let (key, id) = parts().ok_or_else(invalid)?;
    Ok(Position {
        key: Bytes::from(key.to_vec()),
        id: DocumentId::try_from(id)?,
    })
}

struct Mappings {
    collection: Collection,
    view: View,
    pages: Box<dyn AsyncPages>,
    with_documents: bool,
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
    fn item(&self, page: &Page, mapping: &Serialized) -> Result<Item, Error> {
        let source = &mapping.source;
        let (key, id) = (
            self.view.key_json(&mapping.key),
            self.collection.id_json(&source.id),
        );
        let value = Contents::read(&mapping.value).json();
        let mut json = format!(r#"{{"key":{key},"value":{value},"id":{id}"#).into_bytes();
        if self.with_documents {
            let documents = &page.documents;
            let found = documents.binary_search_by(|document| document.header.id.cmp(&source.id));
            if let Ok(place) = found {
                let document = &documents[place];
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
        let place = place(mapping);
        Ok(Item { json, place })
    }
}
