//! One database over several shards. Each shard is an ordinary database; this layer sends writes to one and merges the answers of all.
//!
//! 1. A document is in the shard that its id hashes to. The database of the plain name has the keys and messages, and no documents.
//! 2. The list has that database and all of its shards, or none of them. Their [names](name) are all that is stored about shards.
//! 3. Shards are reached through ordinary handles, so they may be on other nodes.
//! 4. Those handles may do everything. This layer checks permissions, by the plain name.
//!
//! `tools/chaos/tests/models/shards` has the models, `docs/operations/shards.md` the promises.

mod layout;
mod merge;
pub(crate) mod name;
mod operations;
mod pages;
mod reduce;
pub(crate) mod refusals;
mod sharded;

pub(crate) use layout::{Layout, listed_shards};
pub(crate) use name::Part;
use sharded::Sharded;

/// Whether this build has shards. Otherwise it [refuses](refusals::check_schema) to create or open a sharded database, and generates no
/// code for a branch that tests this constant first.
pub(crate) const SHARDING: bool = cfg!(feature = "shards");
