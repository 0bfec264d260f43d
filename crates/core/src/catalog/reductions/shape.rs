//! Type descriptors for the stored state of built-in view aggregates. With them, tools that lack the application's Rust
//! types can compute a result, such as an average from a stored sum and count.

use serde::{Deserialize, Serialize};

/// The shape of a [`Reduction`](super::Reduction)'s serialized state, from which tools compute its result.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub enum Shape {
    /// The state is the result.
    #[default]
    Plain,
    /// `[sum, rounding error]`.
    FloatSum,
    /// `[[sum, rounding error], count]`.
    Average,
    /// `[value]`, or nothing.
    Choice,
    /// Several reductions.
    Tuple(Vec<Self>),
}
