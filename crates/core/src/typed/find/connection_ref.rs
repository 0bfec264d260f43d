//! `ConnectionRef`: the connection of a query, which a live query owns and every other one borrows.

use std::ops::Deref;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use crate::expr::syntax::{Joined, Relation};

pub(crate) enum ConnectionRef<'a, Cn> {
    Borrowed(&'a Cn),
    Owned(Arc<(Arc<Cn>, Targets)>),
}

/// The collections that the runs of a live query have joined.
#[derive(Clone, Default)]
pub(crate) struct Targets(Arc<Mutex<Vec<Relation>>>);

impl Targets {
    pub fn lock(&self) -> MutexGuard<'_, Vec<Relation>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl<Cn> ConnectionRef<'_, Cn> {
    /// Tells a live query about the joins of a request.
    pub(super) fn record(&self, request: &dyn Joined) {
        let Self::Owned(owned) = self else { return };
        let mut all = owned.1.lock();
        all.extend(request.relations());
        all.sort();
        all.dedup();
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
