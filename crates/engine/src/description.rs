//! The stored description of a database's collections and views, so that they are read without the program's types, and
//! a changed key type is noticed. One row each, in JSON.
//!
//! The rows of collections stay as long as their documents: also when the schema does not have them.

use bonsaidb_core as core;
use bonsaidb_core::key::KeyLayout;
use bonsaidb_core::schema::reductions::Shape;
use bonsaidb_core::schema::{CollectionName, Qualified, Schematic, view};
use bonsaidb_store::{Plan, Read, Scope, Snapshot, TableId};
use serde::{Deserialize, Serialize};

use crate::Error;
use crate::tables::{META_TABLE, has_rows, id_keys, table_name};

/// What the keys of a collection or view are, and in which format what they lead to is.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Description {
    pub key: KeyLayout,
    /// `pot`, or another name for people.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub format: Option<String>,
    /// The version of the documents, or of those that a view was made of, from the second on.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub documents: Option<u16>,
    /// How the values of a view are shown, unless as they are.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub shape: Option<Shape>,
}

impl Description {
    pub fn of_view(view: &dyn view::Serialized, schematic: &Schematic) -> Self {
        Self {
            key: view.key_layout(),
            format: view.value_format().map(str::to_owned),
            documents: changed_version(schematic, &view.collection()),
            shape: Some(view.value_shape()).filter(|shape| *shape != Shape::Plain),
        }
    }

    /// What a database says of one of its collections.
    pub fn of_stored(
        snapshot: &Snapshot,
        collection: &CollectionName,
    ) -> Result<Option<Self>, Error> {
        match snapshot.find_table(META_TABLE, Scope::Replicated) {
            Some(meta) => Self::read(snapshot, meta, &collection_row(collection)),
            None => Ok(None),
        }
    }

    /// Reads a description. Files of earlier versions have none, and one of a later version may say what
    /// this version does not understand.
    pub fn read(reader: &impl Read, table: TableId, row: &[u8]) -> Result<Option<Self>, Error> {
        let stored = reader.get(table, row)?;
        Ok(stored.and_then(|json| serde_json::from_slice(&json).ok()))
    }

    /// Whether the index that is described in `row` is what this describes. Any change of the key type counts: even a new variant may
    /// take over documents, by `#[serde(alias)]` or `#[serde(other)]`.
    pub fn reads_stored(
        &self,
        reader: &impl Read,
        table: TableId,
        row: &[u8],
    ) -> Result<bool, Error> {
        let stored = Self::read(reader, table, row)?;
        let shape = self.shape.clone();
        Ok(stored.is_none_or(|stored| *self == Self { shape, ..stored }))
    }

    /// Stores the description, unless it is there.
    pub fn store(&self, plan: &mut Plan<'_>, table: TableId, row: Vec<u8>) -> Result<(), Error> {
        let json = serde_json::to_vec(self).map_err(core::Error::internal)?;
        if plan.get(table, &row)?.as_deref() != Some(&*json) {
            plan.put(table, row, json);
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

fn wanted(schematic: &Schematic) -> impl Iterator<Item = (&CollectionName, Description)> {
    schematic.collections().filter_map(|name| {
        let key = schematic.collection_key_layout(name)?.clone();
        let format = schematic.collection_format_name(name).map(str::to_owned);
        let documents = changed_version(schematic, name);
        let description = Description {
            key,
            format,
            documents,
            shape: None,
        };
        Some((name, description))
    })
}

fn changed_version(schematic: &Schematic, collection: &CollectionName) -> Option<u16> {
    let version = schematic.collection_version(collection);
    version.filter(|version| *version > 1)
}

/// Refuses documents that have keys of another type than the schema says, and warns of those that are newer than the program.
pub fn check_keys(database: &str, snapshot: &Snapshot, schematic: &Schematic) -> Result<(), Error> {
    for (collection, wanted) in wanted(schematic) {
        let documents = table_name(collection);
        let documents = snapshot.find_table(&documents, Scope::Replicated);
        let stored = Description::of_stored(snapshot, collection)?;
        let (Some(documents), Some(stored)) = (documents, stored) else {
            continue;
        };
        let [version, newest] = [&wanted, &stored].map(|found| found.documents.unwrap_or(1));
        if version < newest {
            tracing::warn!(
                db.namespace = database, db.collection.name = %collection, version, newest,
                "a program with a newer version of the documents was here: this one reads older ones alone, and stores them. If \
                 types were removed from `previous`, put them or `_` in their places"
            );
        }
        if !wanted.key.reads(&stored.key) && has_rows(snapshot, documents)? {
            return Err(Error::ChangedPrimaryKey {
                database: database.to_owned(),
                collection: collection.clone(),
                former: Box::new(stored.key),
                wanted: Box::new(wanted.key),
            });
        }
    }
    Ok(())
}

/// Describes the collections of a schema, whose [keys were checked](check_keys).
pub fn update(plan: &mut Plan<'_>, meta: TableId, schematic: &Schematic) -> Result<(), Error> {
    for (collection, wanted) in wanted(schematic) {
        let row = collection_row(collection);
        let former = Description::read(plan, meta, &row)?;
        if former.is_some_and(|former| !wanted.key.reads(&former.key)) {
            // There are no documents, but there may have been: their ids are no keys of this type.
            for key in id_keys(collection) {
                plan.delete(meta, key);
            }
        }
        wanted.store(plan, meta, row)?;
    }
    Ok(())
}

/// Formats the first of `count` document ids for a message, even if the description of their collection is damaged.
pub fn show_ids(
    snapshot: &Snapshot,
    collection: &CollectionName,
    first: &[u8],
    count: u64,
) -> String {
    let description = Description::of_stored(snapshot, collection).ok().flatten();
    let id = crate::json::from_key(description.as_ref().map(|found| &found.key), first);
    match count {
        1 => id.to_string(),
        _ => format!("{id} (and {} others)", count - 1),
    }
}
