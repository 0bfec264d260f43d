//! `SchemaChange`: one difference between the schema of a program and what a database has recorded.

use std::fmt::{self, Display};

use bonsaidb_core::schema::{CollectionName, ViewName};
use serde::{Deserialize, Serialize};

/// A difference between the schema of a program and its database. It displays as a message with the remedy, if there is one.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct SchemaChange {
    /// The collection, unless the change is about the whole database.
    pub collection: Option<CollectionName>,
    /// The stored names on the way to the field or variant, joined by points.
    pub field: Option<String>,
    /// What has changed.
    pub kind: SchemaChangeKind,
    /// What follows from it.
    pub consequence: Consequence,
    message: String,
}

/// The subject of a [`SchemaChange`].
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub enum SchemaChangeKind {
    /// The schema lacks a collection that has documents. They stay on disk.
    UnknownCollection,
    /// The schema lacks a view or index, which may be that of `#[references]` or `#[expires]`. This program does not enforce
    /// its constraint. An opening that is not read-only drops it, so the next one does not list it.
    UnknownIndex(ViewName),
    /// This program has the index without its unique constraint.
    UnknownUniqueConstraint(ViewName),
    /// A view or index is new, or has changed.
    NewIndex(ViewName),
    /// A program has opened the collection with this later version, or a restore has brought it. This program neither reads nor
    /// replaces such documents.
    NewerVersion(u16),
    /// Documents may have this earlier version, whose type the program no longer has.
    RetiredVersion(u16),
    /// The ids have another type.
    PrimaryKey,
    /// Documents may lack a field.
    FieldAdded,
    /// Documents may have a field that the type lacks, or a path in `removed` seems misspelt.
    FieldRemoved,
    /// Documents may have a field under another name than the type reads.
    FieldRenamed,
    /// A field has the name of one that was removed, and not erased.
    FieldReused,
    /// A field has another type, or another `with`.
    FieldType,
    /// Documents may have a variant that the type lacks.
    VariantRemoved,
    /// `#[expires]` is new, or has changed.
    Expiry,
    /// A step has not run to its end.
    PendingStep(String),
    /// The database has run a step that the schema lacks.
    UnknownStep(String),
    /// The schema names a collection that was renamed, or both collections of a pending rename have documents.
    RefusedRename,
    /// This is the first program with this version. Older ones cannot read the documents that it writes.
    NewVersion(u16),
}

/// The effect of a [`SchemaChange`], from the most to the least serious.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[non_exhaustive]
pub enum Consequence {
    /// The database does not open, because the program would misread or delete documents without an error.
    Refused,
    /// Reading some documents fails.
    Unreadable,
    /// The program may not do what its author expects.
    Warning,
    /// Documents are rewritten.
    Rewrite,
    /// An index is built.
    IndexBuilt,
    /// An index or its constraint is dropped.
    IndexDropped,
    /// Nothing follows.
    Information,
}

impl SchemaChange {
    /// Returns a change. Its message is the collection, followed by `text`.
    pub(crate) fn new(
        collection: Option<&CollectionName>,
        kind: SchemaChangeKind,
        consequence: Consequence,
        text: String,
    ) -> Self {
        Self {
            message: match collection {
                Some(collection) => format!("collection `{collection}`: {text}"),
                None => text,
            },
            collection: collection.cloned(),
            field: None,
            kind,
            consequence,
        }
    }

    /// Appends a sentence to the message.
    #[doc(hidden)]
    #[must_use]
    pub fn with_note(mut self, note: &str) -> Self {
        self.message = format!("{}. {note}", self.message);
        self
    }

    /// Sets the field, unless it is empty.
    pub(crate) fn at(self, field: &str) -> Self {
        let field = (!field.is_empty()).then(|| field.to_owned());
        Self { field, ..self }
    }
}

impl Display for SchemaChange {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.message)
    }
}

/// Returns the messages of changes, one in each line if there are several.
pub(crate) fn list(changes: &[SchemaChange]) -> String {
    let separator = if changes.len() > 1 { "\n- " } else { " " };
    let lines = changes.iter().flat_map(|one| [separator, &one.message]);
    lines.collect()
}
