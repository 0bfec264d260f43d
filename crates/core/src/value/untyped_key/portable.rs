//! `PortableId`: an id as the HTTP API and serialized documents give it, in the values that JSON has.

use std::collections::BTreeMap;

use bonsaidb_collections::IteratorExt;
use serde::{Deserialize, Serialize};

use crate::Result;
use crate::support::hex;
use crate::value::document::DocumentId;
use crate::value::document::readable::large_integer;
use crate::value::key::{KeyKind, KeyLayout};
use crate::value::serialization::Value;

/// The value of a key. Integers beyond 2^53 are strings, and bytes are `{"$bytes": "00ff"}`.
#[derive(Serialize, Deserialize)]
#[serde(untagged, expecting = "the id is no value of JSON")]
pub(crate) enum PortableId {
    Null,
    Bool(bool),
    Unsigned(u64),
    Signed(i64),
    Float(f64),
    Text(String),
    List(Vec<PortableId>),
    Map(BTreeMap<String, PortableId>),
}

impl PortableId {
    /// Decodes an id. Without a matching layout, the value is its bytes.
    pub fn decode(layout: Option<&KeyLayout>, id: &[u8]) -> Self {
        let mut id = KeyLayout::decode_or_bytes(layout, id);
        quote_large_integers(&mut id);
        Self::from_value(id)
    }

    /// The inverse of [`decode`](Self::decode).
    pub fn encode(self, layout: &KeyLayout) -> Result<DocumentId> {
        let value = self.into_value();
        let bytes = layout.encode(&value).or_else(|error| {
            let raw = KeyLayout::Basic(KeyKind::Bytes).encode(&value).ok();
            raw.filter(|_| matches!(value, Value::Map(_))).ok_or(error)
        })?;
        DocumentId::try_from(&bytes[..])
    }

    fn from_value(value: Value) -> Self {
        match value {
            Value::None | Value::Unit => Self::Null,
            Value::Some(inner) => Self::from_value(*inner),
            Value::Bool(value) => Self::Bool(value),
            // Wider ones are text by now.
            Value::Unsigned(number) => u64::try_from(number).map_or(Self::Null, Self::Unsigned),
            Value::Negative(number) => i64::try_from(number).map_or(Self::Null, Self::Signed),
            Value::Float(number) => Self::Float(number),
            Value::Text(text) => Self::Text(text),
            Value::Bytes(bytes) => {
                let digits = Self::Text(hex::encode(&bytes));
                Self::Map(std::iter::once(("$bytes".to_owned(), digits)).collect_map())
            }
            Value::List(parts) => Self::List(parts.into_iter().map(Self::from_value).collect_vec()),
            Value::Map(fields) => {
                let field =
                    |(name, part): (Value, Value)| (name.to_string(), Self::from_value(part));
                Self::Map(fields.into_iter().map(field).collect_map())
            }
        }
    }

    fn into_value(self) -> Value {
        match self {
            Self::Null => Value::Unit,
            Self::Bool(value) => Value::Bool(value),
            Self::Unsigned(number) => Value::Unsigned(number.into()),
            Self::Signed(number) => Value::from(i128::from(number)),
            Self::Float(number) => Value::Float(number),
            Self::Text(text) => Value::Text(text),
            Self::List(parts) => Value::List(parts.into_iter().map(Self::into_value).collect_vec()),
            Self::Map(fields) => {
                let field = |(name, part): (String, Self)| (Value::Text(name), part.into_value());
                Value::Map(fields.into_iter().map(field).collect_vec())
            }
        }
    }
}

/// Turns the integers of an id that JavaScript would round into strings.
pub fn quote_large_integers(id: &mut Value) {
    if let Some(digits) = large_integer(id) {
        *id = Value::Text(digits);
    }
    match id {
        Value::List(parts) => parts.iter_mut().for_each(quote_large_integers),
        Value::Map(fields) => fields
            .iter_mut()
            .for_each(|(_, part)| quote_large_integers(part)),
        _ => {}
    }
}
