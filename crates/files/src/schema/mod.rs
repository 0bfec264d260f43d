//! The collections that files are stored in.

mod blocks;
mod entry;
pub(crate) mod upgrade;

pub(crate) use self::blocks::{Blocks, ByFile};
pub(crate) use self::entry::{ByPath, Entry};
