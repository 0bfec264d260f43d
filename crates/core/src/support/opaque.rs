//! `Opaque`: a shared pointer that hides the internal state of database and server handles from the type checker, which
//! shortens the compile times of applications.
//!
//! For each async trait method, rustc proves again that its handle is `Send` and `Sync`, through every reachable type.
//! A storage or server reaches thousands, which dominated the compile time, also of user programs. Behind this pointer,
//! it is proven once.

use std::borrow::Borrow;
use std::fmt::{self, Debug};
use std::ops::Deref;
use std::sync::Arc;

/// A shared `T`. Dereferencing costs a virtual call.
pub struct Opaque<T>(Arc<dyn Borrow<T> + Send + Sync>);

impl<T: Send + Sync + 'static> Opaque<T> {
    /// Shares a value.
    pub fn new(value: T) -> Self {
        Self(Arc::new(value))
    }
}

impl<T> Clone for Opaque<T> {
    fn clone(&self) -> Self {
        Self(Arc::clone(&self.0))
    }
}

impl<T: Debug> Debug for Opaque<T> {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        T::fmt(self, formatter)
    }
}

impl<T> Deref for Opaque<T> {
    type Target = T;

    fn deref(&self) -> &T {
        (*self.0).borrow()
    }
}
