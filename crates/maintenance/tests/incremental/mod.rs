//! Series of backups: each one brings back the moment that it was made at, and adds what has changed alone.

mod contents;
mod damage;
#[cfg(feature = "encryption")]
mod encryption;
mod history;
mod increments;
mod interruptions;
mod office;
mod places;
mod random_changes;
mod restoring;
mod warnings;
