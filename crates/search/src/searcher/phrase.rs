//! The cursor over the occurrences of a sequence of terms.
//!
//! It works in two phases. A *candidate* has all the terms. Its positions are decoded only if its score may be high enough.

use crate::bm25::Saturation;
use crate::error::Result;
use crate::segment::{END, FIELDS_MAX, POSITIONS_MAX, Postings, field_of};

/// A forward cursor over the candidates of a phrase or a word.
pub struct PhraseCursor<'a> {
    /// The lists, each with the offset of its term. The rarest should be first.
    pub lists: Vec<(u32, Postings<'a>)>,
    /// The weight of each field; 0 where the phrase does not count.
    weights: [u32; FIELDS_MAX],
    fields: usize,
    starts: Vec<u32>,
    positions: Vec<u32>,
}

impl<'a> PhraseCursor<'a> {
    pub fn new(lists: Vec<(u32, Postings<'a>)>, weights: &[u32], field: Option<usize>) -> Self {
        let weight = |at| {
            weights
                .get(at)
                .filter(|_| field.is_none_or(|only| only == at))
                .copied()
                .unwrap_or(0)
        };
        Self {
            lists,
            weights: std::array::from_fn(weight),
            fields: weights.len(),
            starts: Vec::new(),
            positions: Vec::new(),
        }
    }

    /// Moves to the first candidate from `target` on, and returns it, or [`END`].
    #[inline]
    pub fn seek(&mut self, target: u32) -> Result<u32> {
        match &mut *self.lists {
            [(_, only)] => only.seek(target),
            [(_, first), (_, second)] => first.seek_shared(second, target),
            all => intersect(all, target, |(_, list), target| list.seek(target)),
        }
    }

    /// Returns the end of a range from `target` on, and an upper bound of the saturation in it.
    pub fn bound(&mut self, target: u32, saturation: Saturation) -> Result<(u32, f64)> {
        let (mut end, mut bound) = (END, 1.0_f64);
        for (_, list) in &mut self.lists {
            match list.impact(target)? {
                (next, None) => return Ok((next, 0.0)),
                (next, Some(impact)) => {
                    (end, bound) = (end.min(next), bound.min(saturation.bound(impact)));
                }
            }
        }
        Ok((end, bound))
    }

    /// Returns an upper bound of the candidate's frequency, which is exact for one term.
    #[inline]
    pub fn frequency_max(&mut self) -> Result<u32> {
        let weights = &self.weights[..self.fields];
        self.lists
            .iter_mut()
            .try_fold(u32::MAX, |least, (_, list)| {
                Ok(least.min(list.frequency(weights)?))
            })
    }

    /// Returns the weighted number of occurrences in the candidate.
    #[inline]
    pub fn frequency(&mut self) -> Result<u32> {
        if self.lists.len() == 1 {
            return self.frequency_max();
        }
        let frequency = self.match_positions();
        if self.starts.capacity().max(self.positions.capacity()) > POSITIONS_MAX {
            (self.starts, self.positions) = Default::default();
        }
        frequency
    }

    /// Returns the document and the following position of about `count` occurrences, in whole documents from `next` on.
    pub fn ends(&mut self, mut next: u32, count: usize) -> Result<Vec<(u32, u32)>> {
        let (mut ends, length) = (
            Vec::new(),
            self.lists
                .iter()
                .map(|(offset, _)| offset + 1)
                .fold(0, u32::max),
        );
        while ends.len() < count
            && let document @ ..END = self.seek(next)?
        {
            self.match_positions()?;
            let distance = length - self.lists[0].0;
            ends.extend(
                self.starts
                    .iter()
                    .map(|start| (document, start.saturating_add(distance))),
            );
            next = document + 1;
        }
        Ok(ends)
    }

    pub fn weights(&self) -> &[u32] {
        &self.weights[..self.fields]
    }

    /// Returns the frequency of occurrences at these positions.
    pub fn weigh(&self, positions: &[u32]) -> u32 {
        positions
            .iter()
            .map(|position| self.weights[field_of(*position)])
            .fold(0, u32::saturating_add)
    }

    /// Leaves the matching positions of the first list in `starts`, and returns their frequency.
    fn match_positions(&mut self) -> Result<u32> {
        let (first_offset, first) = &mut self.lists[0];
        first.positions(&mut self.starts)?;
        let first_offset = *first_offset;
        for (offset, list) in &mut self.lists[1..] {
            list.positions(&mut self.positions)?;
            let mut rest = self
                .positions
                .iter()
                .map(|position| u64::from(*position) + u64::from(first_offset))
                .peekable();
            self.starts.retain(|start| {
                let wanted = u64::from(*start) + u64::from(*offset);
                while rest.next_if(|position| *position < wanted).is_some() {}
                rest.peek() == Some(&wanted)
            });
            if self.starts.is_empty() {
                break;
            }
        }
        Ok(self.weigh(&self.starts))
    }
}

/// Moves cursors to the first document from `target` on that all have, and returns it, or [`END`]. The first cursor leads.
#[inline]
pub fn intersect<C>(
    cursors: &mut [C],
    mut target: u32,
    mut seek: impl FnMut(&mut C, u32) -> Result<u32>,
) -> Result<u32> {
    let mut index = 0;
    while let Some(cursor) = cursors.get_mut(index)
        && target != END
    {
        let found = seek(cursor, target)?;
        index = if found == target || index == 0 {
            index + 1
        } else {
            0
        };
        target = found;
    }
    Ok(target)
}
