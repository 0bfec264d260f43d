//! The async runtime that the client builder selects in a browser: the event loop.

use bonsaidb_wire::runtime::Handle;

use super::{Async, Builder};
use crate::Result;

impl Builder<Async> {
    #[allow(clippy::unnecessary_wraps)] // fallible on native targets
    pub(super) fn runtime(&self) -> Result<Handle> {
        Ok(self.runtime.unwrap_or(Handle))
    }
}
