//! The normal form of a serde value, whose dynamic key agrees with the Rust value.
//!
//! The decimals 10 and 10.0 are equal, as is one instant at two offsets, but their texts differ and have another order. So the
//! text of a well-known type is replaced by its key, and a set is sorted.

use std::path::Path;

use super::dynamic;
use crate::value::key::{KeyLayout, append_field};
use crate::value::serialization::Value;
use crate::value::types::{Kind, Known, Node, Tagging, Type};
use crate::{Error, Result};

/// What the text of a well-known type stands for.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(super) enum Meaning {
    Uuid,
    Decimal,
    /// A date or a time without an offset counts as UTC.
    Instant,
    TimeOfDay,
    Path,
}

impl Meaning {
    pub fn of(ty: &Type) -> Option<Self> {
        let Type::Known(known, stored) = ty else {
            return None;
        };
        let meaning = match known {
            Known::Uuid => Self::Uuid,
            Known::Decimal => Self::Decimal,
            Known::Instant | Known::OffsetInstant | Known::DateTime | Known::Date => Self::Instant,
            Known::Time => Self::TimeOfDay,
            Known::Path => Self::Path,
            Known::Duration | Known::Address => return None,
        };
        (stored.kind() == Some(Kind::Text)).then_some(meaning)
    }

    /// Whether its keys have the order of the type. That of paths depends on the platform.
    pub fn is_ordered(self) -> bool {
        self != Self::Path
    }

    fn key(self, value: &Value) -> Result<Vec<u8>> {
        match self {
            Self::Uuid => KeyLayout::Uuid.encode(value),
            Self::Decimal => KeyLayout::Decimal.encode(value),
            Self::Instant => KeyLayout::Instant
                .encode(value)
                .or_else(|error| KeyLayout::DateTime.encode(value).map_err(|_| error)),
            Self::TimeOfDay => KeyLayout::TimeOfDay.encode(value),
            Self::Path => {
                let (text, mut key) = (value.as_str(), Vec::new());
                let text = text.ok_or_else(|| Error::invalid_request("a path is text"))?;
                for component in Path::new(text).components() {
                    append_field(&mut key, component.as_os_str().as_encoded_bytes(), None);
                }
                Ok(key)
            }
        }
    }
}

/// Returns whether a type has a part that passes a test. Well-known types have no parts.
pub(super) fn has_part(ty: &Type, test: &dyn Fn(&Type) -> bool) -> bool {
    let has_below = || ty.children().any(|one| has_part(one, test));
    test(ty) || (!matches!(ty, Type::Known(..)) && has_below())
}

/// Returns whether the values of a type can differ from their normal forms.
pub(super) fn is_needed(ty: &Type) -> bool {
    has_part(ty, &|part| {
        matches!(part, Type::Set(_)) || Meaning::of(part).is_some()
    })
}

pub(super) fn normalize(mut value: Value, ty: &Type) -> Result<Value> {
    walk(&mut value, &Node::root(ty), &|part, ty| {
        match (Meaning::of(ty), ty, part) {
            (Some(meaning), _, part) => *part = Value::Bytes(meaning.key(part)?),
            (_, Type::Set(_), Value::List(elements)) => elements.sort_by_cached_key(|one| {
                let mut key = Vec::new();
                dynamic::encode(one, &mut key);
                key
            }),
            _ => {}
        }
        Ok(())
    })?;
    Ok(value)
}

/// Visits each part of a value that is not `None`, with its type. The parts of a part come before it.
pub(super) fn walk(
    value: &mut Value,
    node: &Node<'_>,
    visit: &dyn Fn(&mut Value, &Type) -> Result<()>,
) -> Result<()> {
    let opaque = &Type::Opaque;
    match (node.ty, &mut *value) {
        (_, Value::None | Value::Unit | Value::Some(_)) => return Ok(()),
        // A newtype may be an option of itself.
        (Type::Option(inner), _) if !std::ptr::eq(node.child(inner).ty, node.ty) => {
            return walk(value, &node.child(inner), visit);
        }
        (Type::List(element) | Type::Set(element), Value::List(all)) => {
            for one in all {
                walk(one, &node.child(element), visit)?;
            }
        }
        (Type::Tuple(types), Value::List(all)) => {
            for (one, ty) in all.iter_mut().zip(types) {
                walk(one, &node.child(ty), visit)?;
            }
        }
        (Type::Map(types), Value::Map(entries)) => {
            for (key, one) in entries {
                walk(key, &node.child(&types[0]), visit)?;
                walk(one, &node.child(&types[1]), visit)?;
            }
        }
        (Type::Struct(of), Value::Map(entries)) => {
            for (name, one) in entries {
                let field = name.as_str().and_then(|name| of.field(name));
                walk(one, &node.child(field.map_or(opaque, |one| &one.ty)), visit)?;
            }
        }
        (Type::Enum(of), _) => {
            let (name, content) = split_variant(&of.tagging, value);
            let variant = name.and_then(|name| of.variant(&name));
            return match content {
                Some(content) => walk(
                    content,
                    &node.child(variant.map_or(opaque, |one| &one.ty)),
                    visit,
                ),
                None if variant.is_some() => Ok(()),
                None => walk(value, &Node::root(opaque), visit),
            };
        }
        (Type::Opaque, Value::List(all)) => {
            all.iter_mut().try_for_each(|one| walk(one, node, visit))?;
        }
        (Type::Opaque, Value::Map(entries)) => {
            let mut parts = entries.iter_mut().flat_map(|(key, one)| [key, one]);
            parts.try_for_each(|one| walk(one, node, visit))?;
        }
        _ => {}
    }
    visit(value, node.ty)
}

/// Returns the name and the content of a variant, as far as a value has them.
fn split_variant<'v>(
    tagging: &Tagging,
    value: &'v mut Value,
) -> (Option<String>, Option<&'v mut Value>) {
    let text = |value: &Value| value.as_str().map(str::to_owned);
    let name = |tag: &str| dynamic::child(value, &tag.into()).and_then(text);
    match tagging {
        Tagging::Internal(tag) => (name(tag), Some(value)),
        Tagging::Adjacent(tag, content) => {
            (name(tag), dynamic::child_mut(value, &(**content).into()))
        }
        Tagging::External => match value {
            Value::Map(entries) => match &mut **entries {
                [(name, content)] => (text(name), Some(content)),
                _ => (None, None),
            },
            name => (text(name), None),
        },
        Tagging::Untagged => (None, None),
    }
}
