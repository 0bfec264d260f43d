//! The errors of converting and parsing the duration and timestamp key types.

use std::io;

use serde::{Deserialize, Serialize};

/// A time could not be converted, encoded or decoded.
#[derive(thiserror::Error, Debug, Clone, Serialize, Deserialize)]
pub enum TimeError {
    /// The time is outside the range of the target type.
    #[error("the time cannot be represented by the target type")]
    DeltaNotRepresentable,
    /// The bytes or the text are not a time.
    #[error("not a valid time")]
    InvalidValue,
}

/// A time is outside the range of the target type.
#[derive(thiserror::Error, Debug)]
#[error("the time cannot be represented by the target type")]
pub struct DeltaNotRepresentable;

crate::support::impl_from! { for TimeError:
    |_: DeltaNotRepresentable| Self::DeltaNotRepresentable;
    |_: io::Error| Self::InvalidValue;
}
