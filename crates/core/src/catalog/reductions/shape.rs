//! Descriptions of an aggregate's serialized state, such as a sum and a count, from which tools compute its result
//! without its Rust type.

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
