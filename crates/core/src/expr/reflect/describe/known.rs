//! The list of well-known types, which are found at any depth by their `TypeId`.

use std::any::TypeId;
use std::borrow::Cow;
use std::sync::{Arc, LazyLock, OnceLock};
use std::{net, num, path};

use super::Describer;
use super::position::{Demand, Position};
use crate::expr::reflect::Codec;
use crate::value::key::time::limited::{
    self, BonsaiEpoch, LimitedResolutionDuration, LimitedResolutionTimestamp, UnixEpoch,
};
use crate::value::serialization::Value;
use crate::value::types::{Kind, Known, Primitive, Type};

#[derive(Clone, Copy)]
enum Meaning {
    Primitive(Primitive),
    Known(Known),
    #[cfg(feature = "json")]
    Any,
}

struct Row {
    /// The type, its option, and the option of that.
    ids: [TypeId; 3],
    meaning: Meaning,
    /// The stored form depends on the features of the type's crate, so it is traced.
    stored: OnceLock<Type>,
}

fn row<T: 'static>(meaning: Meaning) -> Row {
    Row {
        ids: [
            TypeId::of::<T>(),
            TypeId::of::<Option<T>>(),
            TypeId::of::<Option<Option<T>>>(),
        ],
        meaning,
        stored: OnceLock::new(),
    }
}

macro_rules! rows {
    ($rows:ident, $group:ident: $($meaning:ident $(($bits:literal))? => $($type:ty),+;)+) => {$(
        let meaning = Meaning::$group($group::$meaning$(($bits))?);
        $($rows.push(row::<$type>(meaning));)+
    )+};
}

static ROWS: LazyLock<Vec<Row>> = LazyLock::new(|| {
    let mut rows = Vec::new();
    // A description is the same on each platform, so `usize` has 64 bits.
    rows!(rows, Primitive:
        Text => String, Box<str>, Arc<str>, Cow<'static, str>;
        Unsigned(8) => u8, num::NonZeroU8;
        Unsigned(16) => u16, num::NonZeroU16;
        Unsigned(32) => u32, num::NonZeroU32;
        Unsigned(64) => u64, num::NonZeroU64, usize, num::NonZeroUsize;
        Unsigned(128) => u128, num::NonZeroU128;
        Signed(8) => i8, num::NonZeroI8;
        Signed(16) => i16, num::NonZeroI16;
        Signed(32) => i32, num::NonZeroI32;
        Signed(64) => i64, num::NonZeroI64, isize, num::NonZeroIsize;
        Signed(128) => i128, num::NonZeroI128;
        Float(32) => f32;
        Float(64) => f64;
        Bool => bool;
        Char => char;
        Unit => ();
    );
    rows!(rows, Known:
        Instant => std::time::SystemTime, crate::value::key::timestamp::Timestamp;
        Duration => std::time::Duration;
        Path => path::PathBuf;
        Address => net::IpAddr, net::Ipv4Addr, net::Ipv6Addr, net::SocketAddr, net::SocketAddrV4;
    );
    macro_rules! limited {
        ($($unit:ident)+) => {rows!(rows, Known:
            Duration => $(LimitedResolutionDuration<limited::$unit>),+;
            Instant => $(LimitedResolutionTimestamp<limited::$unit, UnixEpoch>),+;
            Instant => $(LimitedResolutionTimestamp<limited::$unit, BonsaiEpoch>),+;
        );};
    }
    limited!(Weeks Days Hours Minutes Seconds Milliseconds Microseconds Nanoseconds);
    add_other_crates(&mut rows);
    rows
});

#[allow(unused_variables, clippy::ptr_arg)] // Each crate is optional.
fn add_other_crates(rows: &mut Vec<Row>) {
    #[cfg(feature = "json")]
    rows.push(row::<serde_json::Value>(Meaning::Any));
    #[cfg(feature = "uuid")]
    rows.push(row::<uuid::Uuid>(Meaning::Known(Known::Uuid)));
    #[cfg(feature = "rust_decimal")]
    rows.push(row::<rust_decimal::Decimal>(Meaning::Known(Known::Decimal)));
    #[cfg(feature = "chrono")]
    rows!(rows, Known:
        Instant => chrono::DateTime<chrono::Utc>;
        OffsetInstant => chrono::DateTime<chrono::FixedOffset>;
        DateTime => chrono::NaiveDateTime;
        Date => chrono::NaiveDate;
        Time => chrono::NaiveTime;
        Duration => chrono::TimeDelta;
    );
    #[cfg(feature = "jiff")]
    rows!(rows, Known:
        Instant => jiff::Timestamp;
        OffsetInstant => jiff::ZonedDateTime;
        DateTime => jiff::civil::DateTime;
        Date => jiff::civil::Date;
        Time => jiff::civil::Time;
        Duration => jiff::SignedDuration;
    );
    #[cfg(feature = "time")]
    rows!(rows, Known:
        Instant => time::UtcDateTime;
        OffsetInstant => time::OffsetDateTime;
        DateTime => time::PrimitiveDateTime;
        Date => time::Date;
        Time => time::Time;
        Duration => time::Duration;
    );
}

impl Row {
    fn describe(&self, at: &Position) -> Type {
        let known = match self.meaning {
            Meaning::Primitive(primitive) => return Type::Primitive(primitive),
            #[cfg(feature = "json")]
            Meaning::Any => return Type::Any,
            Meaning::Known(known) => known,
        };
        let stored = self.stored.get_or_init(|| {
            let traced = |this: &mut Describer| match at.ask() {
                Some(asked) => this.trace_unknown(at, &asked),
                None => Type::Opaque,
            };
            match Describer::run(true, traced) {
                // It reads numbers too, and so asks for any value.
                Type::Opaque | Type::Any => Type::Custom(Kind::Text),
                stored => stored,
            }
        });
        Type::Known(known, stored.clone().into())
    }
}

/// Describes a type if it is well-known. That runs no code of the program.
pub(super) fn describe(codec: &'static Codec) -> Option<Type> {
    let id = (codec.id)();
    let row = ROWS.iter().find(|row| row.ids[0] == id)?;
    Some(row.describe(&Position::of(codec)))
}

/// Describes what is inside the options and newtypes at a position, if it is well-known.
pub(super) fn describe_asked(at: &Position, asked: &Demand) -> Option<Type> {
    Some(
        asked.declared[..asked.alike]
            .iter()
            .find_map(|id| find(*id))?
            .describe(at),
    )
}

fn find(id: TypeId) -> Option<&'static Row> {
    ROWS.iter().find(|row| row.ids.contains(&id))
}

/// Returns whether a type, or the one in its option, is a reading of a clock or a calendar.
pub(super) fn is_time(id: TypeId) -> bool {
    use Known::{Date, DateTime, Instant, OffsetInstant, Time};
    let meaning = find(id).map(|row| row.meaning);
    matches!(
        meaning,
        Some(Meaning::Known(
            Instant | OffsetInstant | DateTime | Date | Time
        ))
    )
}

fn primitive(id: TypeId) -> Option<Primitive> {
    let row = find(id).filter(|row| row.ids[0] == id)?;
    let Meaning::Primitive(primitive) = row.meaning else {
        return None;
    };
    Some(primitive)
}

/// Returns a value of a primitive type, without asking it.
pub(super) fn example(id: TypeId) -> Option<Value> {
    Some(match primitive(id)? {
        Primitive::Unit => Value::Unit,
        Primitive::Bool => true.into(),
        Primitive::Char | Primitive::Text => "a".into(),
        _ => 1_u8.into(),
    })
}

/// Returns the `Default` of a primitive type, without asking it.
pub(super) fn default(id: TypeId) -> Option<Value> {
    Some(match primitive(id)? {
        Primitive::Unit => Value::Unit,
        Primitive::Bool => false.into(),
        Primitive::Char => "\0".into(),
        Primitive::Text => "".into(),
        Primitive::Float(_) => Value::Float(0.0),
        Primitive::Signed(_) | Primitive::Unsigned(_) => 0_u8.into(),
    })
}
