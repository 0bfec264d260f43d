//! `UpsertCommand`: an insert that replaces or returns the document which has its id or its unique key.

use arc_bytes::serde::Bytes;
use bonsaidb_collections::IteratorExt;
use serde::{Deserialize, Serialize};

use super::{Command, Operation, OperationResult, Target};
use crate::catalog::index::{Entries, IndexColumn, IndexDefinition};
use crate::catalog::{Schematic, Serialized, ViewUpdatePolicy};
use crate::expr::evaluate::Column;
use crate::expr::syntax::{Comparison, DisplayPath, Filter, Literal, Path, Segment, Test, limits};
use crate::request::query::Query;
use crate::value::document::{BorrowedDocument, DocumentId, Header};
use crate::value::names::CollectionName;
use crate::{Error, Result};

/// An upsert, or a get-or-insert. It sees the earlier operations of its transaction, and never conflicts with another writer.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct UpsertCommand {
    /// The id of the document. With `by`, it is the natural id, or `None` if a new document gets the next free one.
    pub id: Option<DocumentId>,
    /// The fields of the unique index that finds the document, in any order. Without any, the id finds it.
    #[serde(deserialize_with = "limits::paths")]
    pub by: Vec<Path>,
    /// The contents, as the writer's type has serialized them. They must be valid for a new document.
    pub contents: Bytes,
    /// Whether an existing document is replaced, as by a [`Command::Save`]. Otherwise it is returned as it is.
    pub replaces: bool,
}

/// The result of an [`UpsertCommand`].
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct UpsertResult {
    /// The header of the document.
    pub header: Header,
    /// The stored contents, if they were kept or a validator has changed them. Otherwise those of the command stand for them.
    pub contents: Option<Bytes>,
    /// Whether the document was inserted.
    pub is_new: bool,
}

/// A unique `#[index]`.
type UniqueIndex<'s> = (&'s dyn Serialized, &'s IndexDefinition);

impl UpsertCommand {
    /// Returns the id that finds the document, unless an index does.
    pub const fn by_id(&self) -> Option<&DocumentId> {
        if self.by.is_empty() {
            self.id.as_ref()
        } else {
            None
        }
    }

    /// Returns the unique index on the fields `by`.
    ///
    /// # Errors
    ///
    /// [`Error::UnknownField`], and [`Error::InvalidRequest`] if there is no such index.
    pub fn index<'s>(
        &self,
        schematic: &'s Schematic,
        collection: &CollectionName,
    ) -> Result<UniqueIndex<'s>> {
        if self.by.is_empty() {
            return Err(Error::invalid_request(format!(
                "the document for `{collection}` has no natural id to find it by: give its id, \
                 or the fields of a unique index with `by`"
            )));
        }
        if let Some(index) = unique_index(schematic, collection, &self.by) {
            return Ok(index);
        }
        // The paths may have another spelling.
        let evaluator = schematic.evaluator(collection)?;
        let columns = self.by.iter().map(|path| evaluator.column(path));
        let columns = columns.try_collect_vec()?;
        let paths = columns.iter().map(|one| one.path().to_vec()).collect_vec();
        unique_index(schematic, collection, &paths).ok_or_else(|| {
            if matches!(&paths[..], [only] if Some(only) == evaluator.natural_id().as_ref()) {
                return Error::invalid_request(format!(
                    "the field in `by` is the id of `{collection}`: use `by_id`"
                ));
            }
            let fields = columns.iter().map(declaration).collect_vec();
            Error::invalid_request(format!(
                "`{collection}` has no unique index on the fields in `by`: add \
                 `#[index({}, unique)]` to its type",
                fields.join(", ")
            ))
        })
    }

    /// Returns the key of the contents in their [index](Self::index), unless it omits them.
    ///
    /// # Errors
    ///
    /// Fails if the contents do not decode, or if they have no id and the collection assigns none.
    pub fn key(&self, schematic: &Schematic, index: &dyn Serialized) -> Result<Option<Vec<u8>>> {
        let first = || schematic.next_id_for_collection(&index.collection(), None);
        let id = self.id.clone().map_or_else(first, Ok)?;
        let mut mappings = index.map(&BorrowedDocument::new(id, &self.contents[..]))?;
        Ok(mappings.pop().map(|mapping| mapping.key.into_vec()))
    }

    /// Returns how a closure finds the existing document: by a [`Target::Id`], or by a [`Target::Query`] that the unique index
    /// answers. Returns `None` if the index omits the contents, which are then inserted.
    ///
    /// # Errors
    ///
    /// Those of [`index`](Self::index) and [`key`](Self::key).
    pub fn target(
        &self,
        schematic: &Schematic,
        collection: &CollectionName,
    ) -> Result<Option<Target>> {
        if let Some(id) = self.by_id() {
            return Ok(Some(Target::Id(id.clone())));
        }
        let (index, definition) = self.index(schematic, collection)?;
        let Some(key) = self.key(schematic, index)? else {
            return Ok(None);
        };
        let keys = definition.split_key(&key);
        let keys = keys.ok_or_else(|| Error::internal("the key of an index is malformed"))?;
        let mut query = Query::new(collection.clone());
        for (column, key) in definition.columns.iter().zip(keys) {
            let mut path = column.path.clone();
            path.extend(column.lower.then_some(Segment::Lower));
            let test = Test::Compare(Comparison::Equal, Literal::Key(key.into()));
            query = query.and(Filter::Field(path, test));
        }
        if let Some(condition) = &definition.condition {
            query = query.and(condition.clone());
        }
        Ok(Some(Target::Query(query)))
    }

    /// Fails if the document `found` would be replaced by contents with another natural id.
    ///
    /// # Errors
    ///
    /// [`Error::NaturalIdMismatch`].
    pub fn check_id(&self, collection: &CollectionName, found: &DocumentId) -> Result<()> {
        match &self.id {
            Some(id) if self.replaces && id != found => Err(Error::NaturalIdMismatch {
                collection: collection.clone(),
                id: Box::new(found.clone()),
                natural_id: Box::new(id.clone()),
            }),
            _ => Ok(()),
        }
    }
}

impl Operation {
    /// Inserts a document, unless one has its id or unique key. The result is [`Upserted`](OperationResult::Upserted).
    #[doc(hidden)]
    pub fn upsert(collection: CollectionName, upsert: UpsertCommand) -> Self {
        Self {
            collection,
            command: Command::Upsert(Box::new(upsert)),
        }
    }
}

impl OperationResult {
    /// Returns the result of an [`UpsertCommand`].
    #[doc(hidden)]
    pub fn upserted(header: Header, contents: Option<Bytes>, is_new: bool) -> Self {
        Self::Upserted(Box::new(UpsertResult {
            header,
            contents,
            is_new,
        }))
    }
}

/// Finds the unique index on exactly these fields. Of several, it prefers one without `lower`, and then one without a condition.
fn unique_index<'s>(
    schematic: &'s Schematic,
    collection: &CollectionName,
    fields: &[Path],
) -> Option<UniqueIndex<'s>> {
    schematic
        .views_in_collection(collection)
        .filter(|view| view.update_policy() == ViewUpdatePolicy::Unique)
        .filter_map(|view| Some((view, view.index_definition()?)))
        .filter(|(_, index)| has_fields(&index.columns, fields))
        .min_by_key(|(_, index)| {
            let lowered = index.columns.iter().filter(|column| column.lower);
            (lowered.count(), index.condition.is_some())
        })
}

/// Whether the columns are these fields. The elements of a list are none, since several documents could have one of them.
fn has_fields(columns: &[IndexColumn], fields: &[Path]) -> bool {
    let is_field = |column: &IndexColumn, field: &[Segment]| {
        let has_path = match field {
            [path @ .., Segment::Lower] => column.lower && column.path == path,
            path => column.path == path,
        };
        has_path && column.entries != Entries::EachElement
    };
    columns.len() == fields.len()
        && (columns.iter()).all(|column| fields.iter().any(|field| is_field(column, field)))
        && (fields.iter()).all(|field| columns.iter().any(|column| is_field(column, field)))
}

/// Returns a field as a unique `#[index(..)]` has it.
fn declaration(column: &Column) -> String {
    let Some(names) = column.rust_names() else {
        return DisplayPath(column.path()).to_string();
    };
    let mut text = names.join(".");
    if column.path().ends_with(&[Segment::Lower]) {
        text = format!("lower({text})");
    }
    if column.is_key() && column.is_optional() {
        text = format!("each({text})");
    }
    text
}
