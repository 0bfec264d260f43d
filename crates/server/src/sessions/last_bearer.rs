//! The per-connection cache of one bearer session. A hit needs neither the hash of the secret nor the lock of all sessions.

use std::sync::{Arc, Mutex, Weak};

use aws_lc_rs::constant_time::verify_slices_are_equal;
use bonsaidb_core::connection::SensitiveString;
use bonsaidb_engine::sync::lock;

use super::{Bearer, BearerSession};

/// The valid secret that a connection has presented last, and its session.
#[derive(Debug, Default)]
pub struct LastBearer(Mutex<Option<(SensitiveString, Weak<Bearer>)>>);

impl LastBearer {
    pub(super) fn get(&self, secret: &str) -> Option<BearerSession> {
        let last = lock(&self.0);
        let (known, session) = last.as_ref()?;
        // A proxy sends the requests of several users over one connection.
        verify_slices_are_equal(known.as_bytes(), secret.as_bytes()).ok()?;
        session.upgrade()
    }

    pub(super) fn set(&self, secret: &str, session: &BearerSession) {
        *lock(&self.0) = Some((secret.into(), Arc::downgrade(session)));
    }
}
