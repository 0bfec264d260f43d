//! Idempotency tokens for writes that arrive without one, so that the node can retry them with the next leader.

use std::sync::{Arc, Mutex};

use bonsaidb_core::internal::request::write::WriteToken;

use bonsaidb_core::{Error, Result};

use crate::{lock, random};

/// The pool of free slots. Reusing them bounds the results that databases store.
#[derive(Clone, Debug, Default)]
pub(crate) struct Tokens(Arc<Mutex<Vec<WriteToken>>>);

/// The token of a write that is under way.
pub(crate) struct Slot {
    pub token: WriteToken,
    pool: Option<Tokens>,
}

impl Tokens {
    /// Returns the caller's token, or one of this node.
    pub fn take(&self, given: Option<WriteToken>) -> Result<Slot> {
        if let Some(token) = given {
            return Ok(Slot { token, pool: None });
        }
        let free = lock(&self.0).pop();
        let mut token = free.map_or_else(new_slot, Ok)?;
        token.number += 1;
        let pool = Some(self.clone());
        Ok(Slot { token, pool })
    }
}

fn new_slot() -> Result<WriteToken> {
    Ok(WriteToken {
        client: random().map_err(Error::no_entropy)?,
        slot: 0,
        number: 0,
    })
}

impl Drop for Slot {
    fn drop(&mut self) {
        if let Some(pool) = &self.pool {
            lock(&pool.0).push(self.token);
        }
    }
}
