//! The stored descriptions of collections and views, one JSON row each. They let tools read a database without the
//! program's types, and reveal a changed key type.
//!
//! A collection's description stays as long as its documents, even if the schema drops it.

use bonsaidb_core as core;
use bonsaidb_core::document::KeyId;
use bonsaidb_core::internal::catalog::CollectionDefinition;
use bonsaidb_core::key::KeyLayout;
use bonsaidb_core::schema::reductions::Shape;
use bonsaidb_core::schema::{CollectionName, Qualified, Schematic, view};
use bonsaidb_store::{Plan, Read, Scope, Snapshot, TableId};
use serde::{Deserialize, Serialize};

use crate::Result;
use crate::tables::{META_TABLE, id_keys};

/// The key type and value format of a collection or view.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Description {
    /// The key type.
    pub key: KeyLayout,
    /// `pot`, or the display name of another format.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub format: Option<String>,
    /// The version of the documents, or of a view's source documents. `None` for version 1.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[serde(rename = "documents")]
    pub document_version: Option<u16>,
    /// The greatest version that a collection ever had, if that is greater than its current one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub newest: Option<u16>,
    /// The presentation of a view's values. `None` for plain values.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub shape: Option<Shape>,
    /// Whether the type of a collection names an encryption key.
    #[serde(
        default,
        rename = "encrypted",
        skip_serializing_if = "std::ops::Not::not"
    )]
    pub is_encrypted: bool,
}

impl Description {
    pub(crate) fn of_view(view: &dyn view::Serialized, schematic: &Schematic) -> Self {
        Self {
            key: view.key_layout(),
            format: view.value_format().map(str::to_owned),
            document_version: schematic
                .collection(&view.collection())
                .ok()
                .and_then(nondefault_version),
            newest: None,
            shape: Some(view.value_shape()).filter(|shape| *shape != Shape::Plain),
            is_encrypted: false,
        }
    }

    /// Returns the greatest version that a collection ever had.
    pub fn newest_version(&self) -> u16 {
        self.newest.or(self.document_version).unwrap_or(1)
    }

    /// Reads the description of a collection.
    pub fn of_collection(snapshot: &Snapshot, collection: &CollectionName) -> Result<Option<Self>> {
        match snapshot.find_table(META_TABLE, Scope::Replicated) {
            Some(meta) => Self::read(snapshot, meta, &collection_row(collection)),
            None => Ok(None),
        }
    }

    /// Reads a description. Returns `None` if it is missing or does not parse.
    pub fn read(reader: &impl Read, table: TableId, row: &[u8]) -> Result<Option<Self>> {
        let stored = reader.get(table, row)?;
        Ok(stored.and_then(|json| serde_json::from_slice(&json).ok()))
    }

    /// Whether the description in `row` matches this one. Any change of the key type counts: even a new variant may
    /// capture documents, by `#[serde(alias)]` or `#[serde(other)]`.
    pub fn matches_stored(&self, reader: &impl Read, table: TableId, row: &[u8]) -> Result<bool> {
        Ok(self.is_stored(reader, table, row)? || self.matches(Self::read(reader, table, row)?))
    }

    /// Whether `row` has exactly this description, as it has at most openings. That needs no parsing.
    fn is_stored(&self, reader: &impl Read, table: TableId, row: &[u8]) -> Result<bool> {
        Ok(reader.get(table, row)? == Some(self.encode()?))
    }

    pub(crate) fn matches(&self, stored: Option<Self>) -> bool {
        let shape = self.shape.clone();
        stored.is_none_or(|stored| *self == Self { shape, ..stored })
    }

    /// Returns the stored form.
    pub(crate) fn encode(&self) -> Result<Vec<u8>> {
        Ok(serde_json::to_vec(self).map_err(core::Error::internal)?)
    }

    /// Stores the description if it has changed.
    pub fn store(&self, plan: &mut Plan<'_>, table: TableId, row: Vec<u8>) -> Result<()> {
        if !self.is_stored(plan, table, &row)? {
            plan.put(table, row, self.encode()?);
        }
        Ok(())
    }
}

/// The row that describes a view, beside its state.
pub fn view_row(state_key: &[u8]) -> Vec<u8> {
    [state_key, b"/description"].concat()
}

/// The row of the meta table that describes a collection.
fn collection_row(collection: &CollectionName) -> Vec<u8> {
    format!("collection/{}", collection.encoded()).into_bytes()
}

fn descriptions(schematic: &Schematic) -> impl Iterator<Item = (&CollectionName, Description)> {
    schematic.definitions().map(|collection| {
        let description = Description {
            key: collection.layout.clone(),
            format: collection.format.map(str::to_owned),
            document_version: nondefault_version(collection),
            newest: None,
            shape: None,
            is_encrypted: collection
                .encryption_key
                .as_ref()
                .is_some_and(|key| *key != KeyId::None),
        };
        (&collection.name, description)
    })
}

fn nondefault_version(collection: &CollectionDefinition) -> Option<u16> {
    (collection.version > 1).then_some(collection.version)
}

/// Describes the collections of a schema, whose keys were [compared](super::comparison).
pub fn update(plan: &mut Plan<'_>, meta: TableId, schematic: &Schematic) -> Result<()> {
    for (collection, mut wanted) in descriptions(schematic) {
        let row = collection_row(collection);
        if wanted.is_stored(plan, meta, &row)? {
            continue;
        }
        let former = Description::read(plan, meta, &row)?;
        let newest = former.as_ref().map(Description::newest_version);
        wanted.newest = newest.filter(|newest| *newest > wanted.newest_version());
        if former.is_some_and(|former| !wanted.key.reads(&former.key)) {
            // The collection is empty, but its id counters may hold ids of the old key type.
            for key in id_keys(collection) {
                plan.delete(meta, key);
            }
        }
        wanted.store(plan, meta, row)?;
    }
    Ok(())
}

/// Records that a collection has documents of this version.
pub(crate) fn raise_version(
    plan: &mut Plan<'_>,
    meta: TableId,
    collection: &CollectionName,
    version: u16,
) -> Result<()> {
    let row = collection_row(collection);
    match Description::read(plan, meta, &row)? {
        Some(mut stored) if stored.newest_version() < version => {
            stored.newest = Some(version);
            stored.store(plan, meta, row)
        }
        _ => Ok(()),
    }
}

/// Formats the first of `count` document ids for a message, even if the description of their collection is damaged.
pub fn format_ids(
    snapshot: &Snapshot,
    collection: &CollectionName,
    first: &[u8],
    count: u64,
) -> String {
    let description = Description::of_collection(snapshot, collection)
        .ok()
        .flatten();
    let id = KeyLayout::decode_or_bytes(description.as_ref().map(|found| &found.key), first);
    match count {
        1 => format!("{id:#}"),
        _ => format!("{id:#} (and {} others)", count - 1),
    }
}
