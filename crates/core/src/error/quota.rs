//! [`QuotaExceeded`]: the limit of an end user that has refused a write.

use std::time::Duration;

use serde::{Deserialize, Serialize};

/// The details of [`Error::QuotaExceeded`](super::Error::QuotaExceeded). Each size is the limit, in bytes.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, thiserror::Error)]
#[non_exhaustive]
pub enum QuotaExceeded {
    /// The size of all documents and attachments.
    #[error("a user may store {0} bytes: delete some documents or files first")]
    StoredBytes(u64),
    /// The number of documents.
    #[error("a user may store {0} documents: delete some first")]
    Documents(u64),
    /// The size of one document.
    #[error("a document may have {0} bytes")]
    DocumentBytes(u64),
    /// The rate of writes. Holds the time until the next is accepted.
    #[error("this user has written too much: try again in {} s", .0.as_secs().saturating_add(1))]
    Rate(Duration),
}
