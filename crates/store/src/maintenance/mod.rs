//! Online maintenance of a database file: bulk import, compaction, key rotation and verification.

pub(crate) mod compact;
pub(crate) mod import;
pub(crate) mod rekey;
pub(crate) mod repair;
pub(crate) mod space;
pub(crate) mod verify;

use std::ops::ControlFlow;

/// A progress callback. It receives the number of rows processed, and may cancel the operation.
pub(crate) type OnProgress<'a> = &'a mut dyn FnMut(u64) -> ControlFlow<()>;
