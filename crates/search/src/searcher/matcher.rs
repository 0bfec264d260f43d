//! The evaluation of a query on one partition of one segment, document at a time.
//!
//! It skips each range of documents whose blocks cannot reach the least wanted score (block-max: Ding and Suel, 2011).

use super::accumulator::Accumulator;
use super::phrase::{PhraseCursor, intersect};
use crate::bm25::Saturation;
use crate::error::Result;
use crate::segment::{Deletions, END, Lengths};

/// The factor by which a bound may lie below a score through rounding.
const ROUNDING: f64 = 1.0 - 1e-6;

/// The candidates of one phrase of a query.
pub enum Cursor<'a> {
    Phrase(PhraseCursor<'a>),
    Prefix(Accumulator),
}

impl Cursor<'_> {
    #[inline]
    pub fn seek(&mut self, target: u32) -> Result<u32> {
        match self {
            Self::Phrase(phrase) => phrase.seek(target),
            Self::Prefix(union) => Ok(union.seek(target)),
        }
    }

    /// Returns the frequency of the current candidate, or an upper bound that is cheaper.
    #[inline]
    fn frequency(&mut self, is_exact: bool) -> Result<u32> {
        match self {
            Self::Phrase(phrase) if is_exact => phrase.frequency(),
            Self::Phrase(phrase) => phrase.frequency_max(),
            Self::Prefix(union) => Ok(union.frequency()),
        }
    }

    fn matches(&mut self, document: u32) -> Result<bool> {
        Ok(self.seek(document)? == document && self.frequency(true)? > 0)
    }
}

/// A required phrase, or one of several of which one is required.
pub struct Alternative<'a> {
    pub cursor: Cursor<'a>,
    /// The limit of its score.
    pub weight: f64,
    /// The number of its token in the clause.
    pub token: usize,
    /// The current candidate.
    pub document: u32,
}

/// A forward cursor over the live matches of a query.
pub struct Matcher<'a> {
    /// The clauses in the order of the query, in which their scores are added.
    pub required: Vec<Vec<Alternative<'a>>>,
    /// Their indexes, the rarest first.
    pub order: Vec<usize>,
    pub excluded: Vec<Cursor<'a>>,
    pub deletions: &'a Deletions,
    pub lengths: Lengths<'a>,
    /// The first document that is not examined yet.
    pub next: u32,
}

impl Matcher<'_> {
    /// Counts the remaining matches.
    pub fn count(&mut self) -> Result<u64> {
        let mut count = 0;
        while let document @ ..END = self.seek()? {
            self.next = document + 1;
            let is_match =
                !self.deletions.contains(document) && self.sum(document, true, |_| 0.0)?.is_some();
            count += u64::from(is_match && !self.is_excluded(document)?);
        }
        Ok(count)
    }

    /// Returns the next match whose score is at least `threshold`, and that score.
    #[allow(clippy::cast_possible_truncation)] // Scores are `f32`.
    pub fn next_hit(
        &mut self,
        saturation: Saturation,
        threshold: f32,
    ) -> Result<Option<(u32, f32)>> {
        let least = f64::from(threshold) * ROUNDING;
        while self.next != END {
            let (end, bound) = if least > 0.0 {
                self.bound(saturation)?
            } else {
                (END, f64::INFINITY)
            };
            if bound < least {
                self.next = end;
            }
            while self.next < end {
                let document = self.seek()?;
                self.next = document + u32::from(document < end);
                if document >= end || self.deletions.contains(document) {
                    continue;
                }
                let length = self.lengths.get(document)?;
                let saturate = |frequency| saturation.of(frequency, length);
                if self
                    .sum(document, false, saturate)?
                    .is_some_and(|bound| bound >= least)
                    && let Some(score) = self.sum(document, true, saturate)?
                    && score as f32 >= threshold
                    && !self.is_excluded(document)?
                {
                    return Ok(Some((document, score as f32)));
                }
            }
        }
        Ok(None)
    }

    /// Returns the next document that is a candidate of all clauses.
    #[inline]
    fn seek(&mut self) -> Result<u32> {
        let mut target = self.next;
        // A tight loop over two lists rejects most documents.
        if let Some(rarest) = self.order.first_chunk()
            && let Ok([first, second]) = self.required.get_disjoint_mut(*rarest)
            && let ([first], [second]) = (&mut **first, &mut **second)
            && let (Cursor::Phrase(first), Cursor::Phrase(second)) =
                (&mut first.cursor, &mut second.cursor)
        {
            target = first.lists[0]
                .1
                .seek_shared(&mut second.lists[0].1, target)?;
        }
        intersect(&mut self.order, target, |clause, target| {
            self.required[*clause]
                .iter_mut()
                .try_fold(END, |first, one| {
                    one.document = one.cursor.seek(target)?;
                    Ok(first.min(one.document))
                })
        })
    }

    /// Returns the score of the current candidate or an upper bound, or `None` if a clause does not match.
    #[inline]
    fn sum(
        &mut self,
        document: u32,
        is_exact: bool,
        saturate: impl Fn(u32) -> f64,
    ) -> Result<Option<f64>> {
        let mut score = 0.0;
        for clause in &mut self.required {
            let (mut is_met, mut token, mut best) = (false, 0, 0.0);
            for one in clause.iter_mut().filter(|one| one.document == document) {
                let frequency = one.cursor.frequency(is_exact)?;
                if std::mem::replace(&mut token, one.token) != one.token {
                    score += std::mem::take(&mut best);
                }
                best = (one.weight * saturate(frequency)).max(best);
                is_met |= frequency > 0;
            }
            if !is_met {
                return Ok(None);
            }
            score += best;
        }
        Ok(Some(score))
    }

    /// Returns the end of a range of the next documents, and an upper bound of their scores.
    fn bound(&mut self, saturation: Saturation) -> Result<(u32, f64)> {
        let (mut end, mut sum) = (END, 0.0);
        for one in self.required.iter_mut().flatten() {
            let (until, bound) = match &mut one.cursor {
                Cursor::Phrase(phrase) => phrase.bound(self.next, saturation)?,
                Cursor::Prefix(_) => (END, 1.0),
            };
            (end, sum) = (end.min(until), sum + one.weight * bound);
        }
        Ok((end, sum))
    }

    fn is_excluded(&mut self, document: u32) -> Result<bool> {
        self.excluded.iter_mut().try_fold(false, |found, cursor| {
            Ok(found || cursor.matches(document)?)
        })
    }
}
