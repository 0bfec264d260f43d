//! Schema-less inspection: reads collections, views, documents and index entries without the application's types.
//!
//! It writes nothing, so it also works on a read-only storage of another program.
//!
//! ```
//! # fn main() -> Result<(), bonsaidb_local::Error> {
//! # let folder = tempfile::tempdir()?;
//! # {
//! #     use bonsaidb_core::schema::{Collection, SerializedCollection};
//! #     use bonsaidb_local::Database;
//! #     use serde::{Deserialize, Serialize};
//! #     #[derive(Debug, Serialize, Deserialize, Collection)]
//! #     #[collection(name = "shapes", primary_key = String)]
//! #     struct Shape { sides: u32 }
//! #     let db = Database::open::<Shape>(StorageConfiguration::new(folder.path()))?;
//! #     Shape { sides: 4 }.insert_into("square", &db)?;
//! # }
//! use std::ops::Bound;
//!
//! use bonsaidb_local::Storage;
//! use bonsaidb_local::config::{Builder, StorageConfiguration};
//! use bonsaidb_maintenance::inspect::Inspection;
//!
//! let storage = Storage::open(StorageConfiguration::new(folder.path()).read_only())?;
//! let database = Inspection::new(&storage, "default")?;
//! for collection in database.collections()? {
//!     for document in database.documents(&collection.name, Bound::Unbounded, 100)? {
//!         println!("{}: {}", document.id, document.contents.json());
//! #       assert_eq!(document.id, "square");
//! #       assert_eq!(document.contents.json()["sides"], 4);
//!     }
//! }
//! # Ok(())
//! # }
//! ```
//!
//! # Values
//!
#![doc = include_str!("json.md")]

use std::ops::Bound;

use bonsaidb_collections::sort_by;
use bonsaidb_core::connection::HasSession;
use bonsaidb_core::document::{DocumentId, Header};
use bonsaidb_core::internal::catalog::versions;
use bonsaidb_core::internal::request::{Needs, Resource};
use bonsaidb_core::internal::value::json::to_tree;
pub use bonsaidb_core::internal::value::json::{id_json, key_json};
use bonsaidb_core::key::KeyLayout;
use bonsaidb_core::permissions::bonsai::{
    DatabaseAction, DocumentAction, ServerAction, ViewAction,
};
use bonsaidb_core::schema::reductions::Shape;
use bonsaidb_core::schema::view::ViewUpdatePolicy;
use bonsaidb_core::schema::{CollectionName, SchemaName, ViewName};
use bonsaidb_core::serialization::Value as Stored;
use bonsaidb_engine::catalog::description::Description;
use bonsaidb_engine::documents::{Packing, packed};
use bonsaidb_engine::tables::{stored_collections, table_name};
use bonsaidb_engine::views::{StoredView, stored_views};
use bonsaidb_engine::{stored_indexes, stored_schema};
use bonsaidb_local::internal;
use bonsaidb_local::internal::StorageFiles;
use bonsaidb_local::{Error, Storage, UnreadableDocument};
use bonsaidb_store::{Direction, Read, Scope, Snapshot};
use serde_json::Value;

use crate::Result;

/// A snapshot of a database, read through its stored metadata.
pub struct Inspection {
    storage: Storage,
    name: String,
    stored: bonsaidb_store::Database,
    snapshot: Snapshot,
    /// The shards, which hold the documents and mappings of a sharded database.
    shards: Vec<Self>,
}

/// A stored collection, which the schema may no longer have.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Collection {
    /// The name.
    pub name: CollectionName,
    /// The layout of the primary key, if it is recorded.
    pub key: Option<KeyLayout>,
    /// The document format, such as `pot`, if it is recorded.
    pub format: Option<String>,
    /// The version of new documents in the program that last opened the database.
    pub version: u16,
}

/// A view.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct View {
    /// The name.
    pub name: ViewName,
    /// The version of its functions.
    pub version: u64,
    /// The update policy. A lazy view may lag behind its documents.
    pub policy: ViewUpdatePolicy,
    /// The layout of the key, if it is recorded.
    pub key: Option<KeyLayout>,
    /// The format of values, if it is known.
    pub format: Option<String>,
}

/// A document.
#[derive(Clone, Debug, PartialEq)]
pub struct Document {
    /// The encoded id and the revision.
    pub header: Header,
    /// The id.
    pub id: Value,
    /// The version of its type.
    pub version: u16,
    /// The contents.
    pub contents: Contents,
}

/// An entry that a document emitted into a view.
#[derive(Clone, Debug, PartialEq)]
pub struct Mapping {
    /// The encoded id of the document, and its revision when it was mapped.
    pub source: Header,
    /// The encoded key.
    pub key_bytes: Vec<u8>,
    /// The key.
    pub key: Value,
    /// The value.
    pub value: Contents,
}

/// The contents of a document, or the value of a mapping.
#[derive(Clone, Debug, PartialEq)]
pub enum Contents {
    /// A Pot value, converted to JSON.
    Pot(Value),
    /// Bytes of another format.
    Other(Vec<u8>),
}

impl Contents {
    /// Decodes a value, or document contents without their version prefix.
    pub fn read(bytes: &[u8]) -> Self {
        Stored::from_slice(bytes).map_or_else(
            |_| Self::Other(bytes.to_vec()),
            |value| Self::Pot(to_tree(&value)),
        )
    }

    /// Returns the contents as JSON; bytes of another format are `{"$bytes": ...}`.
    pub fn json(&self) -> Value {
        match self {
            Self::Pot(value) => value.clone(),
            Self::Other(bytes) => to_tree(&Stored::Bytes(bytes.clone())),
        }
    }

    /// Returns the value of a view as JSON: for a reduction its result, such as the mean of an average.
    pub fn result_json(&self, shape: &Shape) -> Value {
        result(shape, self.json())
    }
}

/// Converts the state of a reduction to its result. A state of another shape is returned unchanged.
fn result(shape: &Shape, state: Value) -> Value {
    let found = match (shape, state.as_array().map(Vec::as_slice)) {
        (Shape::FloatSum, Some([value, _])) | (Shape::Choice, Some([value])) => Some(value.clone()),
        (Shape::Average, Some([sum, count])) => match (sum[0].as_f64(), count.as_f64()) {
            (Some(sum), Some(count)) => Some((sum / count).into()), // `null` without values
            _ => sum.get(0).cloned(),
        },
        (Shape::Tuple(shapes), Some(states)) if shapes.len() == states.len() => {
            let results = shapes.iter().zip(states);
            Some(
                results
                    .map(|(shape, state)| result(shape, state.clone()))
                    .collect(),
            )
        }
        _ => None,
    };
    found.unwrap_or(state)
}

impl Inspection {
    /// Takes a snapshot of a database, which can be read without its schema.
    ///
    /// # Errors
    ///
    /// [`core::Error::DatabaseNotFound`](bonsaidb_core::Error), [`Error::MissingDatabase`].
    pub fn new(storage: &Storage, database: &str) -> Result<Self> {
        let open = |stored: bonsaidb_store::Database| {
            Ok::<_, Error>(Self {
                storage: storage.clone(),
                name: database.to_owned(),
                snapshot: stored.snapshot()?,
                stored,
                shards: Vec::new(),
            })
        };
        let (stored, shards) = StorageFiles(storage).parts(database)?;
        let shards = shards.into_iter().map(open).collect::<Result<_, _>>()?;
        Ok(Self {
            shards,
            ..open(stored)?
        })
    }

    /// Returns the documents that views skip because they cannot be read.
    ///
    /// # Errors
    ///
    /// Those of [`Database::unreadable_documents`](bonsaidb_local::Database::unreadable_documents).
    pub fn unreadable_documents(&self) -> Result<Vec<UnreadableDocument>> {
        let snapshots = self
            .shards
            .iter()
            .chain([self])
            .map(|part| part.snapshot.clone());
        internal::unreadable_documents(&self.storage, &self.name, &snapshots.collect::<Vec<_>>())
    }

    /// Returns the schema that the database was last opened with, if it is recorded.
    ///
    /// # Errors
    ///
    /// [`Error::Damaged`], and [`core::Error::PermissionDenied`](bonsaidb_core::Error) unless the
    /// storage's handle may list schemas.
    pub fn schema(&self) -> Result<Option<SchemaName>> {
        self.check_may_describe()?;
        stored_schema(&self.snapshot, &self.name)
    }

    /// Returns all collections, in the order of their names.
    ///
    /// # Errors
    ///
    /// As [`schema`](Self::schema).
    pub fn collections(&self) -> Result<Vec<Collection>> {
        self.check_may_describe()?;
        let mut collections = stored_collections(&self.snapshot)
            .map(|(name, _)| {
                let description = Description::of_collection(&self.snapshot, &name)?;
                let version = description.as_ref().and_then(|of| of.document_version);
                let (key, format) = key_and_format(description);
                Ok(Collection {
                    name,
                    key,
                    format,
                    version: version.unwrap_or(1),
                })
            })
            .collect::<Result<Vec<_>>>()?;
        sort_by(&mut collections, |a, b| a.name.cmp(&b.name));
        Ok(collections)
    }

    /// Returns all views, in the order of their names.
    ///
    /// # Errors
    ///
    /// As [`schema`](Self::schema).
    pub fn views(&self) -> Result<Vec<View>> {
        self.check_may_describe()?;
        let describe = |view: StoredView| {
            let (key, format) = key_and_format(view.description);
            View {
                name: view.name,
                version: view.state.version,
                policy: view.state.policy,
                key,
                format,
            }
        };
        let views = stored_views(&self.snapshot)?;
        Ok(views.into_iter().map(describe).collect())
    }

    /// Counts the changed documents that a view has not indexed yet, in linear time. Returns `None` if there is no
    /// index.
    ///
    /// # Errors
    ///
    /// As [`schema`](Self::schema).
    pub fn documents_behind(&self, view: &ViewName) -> Result<Option<u64>> {
        if !self.shards.is_empty() {
            return self
                .shards
                .iter()
                .map(|shard| shard.documents_behind(view))
                .sum();
        }
        self.check_may_describe()?;
        let views = stored_indexes(&self.snapshot)?;
        let view = views.iter().find(|stored| stored.name() == view);
        view.map(|view| view.documents_behind(&self.snapshot, u64::MAX))
            .transpose()
    }

    /// Estimates the size of a view's index in bytes, from a sample of about 1 %. Returns 0 if there is none.
    ///
    /// # Errors
    ///
    /// As [`schema`](Self::schema).
    pub fn index_bytes(&self, view: &ViewName) -> Result<u64> {
        if !self.shards.is_empty() {
            return self
                .shards
                .iter()
                .map(|shard| shard.index_bytes(view))
                .sum();
        }
        self.check_may_describe()?;
        let views = stored_indexes(&self.snapshot)?;
        let view = views.iter().find(|stored| stored.name() == view);
        view.map_or(Ok(0), |view| view.bytes(&self.snapshot))
    }

    /// Returns the size of the database's files in bytes. Recent writes may be only in the WAL.
    ///
    /// # Errors
    ///
    /// As [`schema`](Self::schema).
    pub fn file_bytes(&self) -> Result<u64> {
        self.check_may_describe()?;
        let shards = self
            .shards
            .iter()
            .map(Self::file_bytes)
            .sum::<Result<u64, _>>()?;
        Ok(shards + self.stored.file_bytes()?)
    }

    /// Returns at most `limit` documents of a collection in the order of their ids, from an id on.
    ///
    /// The next page starts at `Bound::Excluded` of the last document's `header.id`.
    ///
    /// # Errors
    ///
    /// [`core::Error::CollectionNotFound`](bonsaidb_core::Error), [`Error::Damaged`], and
    /// [`core::Error::PermissionDenied`](bonsaidb_core::Error) unless the storage's handle may list the
    /// documents.
    pub fn documents(
        &self,
        collection: &CollectionName,
        from: Bound<&DocumentId>,
        limit: usize,
    ) -> Result<Vec<Document>> {
        if !self.shards.is_empty() {
            let read = |shard: &Self| shard.documents(collection, from, limit);
            return self.merge_shards(limit, read, |one| one.header.id.clone());
        }
        let list = DatabaseAction::Document(DocumentAction::List);
        self.check(Needs::action(list, Resource::Collection(collection)))?;
        StorageFiles(&self.storage).check_stored_key(&self.name, &self.snapshot, collection)?;
        let table = self
            .snapshot
            .find_table(&table_name(collection), Scope::Replicated)
            .ok_or(Error::Core(bonsaidb_core::Error::CollectionNotFound))?;
        let packing = Packing::for_reading(&self.snapshot, collection);
        let (key, _) = key_and_format(Description::of_collection(&self.snapshot, collection)?);
        let range = (from.map(|id| &**id), Bound::Unbounded);
        let rows = self.snapshot.range(table, range, Direction::Ascending)?;
        rows.take(limit)
            .map(|row| {
                let (id, value) = row?;
                let id = DocumentId::try_from(&*id)?;
                let document = packed::document(&self.snapshot, &packing, &value, id)?;
                let (version, contents) = versions::split(&document.contents);
                Ok(Document {
                    id: id_json(key.as_ref(), &document.header.id),
                    version,
                    contents: Contents::read(contents),
                    header: document.header,
                })
            })
            .collect()
    }

    /// Returns at most `limit` mappings of a view in the order of their keys, from the mapping of an encoded
    /// key and a document on.
    ///
    /// The next page starts at `Bound::Excluded` of the last mapping's `key_bytes` and `source.id`.
    ///
    /// # Errors
    ///
    /// [`core::Error::ViewNotFound`](bonsaidb_core::Error), [`Error::Damaged`], and
    /// [`core::Error::PermissionDenied`](bonsaidb_core::Error) unless the storage's handle may query the view.
    pub fn mappings(
        &self,
        view: &ViewName,
        from: Bound<(&[u8], &DocumentId)>,
        limit: usize,
    ) -> Result<Vec<Mapping>> {
        if !self.shards.is_empty() {
            let read = |shard: &Self| shard.mappings(view, from, limit);
            return self.merge_shards(limit, read, |one| {
                (one.key_bytes.clone(), one.source.id.clone())
            });
        }
        let query = DatabaseAction::View(ViewAction::Query);
        self.check(Needs::action(query, Resource::View(view)))?;
        StorageFiles(&self.storage).check_stored_key(
            &self.name,
            &self.snapshot,
            &view.collection,
        )?;
        let mut views = stored_views(&self.snapshot)?.into_iter();
        let view = views
            .find(|stored| stored.name == *view)
            .ok_or(Error::Core(bonsaidb_core::Error::ViewNotFound))?;
        let mappings = view.mappings(&self.snapshot, from, limit)?;
        let (key, _) = key_and_format(view.description);
        let read = mappings.into_iter().map(|mapping| Mapping {
            source: mapping.source,
            key: key_json(key.as_ref(), &mapping.key),
            key_bytes: mapping.key.into_vec(),
            value: Contents::read(&mapping.value),
        });
        Ok(read.collect())
    }

    /// Merges the results of all shards, and returns the first `limit`.
    fn merge_shards<T, K: Ord>(
        &self,
        limit: usize,
        read: impl Fn(&Self) -> Result<Vec<T>>,
        position: fn(&T) -> K,
    ) -> Result<Vec<T>> {
        let mut first = Vec::new();
        for shard in &self.shards {
            first.extend(read(shard)?);
            sort_by(&mut first, |a, b| position(a).cmp(&position(b)));
            first.truncate(limit);
        }
        Ok(first)
    }

    fn check_may_describe(&self) -> Result<()> {
        let list = ServerAction::ListAvailableSchemas;
        self.check(Needs::storage(list, Resource::Storage))
    }

    fn check(&self, needs: Needs<'_>) -> Result<()> {
        StorageFiles(&self.storage).check_operator(&self.name)?;
        Ok(needs.check(self.storage.session(), &self.name)?)
    }
}

fn key_and_format(description: Option<Description>) -> (Option<KeyLayout>, Option<String>) {
    description.map_or((None, None), |description| {
        (Some(description.key), description.format)
    })
}
