//! Helpers for HTTP handlers: they resolve the collection and view names in a URL, and convert document ids and
//! contents to and from JSON.

use bonsaidb_core::connection::HasSchema;
use bonsaidb_core::document::{DocumentId, Revision};

use bonsaidb_core::internal::catalog::{FromJson, JsonDocuments, versions};
use bonsaidb_core::internal::value::json::{Json, decode, id_json, write_portable};
use bonsaidb_core::key::KeyLayout;
use bonsaidb_core::schema::reductions::Shape;
use bonsaidb_core::schema::{CollectionName, Qualified, Schematic, ViewName};
use bonsaidb_core::{Error, serialization};
use bonsaidb_local::AsyncDatabase;
pub use bonsaidb_transfer::internal::short_name;
use serde_json::Value;

use crate::block_in_place::run_cpu_bound;
use crate::problem::{Problem, Result, not_found};

/// A collection.
#[derive(Clone, Debug)]
pub struct Collection {
    pub name: CollectionName,
    pub layout: KeyLayout,
    json: Option<JsonDocuments>,
    version: u16,
}

/// Returns whether `text` is this name. The authority `private` is optional.
fn matches_name(name: &CollectionName, text: &str) -> bool {
    name.to_string() == text || (*name == CollectionName::private(text.to_owned()))
}

impl Collection {
    pub fn find(database: &AsyncDatabase, text: &str) -> Result<Self> {
        let schematic = database.schematic();
        let name = schematic
            .collections()
            .find(|name| matches_name(name, text));
        let missing = || not_found("collection", text, schematic.collections().map(short_name));
        Ok(Self::of(schematic, name.ok_or_else(missing)?))
    }

    pub fn of(schematic: &Schematic, name: &CollectionName) -> Self {
        let known = schematic.collection(name).ok();
        Self {
            name: name.clone(),
            layout: known.map_or_else(
                || KeyLayout::Other(name.to_string()),
                |one| one.layout.clone(),
            ),
            json: known.and_then(|one| one.json),
            version: known.map_or(1, |one| one.version),
        }
    }

    /// Parses an id from a path segment.
    pub fn id(&self, text: &str) -> Result<DocumentId> {
        // An id with several fields may also come as the JSON that responses have.
        if text.starts_with(['[', '{'])
            && matches!(
                self.layout,
                KeyLayout::Composite(_) | KeyLayout::Enum { .. }
            )
            && let Ok(json) = Json::parse(text.as_bytes())
            && let Ok(id) = self.id_from_json(json)
        {
            return Ok(id);
        }
        Ok(DocumentId::try_from(&*self.layout.parse(text)?)?)
    }

    /// Parses an id from JSON.
    pub fn id_from_json(&self, value: Json<'_>) -> Result<DocumentId> {
        let value = serialization::Value::from_serialize(&value);
        let value = value.map_err(Error::invalid_request)?;
        Ok(DocumentId::try_from(&*self.layout.encode(&value)?)?)
    }

    pub fn id_json(&self, id: &DocumentId) -> Value {
        id_json(Some(&self.layout), id)
    }

    /// Appends a document as JSON, through its type if that is known.
    pub fn write(&self, contents: &[u8], json: &mut Vec<u8>) -> Result<(), Error> {
        run_cpu_bound(contents.len(), || {
            if let Some(codec) = self.json {
                return codec.write(contents, json);
            }
            let (_, contents) = versions::split(contents);
            write_portable(&decode(contents), json)
        })
    }

    pub fn read(&self, json: &[u8]) -> Result<FromJson> {
        let codec = self.codec()?;
        run_cpu_bound(json.len(), || codec.read(json)).map_err(|error| {
            let mut problem = Problem::from(error);
            if json.trim_ascii_start().starts_with(b"[") {
                problem.detail += "; several documents are sent in lines, with the content type \
                                   `application/x-ndjson`";
            }
            problem
        })
    }

    /// Fails unless this program has the type of the documents.
    pub fn codec(&self) -> Result<JsonDocuments> {
        self.json.ok_or_else(|| {
            let name = short_name(&self.name);
            let detail = format!(
                "documents of `{name}` can be written only by a program that has their type, with \
                 serde's traits"
            );
            Problem::new(405, "type-unknown", detail)
        })
    }

    /// Returns the item of an unreadable document.
    pub fn error_item(&self, id: &DocumentId, error: &Error) -> Vec<u8> {
        let item = serde_json::json!({ "id": self.id_json(id), "error": error.to_string() });
        item.to_string().into_bytes()
    }

    /// Appends a document with its id and revision, and its version if the type has several.
    pub fn write_item(
        &self,
        id: &DocumentId,
        revision: Revision,
        contents: &[u8],
        json: &mut Vec<u8>,
    ) -> Result<(), Error> {
        let id = self.id_json(id);
        json.extend_from_slice(format!(r#"{{"id":{id},"rev":"{revision}","doc":"#).as_bytes());
        self.write(contents, json)?;
        let version = self
            .json
            .map_or_else(|| versions::split(contents).0, |_| self.version);
        if version.max(self.version) > 1 {
            json.extend_from_slice(format!(r#","version":{version}"#).as_bytes());
        }
        json.push(b'}');
        Ok(())
    }
}

/// A view.
#[derive(Clone, Debug)]
pub struct View {
    pub name: ViewName,
    pub layout: KeyLayout,
    pub shape: Shape,
}

impl View {
    pub fn find(database: &AsyncDatabase, collection: &Collection, text: &str) -> Result<Self> {
        let views = || database.schematic().views_in_collection(&collection.name);
        let found = views().find(|view| view.view_name().name.to_string() == text);
        let Some(view) = found else {
            let names = views().map(|view| view.view_name().name.to_string());
            return Err(not_found("view", text, names));
        };
        Ok(Self {
            name: view.view_name(),
            layout: view.key_layout(),
            shape: view.value_shape(),
        })
    }
}

/// Returns whether `text` is a revision's number, or a prefix of its full form `3-9f0c…`.
pub fn matches_revision(revision: Revision, text: &str) -> bool {
    let whole = revision.to_string();
    if text.contains('-') {
        whole.starts_with(text)
    } else {
        revision.id.to_string() == text
    }
}
