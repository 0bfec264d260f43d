//! Documents of a collection: how they are stored, read and changed.

pub mod changes;
pub mod contents;
mod convert;
mod free_ids;
mod id_allocator;
mod ids;
mod names;
pub mod packed;
mod packing;
mod read;
mod tables;

pub use id_allocator::IdPartition;
pub(crate) use ids::Ids;
pub use packed::{push_revision, split_revision};
pub use packing::Packing;
pub use read::{Documents, List, direction, lost};
pub use tables::{Collection, update};
