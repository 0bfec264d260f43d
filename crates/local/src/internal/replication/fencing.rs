//! The handles of background tasks, whose writes carry a [`FencingToken`].

use std::sync::Arc;

use bonsaidb_core::internal::request::{Request, Service};
use bonsaidb_core::keyvalue::KeyTransaction;
use bonsaidb_engine::write::FencingToken;

use crate::{Database, Result};

#[doc(hidden)] // for applications and the cluster
impl Database {
    /// Returns a handle whose writes have this token. From then on, this database refuses all writes with a lower one.
    pub fn fenced(mut self, token: FencingToken) -> Result<Self> {
        self.storage.fencing_token = Some(Arc::new(token));
        if !self.state.store.is_replicated() {
            return Ok(self);
        }
        let last = if self.shards() > 1 { self.shards() } else { 0 };
        for part in 0..=last {
            self.shard(part)?
                .call(Request::write(KeyTransaction::new()))?;
        }
        Ok(self)
    }

    /// Returns the token of this handle's writes.
    pub fn fencing_token(&self) -> Option<FencingToken> {
        self.storage.fencing_token.as_deref().copied()
    }
}
