//! Documents of a collection: how they are stored, read and changed.

pub(crate) mod changes;
mod checksum;
pub(crate) mod contents;
mod convert;
mod free_ids;
mod ids;
mod names;
pub(crate) mod once;
pub(crate) mod packed;
mod packing;
mod plan;
mod read;
mod restored;
mod tables;
mod writes;

pub(crate) use packed::{push_revision, split_revision};
pub(crate) use packing::Packing;
pub(crate) use plan::{apply_replicated, apply_with_keys, delete_all, refuse, submit};
pub(crate) use read::{Documents, List, direction, lost};
#[cfg(feature = "backup")]
pub(crate) use restored::IdCounters;
pub(crate) use restored::Restored;
pub(crate) use tables::{
    ABSENT, Collection, META_TABLE, changes_name, collection_of, contents_name, greatest_id_key,
    has_rows, id_keys, table_name, update,
};
