//! Online maintenance of a database file: bulk import, compaction, key rotation and verification.

pub(crate) mod compact;
pub(crate) mod rekey;
#[cfg(feature = "salvage")]
pub(crate) mod salvage;
pub(crate) mod space;
pub(crate) mod suspend;
pub(crate) mod sweep;
pub(crate) mod verify;
