//! `Truncate`: the option that selects whether a stored file is shortened at its start or its end.

/// The end at which [`File::truncate`](crate::direct::File::truncate) removes blocks.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Truncate {
    /// Removes the oldest bytes.
    RemovingStart,
    /// Removes the newest bytes.
    RemovingEnd,
}
