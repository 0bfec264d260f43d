//! The request that lists the keys of the key-value store by prefix.

use serde::{Deserialize, Serialize};

/// The parameters of a key listing.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct KeyRange {
    /// The namespace of the keys.
    pub namespace: Option<String>,
    /// The prefix of the keys.
    pub prefix: String,
    /// The exclusive lower bound.
    pub after: Option<String>,
    /// The maximum number of keys.
    pub limit: Option<u32>,
}
