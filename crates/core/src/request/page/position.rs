//! [`Position`]: the place of a mapping in its view, as a page token has it.

use std::cmp::Ordering;

use arc_bytes::serde::Bytes;

use super::Token;
use crate::Result;
use crate::request::query::Sort;
use crate::value::document::DocumentId;
use crate::value::mapping::Serialized;

/// The position of a mapping in its view.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Position {
    /// The encoded key.
    pub key: Bytes,
    /// The document that emitted it.
    pub id: DocumentId,
    /// The number of consumed mappings with this key and document: 1, unless the document emitted the key several
    /// times.
    pub taken: u32,
}

impl Position {
    /// Returns the position in the token of a view query.
    ///
    /// # Errors
    ///
    /// [`Error::InvalidRequest`](crate::Error::InvalidRequest) if it is malformed.
    pub fn of(token: &Token) -> Result<Self> {
        let decode = || {
            let (length, rest) = token.position.split_first_chunk()?;
            let (count, rest) = rest.split_first_chunk()?;
            let (key, id) = rest.split_at_checked(u32::from_be_bytes(*length) as usize)?;
            Some(Self {
                key: key.into(),
                id: id.try_into().ok()?,
                taken: u32::from_be_bytes(*count),
            })
        };
        decode().ok_or_else(Token::malformed)
    }

    /// Returns the bytes for a token: the length of the key, the count, the key and the id.
    pub fn encode(&self) -> Vec<u8> {
        let length = u32::try_from(self.key.len()).unwrap_or(u32::MAX);
        let (length, taken) = (length.to_be_bytes(), self.taken.to_be_bytes());
        [&length[..], &taken, &self.key, &self.id].concat()
    }

    /// Adds the count of `previous`, if it has the same key and document.
    pub fn count_after(&mut self, previous: &Self) {
        if self.id == previous.id && self.key == previous.key {
            self.taken = self.taken.saturating_add(previous.taken);
        }
    }

    /// Removes the mappings up to this position from a list in `order`.
    pub(crate) fn remove_up_to(&self, mappings: &mut Vec<Serialized>, order: Sort) {
        let mut taken = 0;
        mappings.retain(|mapping| {
            match (
                (&mapping.key[..], &mapping.source.id).cmp(&(&self.key[..], &self.id)),
                order,
            ) {
                (Ordering::Equal, _) => {
                    taken += 1;
                    taken > self.taken
                }
                (ordering, Sort::Ascending) => ordering.is_gt(),
                (ordering, Sort::Descending) => ordering.is_lt(),
            }
        });
    }
}

impl From<Serialized> for Position {
    fn from(mapping: Serialized) -> Self {
        Self {
            key: mapping.key,
            id: mapping.source.id,
            taken: 1,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::request::page::Page;

    fn decode(bytes: &[u8]) -> Result<Position> {
        Position::of(&Page::default().token(bytes))
    }

    #[test]
    fn positions_round_trip() {
        for id in [&b""[..], b"\0", &[0xff; 40]] {
            for key in [&b""[..], b"\0.\xff"] {
                let position = Position {
                    key: key.into(),
                    id: id.try_into().unwrap(),
                    taken: 2,
                };
                assert_eq!(decode(&position.encode()).unwrap(), position);
            }
        }
    }

    #[test]
    fn malformed_positions_are_refused() {
        let long_id = vec![0; 8 + DocumentId::MAX_LENGTH + 1];
        for bytes in [&[][..], &[0; 7], &[0xff; 12], &long_id] {
            assert!(decode(bytes).is_err());
        }
    }
}
