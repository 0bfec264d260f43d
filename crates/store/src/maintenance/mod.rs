//! Work on the file of a database beside its reads and writes: compaction, verification, repair, new keys, and closing it while it is idle.

pub(crate) mod compact;
pub(crate) mod rekey;
#[cfg(feature = "salvage")]
pub(crate) mod salvage;
pub(crate) mod space;
pub(crate) mod suspend;
pub(crate) mod sweep;
pub(crate) mod verify;
