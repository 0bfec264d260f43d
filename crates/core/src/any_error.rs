//! The bound on the error types that users supply.

/// A thread-safe error, as keys, formats and backup locations return.
pub trait AnyError: std::error::Error + Send + Sync + 'static {}

impl<T: std::error::Error + Send + Sync + 'static> AnyError for T {}
