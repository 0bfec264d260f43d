//! `ConnectionRef`: the connection of a query, which a live query owns and every other one borrows.

use std::ops::Deref;
use std::sync::Arc;

pub(crate) enum ConnectionRef<'a, Cn> {
    Borrowed(&'a Cn),
    Owned(Arc<Cn>),
}

impl<Cn> Clone for ConnectionRef<'_, Cn> {
    fn clone(&self) -> Self {
        match self {
            Self::Borrowed(connection) => Self::Borrowed(connection),
            Self::Owned(connection) => Self::Owned(Arc::clone(connection)),
        }
    }
}

impl<Cn> Deref for ConnectionRef<'_, Cn> {
    type Target = Cn;

    fn deref(&self) -> &Cn {
        match self {
            Self::Borrowed(connection) => connection,
            Self::Owned(connection) => connection,
        }
    }
}
