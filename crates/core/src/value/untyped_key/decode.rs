//! Schema-less key decoding for tools: from the stored bytes of a primary or index key to a dynamic value, guided by
//! its stored type description ([`KeyLayout`]).
//!
//! Values follow serde's data model, except that times, UUIDs, decimals and non-finite floats are strings.

use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};

use bonsaidb_collections::IteratorExt;
use ordered_varint::{Signed, Unsigned};

use crate::value::key::timestamp::Timestamp;
use crate::value::key::{
    ByteSource, CompositeKeyDecoder, Key, KeyField, KeyKind, KeyLayout, KeyVariant,
    UnknownEnumVariant, decimal, descending, is_fieldless, path,
};
use crate::value::serialization::Value;
use crate::value::time_text;
use crate::{Error, Result};

impl KeyLayout {
    /// Decodes a key for display. Without a layout that matches, the value is its bytes.
    #[doc(hidden)]
    #[must_use]
    pub fn decode_or_bytes(layout: Option<&Self>, key: &[u8]) -> Value {
        let value = layout.and_then(|layout| layout.decode(key).ok());
        value.unwrap_or_else(|| Value::Bytes(key.to_vec()))
    }

    /// Returns the value of an encoded key.
    ///
    /// # Errors
    ///
    /// [`Error::InvalidRequest`] if the bytes are not a key of this layout, or
    /// if the layout is [`Other`](Self::Other).
    pub fn decode(&self, bytes: &[u8]) -> Result<Value> {
        Ok(match self {
            Self::Basic(kind) => basic(*kind, bytes)?,
            Self::Option(value) => match bytes.split_first() {
                None | Some((0, _)) => Value::None,
                Some((_, rest)) => value.decode(rest)?,
            },
            Self::Result(ok, error) => match bytes.split_first() {
                Some((0, rest)) => tagged("Ok", ok.decode(rest)?),
                Some((_, rest)) => tagged("Err", error.decode(rest)?),
                None => return Err(invalid("the key is empty")),
            },
            Self::Composite(fields) => {
                let mut decoder = CompositeKeyDecoder::default_for(ByteSource::Borrowed(bytes));
                let value = composite(fields, &mut decoder)?;
                decoder.finish().map_err(invalid)?;
                value
            }
            Self::Enum { variants, .. } if is_fieldless(variants) => {
                Value::Text(variant(variants, bytes)?.name.clone())
            }
            Self::Enum { length, variants } => {
                let mut decoder = CompositeKeyDecoder::default_for(ByteSource::Borrowed(bytes));
                let discriminant = decoder.field(*length).map_err(invalid)?.into_owned();
                let value = enumeration(variant(variants, &discriminant)?, &mut decoder)?;
                decoder.finish().map_err(invalid)?;
                value
            }
            Self::Uuid => Value::Text(uuid(read::<[u8; 16]>(bytes)?)),
            Self::Duration => {
                let duration = read::<std::time::Duration>(bytes)?;
                Value::Text(time_text::duration(time_text::nanos(duration)))
            }
            Self::SystemTime => {
                // A `Duration` also holds times beyond the range of this platform's `SystemTime`.
                let since_1970 = read::<std::time::Duration>(bytes)?;
                Value::Text(time_text::rfc3339(time_text::nanos(since_1970)))
            }
            Self::Timestamp => {
                let Timestamp { seconds, nanos } = read(bytes)?;
                let seconds = i128::from(seconds) * time_text::NANOS_PER_SECOND;
                Value::Text(time_text::rfc3339(seconds + i128::from(nanos)))
            }
            Self::Units { nanos, epoch } => {
                let units = i128::from(read::<Signed>(bytes)?);
                let time = units.checked_mul(i128::from(*nanos));
                let time = time.ok_or_else(|| invalid("the time is out of range"))?;
                Value::Text(match epoch {
                    // Neither is near the limits: a varint has 123 bits, an epoch 64.
                    Some(epoch) => time_text::rfc3339(time.saturating_add(i128::from(*epoch))),
                    None => time_text::duration(time),
                })
            }
            // The shortest digits of an `f32` are not those of the same number as an `f64`.
            Self::F32 => float(read::<f32>(bytes)?.to_string().parse().map_err(invalid)?),
            Self::F64 => float(read(bytes)?),
            Self::Char => Value::Text(read::<char>(bytes)?.into()),
            Self::Decimal => {
                Value::Text(decimal::decode(bytes).ok_or_else(|| invalid("not a decimal"))?)
            }
            Self::Instant => Value::Text(time(bytes, time_text::date_time_text)? + "Z"),
            Self::DateTime => Value::Text(time(bytes, time_text::date_time_text)?),
            Self::Date => Value::Text(time_text::date_text(read::<i32>(bytes)?.into())),
            Self::TimeOfDay => Value::Text(time(bytes, time_text::time_text)?),
            Self::SignedDuration => Value::Text(time_text::duration(read(bytes)?)),
            Self::Path => Value::Text(path::decode(bytes).ok_or_else(|| invalid("not a path"))?),
            Self::IpAddr => Value::Text(read::<IpAddr>(bytes)?.to_string()),
            Self::Ipv4Addr => Value::Text(read::<Ipv4Addr>(bytes)?.to_string()),
            Self::Ipv6Addr => Value::Text(read::<Ipv6Addr>(bytes)?.to_string()),
            Self::Lowercase => Value::Text(read(bytes)?),
            Self::Descending(field) => {
                let ascending = descending::decode(bytes, field.length).map_err(invalid)?;
                field.layout.decode(&ascending)?
            }
            Self::Other(name) => {
                return Err(invalid(format!("unknown key encoding for `{name}`")));
            }
        })
    }

    /// Returns the bytes of the first `count` fields of a composite key.
    ///
    /// # Errors
    ///
    /// [`Error::InvalidRequest`] if the layout or the key has fewer fields.
    pub fn first_fields<'k>(&self, key: &'k [u8], count: u8) -> Result<&'k [u8]> {
        let fields = match self {
            Self::Composite(fields) => fields.get(..count.into()),
            _ => None,
        };
        let fields = fields.ok_or_else(|| {
            invalid(format!(
                "{self} is not a composite of {count} or more fields"
            ))
        })?;
        let mut decoder = CompositeKeyDecoder::default_for(ByteSource::Borrowed(key));
        for field in fields {
            decoder.field(field.length).map_err(invalid)?;
        }
        Ok(&key[..decoder.consumed()])
    }
}

pub(super) fn invalid(error: impl std::fmt::Display) -> Error {
    Error::InvalidRequest(format!("invalid key: {error}"))
}

fn read<K: for<'k> Key<'k>>(bytes: &[u8]) -> Result<K> {
    K::from_ord_bytes(ByteSource::Borrowed(bytes)).map_err(invalid)
}

fn float(number: f64) -> Value {
    if number.is_finite() {
        Value::Float(number)
    } else {
        Value::Text(number.to_string())
    }
}

fn time(bytes: &[u8], format: fn(i128, i128) -> String) -> Result<String> {
    let (seconds, nanos) = read::<(i64, u32)>(bytes)?;
    Ok(format(seconds.into(), nanos.into()))
}

fn tagged(variant: &str, value: Value) -> Value {
    Value::Map(vec![(Value::Text(variant.to_owned()), value)])
}

fn basic(kind: KeyKind, bytes: &[u8]) -> Result<Value> {
    Ok(match kind {
        KeyKind::Unit if bytes.is_empty() => Value::Unit,
        KeyKind::Unit => return Err(invalid("the key has unexpected bytes")),
        KeyKind::Bool => Value::from(read::<bool>(bytes)?),
        KeyKind::U8 => Value::from(read::<u8>(bytes)?),
        KeyKind::U16 => Value::from(read::<u16>(bytes)?),
        KeyKind::U32 => Value::from(read::<u32>(bytes)?),
        KeyKind::U64 => Value::from(read::<u64>(bytes)?),
        KeyKind::U128 => Value::from(read::<u128>(bytes)?),
        KeyKind::I8 => Value::from(read::<i8>(bytes)?),
        KeyKind::I16 => Value::from(read::<i16>(bytes)?),
        KeyKind::I32 => Value::from(read::<i32>(bytes)?),
        KeyKind::I64 => Value::from(read::<i64>(bytes)?),
        KeyKind::I128 => Value::from(read::<i128>(bytes)?),
        KeyKind::Usize | KeyKind::Unsigned => Value::from(u128::from(read::<Unsigned>(bytes)?)),
        KeyKind::Isize | KeyKind::Signed => Value::from(i128::from(read::<Signed>(bytes)?)),
        KeyKind::String => Value::Text(read::<String>(bytes)?),
        KeyKind::Bytes => Value::from(bytes.to_vec()),
    })
}

/// The fields of a struct with their names, those of a tuple without.
fn composite(fields: &[KeyField], decoder: &mut CompositeKeyDecoder<'_, '_>) -> Result<Value> {
    let mut names = Vec::new();
    let mut values = Vec::new();
    for field in fields {
        let bytes = decoder.field(field.length).map_err(invalid)?;
        values.push(field.layout.decode(&bytes)?);
        names.extend(field.name.clone().map(Value::Text));
    }
    Ok(if names.is_empty() || names.len() < values.len() {
        Value::List(values)
    } else {
        Value::Map(names.into_iter().zip(values).collect_vec())
    })
}

fn variant<'v>(variants: &'v [KeyVariant], discriminant: &[u8]) -> Result<&'v KeyVariant> {
    let found = variants
        .iter()
        .find(|variant| variant.discriminant == discriminant);
    found.ok_or_else(|| invalid(UnknownEnumVariant))
}

fn enumeration(variant: &KeyVariant, decoder: &mut CompositeKeyDecoder<'_, '_>) -> Result<Value> {
    if variant.fields.is_empty() {
        return Ok(Value::Text(variant.name.clone()));
    }
    let fields = match composite(&variant.fields, decoder)? {
        Value::List(mut only) if only.len() == 1 => only.remove(0),
        fields => fields,
    };
    Ok(tagged(&variant.name, fields))
}

fn uuid(bytes: [u8; 16]) -> String {
    let digits = format!("{:032x}", u128::from_be_bytes(bytes));
    let groups = [0..8, 8..12, 12..16, 16..20, 20..32];
    groups.map(|group| &digits[group]).join("-")
}
