//! [`Token`]: the page token of every list, view query, query by filter and search, for keyset pagination.
//!
//! Its text is `POSITION.SNAPSHOT.BINDING`, all hexadecimal. In the token of a search, the numbers of its [`SearchContext`] follow
//! `POSITION`, each after an `s`. The empty text is the beginning.
//! `BINDING` is masked by a checksum of the position and the statistics, so that no query accepts a token in which they are mistyped.
//!
//! 1. The engine gives each [`Page`] its snapshot and its [`Binding`], and checks both when the token comes back.
//! 2. A token names no index, so it stays valid when the plan changes.
//! 3. A token is not signed. A forged one only selects another position or ranking within what its query may read.

use std::fmt::{self, Display};

use super::{Binding, Page, SnapshotId};
use crate::request::query::{SearchContext, SearchStatistics};
use crate::support::hex;
use crate::{Error, Result};

/// The most numbers that are parsed from the token of a search. No search has as many terms.
const NUMBERS_MAX: usize = 256;

/// The position after an item of a result.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Token {
    /// The sort key of a row, or the encoded [`Position`](super::Position) of a mapping.
    pub position: Vec<u8>,
    /// The state that all pages of a search share.
    pub search: Option<SearchContext>,
    /// The state that the next page needs in its history.
    pub snapshot: SnapshotId,
    /// The hash of the queries that accept the token.
    pub binding: Binding,
}

impl Token {
    /// Parses a token. Returns `None` for the empty text.
    ///
    /// # Errors
    ///
    /// [`Error::InvalidRequest`] if the text is malformed.
    pub fn parse(text: &str) -> Result<Option<Self>> {
        if text.is_empty() {
            return Ok(None);
        }
        Self::from_text(text).map(Some).ok_or_else(Self::malformed)
    }

    /// Like [`parse`](Self::parse), for the query with this binding.
    ///
    /// # Errors
    ///
    /// [`Error::InvalidRequest`] if the text is malformed, or is the token of another query.
    pub fn parse_for(text: &str, binding: Binding) -> Result<Option<Self>> {
        match Self::parse(text)? {
            Some(token) if token.binding != binding => Err(Error::invalid_request(format_args!(
                "`{text:.40}` is not a token of this query: it needs the same collection or view, \
                 order, key types and filter, in which only the bounds of ranges may change"
            ))),
            token => Ok(token),
        }
    }

    /// Returns the error for a token that no page has given out.
    pub fn malformed() -> Error {
        Error::invalid_request("the page token is malformed: begin with the first page")
    }

    fn from_text(text: &str) -> Option<Self> {
        let (position, rest) = text.split_once('.')?;
        let (snapshot, binding) = rest.split_once('.')?;
        let (position, search) = match position.split_once('s') {
            Some((position, numbers)) => (position, Some(search_context(numbers)?)),
            None => (position, None),
        };
        let mut token = Self {
            position: hex::decode(position)?,
            search,
            snapshot: SnapshotId::parse(snapshot)?,
            binding: Binding(u32::from_be_bytes(hex::decode(binding)?.try_into().ok()?)),
        };
        token.binding.0 ^= token.checksum();
        Some(token)
    }

    /// Returns the FNV-1a hash of the parts that the engine cannot check. It looks up the snapshot and the pin.
    fn checksum(&self) -> u32 {
        let add = |hash: u32, byte: &u8| (hash ^ u32::from(*byte)).wrapping_mul(0x0100_0193);
        let mut hash = self.position.iter().fold(0x811c_9dc5, add);
        if let Some(SearchContext { statistics, .. }) = &self.search {
            let totals = [&statistics.documents, &statistics.words];
            for number in totals.into_iter().chain(&statistics.frequencies) {
                hash = number.to_be_bytes().iter().fold(hash, add);
            }
        }
        hash
    }
}

fn search_context(text: &str) -> Option<SearchContext> {
    let parts = text.splitn(NUMBERS_MAX, 's');
    let mut numbers = parts.map(|part| u64::from_str_radix(part, 16).ok());
    Some(SearchContext {
        pin: numbers.next()??,
        statistics: SearchStatistics {
            documents: numbers.next()??,
            words: numbers.next()??,
            frequencies: numbers.collect::<Option<_>>()?,
        },
    })
}

impl Display for Token {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&hex::encode(&self.position))?;
        if let Some(SearchContext { pin, statistics }) = &self.search {
            let totals = [pin, &statistics.documents, &statistics.words];
            for number in totals.into_iter().chain(&statistics.frequencies) {
                write!(f, "s{number:x}")?;
            }
        }
        let binding = self.binding.0 ^ self.checksum();
        write!(f, ".{}.{binding:08x}", self.snapshot)
    }
}

impl Page {
    /// Returns the token of a [position](Token::position) in the result that this page is a part of.
    pub fn token(&self, position: &[u8]) -> Token {
        Token {
            position: position.to_vec(),
            search: self.search.as_ref().map(|search| search.context.clone()),
            snapshot: self.snapshot.clone(),
            binding: self.binding,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn tokens_round_trip() {
        let statistics = SearchStatistics {
            documents: 0,
            words: u64::MAX,
            frequencies: vec![1, 2],
        };
        for position in [&b""[..], b"\0", b"a.s", &[0xff; 40]] {
            let statistics = statistics.clone();
            for search in [None, Some(SearchContext { pin: 9, statistics })] {
                let token = Token {
                    position: position.to_vec(),
                    search,
                    snapshot: [7, u128::MAX].into_iter().collect(),
                    binding: Binding(5),
                };
                let text = token.to_string();
                let is_plain = |c: char| c.is_ascii_alphanumeric() || ".-".contains(c);
                assert!(text.chars().all(is_plain), "{text}");
                assert_eq!(Token::parse_for(&text, Binding(5)).unwrap(), Some(token));
                assert!(Token::parse_for(&text, Binding(6)).is_err());
            }
        }
    }

    #[test]
    fn a_mistyped_character_never_changes_the_position_or_the_statistics() {
        let statistics = SearchStatistics {
            documents: 700,
            words: 9_000,
            frequencies: vec![140, 3],
        };
        for search in [None, Some(SearchContext { pin: 9, statistics })] {
            let token = Token {
                position: b"\0\0a.s".to_vec(),
                search,
                snapshot: SnapshotId::from(7_u128),
                binding: Binding(5),
            };
            let text = token.to_string();
            for index in 0..text.len() {
                for letter in '!'..='~' {
                    let typo = format!("{}{letter}{}", &text[..index], &text[index + 1..]);
                    if let Ok(Some(accepted)) = Token::parse_for(&typo, Binding(5)) {
                        assert_eq!(accepted.position, token.position, "{typo}");
                        assert_eq!(
                            accepted.search.as_ref().map(|one| &one.statistics),
                            token.search.as_ref().map(|one| &one.statistics),
                            "{typo}"
                        );
                    }
                }
            }
        }
    }

    #[test]
    fn malformed_tokens_are_refused() {
        let end = Token::default().to_string();
        assert!(Token::parse(&format!("00{end}")).is_ok());
        for start in ["x", "0", "00 ", "+1", "é", "00.", "00.00", "s", "00s1s1"] {
            for text in [start.to_owned(), format!("{start}{end}")] {
                assert!(Token::parse(&text).is_err(), "{text}");
            }
        }
        assert!(Token::parse(&format!("{end}00")).is_err());
    }
}
