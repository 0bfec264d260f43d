//! The limits on the number and the memory of live queries.
//!
//! Owners share the server's limits by max-min fairness: at a limit, the largest owner loses a group, provided that it holds more
//! than the requester would. So many accounts together cannot lock out a small query.

use std::collections::{BTreeMap, HashMap};
use std::sync::Arc;

use bonsaidb_core::connection::Identity;
use tokio::sync::{Notify, Semaphore};

use super::OWNER_EVALUATIONS_MAX;
use crate::problem::{Problem, Result};

/// The identity of a group's first listener, which is charged for it. All anonymous clients count as one.
type Owner = Option<Identity>;

/// The most groups, and the most bytes of their results.
#[derive(Clone, Copy)]
pub struct Limits {
    groups: usize,
    bytes: usize,
}

impl Limits {
    const SERVER: Self = Self {
        groups: 10_000,
        bytes: 256 << 20,
    };
    pub const OWNER: Self = Self {
        groups: 5_000,
        bytes: 64 << 20,
    };
    /// Those of a restricted user are lower, since anyone may be able to sign up.
    pub const USER: Self = Self {
        groups: 64,
        bytes: 8 << 20,
    };
}

/// The usage of all owners.
#[derive(Default)]
pub struct Budget {
    owners: HashMap<Owner, Usage>,
    groups: usize,
    bytes: usize,
    last_id: u64,
}

struct Usage {
    /// The size and the eviction signal of each group, by id. It is never empty.
    groups: BTreeMap<u64, (usize, Arc<Notify>)>,
    bytes: usize,
    permits: Arc<Semaphore>,
}

/// One group's part of the budget.
pub struct Reservation {
    owner: Owner,
    id: u64,
    limits: Limits,
    /// The owner's permits for concurrent evaluations.
    pub permits: Arc<Semaphore>,
    pub evicted: Arc<Notify>,
}

impl Budget {
    /// Admits a group without a result.
    pub fn reserve(&mut self, owner: Owner, limits: Limits) -> Result<Reservation> {
        let wanted = self
            .owners
            .get(&owner)
            .map_or(0, |usage| usage.groups.len())
            + 1;
        if wanted > limits.groups {
            return Err(too_many());
        }
        if self.groups >= Limits::SERVER.groups {
            self.evict(wanted, |usage| usage.groups.len())
                .ok_or_else(too_many)?;
        }
        let usage = self.owners.entry(owner.clone()).or_insert_with(|| Usage {
            groups: BTreeMap::new(),
            bytes: 0,
            permits: Arc::new(Semaphore::new(OWNER_EVALUATIONS_MAX)),
        });
        let evicted = Arc::default();
        self.groups += 1;
        self.last_id += 1;
        usage.groups.insert(self.last_id, (0, Arc::clone(&evicted)));
        Ok(Reservation {
            owner,
            id: self.last_id,
            limits,
            permits: Arc::clone(&usage.permits),
            evicted,
        })
    }

    /// Charges a group for a new result. The former one is released even if this fails.
    pub fn resize(&mut self, group: &Reservation, bytes: usize) -> Result<()> {
        let wanted = self
            .charge(&group.owner, group.id, 0)
            .ok_or_else(too_many)?
            + bytes;
        if bytes > group.limits.bytes {
            let detail = format!(
                "the result of a live query is limited to {} MiB: ask for fewer documents or \
                 fields",
                group.limits.bytes >> 20
            );
            return Err(Problem::new(400, "live-result-too-large", detail));
        }
        if wanted > group.limits.bytes {
            return Err(too_many());
        }
        while self.bytes + bytes > Limits::SERVER.bytes {
            self.evict(wanted, |usage| usage.bytes)
                .ok_or_else(too_many)?;
        }
        self.charge(&group.owner, group.id, bytes);
        Ok(())
    }

    pub fn release(&mut self, group: &Reservation) {
        self.remove(&group.owner, group.id);
    }

    /// Sets the size of a group, and returns its owner's total. Returns `None` after its eviction.
    fn charge(&mut self, owner: &Owner, id: u64, bytes: usize) -> Option<usize> {
        let usage = self.owners.get_mut(owner)?;
        let former = std::mem::replace(&mut usage.groups.get_mut(&id)?.0, bytes);
        usage.bytes = usage.bytes - former + bytes;
        self.bytes = self.bytes - former + bytes;
        Some(usage.bytes)
    }

    /// Evicts the largest group of the largest owner, if that holds more than `wanted`.
    fn evict(&mut self, wanted: usize, held: fn(&Usage) -> usize) -> Option<()> {
        let larger = self.owners.iter().filter(|(_, usage)| held(usage) > wanted);
        let (owner, usage) = larger.max_by_key(|(_, usage)| held(usage))?;
        let (&id, (_, evicted)) = usage.groups.iter().max_by_key(|(_, (bytes, _))| bytes)?;
        evicted.notify_one();
        self.remove(&owner.clone(), id)
    }

    fn remove(&mut self, owner: &Owner, id: u64) -> Option<()> {
        self.charge(owner, id, 0)?;
        self.groups -= 1;
        let groups = &mut self.owners.get_mut(owner)?.groups;
        groups.remove(&id);
        if groups.is_empty() {
            self.owners.remove(owner);
        }
        Some(())
    }
}

pub fn too_many() -> Problem {
    Problem::new(
        503,
        "too-many-live-queries",
        "there are too many different live queries: try again later",
    )
}

#[cfg(test)]
mod tests {
    use std::pin::pin;

    use super::*;

    fn open(budget: &mut Budget, id: u64, bytes: usize) -> Result<Reservation> {
        let group = budget.reserve(
            Some(Identity::User {
                id,
                username: id.to_string(),
            }),
            Limits::USER,
        )?;
        budget
            .resize(&group, bytes)
            .inspect_err(|_| budget.release(&group))?;
        Ok(group)
    }

    #[test]
    fn a_full_server_evicts_only_for_a_smaller_owner() {
        for (owners, groups, bytes) in [(32, 32, 8 << 20), (200, 10_000, 1)] {
            let mut budget = Budget::default();
            let mut held = (0..groups)
                .map(|n| open(&mut budget, n % owners, bytes).unwrap())
                .collect::<Vec<_>>();
            let equal = if owners == groups { owners } else { 0 };
            assert_eq!(open(&mut budget, equal, bytes).err(), Some(too_many()));

            held.push(open(&mut budget, 999, 100).unwrap());
            let evicted = held
                .iter()
                .filter(|group| pin!(group.evicted.notified()).enable())
                .collect::<Vec<_>>();
            assert_eq!(evicted.len(), 1);
            assert_eq!(budget.resize(evicted[0], 1), Err(too_many()));
            for group in &held {
                budget.release(group);
            }
            assert_eq!(
                (budget.groups, budget.bytes, budget.owners.len()),
                (0, 0, 0)
            );
        }
    }
}
