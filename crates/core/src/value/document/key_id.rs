//! The id of the encryption key of a collection.

use std::borrow::Cow;

use serde::{Deserialize, Serialize};

/// The id of an encryption key.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum KeyId {
    /// Not encrypted.
    None,
    /// The storage's master key.
    Master,
    /// A named key. It is reserved: a collection with one refuses reads and writes, and a storage with one as its
    /// default does not open.
    Id(Cow<'static, str>),
}
