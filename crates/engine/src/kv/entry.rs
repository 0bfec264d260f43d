//! The row format of key-value entries.
//!
//! Key: namespace length (varint) ‖ namespace ‖ key. The keys of a namespace are thus contiguous and sorted.
//!
//! Value: tag ‖ optional expiration ‖ payload. The tag is `00` for bytes, `01` signed, `02` unsigned or `03` float,
//! plus 4 with an expiration and 8 with compression. The expiration has seconds (8 bytes) and nanoseconds (4),
//! big-endian. The payload is the bytes, or their length (varint) and a [block](crate::compression), or the number (8
//! bytes, little-endian).

use std::time::Duration;

use bonsaidb_core::keyvalue::{KeyOperation, Numeric, Timestamp, Value};

use crate::compression::Compression;
use crate::tables::split_row_key;
use crate::{Error, Result, compression, varint};

/// The most bytes of a namespace and key together. They are part of the row keys of both tables.
pub(super) const KEY_BYTES_MAX: usize = 1 << 19;

/// The most bytes of a value, or of all values of a transaction. They must fit in one store transaction.
pub(super) const VALUE_BYTES_MAX: usize = 256 << 20;

/// The assumed error of a follower's estimate of the leader's clock.
const CLOCK_MARGIN: Duration = Duration::from_secs(1);

const EXPIRES: u8 = 4;

const COMPRESSED: u8 = 8;

/// The value and expiration of a key.
#[derive(Clone, Debug, PartialEq, serde::Serialize, serde::Deserialize)]
pub struct Entry {
    /// The value.
    pub value: Value,
    /// The time from which the key counts as absent.
    pub expiration: Option<Timestamp>,
}

/// The longest row key that is built on the stack.
pub(super) const SHORT_KEY_BYTES: usize = 96;

/// Builds the row key of an operation in `buffer`, if it fits.
pub(super) fn short_row_key<'a>(
    namespace: Option<&str>,
    key: &str,
    buffer: &'a mut [u8; SHORT_KEY_BYTES],
) -> Option<&'a [u8]> {
    let namespace = namespace.unwrap_or_default();
    let (start, end) = (1 + namespace.len(), 1 + namespace.len() + key.len());
    let row = buffer.get_mut(..end)?;
    // A varint of one byte: namespaces that fit are shorter than 128.
    row[0] = u8::try_from(namespace.len()).ok()?;
    row[1..start].copy_from_slice(namespace.as_bytes());
    row[start..].copy_from_slice(key.as_bytes());
    Some(row)
}

/// Returns the row key of an operation.
pub(super) fn row_key(operation: &KeyOperation) -> Result<Vec<u8>> {
    row_key_of(operation.namespace.as_deref(), &operation.key)
}

/// Returns the row key for a key in a namespace.
pub fn row_key_of(namespace: Option<&str>, key: &str) -> Result<Vec<u8>> {
    let namespace = namespace.unwrap_or_default();
    let bytes = namespace.len() + key.len();
    if bytes > KEY_BYTES_MAX {
        return Err(Error::KeyTooLong { bytes });
    }
    let mut row = Vec::with_capacity(bytes + 3);
    varint::push_bytes(namespace.as_bytes(), &mut row);
    row.extend_from_slice(key.as_bytes());
    Ok(row)
}

impl Entry {
    /// Returns the heap size of the value.
    pub fn bytes(&self) -> usize {
        match &self.value {
            Value::Bytes(bytes) => bytes.len(),
            Value::Numeric(_) => 0,
        }
    }

    /// Whether the expiration is so close that only the leader can decide it.
    pub fn expires_soon(&self, now: Timestamp) -> bool {
        self.has_expired(now + CLOCK_MARGIN)
    }

    /// Whether the key counts as absent.
    pub fn has_expired(&self, now: Timestamp) -> bool {
        self.expiration.is_some_and(|expiration| expiration <= now)
    }

    /// Returns the row value.
    pub fn encode(&self, compression: Option<Compression>) -> Vec<u8> {
        let block = match &self.value {
            Value::Bytes(value) => compression.and_then(|codec| codec.compress(value)),
            Value::Numeric(_) => None,
        };
        let (kind, number) = match &self.value {
            Value::Bytes(_) if block.is_some() => (COMPRESSED, [0; 8]),
            Value::Bytes(_) => (0, [0; 8]),
            Value::Numeric(Numeric::Integer(number)) => (1, number.to_le_bytes()),
            Value::Numeric(Numeric::UnsignedInteger(number)) => (2, number.to_le_bytes()),
            Value::Numeric(Numeric::Float(number)) => (3, number.to_le_bytes()),
        };
        let stored = block.as_ref().map_or(self.bytes(), Vec::len);
        let mut bytes = Vec::with_capacity(1 + 12 + 8 + stored);
        match self.expiration {
            None => bytes.push(kind),
            Some(expiration) => {
                bytes.push(kind | EXPIRES);
                bytes.extend_from_slice(&encode_time(expiration));
            }
        }
        match (&self.value, block) {
            (Value::Bytes(value), Some(block)) => {
                varint::push(value.len() as u64, &mut bytes);
                bytes.extend_from_slice(&block);
            }
            (Value::Bytes(value), None) => bytes.extend_from_slice(value),
            (Value::Numeric(_), _) => bytes.extend_from_slice(&number),
        }
        bytes
    }

    /// Whether the entry that is stored as `bytes` expires at this time.
    pub fn expires_at(bytes: &[u8], time: Timestamp) -> Option<bool> {
        let (_, expiration, _) = split(bytes)?;
        Some(expiration == Some(time))
    }

    /// Whether the entry that is stored as `bytes` counts as absent.
    pub fn is_expired(bytes: &[u8], now: Timestamp) -> Option<bool> {
        let (_, expiration, _) = split(bytes)?;
        Some(expiration.is_some_and(|expiration| expiration <= now))
    }

    /// Reads the entry that is stored as `bytes` in a row.
    pub fn decode(row: &[u8], bytes: &[u8]) -> Result<Self> {
        let damaged = || Error::damaged(name(row));
        let (kind, expiration, mut rest) = split(bytes).ok_or_else(damaged)?;
        let number = || rest.try_into().map_err(|_| damaged());
        let value = match kind {
            0 => Value::Bytes(rest.into()),
            1 => Value::Numeric(Numeric::Integer(i64::from_le_bytes(number()?))),
            2 => Value::Numeric(Numeric::UnsignedInteger(u64::from_le_bytes(number()?))),
            3 => Value::Numeric(Numeric::Float(f64::from_le_bytes(number()?))),
            COMPRESSED => {
                let length = varint::split_length(&mut rest);
                let length = length.filter(|length| *length <= VALUE_BYTES_MAX);
                let mut value = Vec::new();
                let length = length.ok_or_else(damaged)?;
                compression::decompress(rest, length, &mut value, || name(row))?;
                Value::Bytes(value.into())
            }
            _ => return Err(damaged()),
        };
        Ok(Self { value, expiration })
    }
}

/// Names an entry for errors.
fn name(row: &[u8]) -> String {
    let key = split_row_key(row).map_or("of an impossible name", |(_, key)| key);
    format!("the value of key `{key}`")
}

/// The kind of value, the expiration and the value.
fn split(bytes: &[u8]) -> Option<(u8, Option<Timestamp>, &[u8])> {
    let (kind, rest) = bytes.split_first()?;
    if kind & EXPIRES == 0 {
        return Some((*kind, None, rest));
    }
    let (time, rest) = rest.split_first_chunk()?;
    Some((kind & !EXPIRES, Some(decode_time(time)), rest))
}

/// Encodes a timestamp in an order-preserving way.
pub(super) fn encode_time(time: Timestamp) -> [u8; 12] {
    let mut bytes = [0; 12];
    bytes[..8].copy_from_slice(&time.seconds.to_be_bytes());
    bytes[8..].copy_from_slice(&time.nanos.to_be_bytes());
    bytes
}

pub(super) fn decode_time(bytes: &[u8; 12]) -> Timestamp {
    let [seconds @ .., a, b, c, d] = *bytes;
    Timestamp {
        seconds: u64::from_be_bytes(seconds),
        nanos: u32::from_be_bytes([a, b, c, d]),
    }
}

#[cfg(test)]
mod tests {
    use bonsaidb_core::keyvalue::Command;

    use super::*;

    #[test]
    fn entries_round_trip() {
        let values = [
            Value::Bytes(Vec::new().into()),
            Value::Bytes(vec![1; 300].into()),
            Value::Numeric(Numeric::Integer(i64::MIN)),
            Value::Numeric(Numeric::UnsignedInteger(u64::MAX)),
            Value::Numeric(Numeric::Float(f64::NEG_INFINITY)),
        ];
        for value in values {
            for expiration in [None, Some(Timestamp::MIN), Some(Timestamp::MAX)] {
                let value = value.clone();
                let entry = Entry { value, expiration };
                for compression in [None, Some(Compression::Lz4)] {
                    let bytes = entry.encode(compression);
                    let is_compressed = bytes[0] & COMPRESSED != 0;
                    let is_long = cfg!(feature = "compression") && entry.bytes() == 300;
                    assert_eq!(is_compressed, is_long && compression.is_some());
                    assert_eq!(Entry::decode(b"\0key", &bytes).unwrap(), entry);
                }
            }
        }
        for damaged in [
            &[][..],
            &[8],
            &[8, 0xff, 0x7f],
            &[9; 9],
            &[1, 2],
            &[4; 12],
            &[0xff; 40],
        ] {
            let error = Entry::decode(b"\0key", damaged).unwrap_err();
            assert!(error.to_string().contains("key `key`"), "{error}");
        }
    }

    #[test]
    fn keys_of_different_namespaces_are_different() {
        let names = ["", "a", "a\0", "a\0b", "b"];
        let mut rows = Vec::new();
        for (namespace, key) in names
            .iter()
            .flat_map(|n| names.iter().map(move |k| (*n, *k)))
        {
            let operation = KeyOperation {
                namespace: Some(namespace.to_owned()),
                key: key.to_owned(),
                command: Command::Delete,
            };
            let row = row_key(&operation).unwrap();
            let mut buffer = [0; SHORT_KEY_BYTES];
            assert_eq!(
                short_row_key(Some(namespace), key, &mut buffer),
                Some(&row[..])
            );
            assert_eq!(split_row_key(&row), Some((namespace, key)));
            rows.push(row);
        }
        rows.sort();
        rows.dedup();
        assert_eq!(rows.len(), names.len() * names.len());
    }
}
