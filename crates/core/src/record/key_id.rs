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
    /// A named key.
    Id(Cow<'static, str>),
}
