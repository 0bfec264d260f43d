//! Where a program goes on, as text: `d2a.91b0c3f4` is behind the document with the id `2a`, `m2a.616e61.07dd41aa` behind what it
//! emitted under a key. The last part tells lists and queries apart, so that none takes the token of another one. All parts are
//! hexadecimal. An empty text is the beginning.

use std::fmt::{self, Display, Write};

use arc_bytes::serde::Bytes;
use serde::{Deserialize, Serialize};
use sha2::{Digest, Sha256};

use crate::Error;
use crate::connection::{Bound, Range, Sort};
use crate::document::DocumentId;
use crate::hex;
use crate::schema::view::map::Serialized;

/// The place of a mapping in its view.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Position {
    /// The encoded key.
    pub key: Bytes,
    /// The document that emitted it.
    pub id: DocumentId,
}

impl Position {
    /// Whether `mapping` comes behind this place.
    pub(super) fn is_before(&self, mapping: &Serialized, order: Sort) -> bool {
        let this = (&self.key[..], &self.id);
        let other = (&mapping.key[..], &mapping.source.id);
        match order {
            Sort::Ascending => this < other,
            Sort::Descending => this > other,
        }
    }
}

/// The item that a program has taken last.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Token {
    Document(DocumentId),
    Mapping(Position),
}

impl Display for Token {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (kind, id, key) = match self {
            Self::Document(id) => ('d', id, None),
            Self::Mapping(Position { key, id }) => ('m', id, Some(key)),
        };
        f.write_char(kind)?;
        hex::write(f, id)?;
        key.map_or(Ok(()), |key| {
            f.write_char('.')?;
            hex::write(f, key)
        })
    }
}

/// What tells the tokens of a collection or view from others: a hash of the name.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Source([u8; 4]);

impl Source {
    pub(crate) fn new(name: &impl Display) -> Self {
        let hash = Sha256::digest(name.to_string());
        Self([hash[0], hash[1], hash[2], hash[3]])
    }

    /// Returns the text of a token.
    pub(super) fn write(self, token: &Token) -> String {
        format!("{token}.{:08x}", u32::from_be_bytes(self.0))
    }

    /// Returns the token without what tells it from others, if it is one of this source.
    fn strip(self, token: &str) -> Option<&str> {
        let (token, source) = token.rsplit_once('.')?;
        (hex::decode(source)? == self.0).then_some(token)
    }
}

/// Leaves out the documents up to the token's.
pub(crate) fn ids_after(
    token: &str,
    source: Source,
    ids: Range<DocumentId>,
    order: Sort,
) -> Result<Range<DocumentId>, Error> {
    if token.is_empty() {
        return Ok(ids);
    }
    let id = source.strip(token);
    let id = id.and_then(|id| hex::decode(id.strip_prefix('d')?));
    let id = id.and_then(|id| DocumentId::try_from(&id[..]).ok());
    let id = id.ok_or_else(|| invalid(token, "list"))?;
    let end = match order {
        Sort::Ascending => &ids.start,
        Sort::Descending => &ids.end,
    };
    let is_inside = match (end, order) {
        (Bound::Unbounded, _) => true,
        (Bound::Included(end) | Bound::Excluded(end), Sort::Ascending) => id >= *end,
        (Bound::Included(end) | Bound::Excluded(end), Sort::Descending) => id <= *end,
    };
    Ok(match order {
        _ if !is_inside => ids,
        Sort::Ascending => ids.after(id),
        Sort::Descending => ids.before(id),
    })
}

/// Returns the place of the token's mapping, or nothing without a token.
pub(crate) fn position(token: &str, source: Source) -> Result<Option<Position>, Error> {
    if token.is_empty() {
        return Ok(None);
    }
    let parts = source.strip(token);
    let parts = parts.and_then(|parts| parts.strip_prefix('m')?.split_once('.'));
    let position = parts.and_then(|(id, key)| {
        let id = DocumentId::try_from(&hex::decode(id)?[..]).ok()?;
        let key = Bytes(hex::decode(key)?);
        Some(Position { key, id })
    });
    position
        .map(Some)
        .ok_or_else(|| invalid(token, "view query"))
}

fn invalid(token: &str, of: &str) -> Error {
    let token = token.chars().take(40).collect::<String>();
    let text = format!(
        "`{token}` is not a token of a {of}: give `after` what `token()` of an earlier stream of the same {of} has returned"
    );
    Error::other("page token", text)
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
    fn tokens_read_back() {
        for bytes in [&b""[..], b"\0", b"a.b", &[0xff; 40]] {
            let token = source().write(&Token::Document(id(bytes)));
            let ids = ids_after(&token, source(), Range::default(), Sort::Ascending).unwrap();
            assert_eq!(ids, Range::default().after(id(bytes)));
            for key in [&b""[..], b"\0.\xff"] {
                let place = Position {
                    key: Bytes::from(key),
                    id: id(bytes),
                };
                let token = source().write(&Token::Mapping(place.clone()));
                assert_eq!(position(&token, source()).unwrap(), Some(place));
                assert!(position(&token, Source::new(&"others")).is_err());
                let is_plain = |c: char| c.is_ascii_alphanumeric() || c == '.';
                assert!(token.chars().all(is_plain), "{token}");
            }
        }
    }

    #[test]
    fn what_is_no_token_is_refused() {
        let of_notes = |token: &str| {
            let source = source().write(&Token::Document(id(b"")));
            format!("{token}{}", &source[1..])
        };
        for token in ["x", "00", "d0", "d0 ", "d+1", "dé", "m00.00", "d00."] {
            for token in [token.to_owned(), of_notes(token)] {
                let refused = ids_after(&token, source(), Range::default(), Sort::Ascending);
                let text = refused.unwrap_err().to_string();
                assert!(text.contains(&token), "{text}");
            }
        }
        for token in ["x", "d00", "m00", "m00.0", "mé.é", "m00.00.00"] {
            assert!(position(token, source()).is_err(), "{token}");
            assert!(position(&of_notes(token), source()).is_err(), "{token}");
        }
        let too_long = "00".repeat(DocumentId::MAX_LENGTH + 1);
        assert!(position(&of_notes(&format!("m{too_long}.")), source()).is_err());
    }

    /// Otherwise, a program that is given a list of a few documents could make it one of others.
    #[test]
    fn a_token_from_elsewhere_does_not_widen_a_range() {
        let range = || Range::default().start_at(id(b"c")).before(id(b"f"));
        let after = |token: &[u8], order| {
            let token = source().write(&Token::Document(id(token)));
            ids_after(&token, source(), range(), order).unwrap()
        };
        assert_eq!(after(b"a", Sort::Ascending), range());
        assert_eq!(after(b"c", Sort::Ascending), range().after(id(b"c")));
        assert_eq!(after(b"x", Sort::Descending), range());
        assert_eq!(after(b"d", Sort::Descending), range().before(id(b"d")));
    }
}
