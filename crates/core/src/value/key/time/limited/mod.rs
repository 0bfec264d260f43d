//! Compact key types for durations and timestamps, which count whole units such as seconds or days. Conversions round
//! toward the past, which preserves order.

mod duration;
mod epoch;
mod resolution;
mod signed;
mod timestamp;

pub use self::duration::LimitedResolutionDuration;
pub use self::epoch::{AnyTimestamp, BonsaiEpoch, TimeEpoch, UnixEpoch};
pub use self::resolution::{
    Days, Hours, Microseconds, Milliseconds, Minutes, Nanoseconds, Seconds, TimeResolution, Weeks,
};
pub use self::signed::SignedDuration;
pub use self::timestamp::LimitedResolutionTimestamp;
