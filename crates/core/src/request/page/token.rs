//! Page tokens: the text form of a scan position, for keyset pagination.
//!
//! `d2a.SNAPSHOT.SOURCE` is the position after the document with the id `2a`, and `m2a.616e61.1.SNAPSHOT.SOURCE` that
//! after the first mapping it emitted under a key. `SNAPSHOT` is a [`SnapshotId`] and `SOURCE` a hash of the
//! collection's or view's name, so that no other history, list or query accepts the token. All parts are hexadecimal.
//! An empty token is the beginning.

use std::cmp::Ordering;
use std::fmt::{self, Display};

use arc_bytes::serde::Bytes;
use serde::{Deserialize, Serialize};
use sha2::{Digest, Sha256};

use super::SnapshotId;
use crate::request::query::Sort;
use crate::support::hex;
use crate::value::key::range::{Bound, Range};
use crate::value::mapping::Serialized;
use crate::value::record::DocumentId;
use crate::{Error, Result};

/// The position of a mapping in its view.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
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

/// The position of the last item consumed.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Token {
    Document(DocumentId),
    Mapping(Position),
}

impl Display for Token {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Document(id) => write!(f, "d{}", hex::encode(id)),
            Self::Mapping(Position { key, id, taken }) => {
                write!(f, "m{}.{}.{taken:x}", hex::encode(id), hex::encode(key))
            }
        }
    }
}

/// A hash of the name of the collection or view that a token belongs to.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Source(pub(super) [u8; 4]);

impl Source {
    pub(crate) fn new(name: &impl Display) -> Self {
        let hash = Sha256::digest(name.to_string());
        Self([hash[0], hash[1], hash[2], hash[3]])
    }

    /// Returns the text of a token.
    pub(crate) fn write(self, token: &Token, snapshot: &SnapshotId) -> String {
        format!("{token}.{snapshot}.{:08x}", u32::from_be_bytes(self.0))
    }

    /// Returns the position part of the token, if it belongs to this source.
    pub(super) fn strip(self, token: &str) -> Option<&str> {
        let (token, source) = token.rsplit_once('.')?;
        let (token, snapshot) = token.rsplit_once('.')?;
        SnapshotId::parse(snapshot)?;
        (hex::decode(source)? == self.0).then_some(token)
    }
}

/// Narrows the range to the ids after the token.
pub(crate) fn ids_after(
    token: &str,
    source: Source,
    ids: Range<DocumentId>,
    order: Sort,
) -> Result<Range<DocumentId>> {
    if token.is_empty() {
        return Ok(ids);
    }
    let id = source.strip(token);
    let id = id.and_then(|id| hex::decode(id.strip_prefix('d')?));
    let id = id.and_then(|id| DocumentId::try_from(&id[..]).ok());
    let id = id.ok_or_else(|| invalid(token, "list"))?;
    // A token from before the range must not widen it.
    Ok(match (order, &ids.start, &ids.end) {
        (Sort::Ascending, Bound::Included(start) | Bound::Excluded(start), _) if id < *start => ids,
        (Sort::Descending, _, Bound::Included(end) | Bound::Excluded(end)) if id > *end => ids,
        (Sort::Ascending, ..) => ids.after(id),
        (Sort::Descending, ..) => ids.before(id),
    })
}

/// Returns the position of the token's mapping.
pub(crate) fn position(token: &str, source: Source) -> Result<Position> {
    let parse = || {
        let (id, rest) = source.strip(token)?.strip_prefix('m')?.split_once('.')?;
        let (key, count) = rest.split_once('.')?;
        Some(Position {
            key: Bytes(hex::decode(key)?),
            id: DocumentId::try_from(&hex::decode(id)?[..]).ok()?,
            taken: u32::from_str_radix(count, 16).ok()?,
        })
    };
    parse().ok_or_else(|| invalid(token, "view query"))
}

fn invalid(token: &str, of: &str) -> Error {
    let token = token.chars().take(40).collect::<String>();
    let text = format!(
        "`{token}` is not a token of a {of}: pass `after` the `token()` of an earlier stream of \
         the same {of}"
    );
    Error::invalid_request(text)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn id(bytes: &[u8]) -> DocumentId {
        DocumentId::try_from(bytes).unwrap()
    }

    fn source() -> Source {
        Source::new(&"notes")
    }

    #[test]
    fn tokens_round_trip() {
        for bytes in [&b""[..], b"\0", b"a.b", &[0xff; 40]] {
            let token = source().write(&Token::Document(id(bytes)), &7.into());
            let ids = ids_after(&token, source(), Range::default(), Sort::Ascending).unwrap();
            assert_eq!(ids, Range::default().after(id(bytes)));
            for key in [&b""[..], b"\0.\xff"] {
                let place = Position {
                    key: Bytes::from(key),
                    id: id(bytes),
                    taken: 2,
                };
                let token = source().write(&Token::Mapping(place.clone()), &7.into());
                assert_eq!(position(&token, source()).unwrap(), place);
                assert_eq!(SnapshotId::of_token(&token), Some(7.into()));
                assert!(position(&token, Source::new(&"others")).is_err());
                let is_plain = |c: char| c.is_ascii_alphanumeric() || c == '.';
                assert!(token.chars().all(is_plain), "{token}");
            }
        }
    }

    #[test]
    fn malformed_tokens_are_refused() {
        let of_notes = |token: &str| {
            let source = source().write(&Token::Document(id(b"")), &7.into());
            format!("{token}{}", &source[1..])
        };
        for token in ["x", "00", "d0", "d0 ", "d+1", "dé", "m00.00", "d00."] {
            for token in [token.to_owned(), of_notes(token)] {
                let refused = ids_after(&token, source(), Range::default(), Sort::Ascending);
                let text = refused.unwrap_err().to_string();
                assert!(text.contains(&token), "{text}");
            }
        }
        for token in ["x", "d00", "m00", "m00.0", "mé.é", "m00.00", "m00.00.00.00"] {
            assert!(position(token, source()).is_err(), "{token}");
            assert!(position(&of_notes(token), source()).is_err(), "{token}");
        }
        let too_long = "00".repeat(DocumentId::MAX_LENGTH + 1);
        assert!(position(&of_notes(&format!("m{too_long}..1")), source()).is_err());
    }

    /// Otherwise a forged token could reach documents outside of the range.
    #[test]
    fn a_token_from_elsewhere_does_not_widen_a_range() {
        let range = || Range::default().start_at(id(b"c")).before(id(b"f"));
        let after = |token: &[u8], order| {
            let token = source().write(&Token::Document(id(token)), &7.into());
            ids_after(&token, source(), range(), order).unwrap()
        };
        assert_eq!(after(b"a", Sort::Ascending), range());
        assert_eq!(after(b"c", Sort::Ascending), range().after(id(b"c")));
        assert_eq!(after(b"x", Sort::Descending), range());
        assert_eq!(after(b"d", Sort::Descending), range().before(id(b"d")));
    }
}
