//! `AnyError`: a trait alias for thread-safe error types, which application-defined keys, serialization formats and
//! backup locations return.

/// A thread-safe error, as keys, formats and backup locations return.
pub trait AnyError: std::error::Error + Send + Sync + 'static {}

impl<T: std::error::Error + Send + Sync + 'static> AnyError for T {}
