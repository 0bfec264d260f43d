//! The handling of a request on the leader of a database.
//!
//! Invariants:
//! 1. The tables are those of the leader's schema before it plans a write.
//! 2. A refusal is a read: it is answered only when a quorum has confirmed that no other node has written meanwhile.
//! 3. The refusal of a repeated write is recorded under its token, so that an earlier attempt that arrives late is refused as well.
//! 4. A change of `_admin` is answered when no node can check permissions without it.

use std::sync::Arc;

use bonsaidb_core as core;
use bonsaidb_core::admin::ADMIN_DATABASE_NAME;
use bonsaidb_engine::write::PendingWrite;

use super::routed::Routed;
use super::{Call, Request, Response, Write, deadline};
use crate::database::OpenDatabase;
use crate::{Error, Storage};

#[cfg(feature = "replication")]
impl Storage {
    /// Carries out a request that another node has forwarded. That node has checked the permissions.
    ///
    /// # Errors
    ///
    /// Those of the request; an [unavailable](core::Error::is_unavailable) one if this node does not lead.
    #[doc(hidden)]
    pub fn lead(&self, database: &str, request: &Request) -> Response {
        let database = self.named_here(database).map_err(told)?;
        let stopped = || core::Error::unavailable("the leader has stopped");
        database.routed().ok_or_else(stopped)?.lead(request)
    }
}

impl Routed<'_> {
    pub(super) fn lead(&self, request: &Request) -> Response {
        let data = self.prepared().map_err(told)?;
        let Request::Write(write) = request else {
            let strict = data.views().filter(|view| view.policy.is_eager());
            // One that cannot be built does not keep the others from it.
            let built = strict
                .map(|view| view.build(&data))
                .fold(Ok(()), Result::and);
            return built.map(|()| None).map_err(told);
        };
        let response = self.decide(&data, write);
        // A refusal as well: its caller is about to read what it rests on.
        if data.name == ADMIN_DATABASE_NAME
            && !response.as_ref().is_err_and(core::Error::is_unavailable)
        {
            self.cluster.spread()?;
        }
        response
    }

    fn prepared(&self) -> Result<Arc<OpenDatabase>, Error> {
        // Once to make tables, once to open them.
        for _ in 0..2 {
            let data = self.database.here()?.data;
            data.prepare()?;
            if !data.is_outdated() {
                return Ok(Arc::clone(&data));
            }
        }
        Err(core::Error::unavailable("the leader cannot open the tables of the database").into())
    }

    fn decide(&self, data: &Arc<OpenDatabase>, write: &Write) -> Response {
        let writes_of_others = data.store.writes_of_others();
        let planned = bonsaidb_engine::write::Write {
            operations: &write.documents.operations,
            kv: write.keys.as_ref(),
            token: Some(&write.token),
            restored: write.restored.as_ref(),
        };
        let refusal = match data
            .writer
            .submit(planned)
            .and_then(PendingWrite::wait)
            .map_err(told)
        {
            Ok(Some(applied)) => return Ok(Some(applied)),
            Err(error) if error.is_unavailable() => return Err(error),
            refusal => refusal,
        };
        if write.is_repeated {
            // The commit confirms it.
            let recorded = data
                .writer
                .submit_refusal(planned, refusal.err())
                .and_then(PendingWrite::wait);
            return recorded.map_err(told);
        }
        let is_confirmed = self
            .cluster
            .catch_up(&data.name, &Call::current(), deadline())?;
        if is_confirmed
            && data.store.writes_of_others() == writes_of_others
            && !data.store.is_replaced()
        {
            return refusal;
        }
        Err(core::Error::unavailable("the leader has changed"))
    }
}

/// What this node cannot write, the next leader may.
fn told(error: Error) -> core::Error {
    use bonsaidb_store::Error::{Closed, TableMissing};
    if error.is_refused_write() || matches!(error, Error::Store(Closed | TableMissing { .. })) {
        return core::Error::unavailable(core::Error::from(error));
    }
    error.into()
}
