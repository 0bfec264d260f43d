//! The types of a collection's documents and ids.

use bonsaidb_core::document::{BorrowedDocument, DocumentId};
use bonsaidb_core::internal::catalog::steps::StepAction;
use bonsaidb_core::internal::catalog::{FromJson, JsonDocuments};
use bonsaidb_core::internal::value::json::Json;
use bonsaidb_core::internal::value::types::Type;
use bonsaidb_core::key::{ByteSource, Key, KeyLayout};
use bonsaidb_core::keyvalue::Timestamp;
use bonsaidb_core::schema::{CollectionName, Schematic};

use bonsaidb_core::{Error, Result};

use crate::dump::envelope;
use crate::error::{invalid, reason};

/// The types of one collection.
#[derive(Clone, Copy)]
pub(in crate::import) struct Types<'a> {
    pub(super) schematic: &'a Schematic,
    pub(super) name: &'a CollectionName,
    documents: Option<JsonDocuments>,
    pub(super) contents: &'a Type,
    pub(super) id: &'a KeyLayout,
    pub(super) version: u16,
    /// Whether the rows come from this program, so that their work needs no bound.
    pub is_trusted: bool,
}

impl<'a> Types<'a> {
    /// Returns `None` for an unknown collection.
    pub fn of(schematic: &'a Schematic, name: &'a CollectionName) -> Option<Self> {
        let definition = schematic.collection(name).ok()?;
        Some(Self {
            schematic,
            name,
            documents: definition.json,
            contents: &definition.document_type().contents,
            id: &definition.layout,
            version: definition.version,
            is_trusted: false,
        })
    }

    /// Returns the codec. Without one, only the envelopes of an export can be imported.
    pub(super) fn documents(self) -> Result<JsonDocuments> {
        self.documents.ok_or_else(|| {
            Error::unsupported(format_args!(
                "documents of `{}` can be written only by a program that has their type, with \
                 serde's traits",
                self.name
            ))
        })
    }

    /// Returns whether the documents are known to have a field.
    pub(super) fn declares(self, name: &str) -> bool {
        matches!(self.contents, Type::Struct(one) if one.field(name).is_some())
    }

    /// Returns a warning if steps have changed the documents, since the rows may be older.
    pub(super) fn warning_of_steps(self) -> Option<String> {
        let mut steps = self.schematic.steps().iter();
        let last = steps
            .rfind(|step| matches!(&step.action, StepAction::Each(name, _) if name == self.name))?;
        Some(format!(
            "the step `{}` runs once in a database. If these rows are older than it, import \
             them into a new one that is opened with `defer_steps`",
            last.name
        ))
    }

    pub(super) fn has_expired(self, contents: &[u8]) -> bool {
        let Some(index) = self.schematic.expiry_index(self.name) else {
            return false;
        };
        let entries = index
            .map(&BorrowedDocument::new(DocumentId::default(), contents))
            .unwrap_or_default();
        entries.iter().any(|entry| {
            Timestamp::from_ord_bytes(ByteSource::Borrowed(&entry.key))
                .is_ok_and(|time| time <= Timestamp::now())
        })
    }

    /// Encodes an id from JSON.
    pub fn encode_id(self, json: Json<'_>) -> Result<Vec<u8>> {
        envelope::read_id(self.id, json)
    }

    /// Gives a document the encoded id from the field or column `name`. It must equal a natural id.
    pub(super) fn keep_id(
        self,
        document: &mut FromJson,
        name: &str,
        id: Result<Vec<u8>>,
    ) -> Result<()> {
        let why = match (
            id.and_then(|id| DocumentId::try_from(&id[..])),
            &document.id,
        ) {
            (Err(error), _) => reason(&error),
            (Ok(id), Some(natural)) if id != *natural => format!(
                "the document's natural id is `{}`",
                self.id.decode(natural)?
            ),
            (Ok(id), _) => {
                document.id = Some(id);
                return Ok(());
            }
        };
        let has_remedy = why.contains("`unit`")
            || why.contains("`zone`")
            || matches!(self.id, KeyLayout::Composite(_));
        let advice = if has_remedy {
            ""
        } else {
            ". With `renumber`, documents get new ids"
        };
        Err(invalid(format_args!(
            "`{name}` cannot be kept as the id: {why}{advice}"
        )))
    }
}
