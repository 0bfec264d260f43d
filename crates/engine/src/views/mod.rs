//! Map/reduce views: secondary indexes that user functions define.
//!
//! A view stores its *entries* in key order ([`entry`]), and a reverse index from each document to its keys
//! ([`emitted`]), of which most `#[index]`es need little ([`indexed`]). Transactions write [`eager`] and unique views. A lazy
//! view follows the change log when it is queried, and an `#[index]` also in the background ([`update`]).
//!
//! An [`unreadable`] document is listed as [`skipped`], and makes queries fail. [`map_drift`] samples documents to
//! detect a changed map function. A view that is reduced also has a [`reduce_tree`].

mod build;
mod duplicates;
mod eager;
mod emitted;
mod entry;
mod entry_range;
mod entry_values;
mod expired;
mod index;
mod indexed;
mod key_text;
mod kind;
mod lifecycle;
mod map_drift;
mod mapping;
mod planned_keys;
mod planning;
mod query;
mod rebuild;
mod reduce;
mod reduce_tree;
mod references;
mod repair;
mod rescan;
mod revisions;
mod rivals;
mod schedule;
mod skipped;
mod snapshot;
mod state;
mod stored;
mod table_setup;
mod unreadable;
mod update;
mod verify;
mod write;

pub use duplicates::find_duplicate;
pub use eager::{DocumentWrite, EagerUpdates, build_eager_views};
pub(crate) use entry::{EntryRange, key_part, push_view_key};
pub use expired::Expired;
pub use index::ViewIndex;
pub use kind::MapReduce;
pub use mapping::map;
pub use query::Query;
pub(crate) use reduce_tree::Reader as TreeReader;
pub use snapshot::{Reads, ViewSnapshot};
use state::{EAGER_VIEWS_TABLE, LAZY_VIEWS_TABLE, State};
pub use stored::{StoredView, stored_views};
pub(crate) use table_setup::reset;
