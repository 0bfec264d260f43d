//! The `tracing` spans of the feature `instrument`: one named `bonsaidb` for each operation, at the level `TRACE`.
//!
//! Its fields `db.operation.name` and `db.namespace` (the database) follow OpenTelemetry's conventions.

/// Enters the span of an operation until the end of the block.
macro_rules! enter_operation {
    ($name:expr, $database:expr) => {
        #[cfg(feature = "instrument")]
        let _span = tracing::trace_span!(
            "bonsaidb",
            db.operation.name = %$name,
            db.namespace = %$database.state.name
        ).entered();
    };
}
pub(crate) use enter_operation;

/// Runs a future within the span of an operation.
#[cfg(feature = "async")]
#[cfg_attr(not(feature = "instrument"), allow(unused_variables))]
pub(crate) fn instrument<F: Future>(
    name: &str,
    database: &str,
    future: F,
) -> impl Future<Output = F::Output> {
    #[cfg(feature = "instrument")]
    let future = tracing::Instrument::instrument(
        future,
        tracing::trace_span!("bonsaidb", db.operation.name = %name, db.namespace = %database),
    );
    future
}
