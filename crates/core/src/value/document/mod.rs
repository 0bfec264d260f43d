//! Untyped documents: ids, revisions, headers and serialized contents.

pub mod decode_failure;
mod header;
mod id;
mod key_id;
mod named_reference;
pub mod natural_id_cache;
pub(crate) mod readable;
mod revision;
mod serialized;

pub use header::{AnyHeader, CollectionHeader, HasHeader, Header};
pub(crate) use id::Origin;
pub use id::{DocumentId, InvalidHexadecimal};
pub use key_id::KeyId;
pub use named_reference::{Nameable, NamedReference};
pub use revision::Revision;
pub(crate) use revision::short_digest;
pub use serialized::{BorrowedDocument, OwnedDocument};
