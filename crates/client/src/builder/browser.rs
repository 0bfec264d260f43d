//! The browser (WebAssembly) part of the client builder, which runs the client's tasks on the JavaScript event loop
//! instead of Tokio.

use bonsaidb_wire::runtime::Handle;

use super::{Async, Builder};
use crate::Result;

impl Builder<Async> {
    #[allow(clippy::unnecessary_wraps)] // fallible on native targets
    pub(super) fn runtime(&self) -> Result<Handle> {
        Ok(self.runtime.unwrap_or(Handle))
    }
}
