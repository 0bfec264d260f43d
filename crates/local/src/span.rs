//! The `tracing` spans of the feature `instrument`: one for each operation, named like it, at the level `TRACE`.
//!
//! The field `db.namespace` is the name of the database, as in OpenTelemetry's conventions. Without the feature there is no span.

/// Returns the span of the operation `$name`, on the [`Database`](crate::Database) `$database` if there is one.
#[cfg(feature = "instrument")]
macro_rules! operation_span {
    ($name:ident $(, $database:expr)?) => {
        tracing::trace_span!(stringify!($name) $(, db.namespace = %$database.data.name)?)
    };
}
#[cfg(feature = "instrument")]
pub(crate) use operation_span;

/// Enters the span of an operation until the end of the block.
macro_rules! enter_operation {
    ($($operation:tt)*) => {
        #[cfg(feature = "instrument")]
        let _span = $crate::span::operation_span!($($operation)*).entered();
    };
}
pub(crate) use enter_operation;
