//! Computed values of typed paths to times: their day, week, month or year, and their distance in seconds.

use std::marker::PhantomData;

use super::{Field, Operand, Term};
use crate::expr::syntax::{Expression, Function, Literal, Path, Segment};
use crate::value::key::time::limited::{LimitedResolutionTimestamp, TimeEpoch, TimeResolution};

/// A date or a time that is a [key](crate::key::time), or an `Option` of one.
#[diagnostic::on_unimplemented(
    message = "a field of the type `{Self}` is no date or time",
    note = "those of `jiff`, `chrono` and `time` need the feature of that name"
)]
pub trait Time {
    /// `T`, in an `Option` if this type is one.
    type Like<T>;
}

impl<B: Time> Time for Option<B> {
    type Like<T> = Option<T>;
}

impl<R: TimeResolution, E: TimeEpoch> Time for LimitedResolutionTimestamp<R, E> {
    type Like<T> = T;
}

#[cfg(feature = "chrono")]
impl<Zone: chrono::TimeZone> Time for chrono::DateTime<Zone> {
    type Like<T> = T;
}

macro_rules! times {
    ($($type:ty),+) => {$(
        impl Time for $type {
            type Like<T> = T;
        }
    )+};
}

times!(
    std::time::SystemTime,
    crate::value::key::timestamp::Timestamp
);
#[cfg(feature = "chrono")]
times!(chrono::NaiveDate, chrono::NaiveDateTime);
#[cfg(feature = "jiff")]
times!(
    jiff::Timestamp,
    jiff::ZonedDateTime,
    jiff::civil::Date,
    jiff::civil::DateTime
);
#[cfg(feature = "time")]
times!(
    time::Date,
    time::OffsetDateTime,
    time::PrimitiveDateTime,
    time::UtcDateTime
);

/// An instant of the type `T` in a time zone, from [`Field::in_zone`].
#[derive(Debug)]
pub struct Zoned<C, T>([Path; 2], PhantomData<fn(C) -> T>);

macro_rules! periods {
    ($($method:ident $function:ident $what:literal;)+) => {
        /// A period is text of ISO 8601, which sorts as the times do. That of an instant is in UTC. A query fails for a year outside
        /// of 0 to 9999.
        impl<C, T: Time, P: AsRef<[Segment]>> Field<C, T, P> {$(
            #[doc = concat!("Returns its ", $what, ".")]
            pub fn $method(&self) -> Field<C, T::Like<String>, Path> {
                Field::new(Expression::Call(Function::$function, vec![self.path()]).into_path())
            }
        )+}

        impl<C, T: Time> Zoned<C, T> {$(
            #[doc = concat!("Returns its local ", $what, ".")]
            pub fn $method(&self) -> Field<C, T::Like<String>, Path> {
                Field::new(Expression::Call(Function::$function, self.0.to_vec()).into_path())
            }
        )+}
    };
}

periods! {
    day Day "day, such as `2031-03-20`";
    week Week "week, which begins on Monday, such as `2031-W12`";
    month Month "month, such as `2031-03`";
    year Year "year, such as `2031`";
}

#[allow(clippy::needless_pass_by_value)] // References are constants too.
impl<C, T: Time, P: AsRef<[Segment]>> Field<C, T, P> {
    /// Places an instant in a zone of the IANA database: `b.start.in_zone("Europe/Zurich").month()`.
    ///
    /// The program with the database needs the feature `time-zones`. A query fails for an unknown zone, and for a time without one.
    pub fn in_zone(&self, name: impl Into<String>) -> Zoned<C, T> {
        Zoned(
            [self.path(), Literal::Text(name.into()).into_path()],
            PhantomData,
        )
    }

    /// Returns the time that is a whole number of seconds later, or earlier. An instant is then in UTC, and a date is rounded down.
    /// So an update refuses it for a type with an offset or a zone.
    pub fn add_seconds(&self, seconds: impl Term<C, i64>) -> Field<C, T, Path> {
        Field::new(Function::AddSeconds.of(self.path(), seconds.to_path()))
    }

    /// Returns the seconds since another time, rounded towards zero.
    pub fn seconds_since(&self, earlier: impl Operand<C, T>) -> Field<C, T::Like<i64>, Path> {
        Field::new(Function::SecondsSince.of(self.path(), earlier.to_path()))
    }
}
