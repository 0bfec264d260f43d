//! The changeset format: a prefix-compressed binary encoding of a list of puts and deletes of documents and key-value
//! entries. Backups, the [undo log](crate::changes::history) and the key-value journal use it.
//!
//! A *key* is an encoded collection name, `00` and a document id; or [`KEYS`], `00` and a key-value row key. Each
//! change has:
//!
//! 1. the length of the prefix shared with the previous key (varint);
//! 2. the length of the remaining suffix (varint), and the suffix;
//! 3. 0 for no value, or the value's length + 1 (varint), and the value.

use crate::varint;

/// The container name of key-value entries, which sorts after all collections.
pub const KEYS: &str = "~keys";

/// The state of a key at one point in time.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum State<T> {
    /// The key had no value.
    Absent,
    /// It could not be read.
    Damaged,
    /// The value.
    Value(T),
}

impl<T> State<T> {
    /// Transforms the value, if there is one.
    pub fn map<U>(self, map: impl FnOnce(T) -> U) -> State<U> {
        match self {
            Self::Absent => State::Absent,
            Self::Damaged => State::Damaged,
            Self::Value(value) => State::Value(map(value)),
        }
    }
}

impl<T> From<Option<T>> for State<T> {
    fn from(value: Option<T>) -> Self {
        value.map_or(Self::Absent, Self::Value)
    }
}

/// Returns the key for an id in a container.
pub fn key_of(container: &str, id: &[u8]) -> Vec<u8> {
    [container.as_bytes(), &[0], id].concat()
}

/// Returns the container and the id.
pub fn split_key(key: &[u8]) -> Option<(&str, &[u8])> {
    let end = key.iter().position(|byte| *byte == 0)?;
    Some((std::str::from_utf8(&key[..end]).ok()?, &key[end + 1..]))
}

/// The builder of a changeset.
#[derive(Debug, Default)]
pub struct Changeset {
    /// The encoded changes.
    pub bytes: Vec<u8>,
    /// The last key.
    key: Vec<u8>,
}

impl Changeset {
    /// Appends a change; `None` is a deletion.
    pub fn push(&mut self, key: &[u8], value: Option<&[u8]>) {
        let common = self.key.iter().zip(key).take_while(|(a, b)| a == b).count();
        push(&mut self.bytes, common, &key[common..], value);
        self.key.truncate(common);
        self.key.extend_from_slice(&key[common..]);
    }

    /// Removes all changes.
    pub fn clear(&mut self) {
        self.bytes.clear();
        self.key.clear();
    }
}

/// Appends a change whose key shares nothing with the one before it.
pub fn push_whole(bytes: &mut Vec<u8>, key: &[u8], value: Option<&[u8]>) {
    push(bytes, 0, key, value);
}

fn push(bytes: &mut Vec<u8>, common: usize, rest: &[u8], value: Option<&[u8]>) {
    varint::push(common as u64, bytes);
    varint::push_bytes(rest, bytes);
    varint::push(value.map_or(0, |value| value.len() as u64 + 1), bytes);
    bytes.extend_from_slice(value.unwrap_or_default());
}

/// Decodes the next change and returns its value, or `None` if it is corrupt. Updates `key` from the previous key to
/// this one.
#[allow(clippy::option_option)] // whether it can be read, and whether there is a value
pub fn decode_next<'b>(rest: &mut &'b [u8], key: &mut Vec<u8>) -> Option<Option<&'b [u8]>> {
    let common = varint::split_length(rest)?;
    if common > key.len() {
        return None;
    }
    key.truncate(common);
    key.extend_from_slice(varint::split_bytes(rest)?);
    let length = varint::split_length(rest)?;
    Some(match length.checked_sub(1) {
        None => None,
        Some(length) => Some(rest.split_off(..length)?),
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn changes_round_trip_and_truncated_ones_fail() {
        let changes = [
            (key_of("a", b""), Some(&b""[..])),
            (key_of("a", b"1"), None),
            (key_of("a", b"12"), Some(b"value")),
            (key_of(KEYS, b"12"), Some(b"value")),
        ];
        let mut changeset = Changeset::default();
        let mut ends = Vec::new();
        for (key, value) in &changes {
            changeset.push(key, *value);
            ends.push(changeset.bytes.len());
        }
        for end in 0..=changeset.bytes.len() {
            let (mut rest, mut key) = (&changeset.bytes[..end], Vec::new());
            let mut read = 0;
            while !rest.is_empty() {
                let Some(value) = decode_next(&mut rest, &mut key) else {
                    break;
                };
                assert_eq!((&key, value), (&changes[read].0, changes[read].1));
                read += 1;
            }
            assert_eq!(read, ends.iter().filter(|whole| **whole <= end).count());
        }
        assert_eq!(split_key(&changes[2].0), Some(("a", &b"12"[..])));
        assert_eq!(split_key(b"a"), None);
    }
}
