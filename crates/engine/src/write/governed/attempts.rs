//! The failures of a session's attempts at a transaction: too many conflicts, and panics.
//!
//! Such a transaction takes only short leases, so that neither a user nor a slow validator can stall other writers. It may starve instead.

use std::time::Duration;

use bonsaidb_core as core;

use super::Checks;
use crate::{Error, Result};

const ATTEMPTS_MAX: u32 = 16;
const RETRY_AFTER: Duration = Duration::from_millis(250);

impl Checks<'_> {
    /// Counts an attempt, and fails if there were too many.
    pub fn count_attempt(&mut self) -> Result<()> {
        self.attempts += 1;
        if self.attempts <= ATTEMPTS_MAX {
            return Ok(());
        }
        Err(Error::Core(core::Error::Overloaded {
            database: String::from(&*self.writer.context.name),
            retry_after: RETRY_AFTER,
        }))
    }

    /// Logs the message of a panic, and removes it for a restricted session, since it may quote hidden data.
    pub fn hide_panic(&self, mut error: Error) -> Error {
        if let Error::Core(core::Error::Panicked { function, message }) = &mut error {
            let database = &self.writer.context.name;
            tracing::error!(db.namespace = %database, "{function} panicked: {message}");
            if !self.rights.actor.is_operator {
                "see the log of the server".clone_into(message);
            }
        }
        error
    }
}
