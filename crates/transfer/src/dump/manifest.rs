//! The first line of a dump: its collections, with what the schema says of their ids and fields. And the last line of each collection.

use std::collections::BTreeSet;

use bonsaidb_core::Result;
use bonsaidb_core::key::{KeyKind, KeyLayout};
use bonsaidb_core::schema::{CollectionName, Schematic};
use serde::{Deserialize, Serialize};

#[derive(Debug, Serialize, Deserialize)]
pub struct Manifest {
    /// Whether all collections are known to come from one snapshot.
    pub one_snapshot: bool,
    pub collections: Vec<Outline>,
}

/// The last line of a collection.
#[derive(Debug, Default, Serialize, Deserialize)]
pub struct Trailer {
    /// The name of the collection.
    pub end: String,
    /// The paths of stored fields that the type lacks.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub ignored: BTreeSet<String>,
}

/// The description of a collection.
#[derive(Debug, Serialize, Deserialize)]
pub struct Outline {
    /// The name, without the authority `private`.
    pub name: String,
    pub version: u16,
    pub id: Hint,
    /// The JSON of the greatest id that it ever had, if ids are sequential.
    pub id_counter: Option<String>,
    /// The fields of a composite id. Those of a tuple have no names.
    pub id_parts: Vec<(Option<String>, Hint)>,
    /// The fields of the struct, if the program has it.
    pub fields: Vec<Field>,
}

#[derive(Debug, Serialize, Deserialize)]
pub struct Field {
    pub name: String,
    #[serde(rename = "type")]
    pub hint: Hint,
    pub is_natural_id: bool,
    /// The target of its foreign key.
    pub references: Option<String>,
}

/// The kind of a Rust type. It is only a hint, since serde attributes can change the serialized form.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Hint {
    Boolean,
    Integer,
    Real,
    Text,
    Bytes,
    SystemTime,
    Instant,
    #[default]
    #[serde(other)]
    Other,
}

impl Outline {
    pub fn of(
        schematic: &Schematic,
        collection: &CollectionName,
        id_counter: Option<String>,
    ) -> Result<Self> {
        let definition = schematic.collection(collection)?;
        let layout = &definition.layout;
        let id_parts = match layout {
            KeyLayout::Composite(parts) => &parts[..],
            _ => &[],
        };
        let fields = schematic
            .evaluator(collection)?
            .named_fields()
            .into_iter()
            .map(|field| {
                let key = schematic.foreign_keys().iter().find(|key| {
                    key.index.collection == *collection && key.field == field.rust_name
                });
                Field {
                    name: field.name.to_owned(),
                    hint: field.layout.as_ref().map_or(Hint::Other, Hint::of),
                    is_natural_id: field.is_natural_id,
                    references: key.map(|key| short_name(&key.target)),
                }
            });
        Ok(Self {
            name: short_name(collection),
            version: definition.version,
            id: Hint::of(layout),
            id_counter,
            id_parts: id_parts
                .iter()
                .map(|part| (part.name.clone(), Hint::of(&part.layout)))
                .collect(),
            fields: fields.collect(),
        })
    }
}

impl Hint {
    fn of(layout: &KeyLayout) -> Self {
        match layout {
            KeyLayout::Option(inner) => Self::of(inner),
            KeyLayout::Descending(field) => Self::of(&field.layout),
            KeyLayout::Basic(KeyKind::Bool) => Self::Boolean,
            KeyLayout::Basic(KeyKind::Bytes) => Self::Bytes,
            KeyLayout::Basic(KeyKind::String)
            | KeyLayout::Char
            | KeyLayout::Lowercase
            | KeyLayout::Uuid
            | KeyLayout::Path
            | KeyLayout::IpAddr
            | KeyLayout::Ipv4Addr
            | KeyLayout::Ipv6Addr
            | KeyLayout::Decimal => Self::Text,
            KeyLayout::Basic(kind) if *kind != KeyKind::Unit => Self::Integer,
            KeyLayout::F32 | KeyLayout::F64 => Self::Real,
            KeyLayout::SystemTime => Self::SystemTime,
            KeyLayout::Instant => Self::Instant,
            _ => Self::Other,
        }
    }
}

/// Returns a name without the authority `private`.
pub fn short_name(name: &CollectionName) -> String {
    let text = name.to_string();
    let private = text.strip_prefix("private.").map(str::to_owned);
    private.unwrap_or(text)
}

/// Returns the short names of the targets of a collection's foreign keys.
pub fn referenced_collections(schematic: &Schematic, collection: &CollectionName) -> Vec<String> {
    let keys = schematic
        .foreign_keys()
        .iter()
        .filter(|key| key.index.collection == *collection);
    keys.map(|key| short_name(&key.target)).collect()
}

/// Returns whether others can refer to a collection whose documents can expire, or be deleted by the cascade of an expiry.
pub fn is_expiring_target(schematic: &Schematic, collection: &CollectionName) -> bool {
    let mut expiring = schematic
        .collections()
        .filter(|name| schematic.expiry_index(name).is_some());
    expiring.any(|name| {
        schematic
            .foreign_keys_reached_from(name)
            .iter()
            .any(|key| key.target == *collection)
    })
}
