//! Documents of a collection: how they are stored, read and changed.

pub mod changes;
mod checksum;
pub mod contents;
mod convert;
mod free_ids;
mod ids;
mod names;
pub mod once;
pub mod packed;
mod packing;
mod plan;
mod read;
mod restored;
mod tables;
mod writes;

pub use packed::{push_revision, split_revision};
pub use packing::Packing;
pub use plan::{Write, apply_replicated, apply_with_keys, delete_all, refuse, submit};
pub use read::{Documents, List, direction, lost};
pub use restored::IdCounters;
pub use restored::Restored;
pub use tables::{
    ABSENT, Collection, META_TABLE, changes_name, collection_of, contents_name, greatest_id_key,
    has_rows, id_keys, table_name, update,
};
