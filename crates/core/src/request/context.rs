//! The options that accompany each database request: the read consistency level, the read-your-writes log position
//! (*bookmark*), and the idempotency token.

use serde::{Deserialize, Serialize};

use crate::request::write::WriteToken;
use crate::request::{Bookmark, ReadLevel};

/// The options that accompany a [`Request`](super::Request) through the layers.
#[derive(Clone, Copy, Debug, Default, Serialize, Deserialize)]
pub struct RequestContext {
    /// The read level; `None` is the default of the cluster's mode.
    pub level: Option<ReadLevel>,
    /// The client's last write, perhaps through another node.
    pub bookmark: Bookmark,
    /// The idempotency token of a write. A context with a token is for a single request.
    pub token: Option<WriteToken>,
    /// Whether an earlier attempt with this token may exist.
    pub is_retry: bool,
}

impl RequestContext {
    /// Returns the context of a read at `level`.
    pub fn at(level: ReadLevel) -> Self {
        Self {
            level: Some(level),
            ..Self::default()
        }
    }
}
