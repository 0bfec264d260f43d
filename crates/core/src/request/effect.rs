//! The classification of requests by their side effects, which decides whether and where they may be retried.

/// The effect of a request. A client that has lost a response retries the request only where this makes it safe.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Effect {
    /// It changes nothing.
    Read,
    /// Executing it twice has the same result as executing it once.
    Idempotent,
    /// It commits its result under its [`WriteToken`](crate::request::write::WriteToken), so a retry returns that result, also after a
    /// restart or on another node.
    Transaction,
    /// It is deduplicated by its token on all nodes of a cluster. A single server acknowledges it without a commit, and treats it
    /// as a [`Write`](Self::Write).
    BufferedWrite,
    /// Any other change. Only the process that executed it recognizes a retry.
    Write,
}

impl Effect {
    /// Whether the storage itself deduplicates the request by its token.
    pub const fn takes_token(self, in_cluster: bool) -> bool {
        match self {
            Self::Transaction => true,
            Self::BufferedWrite => in_cluster,
            Self::Read | Self::Idempotent | Self::Write => false,
        }
    }

    /// Whether a retry is safe on another process than the one that got the first attempt.
    pub const fn is_retryable_elsewhere(self, in_cluster: bool) -> bool {
        matches!(self, Self::Read | Self::Idempotent) || self.takes_token(in_cluster)
    }
}
