//! `ConnectionRef`: the connection of a query, which a live query owns and every other one borrows.

use std::ops::Deref;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use crate::request::query::include::Include;

pub(crate) enum ConnectionRef<'a, Cn> {
    Borrowed(&'a Cn),
    Owned(Arc<(Arc<Cn>, Targets)>),
}

/// One field for each collection that a run of a live query has included.
#[derive(Clone, Default)]
pub(crate) struct Targets(Arc<Mutex<Vec<Include>>>);

impl Targets {
    pub fn lock(&self) -> MutexGuard<'_, Vec<Include>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl<Cn> ConnectionRef<'_, Cn> {
    /// Tells a live query about the targets that its result has.
    pub(super) fn record(&self, includes: &[Include]) {
        let Self::Owned(owned) = self else { return };
        let mut all = owned.1.lock();
        for include in includes {
            if all.iter().all(|one| one.target != include.target) {
                all.push(include.clone());
            }
        }
    }
}

impl<Cn> Clone for ConnectionRef<'_, Cn> {
    fn clone(&self) -> Self {
        match self {
            Self::Borrowed(connection) => Self::Borrowed(connection),
            Self::Owned(owned) => Self::Owned(Arc::clone(owned)),
        }
    }
}

impl<Cn> Deref for ConnectionRef<'_, Cn> {
    type Target = Cn;

    fn deref(&self) -> &Cn {
        match self {
            Self::Borrowed(connection) => connection,
            Self::Owned(owned) => &owned.0,
        }
    }
}
