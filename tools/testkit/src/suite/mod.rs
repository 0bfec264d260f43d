//! The conformance suite: tests that every kind of connection (embedded, client, cluster) must pass.
//!
//! A test, or *behaviour*, is an async function over the fixture [`AsyncFixture`]. `#[twin]` generates its blocking form
//! over [`Fixture`]. Each topic is a file with a module of behaviours and a list of their names. The compiler reports an
//! unlisted behaviour as dead code.
//!
//! A kind of connection implements one of the two fixtures, and calls [`conformance!`](crate::conformance) to generate
//! the tests. A persistent one also calls [`durability!`](crate::durability). One that differs from another only in its
//! transport or medium calls [`sample!`](crate::sample) instead:
//!
//! ```text
//! mod memory { bonsaidb_testkit::sample!(blocking, crate::Local::in_memory()); }
//! mod disk {
//!     bonsaidb_testkit::conformance!(blocking, crate::Local::on_disk());
//!     bonsaidb_testkit::durability!(blocking, crate::Local::on_disk());
//! }
//! ```

#[macro_use]
mod macros;

pub mod access_policies;
pub mod admin;
pub mod change_feed;
pub mod constraints;
pub mod documents;
pub mod eager_views;
pub mod failing_views;
pub mod files;
pub mod find;
mod fixture;
pub mod ids;
pub mod key_order;
pub mod key_value;
pub mod lazy_views;
pub mod lists;
pub mod live_queries;
pub mod logins;
pub mod permission_matrix;
pub mod permissions;
pub mod pubsub;
pub mod query_options;
pub mod reductions;
pub mod reopening;
pub mod schema;
pub mod search;
pub mod storage;
pub mod streaming;
pub mod transact;
pub mod transaction_log;
pub mod transactions;
pub mod unique_views;
pub mod updates;
pub mod upserts;
pub mod versions;

pub use fixture::{AsyncFixture, Fixture, Registry, Schemas};
pub(crate) use fixture::{
    basic, basic_async, concurrently, concurrently_async, keys, keys_async, pause, pause_async,
    succeeds, succeeds_async, tagged_notes, tagged_notes_async,
};
