//! Time as keys: `std`'s [`Duration`](std::time::Duration) and
//! [`SystemTime`](std::time::SystemTime), and the types of [`limited`], which count whole units
//! (seconds, days, ...) and so take fewer bytes.
//!
//! With the features `jiff`, `time` and `chrono`, the instants, dates and civil times of these crates are keys too, with
//! the same bytes in all three. The key of a time with a zone or an offset is its instant alone.
//!
//! The aliases here are the ones to use: durations ([`Seconds`], ...), timestamps that count from
//! 1970 ([`SecondsSinceUnixEpoch`], ...), and timestamps that count from
//! [`BonsaiEpoch`], whose keys are the shortest for dates of these decades
//! ([`TimestampAsSeconds`], ...).
//!
//! ```
//! use bonsaidb_core::key::KeyEncoding;
//! use bonsaidb_core::key::time::TimestampAsMinutes;
//!
//! let now = TimestampAsMinutes::now();
//! assert!(now.as_ord_bytes().unwrap().len() <= 5);
//! ```

#[cfg(feature = "chrono")]
mod chrono;
mod error;
#[cfg(feature = "jiff")]
mod jiff;
pub mod limited;
mod standard;
#[cfg(feature = "time")]
mod time_crate;

use self::limited::{
    BonsaiEpoch, LimitedResolutionDuration, LimitedResolutionTimestamp, UnixEpoch,
};

pub use self::error::{DeltaNotRepresentable, TimeError};

macro_rules! aliases {
    ($($resolution:ident, $since_unix:ident, $as_resolution:ident, $unit:literal;)+) => {$(
        #[doc = concat!("A duration in whole ", $unit, ".")]
        pub type $resolution = LimitedResolutionDuration<limited::$resolution>;
        #[doc = concat!("A timestamp as the ", $unit, " since the Unix epoch.")]
        pub type $since_unix = LimitedResolutionTimestamp<limited::$resolution, UnixEpoch>;
        #[doc = concat!("A timestamp as the ", $unit, " since the `BonsaiDb` epoch.")]
        pub type $as_resolution = LimitedResolutionTimestamp<limited::$resolution, BonsaiEpoch>;
    )+};
}

aliases! {
    Weeks, WeeksSinceUnixEpoch, TimestampAsWeeks, "weeks";
    Days, DaysSinceUnixEpoch, TimestampAsDays, "days";
    Hours, HoursSinceUnixEpoch, TimestampAsHours, "hours";
    Minutes, MinutesSinceUnixEpoch, TimestampAsMinutes, "minutes";
    Seconds, SecondsSinceUnixEpoch, TimestampAsSeconds, "seconds";
    Milliseconds, MillisecondsSinceUnixEpoch, TimestampAsMilliseconds, "milliseconds";
    Microseconds, MicrosecondsSinceUnixEpoch, TimestampAsMicroseconds, "microseconds";
    Nanoseconds, NanosecondsSinceUnixEpoch, TimestampAsNanoseconds, "nanoseconds";
}
