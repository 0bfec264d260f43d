//! Views: entries next to the documents they come from.
//!
//! A view has two tables: its *entries* in key order ([`entry`]), and for each document the keys
//! it *emitted* ([`emitted`]), so that an update needs no scan. Strict (eager and unique) views
//! are written by the transaction that changes a document; lazy ones follow the change index of
//! their collection when they are queried ([`update`]).
//!
//! Documents that cannot be read are left out ([`unreadable`]) and listed ([`left_out`]), and make queries fail ([`incomplete`]).
//! A [`sample`] of the documents shows whether the map function has changed.
//!
//! A view that is reduced has a *summary* of its entries besides ([`summary`]), and a table of the
//! entries *touched* since the summary took them in.

mod build;
mod eager;
mod emitted;
mod entry;
mod entry_values;
mod index;
mod kind;
mod lifecycle;
mod mapping;
mod migrate;
mod query;
mod rebuild;
mod reduce;
mod reduce_tree;
mod rescan;
mod revisions;
mod sample;
mod single_flight;
mod skipped;
mod snapshot;
mod state;
mod stored;
mod unique_repair;
mod unreadable;
mod update;
mod verify;
mod write;

pub use eager::{EagerUpdates, build_eager_views};
pub use index::ViewIndex;
pub use kind::MapReduce;
pub use mapping::map;
pub use query::Query;
pub use snapshot::{ReadOptions, Reads, ViewSnapshot};
use state::{EAGER_VIEWS_TABLE, LAZY_VIEWS_TABLE, State};
pub use stored::{StoredView, stored_views};
