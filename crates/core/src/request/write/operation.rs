//! One operation of a transaction (the insert, update, overwrite, deletion or revision check of a document), and its
//! result.

use std::mem::take;

use arc_bytes::serde::Bytes;
use serde::{Deserialize, Deserializer, Serialize, Serializer};

use super::{Modification, Modified, UpsertCommand, UpsertResult};
use crate::Result;
use crate::catalog::Collection;
use crate::value::document::{DocumentId, HasHeader, Header, Origin, Revision};
use crate::value::names::CollectionName;

/// One operation on one collection.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[must_use]
pub struct Operation {
    /// The collection of the document.
    pub collection: CollectionName,
    /// The command.
    #[serde(serialize_with = "write_command", deserialize_with = "read_command")]
    pub command: Command,
}

/// A command on one document, or on those that a filter selects.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub enum Command {
    /// Inserts a document.
    Insert {
        /// The id; without one, the next free id is assigned.
        id: Option<DocumentId>,
        /// The serialized contents.
        contents: Bytes,
    },
    /// Replaces the contents, if the stored revision matches.
    Update {
        /// The document's id, and the revision that must be stored.
        header: Header,
        /// The serialized contents.
        contents: Bytes,
    },
    /// Inserts or replaces a document, without a revision check.
    Overwrite {
        /// The document's id.
        id: DocumentId,
        /// The serialized contents.
        contents: Bytes,
    },
    /// Deletes the document, if the stored revision matches.
    Delete {
        /// The document's id, and the revision that must be stored.
        header: Header,
    },
    /// Changes nothing, but fails the transaction unless the document exists in the expected revision.
    Check {
        /// The document's id.
        id: DocumentId,
        /// The revision that must be stored; without one, any will do.
        revision: Option<Revision>,
    },
    /// Deletes documents or updates their fields, without a revision check.
    #[doc(hidden)]
    Modify(Box<Modification>),
    /// Stores a value of the writer's type, and keeps the stored fields that this type lacks. With a revision it is otherwise an
    /// `Update`, and without one an `Overwrite`. The public constructors return those, and a `Write` turns them into this.
    #[doc(hidden)]
    Save {
        /// The document's id.
        id: DocumentId,
        /// The revision that must be stored.
        revision: Option<Revision>,
        /// The serialized contents.
        contents: Bytes,
        /// Whether a program has serialized the operation. Another type than the writer's may then have made the contents.
        is_relayed: bool,
    },
    /// Inserts a document, or else replaces or returns the one that has its id or its unique key.
    #[doc(hidden)]
    Upsert(Box<UpsertCommand>),
}

/// The result of one operation.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub enum OperationResult {
    /// A check held.
    Success,
    /// A document was inserted, updated or overwritten.
    DocumentUpdated {
        /// The collection of the document.
        collection: CollectionName,
        /// The header as it is stored now.
        header: Header,
    },
    /// A document was deleted.
    DocumentDeleted {
        /// The collection of the document.
        collection: CollectionName,
        /// The id it had.
        id: DocumentId,
    },
    /// The documents of a [`Modification`] were deleted or updated.
    #[doc(hidden)]
    Modified(Box<Modified>),
    /// The document of an [`UpsertCommand`] was inserted, replaced or found.
    #[doc(hidden)]
    Upserted(Box<UpsertResult>),
}

impl Operation {
    const fn new(collection: CollectionName, command: Command) -> Self {
        Self {
            collection,
            command,
        }
    }

    /// Inserts a document; without an id, the next free one is assigned.
    pub fn insert(
        collection: CollectionName,
        id: Option<DocumentId>,
        contents: impl Into<Bytes>,
    ) -> Self {
        let contents = contents.into();
        Self::new(collection, Command::Insert { id, contents })
    }

    /// Replaces the contents of the document of `header`, if it still has that revision. The bytes are stored as they are.
    pub fn update(
        collection: CollectionName,
        mut header: Header,
        contents: impl Into<Bytes>,
    ) -> Self {
        header.id.set_origin(Origin::Raw);
        let contents = contents.into();
        Self::new(collection, Command::Update { header, contents })
    }

    /// Stores `contents` under `id`, and replaces any existing document.
    pub fn overwrite(
        collection: CollectionName,
        mut id: DocumentId,
        contents: impl Into<Bytes>,
    ) -> Self {
        id.set_origin(Origin::Raw);
        let contents = contents.into();
        Self::new(collection, Command::Overwrite { id, contents })
    }

    /// Like [`update`](Self::update) or, without a revision, [`overwrite`](Self::overwrite), for contents that the caller's type
    /// has serialized. The stored fields that this type lacks are kept.
    #[doc(hidden)]
    pub fn save(
        collection: CollectionName,
        id: DocumentId,
        revision: Option<Revision>,
        contents: impl Into<Bytes>,
    ) -> Self {
        let contents = contents.into();
        Self::new(
            collection,
            Command::Save {
                id,
                revision,
                contents,
                is_relayed: false,
            },
        )
    }

    /// Returns the `Update` or, without a revision, the `Overwrite` that becomes a [`save`](Self::save) when it is applied.
    pub(crate) fn typed(
        collection: CollectionName,
        id: DocumentId,
        revision: Option<Revision>,
        contents: Vec<u8>,
    ) -> Self {
        let command = Command::marked(Origin::Typed, id, revision, contents.into());
        Self::new(collection, command)
    }

    /// Turns a [typed](Self::typed) operation into its `Save`, whose id has no mark.
    #[inline]
    pub(crate) fn resolve_typed(&mut self) {
        match self.command.origin() {
            Origin::Raw => {}
            origin => self.command.resolve(origin == Origin::Relayed),
        }
    }

    /// Deletes the document of `header`, if it still has that revision.
    pub const fn delete(collection: CollectionName, header: Header) -> Self {
        Self::new(collection, Command::Delete { header })
    }

    /// Fails the transaction unless there is a document of this id.
    pub const fn check_document_id_exists(collection: CollectionName, id: DocumentId) -> Self {
        Self::new(collection, Command::Check { id, revision: None })
    }

    /// Fails the transaction unless there is a document of this id.
    ///
    /// # Errors
    ///
    /// [`Error::Other`](crate::Error::Other) of origin `key serialization`, [`Error::DocumentIdTooLong`](crate::Error::DocumentIdTooLong).
    pub fn check_document_exists<C: Collection>(id: &C::PrimaryKey) -> Result<Self> {
        Ok(Self::check_document_id_exists(
            C::collection_name(),
            DocumentId::new::<C::PrimaryKey, C::PrimaryKey>(id)?,
        ))
    }

    /// Fails the transaction unless the document is stored in exactly this revision.
    ///
    /// # Errors
    ///
    /// [`Error::Other`](crate::Error::Other) of origin `key serialization`, [`Error::DocumentIdTooLong`](crate::Error::DocumentIdTooLong).
    pub fn check_document_is_current<C: Collection, H: HasHeader>(
        doc_or_header: &H,
    ) -> Result<Self> {
        let Header { id, revision } = doc_or_header.header()?;
        let revision = Some(revision);
        let check = Command::Check { id, revision };
        Ok(Self::new(C::collection_name(), check))
    }
}

impl Command {
    fn marked(
        origin: Origin,
        mut id: DocumentId,
        revision: Option<Revision>,
        contents: Bytes,
    ) -> Self {
        id.set_origin(origin);
        match revision {
            Some(revision) => Self::Update {
                header: Header { id, revision },
                contents,
            },
            None => Self::Overwrite { id, contents },
        }
    }

    #[inline]
    const fn origin(&self) -> Origin {
        match self {
            Self::Update { header, .. } => header.id.origin(),
            Self::Overwrite { id, .. } => id.origin(),
            _ => Origin::Raw,
        }
    }

    /// Turns an `Update` or `Overwrite` into a `Save`.
    #[inline]
    fn resolve(&mut self, is_relayed: bool) {
        let (id, revision, contents) = match self {
            Self::Update { header, contents } => (&mut header.id, Some(header.revision), contents),
            Self::Overwrite { id, contents } => (id, None, contents),
            _ => return,
        };
        id.set_origin(Origin::Raw);
        *self = Self::Save {
            id: take(id),
            revision,
            contents: take(contents),
            is_relayed,
        };
    }
}

/// Writes a typed command as a `Save`, since the mark of its id is not serialized.
fn write_command<S: Serializer>(command: &Command, serializer: S) -> Result<S::Ok, S::Error> {
    let mut save = (command.origin() != Origin::Raw).then(|| command.clone());
    if let Some(save) = &mut save {
        save.resolve(true);
    }
    save.as_ref().unwrap_or(command).serialize(serializer)
}

/// Reads a typed command in its public form, which a program may match.
fn read_command<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Command, D::Error> {
    Ok(match Command::deserialize(deserializer)? {
        Command::Save {
            id,
            revision,
            contents,
            is_relayed: true,
        } => Command::marked(Origin::Relayed, id, revision, contents),
        command => command,
    })
}
