//! A cache of each user's last membership, which turns a range scan of the index into a [`Probe`].
//!
//! A hint grants nothing: its row is looked up in the state that the request reads. So hints need no invalidation.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex};

use bonsaidb_store::{Probe, TableId};

use super::Membership;
use crate::sync::lock;

const USERS_MAX: usize = 10_000;
const ROW_BYTES_MAX: usize = 128;

/// An entry that a membership index once had.
pub struct Hint {
    /// The key of its row, which has the user, the scope, the role and the id.
    pub row: Probe,
    pub membership: Membership,
}

#[derive(Default)]
pub struct Hints(Mutex<BTreeMap<u64, Arc<Hint>>>);

impl Hints {
    pub fn get(&self, user: u64, scope: &[u8]) -> Option<Arc<Hint>> {
        lock(&self.0)
            .get(&user)
            .filter(|hint| hint.membership.scope == scope)
            .cloned()
    }

    pub fn insert(&self, user: u64, table: TableId, row: &[u8], membership: &Membership) {
        if row.len() > ROW_BYTES_MAX {
            return;
        }
        let hint = Arc::new(Hint {
            row: Probe::new(table, row),
            membership: membership.clone(),
        });
        let mut hints = lock(&self.0);
        if hints.len() >= USERS_MAX {
            hints.clear();
        }
        hints.insert(user, hint);
    }
}
