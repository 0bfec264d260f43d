//! Queries by filter: conditions, orders and aggregates on any fields, checked by the compiler.
//!
//! [`Findable::find`] returns the builder. The database answers from the id and the `#[index(..)]` lines of the collection where
//! they help, and scans otherwise. The result is the same either way.
//!
//! ```
//! # fn main() -> Result<(), bonsaidb_local::Error> {
//! # let folder = tempfile::tempdir()?;
//! # use bonsaidb_core::schema::{Collection, SerializedCollection};
//! # use bonsaidb_local::Database;
//! # use bonsaidb_local::config::{Builder, StorageConfiguration};
//! # use serde::{Deserialize, Serialize};
//! use bonsaidb_core::find::{Findable, count, max};
//!
//! #[derive(Debug, Serialize, Deserialize, Collection)]
//! #[collection(name = "bugs")]
//! #[index(team, votes)]
//! struct Bug {
//!     team: String,
//!     votes: u32,
//! }
//!
//! let db = Database::open::<Bug>(StorageConfiguration::new(folder.path()))?;
//! for (team, votes) in [("ui", 3), ("ui", 8), ("core", 5)] {
//!     Bug { team: team.to_owned(), votes }.push_into(&db)?;
//! }
//! let ui = Bug::find(&db).filter(|b| b.team.eq("ui"));
//! let page = ui.clone().order_by(|b| b.votes.desc()).page(1, None)?;
//! assert_eq!(page.items[0].contents.votes, 8);
//! assert_eq!(ui.aggregate(|b| (count(), max(b.votes)))?, (2, Some(8)));
//! # Ok(())
//! # }
//! ```
//!
//! # Pages
//!
//! A document serializes as `{id, rev, doc}`, and a page has its token in `after`, as in the HTTP API. A stream can also resume,
//! by its `token` and `after(token)`.
//!
//! # Scans
//!
//! A scan reads only the fields that it needs, where it can. It reports a document that lacks a required field, but may pass
//! over one whose only fault is a wrong value in another field.
//!
//! If documents predate a `#[natural_id]` or the version of their type, the first query on that field in a process checks them
//! all. If one differs from its id, such queries scan. `b.id()` never needs this.
//!
//! A read in the order of an index is slow if the matches cluster at its other end, as recent times do in the order of ids. When
//! it has cost as much as sorting the smallest range, the query does that instead, and `explain` shows both. It does not with
//! `skip_unreadable`, or if both may exceed the scan budget. Ordering by the field of the range is faster still.
//!
//! Without a scan budget, a long scan uses up to four of the `tasks_parallelization` threads if it sorts with a limit, or
//! aggregates.
//!
//! A query waits for the build of an index that it chooses. An index may be a little behind when its storage is closed. In a
//! read-only storage it cannot catch up: the query then reads the changed documents beside it, or takes the next best plan if
//! they are over 10,000. Reading the index directly fails then, unless it accepts stale entries. A tool without your program's
//! types uses only the id.
//!
//! In a cluster, the node that a client is connected to decides its scan budget.
//!
//! # Joins
//!
//! The planner starts a join from the other side if that reads less, and the first line of `explain` then says so:
//!
//! | the query | starts from |
//! |---|---|
//! | has a condition that few targets meet, such as `b.member.email.eq(..)` | those targets, and finds their documents by the index of the reference |
//! | needs a referrer with a condition that few meet | those referrers |
//! | is ordered by a target's field, and has a limit | the distinct references, sorted by their targets. Not under access rules |
//!
//! Few means up to about 30,000. Lookups have a scan budget of their own, as large as that of the query. Those of an update by id
//! have only the limit on the work of a transaction.
//!
//! Under access rules, referrers use an index such as `#[index(team, bug)]`, with the scope first. In a transaction it must be
//! eager. Otherwise one scan of the user's scopes builds an *automatic index* of up to 16 MiB.

mod aggregate;
mod builder;
mod connection_ref;
pub(crate) mod filter_watch;
mod functions;
mod grouped;
mod include;
mod live;
mod modify;
pub(crate) mod non_atomic;
mod referrers;
pub(crate) mod select;
pub(crate) mod serialization;
mod upsert;

pub use self::builder::{Find, Findable};
pub use self::functions::{
    Aggregated, Aggregates, Function, average, count, count_distinct, max, min, sum,
};
pub use self::grouped::Grouped;
#[cfg(feature = "async")]
pub use self::include::AsyncIncluding;
pub use self::include::{Includes, Including};
pub use self::live::LiveQuery;
pub use self::modify::UpdateFields;
#[cfg(feature = "async")]
pub use self::non_atomic::AsyncNonAtomic;
pub use self::non_atomic::NonAtomic;
pub use self::referrers::{ReferenceTo, Referrers};
pub use self::select::{PageToken, ResultPage, Select};
pub use self::upsert::{Upsert, Upserted};
#[cfg(feature = "async")]
pub use self::{
    builder::AsyncFind, grouped::AsyncGrouped, live::AsyncLiveQuery, select::AsyncSelect,
    upsert::AsyncUpsert,
};

#[cfg(feature = "json")]
pub use crate::expr::syntax::ParseError;
pub use crate::expr::syntax::{Filter, Order};
pub use crate::request::query::{Explanation, SortMethod};
