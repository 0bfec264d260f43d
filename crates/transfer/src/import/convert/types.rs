//! The types of a collection's documents and ids, and a bound on the work of trying values against them.

use std::cell::Cell;

use bonsaidb_core::document::DocumentId;
use bonsaidb_core::internal::catalog::{FromJson, JsonDocuments};
use bonsaidb_core::internal::value::json::Json;
use bonsaidb_core::key::KeyLayout;
use bonsaidb_core::schema::{CollectionName, Schematic};

use bonsaidb_core::{Error, Result};

use crate::dump::envelope;
use crate::error::{invalid, reason};

/// The bytes of JSON that the attempts for a client's batch may read: a constant, and a multiple of the batch.
const BUDGET_BYTES: usize = 512 << 20;
const BUDGET_FACTOR: usize = 64;

/// The types of one collection.
#[derive(Clone, Copy)]
pub(in crate::import) struct Types<'a> {
    pub(super) schematic: &'a Schematic,
    pub(super) name: &'a CollectionName,
    documents: Option<JsonDocuments>,
    pub(super) id: &'a KeyLayout,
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
            id: &definition.layout,
            is_trusted: false,
        })
    }

    /// Returns the codec. Without one, only the envelopes of an export can be imported.
    fn documents(self) -> Result<JsonDocuments> {
        self.documents.ok_or_else(|| {
            Error::unsupported(format_args!(
                "documents of `{}` can be written only by a program that has their type, with \
                 serde's traits",
                self.name
            ))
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
        Err(invalid(format_args!(
            "`{name}` cannot be kept as the id: {why}. With `renumber`, documents get new ids, \
             and references to the old ones break"
        )))
    }
}

/// The reader of one batch's documents.
pub(super) struct Codec<'a> {
    pub types: Types<'a>,
    budget_bytes: Cell<usize>,
}

impl<'a> Codec<'a> {
    pub fn new(types: Types<'a>, batch_bytes: usize) -> Self {
        Self {
            types,
            budget_bytes: Cell::new(
                batch_bytes
                    .saturating_mul(BUDGET_FACTOR)
                    .saturating_add(BUDGET_BYTES),
            ),
        }
    }

    pub fn read(&self, json: &str) -> Result<FromJson> {
        self.spend(json)?;
        self.types.documents()?.read(json.as_bytes())
    }

    /// Reads a valid object, given the [offsets of its punctuation](Parsed::object).
    pub fn read_object(&self, json: &str, marks: &[usize]) -> Result<FromJson> {
        self.spend(json)?;
        self.types.documents()?.read_parsed(Json::unchecked(json))
    }

    /// Returns the message with which the type refuses `json`, or nothing.
    pub fn refusal(&self, json: &str) -> String {
        message(self.read(json))
    }

    pub fn check_budget(&self) -> Result<()> {
        match self.budget_bytes.get() {
            0 if !self.types.is_trusted => Err(Error::limit_exceeded(
                "too many values of the batch need a conversion: import into the folder while no \
                 server runs",
            )),
            _ => Ok(()),
        }
    }

    pub fn spend(&self, json: &str) -> Result<()> {
        self.budget_bytes
            .update(|left| left.saturating_sub(json.len()));
        self.check_budget()
    }
}

/// Returns the message of a failed attempt, or nothing.
pub(super) fn message(attempt: Result<FromJson>) -> String {
    attempt.err().as_ref().map(reason).unwrap_or_default()
}

/// Returns the rest of a message, if it is about the value at `path` or a part of it.
pub(super) fn strip_path<'m>(message: &'m str, path: &str) -> Option<&'m str> {
    message
        .strip_prefix(path)
        .filter(|rest| rest.starts_with([':', '.', '[']))
}
