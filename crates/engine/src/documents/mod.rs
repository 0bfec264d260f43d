//! The documents of a collection: row format, reads, id assignment and the change log.

pub mod change_log;
mod collection;
pub(crate) mod expiry_default;
mod expiry_index;
mod field_names;
pub(crate) mod fill;
mod free_ids;
mod id_allocator;
mod id_share;
mod ids;
pub(crate) mod natural_ids;
pub mod overflow;
pub mod packed;
pub(crate) mod packing;
mod read;
mod recorded_types;
mod rename;
pub mod replaced;
mod type_marks;
pub(crate) mod type_rows;

pub(crate) use collection::fields_read_by;
pub use collection::{Collection, update};
pub(crate) use expiry_index::ExpiryIndex;
pub use fill::Filled;
pub(crate) use fill::{ComputedFields, Fill};
pub use id_allocator::IdFilter;
pub use id_share::IdShare;
pub(crate) use ids::IdAssigner;
pub use packed::{push_revision, split_revision};
pub use packing::Packing;
pub(crate) use read::describe_damage;
pub use read::{Documents, Hidden, List, direction, lost};
pub use recorded_types::RecordedTypes;
pub(crate) use rename::{drop_field_names, rename};
pub use type_marks::{Release, TypeMarks};
pub use type_rows::TypeRows;
