//! Schema-less key encoding for the command line and HTTP: from a dynamic value or user-entered text to the stored
//! bytes of a key. The inverse of [`decode`](super::decode).

use std::borrow::Cow;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};
use std::str::FromStr;
use std::time::Duration;

use bonsaidb_collections::IteratorExt;
use ordered_varint::Signed;
use serde::de::DeserializeOwned;

use super::decode::invalid;
use crate::support::hex;
use crate::value::key::range::{Bound, Range};
use crate::value::key::timestamp::Timestamp;
use crate::value::key::{
    CompositeKeyEncoder, KeyEncoding, KeyField, KeyKind, KeyLayout, KeyVariant, VarInt, decimal,
    descending, is_fieldless, lowercase, path,
};
use crate::value::serialization::Value;
use crate::value::{prefix_end, time_text};
use crate::{Error, Result};

/// The text for `None`.
const NONE_TEXT: &str = "~";

impl KeyLayout {
    /// Encodes `value`, which has the shape that [`decode`](Self::decode) returns. Numbers and bytes may also be
    /// strings: `"42"`, and `"00ff"` in hexadecimal.
    ///
    /// # Errors
    ///
    /// [`Error::InvalidRequest`] if the value is not a key of this layout, or if the layout is
    /// [`Other`](Self::Other).
    pub fn encode(&self, value: &Value) -> Result<Vec<u8>> {
        let since_1970 = || {
            let nanos = u128::try_from(timestamp(text_of(value)?)?);
            from_nanos(nanos.map_err(|_| self.expected(value))?)
        };
        Ok(match self {
            Self::Basic(kind) => basic(*kind, value)?,
            Self::Option(inner) if is_none(inner, value) => {
                vec![0; 1 + inner.length().unwrap_or(0)]
            }
            Self::Option(inner) => tagged(1, inner.encode(value)?),
            Self::Result(ok, error) => match variant_of(value)? {
                ("Ok", Some(value)) => tagged(0, ok.encode(value)?),
                ("Err", Some(value)) => tagged(1, error.encode(value)?),
                _ => return Err(self.expected(value)),
            },
            Self::Composite(fields) => {
                let mut encoder = CompositeKeyEncoder::default();
                composite(fields, value, &mut encoder)?;
                encoder.finish()
            }
            Self::Enum { length, variants } => {
                let (name, value) = variant_of(value)?;
                let variant = find_variant(variants, name)?;
                if is_fieldless(variants) {
                    return Ok(variant.discriminant.clone());
                }
                let mut encoder = CompositeKeyEncoder::default();
                let discriminant = Cow::Borrowed(variant.discriminant.as_slice());
                encoder.append(discriminant, *length).map_err(invalid)?;
                fields_of_variant(variant, value, &mut encoder)?;
                encoder.finish()
            }
            Self::Uuid => uuid(text_of(value)?)?.to_vec(),
            Self::Duration => encoded(&duration(text_of(value)?)?)?,
            Self::SystemTime => encoded(&since_1970()?)?,
            Self::Timestamp => encoded(&(Timestamp::MIN + since_1970()?))?,
            Self::Units { nanos, epoch } => {
                let text = text_of(value)?;
                let time = match epoch {
                    Some(epoch) => timestamp(text)?.saturating_sub(i128::from(*epoch)),
                    None => time_text::parse_duration(text).ok_or_else(|| self.expected(value))?,
                };
                let units = Signed::from(time.div_euclid(i128::from((*nanos).max(1))));
                encoded(&units)?
            }
            Self::F32 => self.parsed::<f32>(value, "1.5")?,
            Self::F64 => self.parsed::<f64>(value, "1.5")?,
            Self::Char => self.parsed::<char>(value, "a")?,
            Self::Decimal => self.scalar(value, "12.50", decimal::encode)?,
            Self::Instant => {
                time(self.scalar(value, "2031-03-20T04:31:47Z", time_text::parse_instant)?)?
            }
            Self::DateTime => {
                time(self.scalar(value, "2031-03-20T04:31:47", time_text::parse_date_time)?)?
            }
            Self::Date => {
                let days = self.scalar(value, "2031-03-20", time_text::parse_date)?;
                encoded(&i32::try_from(days).map_err(invalid)?)?
            }
            Self::TimeOfDay => time(self.scalar(value, "04:31:47", time_text::parse_time)?)?,
            Self::SignedDuration => {
                encoded(&self.scalar(value, "-1.5s", time_text::parse_duration)?)?
            }
            Self::Path => path::encode(text_of(value)?),
            Self::IpAddr => self.parsed::<IpAddr>(value, "10.0.0.1")?,
            Self::Ipv4Addr => self.parsed::<Ipv4Addr>(value, "10.0.0.1")?,
            Self::Ipv6Addr => self.parsed::<Ipv6Addr>(value, "::1")?,
            Self::Lowercase => lowercase(text_of(value)?).into_bytes(),
            Self::Descending(field) => {
                descending::encode(&field_bytes(field, value)?, field.length)
            }
            Self::Other(name) => {
                return Err(invalid(format!("unknown key encoding for `{name}`")));
            }
        })
    }

    /// Encodes a key from text, such as `42`, `IS`, or `DE,2024` for two fields. In a composite key, `\,` is a literal
    /// comma. `~` means `None`.
    ///
    /// # Errors
    ///
    /// The errors of [`encode`](Self::encode).
    pub fn parse(&self, text: &str) -> Result<Vec<u8>> {
        self.encode(&self.value(text))
    }

    /// Returns the range of keys with the prefix `text`: the first characters of a string, or the first fields of a
    /// composite key.
    ///
    /// # Errors
    ///
    /// The errors of [`encode`](Self::encode).
    pub fn parse_prefix(&self, text: &str) -> Result<Range<Vec<u8>>> {
        let start = match self {
            Self::Composite(fields) => {
                let parts = split(text);
                if parts.len() > fields.len() {
                    return Err(invalid(format!("`{text}` has more parts than {self}")));
                }
                let mut encoder = CompositeKeyEncoder::default();
                for (field, part) in fields.iter().zip(&parts) {
                    self::field(field, &field.layout.value(part), &mut encoder)?;
                }
                encoder.finish()
            }
            Self::Descending(field) if field.length.is_none() => {
                let mut start = self.parse(text)?;
                start.pop(); // the terminator
                start
            }
            // The key of 1 is a prefix of that of 1.05, but not of that of 1.5.
            Self::Decimal => return Err(invalid("a decimal has no prefix: ask for a range")),
            _ => self.parse(text)?,
        };
        Ok(Range {
            end: prefix_end(&start).map_or(Bound::Unbounded, Bound::Excluded),
            start: Bound::Included(start),
        })
    }

    /// Parses text into an untyped value.
    fn value(&self, text: &str) -> Value {
        let parse_fields = |fields: &[KeyField], parts: &[String]| {
            let parts = parts.iter().enumerate();
            let values = parts.map(|(index, part)| match fields.get(index) {
                Some(field) => field.layout.value(part),
                None => Value::from(part.clone()),
            });
            Value::List(values.collect_vec())
        };
        match self {
            Self::Option(_) if text == NONE_TEXT => Value::None,
            Self::Option(inner) => inner.value(text),
            Self::Descending(field) => field.layout.value(text),
            Self::Basic(KeyKind::Unit) if text.is_empty() => Value::Unit,
            Self::Composite(fields) => parse_fields(fields, &split(text)),
            Self::Enum { variants, .. } if !is_fieldless(variants) => {
                let parts = split(text);
                let (name, parts) = parts.split_first().expect("there is a first part");
                let variant = variants.iter().find(|variant| variant.name == *name);
                let fields = variant.map_or(&[][..], |variant| &variant.fields);
                let name = Value::from(name.clone());
                match parts {
                    [] => name,
                    [only] if fields.len() == 1 => {
                        Value::Map(vec![(name, fields[0].layout.value(only))])
                    }
                    parts => Value::Map(vec![(name, parse_fields(fields, parts))]),
                }
            }
            Self::Result(ok, error) => match text.split_once(',') {
                Some(("Ok", rest)) => Value::Map(vec![(Value::from("Ok"), ok.value(rest))]),
                Some(("Err", rest)) => Value::Map(vec![(Value::from("Err"), error.value(rest))]),
                _ => Value::from(text.to_owned()),
            },
            _ => Value::from(text.to_owned()),
        }
    }

    /// Returns the encoded length, if it is fixed.
    pub(super) fn length(&self) -> Option<usize> {
        match self {
            Self::Basic(kind) => match kind {
                KeyKind::Unit => Some(0),
                KeyKind::Bool | KeyKind::U8 | KeyKind::I8 => Some(1),
                KeyKind::U16 | KeyKind::I16 => Some(2),
                KeyKind::U32 | KeyKind::I32 => Some(4),
                KeyKind::U64 | KeyKind::I64 => Some(8),
                KeyKind::U128 | KeyKind::I128 => Some(16),
                _ => None,
            },
            Self::Option(inner) => Some(1 + inner.length()?),
            // Tuples, and structs with one field. Others always end with their last field.
            Self::Composite(fields) if fields.iter().all(|field| field.name.is_none()) => {
                fields.iter().map(|field| field.length).sum()
            }
            Self::Enum { length, variants } if is_fieldless(variants) => *length,
            Self::IpAddr => Some(17),
            Self::Uuid | Self::SignedDuration | Self::Ipv6Addr => Some(16),
            Self::Timestamp | Self::Instant | Self::DateTime | Self::TimeOfDay => Some(12),
            Self::F32 | Self::Char | Self::Date | Self::Ipv4Addr => Some(4),
            Self::F64 => Some(8),
            Self::Descending(field) => field.length,
            _ => None,
        }
    }

    /// Parses a text, or the digits of a number.
    fn scalar<T>(&self, value: &Value, example: &str, parse: fn(&str) -> Option<T>) -> Result<T> {
        parse(&value.to_string()).ok_or_else(|| {
            invalid(format!(
                "`{value}` is not a valid {self}, such as {example}"
            ))
        })
    }

    /// Encodes a [scalar](Self::scalar) that its own type parses.
    fn parsed<K: KeyEncoding + FromStr>(&self, value: &Value, example: &str) -> Result<Vec<u8>> {
        encoded(&self.scalar(value, example, |text| text.parse::<K>().ok())?)
    }

    fn expected(&self, value: &Value) -> Error {
        invalid(format!("`{value}` is not a valid {self}"))
    }
}

fn is_none(inner: &KeyLayout, value: &Value) -> bool {
    match value {
        Value::None => true,
        // JSON's `null`.
        Value::Unit => !matches!(inner, KeyLayout::Basic(KeyKind::Unit)),
        _ => false,
    }
}

fn tagged(tag: u8, mut bytes: Vec<u8>) -> Vec<u8> {
    bytes.insert(0, tag);
    bytes
}

fn encoded<K: KeyEncoding<K>>(key: &K) -> Result<Vec<u8>> {
    Ok(key.as_ord_bytes().map_err(invalid)?.into_owned())
}

/// Reads a number or boolean, which may be given as a string.
fn parsed<K: DeserializeOwned + FromStr>(kind: KeyKind, value: &Value) -> Result<K> {
    let parsed = match value.as_str() {
        Some(text) => text.parse().ok(),
        None => value.deserialize_as::<K>().ok(),
    };
    parsed.ok_or_else(|| KeyLayout::Basic(kind).expected(value))
}

fn basic(kind: KeyKind, value: &Value) -> Result<Vec<u8>> {
    let expected = || KeyLayout::Basic(kind).expected(value);
    match kind {
        KeyKind::Unit => match value {
            Value::Unit | Value::None => Ok(Vec::new()),
            _ => Err(expected()),
        },
        KeyKind::Bool => encoded(&parsed::<bool>(kind, value)?),
        KeyKind::U8 => encoded(&parsed::<u8>(kind, value)?),
        KeyKind::U16 => encoded(&parsed::<u16>(kind, value)?),
        KeyKind::U32 => encoded(&parsed::<u32>(kind, value)?),
        KeyKind::U64 => encoded(&parsed::<u64>(kind, value)?),
        KeyKind::U128 => encoded(&parsed::<u128>(kind, value)?),
        KeyKind::I8 => encoded(&parsed::<i8>(kind, value)?),
        KeyKind::I16 => encoded(&parsed::<i16>(kind, value)?),
        KeyKind::I32 => encoded(&parsed::<i32>(kind, value)?),
        KeyKind::I64 => encoded(&parsed::<i64>(kind, value)?),
        KeyKind::I128 => encoded(&parsed::<i128>(kind, value)?),
        KeyKind::Usize | KeyKind::Unsigned => encoded(&VarInt::<u128>(parsed(kind, value)?)),
        KeyKind::Isize | KeyKind::Signed => encoded(&VarInt::<i128>(parsed(kind, value)?)),
        KeyKind::String => Ok(text_of(value)?.as_bytes().to_vec()),
        KeyKind::Bytes => match value {
            Value::Bytes(bytes) => Ok(bytes.clone()),
            Value::List(_) => value.deserialize_as::<Vec<u8>>().map_err(|_| expected()),
            // The form that JSON has for bytes.
            Value::Map(form) => match form.as_slice() {
                [(name, digits)] if name.as_str() == Some("$bytes") => {
                    digits.as_str().and_then(hex::decode).ok_or_else(expected)
                }
                _ => Err(expected()),
            },
            _ => value.as_str().and_then(hex::decode).ok_or_else(expected),
        },
    }
}

fn text_of(value: &Value) -> Result<&str> {
    let text = value.as_str();
    text.ok_or_else(|| invalid(format!("`{value}` is not valid text")))
}

fn uuid(text: &str) -> Result<[u8; 16]> {
    let digits = text.replace('-', "");
    let bytes = crate::support::hex::decode(&digits).and_then(|bytes| bytes.try_into().ok());
    bytes.ok_or_else(|| invalid(format!("`{text}` is not a UUID")))
}

fn timestamp(text: &str) -> Result<i128> {
    let example = "write one like 2031-03-20T04:31:47Z";
    let nanos = time_text::parse_timestamp(text);
    nanos.ok_or_else(|| invalid(format!("`{text}` is not a timestamp: {example}")))
}

fn time((seconds, nanos): (i128, i128)) -> Result<Vec<u8>> {
    let seconds = i64::try_from(seconds).map_err(invalid)?;
    encoded(&(seconds, u32::try_from(nanos).map_err(invalid)?))
}

fn duration(text: &str) -> Result<Duration> {
    let nanos = time_text::parse_duration(text).and_then(|nanos| u128::try_from(nanos).ok());
    let nanos = nanos.ok_or_else(|| invalid(format!("`{text}` is not a duration, such as 1.5s")));
    from_nanos(nanos?)
}

fn from_nanos(nanos: u128) -> Result<Duration> {
    let second = time_text::NANOS_PER_SECOND.unsigned_abs();
    let seconds = u64::try_from(nanos / second).map_err(invalid)?;
    let nanos = u32::try_from(nanos % second).map_err(invalid)?;
    Ok(Duration::new(seconds, nanos))
}

fn composite(fields: &[KeyField], value: &Value, encoder: &mut CompositeKeyEncoder) -> Result<()> {
    let expected = || KeyLayout::Composite(fields.to_vec()).expected(value);
    match value {
        Value::List(values) if values.len() == fields.len() => {
            let mut pairs = fields.iter().zip(values);
            pairs.try_for_each(|(one, value)| field(one, value, encoder))
        }
        Value::Map(entries) if entries.len() == fields.len() => fields.iter().try_for_each(|one| {
            let is_match = |name: &Value| name.as_str() == one.name.as_deref();
            let entry = entries.iter().find(|(name, _)| is_match(name));
            let (_, value) = entry.ok_or_else(expected)?;
            field(one, value, encoder)
        }),
        _ => Err(expected()),
    }
}

fn field(field: &KeyField, value: &Value, encoder: &mut CompositeKeyEncoder) -> Result<()> {
    let appended = encoder.append(Cow::Owned(field_bytes(field, value)?), field.length);
    appended.map_err(invalid)
}

fn field_bytes(field: &KeyField, value: &Value) -> Result<Vec<u8>> {
    match &field.layout {
        KeyLayout::Option(inner) if is_none(inner, value) => Ok(vec![0; field.length.unwrap_or(1)]),
        layout => layout.encode(value),
    }
}

/// The name of a variant, and its fields if it has any.
fn variant_of(value: &Value) -> Result<(&str, Option<&Value>)> {
    let variant = match value {
        Value::Map(entries) => match entries.as_slice() {
            [(name, fields)] => name.as_str().map(|name| (name, Some(fields))),
            _ => None,
        },
        name => name.as_str().map(|name| (name, None)),
    };
    variant.ok_or_else(|| invalid(format!("`{value}` is not a variant of an enum")))
}

fn find_variant<'v>(variants: &'v [KeyVariant], name: &str) -> Result<&'v KeyVariant> {
    let found = variants.iter().find(|variant| variant.name == name);
    found.ok_or_else(|| {
        let names = variants.iter().map(|variant| format!("`{}`", variant.name));
        let names = names.collect_vec().join(", ");
        invalid(format!("there is no variant `{name}`, but {names}"))
    })
}

fn fields_of_variant(
    variant: &KeyVariant,
    value: Option<&Value>,
    encoder: &mut CompositeKeyEncoder,
) -> Result<()> {
    match (variant.fields.as_slice(), value) {
        ([], None) => Ok(()),
        ([only], Some(value)) if only.name.is_none() => field(only, value, encoder),
        (fields, Some(value)) => composite(fields, value, encoder),
        (_, None) => Err(invalid(format!("`{}` lacks its fields", variant.name))),
    }
}

/// Splits at commas. `\` escapes the next character.
fn split(text: &str) -> Vec<String> {
    let mut parts = vec![String::new()];
    let mut characters = text.chars();
    while let Some(character) = characters.next() {
        let last = parts.last_mut().expect("there is a first part");
        match character {
            ',' => parts.push(String::new()),
            '\\' => last.extend(characters.next()),
            _ => last.push(character),
        }
    }
    parts
}
