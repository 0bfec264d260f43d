//! The division of auto-increment ids among the histories of a replicated database. After a forced failover, the old
//! and the new leader may both assign ids, and neither knows those of the other.
//!
//! The integers are cut into periods, and each history owns one run of ids in every period. So the shares are disjoint
//! wherever an explicit id or a restore has put the counter. The original history has the first and the last quarter of
//! a period. A prefix code divides the middle half among all possible failovers, with longer runs for earlier ones.

use bonsaidb_core::document::DocumentId;
use bonsaidb_core::ordered_varint::Unsigned;

/// The ids that a database may assign.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum IdShare {
    /// All ids, outside of a cluster.
    #[default]
    All,
    /// Those of a replicated database before any forced failover.
    Original,
    /// Those of the history that a forced failover has begun.
    Fork {
        /// The number of the cluster's epoch.
        epoch: u32,
        /// The number of the node that began it, which tells concurrent epochs apart.
        node: u32,
        /// The number of the database's own failovers in that epoch.
        generation: u32,
    },
}

impl IdShare {
    pub(super) const fn is_fork(self) -> bool {
        matches!(self, Self::Fork { .. })
    }

    /// Returns the distance from `id` to the next id of this share, which is 0 for its own. `None` if the share is
    /// empty.
    pub(super) fn distance(self, id: u128, period: u128) -> Option<u128> {
        let (start, length) = self.run(period);
        let offset = id.wrapping_sub(start) & (period - 1);
        (length > 0).then_some(if offset < length { 0 } else { period - offset })
    }

    /// The start and the length of the run in each period.
    fn run(self, period: u128) -> (u128, u128) {
        match self {
            Self::All => (0, period),
            Self::Original => (period / 4 * 3, period / 2),
            Self::Fork {
                epoch,
                node,
                generation,
            } => {
                let of_epoch = subdivide((period / 4, period / 2), epoch, 8);
                subdivide(subdivide(of_epoch, node, 2), generation, 1)
            }
        }
    }
}

/// Returns part `number` of a run, by an exponential Golomb code: the first half has `parts` parts, the next quarter
/// twice as many, and so on.
fn subdivide((mut start, mut length): (u128, u128), number: u32, mut parts: u128) -> (u128, u128) {
    let mut number = u128::from(number);
    loop {
        length /= 2;
        if number < parts {
            return (start + length / parts * number, length / parts);
        }
        (start, number, parts) = (start + length, number - parts, parts * 2);
    }
}

/// The encoding of a key type that counts like an integer of at least 32 bits. Only such ids can be divided.
#[derive(Clone, Copy, Debug)]
pub(super) enum IntegerKey {
    /// Big-endian, in 4 to 16 bytes.
    Fixed(usize),
    /// That of `usize`.
    Variable,
}

impl IntegerKey {
    /// Recognizes a key type by its first id and its successors, so that a hand-written wrapper of an integer
    /// qualifies.
    pub fn detect(
        first: &DocumentId,
        next: impl Fn(DocumentId) -> Option<DocumentId>,
    ) -> Option<Self> {
        let key = match first.len() {
            length @ 4..=16 => Self::Fixed(length),
            _ => Self::Variable,
        };
        let base = key.decode(first)? & !(key.period() - 1);
        for probe in [base + 0xffff, base + (key.period() - 1)] {
            if next(key.encode(probe)?)? != key.encode(probe.checked_add(1)?)? {
                return None;
            }
        }
        Some(key)
    }

    /// A power of two. It is far below 2^53, so that ids stay exact in JavaScript.
    pub const fn period(self) -> u128 {
        match self {
            Self::Fixed(8..) => 1 << 40,
            _ => 1 << 26,
        }
    }

    pub fn decode(self, id: &DocumentId) -> Option<u128> {
        match self {
            Self::Fixed(length) => (id.len() == length).then(|| {
                id.iter()
                    .fold(0, |sum, byte| (sum << 8) | u128::from(*byte))
            }),
            Self::Variable => id.deserialize::<Unsigned>().ok().map(u128::from),
        }
    }

    /// A number beyond a fixed length becomes the greatest id.
    pub fn encode(self, number: u128) -> Option<DocumentId> {
        match self {
            Self::Fixed(length) => {
                let unused = size_of::<u128>() - length;
                let bytes = number.min(u128::MAX >> (8 * unused)).to_be_bytes();
                DocumentId::try_from(&bytes[unused..]).ok()
            }
            Self::Variable => DocumentId::new::<Unsigned, Unsigned>(&Unsigned::from(number)).ok(),
        }
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;
    use std::num::NonZeroU64;
    use std::sync::Arc;

    use bonsaidb_core as core;
    use bonsaidb_core::internal::catalog::NextId;
    use bonsaidb_core::key::Key;
    use bonsaidb_core::schema::{CollectionName, Qualified};

    use super::super::id_allocator::IdAllocator;
    use super::*;

    const fn fork(epoch: u32, node: u32, generation: u32) -> IdShare {
        IdShare::Fork {
            epoch,
            node,
            generation,
        }
    }

    fn next<K: for<'k> Key<'k>>(id: Option<DocumentId>) -> core::Result<DocumentId> {
        let last = match id {
            Some(id) => id.deserialize::<K>()?,
            None => K::first_value().unwrap(),
        };
        let failed = |error| core::Error::DocumentPush(CollectionName::private("notes"), error);
        DocumentId::new::<K, K>(&last.next_value().map_err(failed)?)
    }

    #[test]
    fn the_runs_of_all_histories_are_disjoint() {
        let period = 1 << 40;
        let mut end = period / 4;
        for number in 0..300 * 20 * 10 {
            let (start, length) = fork(number / 200, number / 10 % 20, number % 10).run(period);
            assert!(start >= end && length > 0, "{number}");
            end = start + length;
        }
        assert!(end <= IdShare::Original.run(period).0);
        assert_eq!(fork(u32::MAX, 0, 0).distance(1, period), None);
        // The figures of the guide.
        assert_eq!(
            [1, 20, 100].map(|epoch| fork(epoch, 1, 0).run(1 << 32).1),
            [1 << 24, 1 << 22, 1 << 18]
        );
    }

    #[test]
    fn histories_that_continue_from_one_counter_share_no_id() {
        let shares = [
            IdShare::Original,
            fork(0, 0, 1),
            fork(1, 1, 0),
            fork(1, 2, 0),
            fork(900, 2, 0),
        ];
        let types: [NextId; 7] = [
            next::<u32>,
            next::<i32>,
            next::<u64>,
            next::<i64>,
            next::<u128>,
            next::<usize>,
            next::<NonZeroU64>,
        ];
        for next in types {
            let ids = IdAllocator::new(next)
                .with_filter(Some(Arc::new(|id: &DocumentId| id.shard(2) == 1)));
            let key = IntegerKey::detect(&next(None).unwrap(), |id| next(Some(id)).ok()).unwrap();
            // An empty collection, and counters shortly before a run of each share.
            let before_runs = shares.map(|share| {
                let first = key.decode(&ids.id_after(None, share).unwrap()).unwrap();
                key.encode(first + key.period() - 20)
            });
            for counter in before_runs.into_iter().chain([None]) {
                let mut assigned = BTreeSet::new();
                for share in shares {
                    let mut last = counter.clone();
                    for _ in 0..40 {
                        let id = ids.id_after(last.clone(), share).unwrap();
                        assert!(id.shard(2) == 1 && Some(&id) > last.as_ref());
                        assert!(assigned.insert(id.clone()), "{share:?} repeats {id}");
                        last = Some(id);
                    }
                }
            }
        }
    }

    #[test]
    fn a_share_ends_with_its_key_type() {
        let (ids, last) = (
            IdAllocator::new(next::<u32>),
            DocumentId::from_u32(u32::MAX - 1),
        );
        assert!(
            ids.id_after(Some(last.clone()), fork(1, 1, 0))
                .unwrap_err()
                .is_id_exhausted()
        );
        assert_eq!(
            ids.id_after(Some(last), IdShare::Original).unwrap(),
            DocumentId::from_u32(u32::MAX)
        );
    }

    #[test]
    fn other_key_types_belong_to_the_original_history() {
        let by_two = |id| next::<u64>(Some(next::<u64>(id)?));
        let types: [NextId; 4] = [next::<u8>, next::<u16>, next::<isize>, by_two];
        for next in types {
            let ids = IdAllocator::new(next);
            assert_eq!(
                ids.id_after(None, IdShare::Original).unwrap(),
                next(None).unwrap()
            );
            assert!(!ids.can_assign(fork(1, 1, 0)).unwrap());
            ids.id_after(None, fork(1, 1, 0)).unwrap_err();
        }
    }
}
