//! The check of a release against a database: what it would refuse, rewrite and rebuild. The command `schema check`, the console
//! and the start of `serve` use it.
//!
//! Nothing here opens an engine. So it writes nothing, runs no step, and works for a database that is refused.

mod preview;
mod recorded;
mod startup;

pub use self::preview::{Finding, Preview, StepPreview};
pub use self::recorded::RecordedDatabase;
pub use self::startup::log_problems;
