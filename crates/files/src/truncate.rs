//! The direction of a truncation.

/// The end at which [`File::truncate`](crate::direct::File::truncate) removes blocks.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Truncate {
    /// Removes the oldest bytes.
    RemovingStart,
    /// Removes the newest bytes.
    RemovingEnd,
}
