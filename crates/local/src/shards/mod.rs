//! The catalog side of hash-partitioned (sharded) databases: the naming of shards, and the restrictions on their
//! schemas. `bonsaidb-shard` executes their requests.
//!
//! Each shard is an ordinary database. The catalog has a database and all of its shards, or none of them. Their [names](name) are all
//! that is stored about shards. `tools/chaos/tests/models/shards` has the models.

pub mod name;

pub(crate) mod unsupported;

pub(crate) use name::Part;

/// Whether this build has shards. Otherwise it [refuses](unsupported::check_schema) to create or open a sharded database, and generates no
/// code for a branch that tests this constant first.
pub(crate) const SHARDING: bool = cfg!(feature = "shards");
