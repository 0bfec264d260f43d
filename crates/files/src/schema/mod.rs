//! The database schema of large object storage: one collection of directory entries, and one of content chunks.

mod blocks;
mod entry;
pub(crate) mod upgrade;

pub(crate) use self::blocks::{Blocks, ByFile};
pub(crate) use self::entry::{ByPath, Entry};
