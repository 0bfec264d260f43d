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

mod background;
mod batch;
mod build;
mod emitted;
mod entry;
mod entry_values;
mod incomplete;
mod index;
mod layout;
mod left_out;
mod mapping;
mod mends;
mod multi_get;
mod query;
mod reduce;
mod renew;
mod rescan;
mod revisions;
mod runs;
mod sample;
mod snapshot;
mod state;
mod stored;
mod summary;
mod unreadable;
mod update;
mod verify;
mod write;

pub use entry::UNKNOWN;
pub use index::{ViewIndex, ViewTables, open_all};
pub use layout::{Wanted, is_of_a_view, touched_name, update};
pub use query::Query;
pub use runs::Run;
pub use snapshot::{CHANGES_MAX, ReadOptions, Reads, ViewSnapshot};
pub use state::{LAZY_VIEWS_TABLE, STRICT_VIEWS_TABLE, State};
pub use stored::{StoredView, behind, stored_views};
pub use summary::MARK as SUMMARY_MARK;
pub use verify::Difference;

pub use mapping::{Emissions, map};
