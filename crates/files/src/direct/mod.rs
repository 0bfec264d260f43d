//! The handles for files stored in a database: [`File`], its reader [`Contents`] and its writer [`BufferedAppend`].

mod appending;
mod builder;
mod changes;
mod contents;
mod cursor;
mod file;
mod search;

#[cfg(feature = "async")]
pub use self::appending::AsyncBufferedAppend;
pub use self::appending::BufferedAppend;
pub use self::builder::FileBuilder;
pub use self::contents::Contents;
pub use self::file::File;
pub(crate) use self::file::{AsyncHandle, Handle};

/// The marker of blocking file handles. It wraps a [`Connection`](bonsaidb_core::connection::Connection).
#[derive(Clone, Debug)]
pub struct Blocking<Database>(pub(crate) Database);

/// The marker of async file handles. It wraps an [`AsyncConnection`](bonsaidb_core::connection::AsyncConnection).
#[derive(Clone, Debug)]
pub struct Async<Database>(pub(crate) Database);

// The names that `#[twin]` maps to each other.
pub(crate) type Mode<D> = Blocking<D>;
pub(crate) type AsyncMode<D> = Async<D>;
