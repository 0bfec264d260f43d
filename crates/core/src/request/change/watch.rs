//! `WatchRequest`: the long poll behind live queries.

use std::time::Duration;

use serde::{Deserialize, Serialize};

use crate::expr::syntax::Filter;
use crate::value::names::CollectionName;

/// A request for the *version* of the documents that match a filter.
///
/// A version is an opaque number. It changes when a commit changes a document that matches before or after. It may also
/// change without that, as after a restart, or after a minute without a request.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct WatchRequest {
    /// The collection.
    pub collection: CollectionName,
    /// The documents of interest.
    pub filter: Filter,
    /// The version that the caller has seen.
    pub version: Option<u64>,
    /// The longest wait for another version.
    pub wait: Duration,
    /// The identity whose quota is charged, as a hash. Authorization sets it; `None` has no quota.
    pub owner: Option<u64>,
}
