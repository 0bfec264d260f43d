//! MVCC reads: immutable versions of a database, snapshots of them, and their iterators.

mod file_range;
mod merge;
mod probe;
mod read;
mod snapshot;
mod spill_tree;
mod version;

pub(crate) use self::file_range::ScanItem;
pub(crate) use self::merge::{Layer, Merge, Resolution};
pub use self::probe::Probe;
pub use self::read::{Entries, Read};
pub use self::snapshot::Snapshot;
pub(crate) use self::spill_tree::{SpillTree, merged_rows};
pub(crate) use self::version::{FileVersion, FrozenMemtable, Version, table_missing};
