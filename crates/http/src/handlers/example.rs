//! The route that gives an example of a collection's documents, from which the console starts a new one.

use std::time::SystemTime;

use bonsaidb_core::connection::HasSchema;
use bonsaidb_core::internal::value::types::{
    Absent, Enum, Field, Kind, Known, Node, Primitive, Struct, Tagging, Type,
};
use serde_json::{Map, Value, json};

use super::status::rfc3339;
use super::{Query, RequestContext, Response, Result};
use crate::lookup::Collection;

/// The nesting at which an example of a recursive type ends.
const DEPTH_MAX: usize = 16;
/// The most values in an example.
const VALUES_MAX: usize = 10_000;

/// Returns a document with blank values for the required fields. It is only as exact as the description of the type.
pub async fn show(context: RequestContext<'_>, _: &mut Query) -> Result<Response> {
    let database = context.database().await?;
    let name = Collection::find(&database, context.param(1))?.name;
    let described = database.schematic().collection(&name)?.document_type();
    Ok(Response::json(200, &of(&described.contents)?)?)
}

/// Returns a value of a type with only its required fields.
pub fn of(contents: &Type) -> Result<Value> {
    let now = SystemTime::now();
    let seconds = now.duration_since(SystemTime::UNIX_EPOCH);
    let seconds = seconds.unwrap_or_default().as_secs();
    let text = rfc3339(now)?;
    let mut builder = Builder {
        seconds,
        clock: text.as_str().and_then(|text| text.get(..19)).unwrap_or(""),
        values_left: VALUES_MAX,
    };
    Ok(match contents {
        Type::Opaque | Type::Any => json!({}),
        ty => builder.value(&Node::root(ty), 0),
    })
}

/// The state of one example. Times are the present one, so that a new document has not expired long ago.
struct Builder<'a> {
    seconds: u64,
    /// The time in UTC, as `2031-03-20T04:31:47`.
    clock: &'a str,
    values_left: usize,
}

impl Builder<'_> {
    fn value(&mut self, node: &Node<'_>, depth: usize) -> Value {
        if depth > DEPTH_MAX || self.values_left == 0 {
            return Value::Null;
        }
        self.values_left -= 1;
        let depth = depth + 1;
        match node.ty {
            Type::Known(known, stored) => self
                .known(*known, stored)
                .unwrap_or_else(|| self.value(&node.child(stored), depth)),
            Type::Primitive(Primitive::Char) => "a".into(),
            Type::Tuple(all) => all
                .iter()
                .map(|one| self.value(&node.child(one), depth))
                .collect(),
            Type::Struct(one) => self.fields(node, one, depth).into(),
            Type::Enum(one) => self.variant(node, one, depth),
            ty => match ty.kind() {
                None | Some(Kind::Unit) => Value::Null,
                Some(Kind::Bool) => false.into(),
                Some(Kind::Integer | Kind::Float) => 0.into(),
                Some(Kind::Text) => "".into(),
                Some(Kind::Bytes | Kind::List) => json!([]),
                Some(Kind::Map) => json!({}),
            },
        }
    }

    /// Returns the JSON of a well-known type, unless a blank of its stored form will do.
    fn known(&self, known: Known, stored: &Type) -> Option<Value> {
        let (date, time) = self.clock.split_once('T')?;
        Some(match (known, stored) {
            (Known::Uuid, _) => "00000000-0000-0000-0000-000000000000".into(),
            (Known::Decimal, _) => "0".into(),
            (Known::Address, _) => "127.0.0.1".into(),
            (Known::Instant, Type::Struct(_)) => {
                json!({ "secs_since_epoch": self.seconds, "nanos_since_epoch": 0 })
            }
            _ if stored.kind() != Some(Kind::Text) => return None,
            (Known::Instant | Known::OffsetInstant, _) => format!("{}Z", self.clock).into(),
            (Known::DateTime, _) => self.clock.into(),
            (Known::Date, _) => date.into(),
            (Known::Time, _) => time.into(),
            (Known::Duration, _) => "PT0S".into(),
            (Known::Path, _) => return None,
        })
    }

    fn fields(&mut self, node: &Node<'_>, of: &Struct, depth: usize) -> Map<String, Value> {
        let is_required = |field: &&Field| match field.absent {
            Absent::Error => true,
            Absent::Unknown => !matches!(field.ty, Type::Option(_)),
            Absent::Constant(_) | Absent::Computed => false,
        };
        let required = of.fields.iter().filter(is_required);
        let entry = |field: &Field| {
            let value = self.value(&node.child(&field.ty), depth);
            (field.name.to_string(), value)
        };
        required.map(entry).collect()
    }

    /// Returns the first variant without content, which also ends a recursive type, or else the first.
    fn variant(&mut self, node: &Node<'_>, of: &Enum, depth: usize) -> Value {
        let unit = Type::Primitive(Primitive::Unit);
        let plain = of.variants.iter().find(|variant| variant.ty == unit);
        let Some(variant) = plain.or(of.variants.first()) else {
            return Value::Null;
        };
        let (name, content) = (&*variant.name, self.value(&node.child(&variant.ty), depth));
        match (&of.tagging, content) {
            (Tagging::External, _) if plain.is_some() => name.into(),
            (Tagging::External, content) => json!({ name: content }),
            (Tagging::Internal(tag), Value::Object(mut fields)) => {
                fields.insert(tag.to_string(), name.into());
                fields.into()
            }
            (Tagging::Adjacent(tag, field), content) if plain.is_none() => {
                json!({ &**tag: name, &**field: content })
            }
            (Tagging::Internal(tag) | Tagging::Adjacent(tag, _), _) => json!({ &**tag: name }),
            (Tagging::Untagged, content) => content,
        }
    }
}
