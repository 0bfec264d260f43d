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
