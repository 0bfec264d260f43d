//! The fallback for auto-increment ids: once the greatest possible id is taken, assignment continues in the longest
//! unused range.
//!
//! The ids between two consecutive high-water marks were never used, and the longest such gap is stored. Assignment
//! starts there, skips existing documents, and wraps around at the end. Only this mode can reuse the ids of deleted
//! documents.
//!
//! Concurrent transactions pick the same id, and all but one retry.

use std::cmp::Ordering;

use bonsaidb_core::document::DocumentId;
use bonsaidb_store::{Plan, Read};

use super::{Collection, IdShare};
use crate::{Error, Result};

/// The never-used ids between two consecutive high-water marks.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct Gap {
    /// The distance between the two marks.
    length: Vec<u8>,
    /// The lower mark, if any.
    lower_mark: Option<DocumentId>,
}

impl Gap {
    /// Returns the gap between `greatest` and `id`, or `None` if they are adjacent.
    pub fn new(
        collection: &Collection,
        greatest: Option<&DocumentId>,
        id: &DocumentId,
    ) -> Option<Self> {
        let length = match greatest {
            Some(greatest) => distance(greatest, id)?,
            None => distance(&collection.ids.id_after(None, IdShare::All).ok()?, id)?,
        };
        Some(Self {
            length,
            lower_mark: greatest.cloned(),
        })
    }

    pub fn is_longer_than(&self, other: &Self) -> bool {
        self.length > other.length
    }

    /// Reads the longest recorded gap.
    pub fn read(plan: &Plan<'_>, collection: &Collection) -> Result<Self> {
        let Some(row) = plan.get(collection.meta, &collection.gap_key)? else {
            return Ok(Self::default());
        };
        let parts = row
            .split_first_chunk::<4>()
            .and_then(|(bytes, rest)| rest.split_at_checked(u32::from_be_bytes(*bytes) as usize));
        let (length, lower_mark) = parts.ok_or_else(|| damaged(collection))?;
        Ok(Self {
            length: length.to_vec(),
            lower_mark: optional_id(lower_mark)?,
        })
    }

    pub fn store(&self, plan: &mut Plan<'_>, collection: &Collection) {
        let bytes = u32::try_from(self.length.len()).unwrap_or(u32::MAX);
        let lower_mark = self.lower_mark.as_deref().unwrap_or_default();
        let row = [&bytes.to_be_bytes(), &self.length[..], lower_mark].concat();
        plan.put(collection.meta, collection.gap_key.clone(), row);
    }
}

/// The last id assigned below the high-water mark. Cursors sort in assignment order.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct FreeIdCursor {
    /// The number of wrap-arounds.
    wrap_count: u64,
    id: Option<DocumentId>,
}

impl FreeIdCursor {
    pub fn read(plan: &Plan<'_>, collection: &Collection) -> Result<Self> {
        let Some(row) = plan.get(collection.meta, &collection.free_id_key)? else {
            let Gap { lower_mark: id, .. } = Gap::read(plan, collection)?;
            return Ok(Self { wrap_count: 0, id });
        };
        let (wrap_count, id) = row.split_first_chunk().ok_or_else(|| damaged(collection))?;
        Ok(Self {
            wrap_count: u64::from_be_bytes(*wrap_count),
            id: optional_id(id)?,
        })
    }

    pub fn store(&self, plan: &mut Plan<'_>, collection: &Collection) {
        let id = self.id.as_deref().unwrap_or_default();
        let row = [&self.wrap_count.to_be_bytes(), id].concat();
        plan.merge_max(collection.meta, collection.free_id_key.clone(), row);
    }

    /// Advances to the next unused id. Returns `None` if all are taken.
    pub fn advance(
        &mut self,
        plan: &Plan<'_>,
        collection: &Collection,
        share: IdShare,
    ) -> Result<Option<DocumentId>> {
        let end = Self {
            wrap_count: self.wrap_count.saturating_add(1),
            id: self.id.clone(),
        };
        loop {
            match collection.ids.id_after(self.id.clone(), share) {
                // The successor of a user's key type need not be greater.
                Ok(next) if self.id.as_ref() < Some(&next) => self.id = Some(next),
                Ok(_) => self.wrap_around(),
                Err(_) if self.id.is_none() => return Ok(None),
                Err(error) if error.is_id_exhausted() => self.wrap_around(),
                Err(error) => return Err(error),
            }
            if *self > end {
                return Ok(None);
            }
            if let Some(id) = &self.id
                && plan.get(collection.documents, id)?.is_none()
            {
                return Ok(Some(id.clone()));
            }
        }
    }

    fn wrap_around(&mut self) {
        self.wrap_count = self.wrap_count.saturating_add(1);
        self.id = None;
    }
}

fn optional_id(bytes: &[u8]) -> Result<Option<DocumentId>> {
    let id = (!bytes.is_empty()).then(|| DocumentId::try_from(bytes));
    Ok(id.transpose()?)
}

fn damaged(collection: &Collection) -> Error {
    Error::damaged(format!("the free ids of `{}`", collection.name))
}

/// Returns `high - low`, with both read as base-256 fractions: exact for integers of equal length, and a heuristic
/// otherwise. Returns `None` if `high` is not greater, or is adjacent.
fn distance(low: &[u8], high: &[u8]) -> Option<Vec<u8>> {
    let last_bytes = low.split_last().zip(high.split_last());
    // Most ids of an import follow one another, which needs no allocation.
    if last_bytes
        .is_some_and(|(low, high)| low.0.checked_add(1) == Some(*high.0) && low.1 == high.1)
        || low.cmp(high) != Ordering::Less
    {
        return None;
    }
    let digit = |digits: &[u8], position: usize| digits.get(position).copied().unwrap_or(0);
    let mut length = vec![0; low.len().max(high.len())];
    let mut borrowed = false;
    for (position, difference) in length.iter_mut().enumerate().rev() {
        let (one, is_below) = digit(high, position).overflowing_sub(digit(low, position));
        let (one, is_zero) = one.overflowing_sub(u8::from(borrowed));
        *difference = one;
        borrowed = is_below || is_zero;
    }
    let is_next = low.len() == high.len()
        && matches!(length.split_last(), Some((1, rest)) if rest.iter().all(|digit| *digit == 0));
    (!is_next).then_some(length)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn distances_match_integer_differences() {
        let distance = |low: u32, high: u32| {
            let found = distance(&low.to_be_bytes(), &high.to_be_bytes())?;
            Some(u32::from_be_bytes(found.try_into().unwrap()))
        };
        assert_eq!(distance(3, 5), Some(2));
        assert_eq!(distance(0x1_00ff, 0x2_0000), Some(0xff01));
        assert_eq!(distance(0, u32::MAX), Some(u32::MAX));
        assert_eq!(distance(0xff, 0x100), None, "there is no number between");
        assert_eq!(distance(5, 5), None);
        assert_eq!(distance(6, 5), None);
    }

    #[test]
    fn distances_of_different_lengths_compare() {
        let short = distance(&[1], &[1, 1]).unwrap();
        assert!(short < distance(&[1], &[2]).unwrap_or(vec![1]));
        assert!(short < distance(&[1, 7], &[3]).unwrap());
    }
}
