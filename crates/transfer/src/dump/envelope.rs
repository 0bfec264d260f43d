//! The envelope: one document as a JSON line, with all that an import needs to restore it.
//!
//! | field | contents |
//! |---|---|
//! | `id` | the id. Integers beyond 2^53 are strings, and `{"$key": "00ff"}` has the bytes of an id without an exact JSON form |
//! | `rev` | the revision, which an import ignores |
//! | `doc` | the document, unless its format is unknown |
//! | `version` | the version of the type that `doc` has. An import needs it if the type has several |
//! | `stored` | the stored bytes, if `doc` may not determine them. An import uses them unless `doc` was edited |
//! | `error` | instead of all but `id`: the reason why the document cannot be read |

use std::borrow::Cow;
use std::collections::BTreeSet;

use bonsaidb_core::document::{DocumentId, OwnedDocument};
use bonsaidb_core::internal::catalog::unknown_fields::FindUnknownFields;
use bonsaidb_core::internal::catalog::{FromJson, JsonDocuments, versions};
use bonsaidb_core::internal::support::hex;
use bonsaidb_core::internal::value::json::Json;
use bonsaidb_core::internal::value::{is_marked, json};
use bonsaidb_core::key::KeyLayout;
use bonsaidb_core::schema::{CollectionName, Schematic};
use bonsaidb_core::serialization::{self, Value};
use bonsaidb_core::{Error, Result};

use crate::report::record_some;

const DEFAULT_FORMAT: Option<&str> = Some("pot");

/// A parsed envelope.
#[derive(Clone, Copy, Default)]
pub struct Envelope<'a> {
    pub id: Option<Json<'a>>,
    pub rev: Option<Json<'a>>,
    pub doc: Option<Json<'a>>,
    pub version: Option<Json<'a>>,
    pub stored: Option<Json<'a>>,
    pub error: Option<Json<'a>>,
}

impl<'a> Envelope<'a> {
    pub fn parse(line: &'a [u8]) -> Result<Self> {
        let fields = Json::parse(line)?.fields().unwrap_or_default();
        Self::from_fields(&fields)
            .ok_or_else(|| Error::invalid_json("a line of the dump has an unknown field"))
    }

    /// Returns `None` if the object has any other field.
    pub fn from_fields(fields: &[(Cow<'a, str>, Json<'a>)]) -> Option<Self> {
        let mut envelope = Self::default();
        for (name, value) in fields {
            let field = match &**name {
                "id" => &mut envelope.id,
                "rev" => &mut envelope.rev,
                "doc" => &mut envelope.doc,
                "version" => &mut envelope.version,
                "stored" => &mut envelope.stored,
                "error" => &mut envelope.error,
                _ => return None,
            };
            *field = Some(*value);
        }
        Some(envelope)
    }

    /// Returns whether it has an id, a revision and contents, as the line of a readable document does.
    pub fn is_complete(&self) -> bool {
        let has_contents = self.doc.is_some() || self.stored.and_then(Json::bytes).is_some();
        self.id.is_some() && self.rev.is_some() && has_contents && self.error.is_none()
    }

    /// Returns the contents to store in `collection`, after checking them against its type. `read` converts JSON of the current version.
    pub fn restore(
        self,
        schematic: &Schematic,
        collection: &CollectionName,
        read: &mut dyn FnMut(Json<'_>) -> Result<FromJson>,
    ) -> Result<FromJson> {
        let definition = schematic.collection(collection)?;
        let current = definition.version;
        if self.version.is_none() && self.rev.is_some() && current > 1 {
            return Err(Error::invalid_json(format!(
                "the line has no `version`: add that of the program that listed it, from 1 to \
                 {current}"
            )));
        }
        let version = self.version.map_or(Ok(current), |version| {
            json::parse(version.as_str().as_bytes())
        })?;
        let stored = self
            .stored
            .map(|stored| {
                stored
                    .bytes()
                    .ok_or_else(|| Error::invalid_json("`stored` must be bytes"))
            })
            .transpose()?;
        let stored = stored.filter(|stored| self.doc.is_none_or(|doc| is_unedited(doc, stored)));
        let contents = match (stored, self.doc, definition.json) {
            _ if version > current => {
                return Err(Error::invalid_json(format!(
                    "a newer program wrote it, as version {version}; this program reads versions \
                     up to {current}"
                )));
            }
            (Some(stored), ..) => stored,
            (None, None, _) => return Err(Error::invalid_json("the document is missing")),
            (None, Some(doc), Some(_)) if version == current => {
                return read(doc);
            }
            (None, Some(doc), _) if definition.format == DEFAULT_FORMAT => {
                versions::join(version, serialization::to_vec(&doc.to_value()?)?)
            }
            (None, Some(_), _) => {
                return Err(Error::invalid_json(format!(
                    "this program cannot write version {version} of the collection's format from \
                     JSON"
                )));
            }
        };
        schematic.check_document(collection, None, &contents)?;
        let id = definition
            .natural_id
            .map_or(Ok(None), |natural_id| natural_id(&contents))?;
        Ok(FromJson {
            contents,
            id,
            ignored: Vec::new(),
        })
    }
}

/// Returns whether `doc` is the JSON of `stored`, with its fields in any order. Contents of an unknown format have no fields.
fn is_unedited(doc: Json<'_>, stored: &[u8]) -> bool {
    let normalized = |mut value| {
        if let Value::Map(fields) = &mut value {
            fields.sort_by(|(left, _), (right, _)| left.as_str().cmp(&right.as_str()));
        }
        json::value_to_string(&value).ok()
    };
    let original = read_untyped(stored).unwrap_or(Value::Map(Vec::new()));
    doc.to_value()
        .is_ok_and(|doc| normalized(doc) == normalized(original))
}

/// Reads contents of a self-describing format: Pot, or a JSON object.
fn read_untyped(contents: &[u8]) -> Option<Value> {
    match versions::split(contents).1 {
        object @ [b'{', ..] => Json::parse(object).and_then(Json::to_value).ok(),
        other => Value::from_slice(other).ok(),
    }
}

/// Reads the `id` of an envelope.
pub fn read_id(layout: &KeyLayout, id: Json<'_>) -> Result<Vec<u8>> {
    let raw = match id.fields().as_deref() {
        Some([(name, digits)]) if name == "$key" => hex::decode(digits.as_str().trim_matches('"')),
        Some(_) if matches!(layout, KeyLayout::Other(_)) => id.bytes(),
        _ => None,
    };
    raw.map_or_else(|| layout.encode(&id.to_value()?), Ok)
}

/// The writer of one collection's envelopes.
pub struct EnvelopeWriter {
    layout: KeyLayout,
    codec: Option<JsonDocuments>,
    unknown_fields: Option<FindUnknownFields>,
    version: u16,
    has_default_format: bool,
    /// The paths of stored fields that the envelopes so far lack.
    pub ignored: BTreeSet<String>,
}

impl EnvelopeWriter {
    pub fn new(schematic: &Schematic, collection: &CollectionName) -> Result<Self> {
        let definition = schematic.collection(collection)?;
        Ok(Self {
            layout: definition.layout.clone(),
            codec: definition.json,
            unknown_fields: definition.protected_fields,
            version: definition.version,
            has_default_format: definition.format == DEFAULT_FORMAT,
            ignored: BTreeSet::new(),
        })
    }

    /// Appends the line of a document, or of its error.
    pub fn write(&mut self, document: &OwnedDocument, lines: &mut Vec<u8>) -> Result<()> {
        let (start, header) = (lines.len(), &document.header);
        lines.extend(
            format!(
                r#"{{"id":{},"rev":"{}""#,
                self.id(&header.id)?,
                header.revision
            )
            .bytes(),
        );
        match self.write_contents(&document.contents, lines) {
            Ok(version) => lines.extend(format!(",\"version\":{version}}}\n").bytes()),
            Err(error) => {
                lines.truncate(start);
                return self.write_error(&header.id, &error, lines);
            }
        }
        Ok(())
    }

    pub fn write_error(&self, id: &DocumentId, error: &Error, lines: &mut Vec<u8>) -> Result<()> {
        let error = serde_json::Value::from(error.to_string());
        lines.extend(format!("{{\"id\":{},\"error\":{error}}}\n", self.id(id)?).bytes());
        Ok(())
    }

    /// Appends `doc` and `stored`, and returns the version that they have.
    fn write_contents(&mut self, contents: &[u8], line: &mut Vec<u8>) -> Result<u16> {
        // The type would drop the fields of a newer program.
        let protected = self
            .unknown_fields
            .map_or(Ok(Vec::new()), |find| find(contents))?;
        if let Some(codec) = self.codec
            && protected.is_empty()
        {
            line.extend(br#","doc":"#);
            codec.write(contents, line)?;
            self.record_ignored(codec, contents);
            return Ok(self.version);
        }
        let (version, body) = versions::split(contents);
        let mut is_exact = false;
        if let Some(value) = read_untyped(contents) {
            let doc = json::value_to_string(&value)?;
            // Unmarked Pot has the compact forms of types, and a `RawValue` is stored as a struct. Their JSON differs from the type's.
            is_exact = self.has_default_format
                && is_marked(body)
                && !doc.contains("$serde_json::private::");
            line.extend(format!(r#","doc":{doc}"#).bytes());
        }
        if !is_exact {
            line.extend(format!(r#","stored":{{"$bytes":"{}"}}"#, hex::encode(contents)).bytes());
        }
        // Arbitrary bytes can begin like a version marker.
        Ok(if is_exact {
            version
        } else {
            version.min(self.version)
        })
    }

    /// Records the stored fields that the type lacks. The conversion of an older version drops fields on purpose.
    fn record_ignored(&mut self, codec: JsonDocuments, contents: &[u8]) {
        let paths = match versions::split(contents) {
            (version, _) if version != self.version || self.unknown_fields.is_some() => return,
            _ if self.has_default_format => codec.unknown_fields(contents),
            (_, object @ [b'{', ..]) => codec.read(object).map(|read| read.ignored),
            _ => return,
        };
        record_some(&mut self.ignored, paths.unwrap_or_default());
    }

    /// Returns the JSON of an id.
    pub fn id(&self, id: &DocumentId) -> Result<String> {
        let mut value = KeyLayout::decode_or_bytes(Some(&self.layout), id);
        json::quote_large_integers(&mut value);
        let text = json::value_to_string(&value)?;
        // To an import, `null` means that the document has no id.
        let is_exact = text != "null"
            && read_id(&self.layout, Json::parse(text.as_bytes())?)
                .is_ok_and(|read| read == id[..]);
        Ok(if is_exact {
            text
        } else {
            format!(r#"{{"$key":"{}"}}"#, hex::encode(id))
        })
    }
}
