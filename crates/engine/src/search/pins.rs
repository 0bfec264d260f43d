//! The snapshots that searches keep for their later pages, under random ids.
//!
//! A pin is a cache entry: any may be released at any time. The pins of one version of the documents share a snapshot.
//! Dropping a snapshot can be slow, and so happens outside the lock.

use std::collections::VecDeque;
use std::mem;
use std::time::{Duration, Instant};

use bonsaidb_core::document::Revision;
use bonsaidb_core::internal::request::query::Scopes;
use bonsaidb_core::internal::value::append_sort_key;

use super::SearchSnapshot;
use crate::sync::Latch;

const SNAPSHOTS_MAX: usize = 64;
const PINS_MAX: usize = 4_096;
const LIFETIME: Duration = Duration::from_secs(5 * 60);
/// The divisor of each limit that gives the share of one set of scopes. Beyond it, they evict only their own pins.
const SHARES: usize = 8;

/// The hash of the scopes of a search. A pin serves only those that made it, so a new member finds no older snapshot.
#[derive(Clone, Copy, PartialEq, Eq)]
pub struct PinOwner(Option<[u8; 16]>);

impl PinOwner {
    /// Returns the owner of a query's pins.
    pub fn of(scopes: Option<&Scopes>) -> Self {
        Self(scopes.map(|scopes| {
            let mut keys = Vec::new();
            for key in scopes.keys() {
                append_sort_key(&mut keys, key, false);
            }
            let hash = Revision::new(&keys).sha256;
            std::array::from_fn(|at| hash[at])
        }))
    }

    /// Returns the oldest of the owner's items, if they exceed its share of `limit`.
    fn excess<I>(self, mut own: impl Iterator<Item = I>, limit: usize) -> Option<I> {
        self.0?;
        let oldest = own.next()?;
        own.nth(limit / SHARES - 1).map(|_| oldest)
    }
}

/// The pins of one index, oldest first. There is no list once the index is closed.
pub struct Pins<T = SearchSnapshot>(Latch<Option<Vec<PinnedVersion<T>>>>);

struct PinnedVersion<T> {
    snapshot: T,
    version: u64,
    /// The [change count](crate::context::Context::change_count) when the snapshot was pinned.
    change_count: u64,
    pins: VecDeque<Pin>,
}

struct Pin {
    owner: PinOwner,
    id: u64,
    expires_at: Instant,
}

impl<T> Default for Pins<T> {
    fn default() -> Self {
        Self(Latch::new(Some(Vec::new())))
    }
}

impl<T: Clone> Pins<T> {
    /// Pins a snapshot, and evicts the oldest pins beyond the limits. The id 0 pins nothing.
    pub fn insert(&self, owner: PinOwner, id: u64, snapshot: T, version: u64, change_count: u64) {
        if id == 0 {
            return;
        }
        let now = Instant::now();
        let _replaced = self.update(now, |all| {
            let position = all.iter().rposition(|one| one.version == version);
            let mut replaced = position.map(|position| all.remove(position));
            let mut pins = replaced
                .as_mut()
                .map(|one| mem::take(&mut one.pins))
                .unwrap_or_default();
            pins.push_back(Pin {
                owner,
                id,
                expires_at: now + LIFETIME,
            });
            all.push(PinnedVersion {
                snapshot,
                version,
                change_count,
                pins,
            });
            evict(all, owner);
            replaced
        });
    }

    /// Returns the snapshot of a pin.
    pub fn get(&self, owner: PinOwner, id: u64) -> Option<T> {
        self.find(owner, id, Instant::now(), false)
    }

    /// Releases a pin, and returns its snapshot.
    pub fn remove(&self, owner: PinOwner, id: u64) -> Option<T> {
        self.find(owner, id, Instant::now(), true)
    }

    /// Releases the snapshots that were pinned before `change_count`.
    pub fn release_before(&self, change_count: u64) {
        self.update(Instant::now(), |all| {
            let old = all.iter_mut().filter(|one| one.change_count < change_count);
            old.for_each(|one| one.pins.clear());
        });
    }

    /// Releases all snapshots, and pins no more.
    pub fn close(&self) {
        let _released = self.0.lock().take();
    }

    fn find(&self, owner: PinOwner, id: u64, now: Instant, releases: bool) -> Option<T> {
        self.update(now, |all| {
            all.iter_mut().rev().find_map(|one| {
                let position = one
                    .pins
                    .iter()
                    .rposition(|pin| pin.id == id && pin.owner == owner && pin.expires_at > now)?;
                if releases {
                    one.pins.remove(position);
                }
                Some(one.snapshot.clone())
            })
        })?
    }

    /// Changes the list unless it is closed, and then releases the snapshots without a valid pin.
    fn update<R>(
        &self,
        now: Instant,
        change: impl FnOnce(&mut Vec<PinnedVersion<T>>) -> R,
    ) -> Option<R> {
        let mut guard = self.0.lock();
        let all = guard.as_mut()?;
        let result = change(all);
        let is_unused =
            |one: &mut PinnedVersion<T>| one.pins.back().is_none_or(|pin| pin.expires_at <= now);
        let _released = all.extract_if(.., is_unused).collect::<Vec<_>>();
        drop(guard);
        Some(result)
    }
}

/// Restores the limits after an insertion by `owner`.
fn evict<T>(all: &mut [PinnedVersion<T>], owner: PinOwner) {
    if all.len() > SNAPSHOTS_MAX {
        let own = (0..all.len()).filter(|at| all[*at].pins.iter().all(|pin| pin.owner == owner));
        let version = owner.excess(own, SNAPSHOTS_MAX).unwrap_or(0);
        all[version].pins.clear();
    }
    if all.iter().map(|one| one.pins.len()).sum::<usize>() > PINS_MAX {
        let own = all.iter().enumerate().flat_map(|(version, one)| {
            let pins = one.pins.iter().enumerate();
            pins.filter_map(move |(at, pin)| (pin.owner == owner).then_some((version, at)))
        });
        let (version, at) = owner.excess(own, PINS_MAX).unwrap_or_default();
        all[version].pins.remove(at);
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use super::*;

    const ALL: PinOwner = PinOwner(None);

    #[test]
    fn scopes_neither_find_nor_evict_the_pins_of_others() {
        let [red, blue] = [1, 2].map(|key| {
            PinOwner::of(Some(&Scopes::any(vec![vec![
                bonsaidb_core::internal::request::query::FieldKeys::new([], vec![vec![key]]),
            ]])))
        });
        for step in [0, 1] {
            let (pins, last) = (Pins::default(), 2 * PINS_MAX as u64);
            pins.insert(red, 1, (), 0, 0);
            assert!(pins.remove(blue, 1).is_none());
            (1..=last).for_each(|id| pins.insert(blue, id, (), id * step, 0));
            assert!(
                pins.get(red, 1).is_some()
                    && pins.get(blue, 1).is_none()
                    && pins.get(blue, last).is_some()
            );
        }
    }

    #[test]
    fn the_oldest_pins_are_evicted_at_each_limit() {
        for (count, versions) in [(SNAPSHOTS_MAX, SNAPSHOTS_MAX), (PINS_MAX, 1)] {
            let (pins, snapshot) = (Pins::default(), Arc::new(()));
            for id in 1..=count as u64 + 1 {
                pins.insert(
                    ALL,
                    id,
                    Arc::clone(&snapshot),
                    id * u64::from(versions > 1),
                    0,
                );
            }
            assert!(pins.get(ALL, 1).is_none() && pins.get(ALL, 2).is_some());
            assert_eq!(Arc::strong_count(&snapshot), 1 + versions);
        }
    }

    #[test]
    fn a_pin_ends_by_removal_writes_age_or_closing() {
        let (pins, snapshot) = (Pins::default(), Arc::new(()));
        let insert = |id| pins.insert(ALL, id, Arc::clone(&snapshot), id, id);
        let held = || Arc::strong_count(&snapshot) - 1;
        (0..=3).for_each(insert);
        assert!(pins.get(ALL, 0).is_none());
        assert!(pins.remove(ALL, 3).is_some() && held() == 2);
        pins.release_before(2);
        assert!(pins.get(ALL, 2).is_some() && held() == 1);
        assert!(
            pins.find(ALL, 2, Instant::now() + LIFETIME, false)
                .is_none()
                && held() == 0
        );
        insert(4);
        pins.close();
        insert(5);
        assert_eq!(held(), 0);
    }
}
