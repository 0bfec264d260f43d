//! The page tokens of queries by filter: `qKEY.SNAPSHOT.SOURCE` is the position after the row with that sort key.
//!
//! `SOURCE` is a hash of the collection, the filter, the order and the searched text. A token names no index, so it stays valid when the plan changes.
//! In the token of a search, the numbers of its [`SearchContext`] follow `KEY`, each after an `s`.

use std::fmt::Write;

use serde::Serialize;

use super::{Page, SnapshotId, Source};
use crate::expr::syntax::{DEPTH_MAX, Filter, Literal, Number, Segment, Test};
use crate::request::query::{Query, SearchContext, SearchStatistics};
use crate::support::hex;
use crate::value::serialization::to_vec;
use crate::{Error, Result};

/// The most numbers that are parsed from the token of a search. No search has as many terms.
const NUMBERS_MAX: usize = 256;

impl Query {
    /// Returns the token for the rows after a [sort key](Page::sort_keys). `page` is any page of the same result.
    pub fn token(&self, sort_key: &[u8], page: &Page) -> String {
        self.source()
            .write_row(sort_key, page.search_context(), &page.snapshot)
    }

    /// Returns the sort key in the query's token, and checks that the token belongs to this query.
    #[doc(hidden)]
    pub fn position(&self) -> Result<Option<Vec<u8>>> {
        if self.after.is_empty() {
            return Ok(None);
        }
        let key = self
            .source()
            .strip(&self.after)
            .and_then(|key| hex::decode(key.strip_prefix('q')?.split('s').next()?));
        let key = key.ok_or_else(|| {
            Error::invalid_request(format_args!(
                "`{:.40}` is not a token of this query: it needs the same filter, with the same \
                 constants, and the same order{}",
                self.after,
                if self.search.is_some() {
                    " and text"
                } else {
                    ""
                }
            ))
        })?;
        Ok(Some(key))
    }

    /// Returns the context in the token of a search, unless it is malformed.
    #[doc(hidden)]
    #[inline]
    pub fn token_context(&self) -> Option<SearchContext> {
        let parts = self.after.split('.').next()?.splitn(NUMBERS_MAX, 's');
        let mut numbers = parts.skip(1).map(|part| u64::from_str_radix(part, 16).ok());
        Some(SearchContext {
            pin: numbers.next()??,
            statistics: SearchStatistics {
                documents: numbers.next()??,
                words: numbers.next()??,
                frequencies: numbers.collect::<Option<_>>()?,
            },
        })
    }

    /// Reduces the [`SnapshotId`] in the token to that of the shard with this index.
    #[doc(hidden)]
    pub fn narrow_token(&mut self, shard: usize) {
        if let Some(snapshot) = SnapshotId::of_token(&self.after)
            && let Some((start, end)) = self.after.find('.').zip(self.after.rfind('.'))
        {
            let part = SnapshotId::from(snapshot.part(shard));
            self.after.replace_range(start..end, &format!(".{part}"));
        }
    }

    /// Returns a hash that is the same on every machine. It detects mistakes; a forged token only selects another position or ranking.
    pub(crate) fn source(&self) -> Source {
        let mut hash = Fnv::START
            .text(self.collection.authority.as_ref())
            .text(self.collection.name.as_ref());
        for key in &self.order {
            hash = hash.path(&key.path).tag(key.descending.into());
        }
        if let Some(search) = &self.search {
            hash = hash.text(&search.text).tag(search.as_you_type.into());
        }
        Source(hash.filter(&self.filter, DEPTH_MAX).0.to_be_bytes())
    }
}

/// The state of the hash FNV-1a. Every page computes it, so the common parts of a query are not serialized.
#[derive(Clone, Copy)]
struct Fnv(u32);

impl Fnv {
    const START: Self = Self(0x811c_9dc5);
    /// The end of a text or a list. UTF-8 never has this byte.
    const END: u8 = 0xff;

    fn tag(self, byte: u8) -> Self {
        Self((self.0 ^ u32::from(byte)).wrapping_mul(0x0100_0193))
    }

    fn bytes(self, bytes: &[u8]) -> Self {
        bytes.iter().copied().fold(self, Self::tag)
    }

    fn text(self, text: &str) -> Self {
        self.bytes(text.as_bytes()).tag(Self::END)
    }

    fn serialized(self, value: &impl Serialize) -> Self {
        self.bytes(&to_vec(value).unwrap_or_default())
    }

    fn path(self, path: &[Segment]) -> Self {
        let hash = path.iter().fold(self, |hash, segment| match segment {
            Segment::Name(name) => hash.tag(0).text(name),
            other => hash.serialized(other),
        });
        hash.tag(Self::END)
    }

    fn literal(self, literal: &Literal) -> Self {
        match literal {
            Literal::Number(Number::Unsigned(number)) => self.tag(0).bytes(&number.to_be_bytes()),
            Literal::Text(text) => self.tag(1).text(text),
            other => self.serialized(other),
        }
    }

    /// Hashes items regardless of their order, since they may come from a `HashSet`.
    fn set<T>(self, items: &[T], hash: impl Fn(Self, &T) -> Self) -> Self {
        let mut parts = items
            .iter()
            .map(|item| hash(Self::START, item).0)
            .collect::<Vec<_>>();
        parts.sort_unstable();
        parts
            .iter()
            .fold(self, |hash, part| hash.bytes(&part.to_be_bytes()))
    }

    fn filter(self, filter: &Filter, depth: usize) -> Self {
        let inner = |hash: Self, one: &Filter| hash.filter(one, depth - 1);
        match filter {
            _ if depth == 0 => self, // Binding refuses it.
            Filter::And(all) => self.tag(1).set(all, inner),
            Filter::Or(all) => self.tag(2).set(all, inner),
            Filter::Not(one) => inner(self.tag(3), one),
            Filter::Field(path, Test::Any(one)) => inner(self.tag(4).path(path), one),
            Filter::Field(path, Test::In(all)) => self.tag(5).path(path).set(all, Self::literal),
            Filter::Field(path, Test::Compare(comparison, literal)) => self
                .tag(6)
                .path(path)
                .tag(*comparison as u8)
                .literal(literal),
            other => self.serialized(other),
        }
    }
}

impl Source {
    pub(crate) fn write_row(
        self,
        sort_key: &[u8],
        search: Option<&SearchContext>,
        snapshot: &SnapshotId,
    ) -> String {
        let mut token = String::with_capacity(2 * sort_key.len() + 27);
        token.push('q');
        let _ = hex::write(&mut token, sort_key); // Writing to a string cannot fail.
        if let Some(SearchContext { pin, statistics }) = search {
            let _ = write!(
                token,
                "s{pin:x}s{:x}s{:x}",
                statistics.documents, statistics.words
            );
            for frequency in &statistics.frequencies {
                let _ = write!(token, "s{frequency:x}");
            }
        }
        let _ = write!(token, ".{snapshot}.");
        let _ = hex::write(&mut token, &self.0);
        token
    }
}
