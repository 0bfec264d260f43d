//! Tests of dynamic key encoding and decoding, from a run-time layout instead of a Rust type.

use std::fmt::Debug;
use std::time::{Duration, SystemTime};

use bonsaidb_core::arc_bytes::serde::Bytes;
use bonsaidb_core::connection::Bound;
use bonsaidb_core::key::time::{Days, Milliseconds, SecondsSinceUnixEpoch, TimestampAsDays};
use bonsaidb_core::key::{Key, KeyEncoding, KeyLayout, KeyVisitor, VarInt};
use bonsaidb_core::keyvalue::Timestamp;
use bonsaidb_core::ordered_varint::{Signed, Unsigned};
use bonsaidb_core::serialization::Value;
use proptest::prelude::*;
use proptest::test_runner::TestRunner;
use serde::{Deserialize, Serialize};
use serde_json::json;

fn decode<K: KeyEncoding>(key: &K) -> Value {
    // Round-trip the layout through its stored form.
    let layout = serde_json::to_string(&K::layout()).unwrap();
    let layout = serde_json::from_str::<KeyLayout>(&layout).unwrap();
    let bytes = key.as_ord_bytes().unwrap();
    let value = layout.decode(&bytes).unwrap();
    assert_eq!(layout.encode(&value).unwrap(), *bytes, "{value}");
    value
}

fn json<K: KeyEncoding>(key: &K) -> serde_json::Value {
    serde_json::to_value(decode(key)).unwrap()
}

/// Asserts that decoding by layout gives the key's serde form.
#[track_caller]
fn reads_as_serde_writes<K>()
where
    K: KeyEncoding + Arbitrary + Serialize + Debug,
{
    let test = |key: K| {
        let expected = serde_json::to_value(&key).unwrap();
        prop_assert_eq!(json(&key), expected);
        Ok(())
    };
    TestRunner::default().run(&any::<K>(), test).unwrap();
}

#[test]
fn simple_keys() {
    macro_rules! read {
        ($($key:ty),+ $(,)?) => { $(reads_as_serde_writes::<$key>();)+ };
    }
    read!(
        (),
        bool,
        u8,
        u16,
        u32,
        u64,
        i8,
        i16,
        i32,
        i64,
        usize,
        isize,
        String,
        Vec<u8>,
        [u8; 4]
    );
    assert_eq!(decode(&u128::MAX), Value::from(u128::MAX));
    assert_eq!(decode(&i128::MIN), Value::from(i128::MIN));
    assert_eq!(json(&std::num::NonZeroI8::MIN), json!(-128));
    assert_eq!(json(&VarInt(-9_i16)), json!(-9));
    assert_eq!(json(&VarInt(9_u16)), json!(9));
    assert_eq!(json(&Unsigned::from(9_u8)), json!(9));
    assert_eq!(json(&Signed::from(-9_i8)), json!(-9));
    assert_eq!(json(&Bytes::from(vec![0, 1])), json!([0, 1]));
}

#[test]
fn composite_keys() {
    reads_as_serde_writes::<Option<u32>>();
    reads_as_serde_writes::<Option<String>>();
    reads_as_serde_writes::<Result<u8, u32>>();
    reads_as_serde_writes::<(String,)>();
    reads_as_serde_writes::<(String, Option<u16>, Vec<u8>, (bool, [u8; 3]), u8)>();
}

#[derive(Clone, Debug, PartialEq, Key, Serialize, Deserialize)]
struct Location {
    country: String,
    number: Option<u16>,
    next: Pair,
}

#[derive(Clone, Debug, PartialEq, Key, Serialize, Deserialize)]
struct Pair(u32, String);

#[derive(Clone, Debug, PartialEq, Key, Serialize, Deserialize)]
struct Wrapped(Pair);

#[derive(Clone, Debug, PartialEq, Key, Serialize, Deserialize)]
struct Nothing;

#[derive(Clone, Debug, PartialEq, Key, Serialize, Deserialize)]
enum Color {
    Red = -300,
    Green,
}

#[derive(Clone, Debug, PartialEq, Key, Serialize, Deserialize)]
#[repr(u8)]
enum Shape {
    Point,
    Circle(u32),
    Line(String, u8),
    Box { width: u32, color: Color },
}

#[derive(Clone, Debug, PartialEq, Key, Serialize, Deserialize)]
enum Wide {
    Empty,
    Text(String),
}

#[track_caller]
#[allow(clippy::needless_pass_by_value)] // reads better
fn reads<K: KeyEncoding + Serialize>(key: K) {
    assert_eq!(json(&key), serde_json::to_value(&key).unwrap());
}

#[test]
fn derived_keys() {
    let pair = |number, text: &str| Pair(number, text.to_owned());
    reads(pair(7, "\0\u{1}"));
    reads(Wrapped(pair(7, "")));
    reads(Nothing);
    reads(Location {
        country: "Iceland".to_owned(),
        number: None,
        next: pair(1, "a\0"),
    });
    reads(Color::Red);
    reads(Color::Green);
    reads(Shape::Point);
    reads(Shape::Circle(1));
    reads(Shape::Line("\0".to_owned(), 0));
    reads(Shape::Box {
        width: 0,
        color: Color::Green,
    });
    reads(Wide::Empty);
    reads((Wide::Text("a".to_owned()), Wide::Empty, Color::Red));
}

#[test]
fn times_are_text() {
    let duration = Duration::from_millis(1_500);
    assert_eq!(json(&duration), json!("1.5s"));
    let moment = json!("1970-01-01T00:00:01.5Z");
    assert_eq!(json(&(SystemTime::UNIX_EPOCH + duration)), moment);
    let (seconds, nanos) = (1, 500_000_000);
    assert_eq!(json(&Timestamp { seconds, nanos }), moment);
    assert_eq!(json(&Days::new(-2)), json!("-172800s"));
    assert_eq!(json(&Milliseconds::new(1)), json!("0.001s"));
    let seconds = SecondsSinceUnixEpoch::from_representation(951_782_400);
    assert_eq!(json(&seconds), json!("2000-02-29T00:00:00Z"));
    let days = TimestampAsDays::from_representation(-1);
    assert_eq!(json(&days), json!("2031-03-19T04:31:47Z"));
}

#[cfg(feature = "uuid")]
#[test]
fn uuids_are_text() {
    let id = uuid::Uuid::from_u128(0x0123_4567_89ab_cdef_0123_4567_89ab_cdef);
    assert_eq!(json(&id), json!(id.to_string()));
}

#[test]
fn invalid_key_bytes_are_errors() {
    let fails = |layout: KeyLayout, bytes: &[u8]| {
        let error = layout.decode(bytes).unwrap_err().to_string();
        assert!(error.starts_with("invalid key: "), "{error}");
    };
    fails(u32::layout(), &[1]);
    fails(<()>::layout(), &[1]);
    fails(<Result<u8, u8>>::layout(), &[]);
    fails(<(String, u8)>::layout(), b"a\0");
    fails(<(String, u8)>::layout(), b"a\0bc");
    fails(Color::layout(), &[0x80]);
    fails(Shape::layout(), &[9]);
    fails(Shape::layout(), &[0, 0]);
    let units = KeyLayout::Units {
        nanos: u64::MAX,
        epoch: None,
    };
    fails(units, &Signed::from(i128::MAX >> 4).as_ord_bytes().unwrap());
    fails(KeyLayout::Other("x".to_owned()), &[]);
}

proptest! {
    #[test]
    fn arbitrary_bytes_do_not_panic(bytes: Vec<u8>) {
        let layouts = [
            Location::layout(),
            Shape::layout(),
            Wide::layout(),
            Color::layout(),
            Duration::layout(),
            SystemTime::layout(), TimestampAsDays::layout(), Timestamp::layout(), usize::layout(),
        ];
        for layout in layouts {
            let _ = layout.decode(&bytes);
        }
    }
}

/// A hand-written key without a layout.
struct ByHand;

impl KeyEncoding for ByHand {
    type Error = std::convert::Infallible;
    const LENGTH: Option<usize> = None;

    fn describe<Visitor: KeyVisitor>(visitor: &mut Visitor) {
        <(u8, u8)>::describe(visitor);
    }

    fn as_ord_bytes(&self) -> Result<std::borrow::Cow<'_, [u8]>, Self::Error> {
        Ok((&[]).into())
    }
}

#[test]
fn manual_keys_have_no_inferred_layout() {
    assert!(matches!(ByHand::layout(), KeyLayout::Other(_)));
}

mod changed {
    use super::Key;

    #[derive(Clone, Debug, Key)]
    pub struct Renamed {
        pub land: String,
        pub number: Option<u16>,
        pub next: super::Pair,
    }

    #[derive(Clone, Debug, Key)]
    pub struct Swapped {
        pub right: u8,
        pub left: u8,
    }

    #[derive(Clone, Debug, Key)]
    #[repr(u8)]
    pub enum Shape {
        Triangle = 9,
        Point = 0,
        Disk(u32),
    }

    #[derive(Clone, Debug, Key)]
    #[repr(u8)]
    pub enum Shifted {
        Triangle,
        Point,
        Circle(u32),
    }

    #[derive(Clone, Debug, Key)]
    pub enum Narrow {
        Empty,
    }
}

#[derive(Clone, Debug, Key)]
struct Sides {
    left: u8,
    right: u8,
}

#[test]
fn a_layout_reports_compatibility_with_an_earlier_one() {
    #[track_caller]
    fn same<New: KeyEncoding, Former: KeyEncoding>() {
        assert!(New::layout().reads(&Former::layout()));
    }
    #[track_caller]
    fn other<New: KeyEncoding, Former: KeyEncoding>() {
        assert!(!New::layout().reads(&Former::layout()));
    }
    same::<std::num::NonZeroU32, u32>();
    same::<VarInt<u64>, VarInt<u8>>();
    same::<Vec<u8>, String>();
    same::<changed::Renamed, Location>();
    same::<changed::Shape, Shape>();
    same::<ByHand, u32>();
    other::<u64, u32>();
    other::<String, Vec<u8>>();
    other::<i32, u32>();
    other::<Option<u64>, Option<u32>>();
    other::<(u8, u8), (u8, u8, u8)>();
    other::<([u8; 4], u8), (Vec<u8>, u8)>();
    other::<changed::Swapped, Sides>();
    other::<changed::Shifted, Shape>();
    other::<Wide, changed::Narrow>();
    other::<TimestampAsDays, bonsaidb_core::key::time::TimestampAsWeeks>();
    other::<SystemTime, Duration>();
}

#[test]
fn keys_are_parsed_from_text() {
    #[track_caller]
    fn is_written<K: KeyEncoding>(key: &K, text: &str) {
        assert_eq!(
            K::layout().parse(text).unwrap(),
            *key.as_ord_bytes().unwrap()
        );
    }
    let text = |text: &str| text.to_owned();
    is_written(&42_u64, "42");
    is_written(&-42_i8, "-42");
    is_written(&u128::MAX, &u128::MAX.to_string());
    is_written(&text("1,2"), "1,2");
    is_written(&vec![0_u8, 255], "00ff");
    is_written(&None::<u32>, "~");
    is_written(&Some(text("a")), "a");
    is_written(&(text("DE"), 2024_u32), "DE,2024");
    is_written(&(text("a,b\\"), None::<u8>, Some(3_u8)), r"a\,b\\,~,3");
    is_written(&Color::Green, "Green");
    is_written(&Shape::Point, "Point");
    is_written(&Shape::Circle(3), "Circle,3");
    is_written(&Shape::Line(text("a"), 4), "Line,a,4");
    is_written(&SystemTime::UNIX_EPOCH, "1970-01-01");
    is_written(&Duration::from_millis(1_500), "1.5s");

    for (layout, wrong) in [
        (u8::layout(), "256"),
        (u32::layout(), "a"),
        (Vec::<u8>::layout(), "0"),
        (<(u8, u8)>::layout(), "1"),
        (<(u8, u8)>::layout(), "1,2,3"),
        (Color::layout(), "Blue"),
        (Shape::layout(), "Circle"),
    ] {
        let error = layout.parse(wrong).unwrap_err().to_string();
        assert!(error.contains('`'), "{error}");
    }
}

#[test]
fn key_prefixes_are_parsed_from_text() {
    #[track_caller]
    fn begins<K: KeyEncoding>(key: &K, text: &str, expected: bool) {
        let range = K::layout().parse_prefix(text).unwrap();
        let Bound::Included(start) = range.start else {
            panic!("{range:?}");
        };
        let key = key.as_ord_bytes().unwrap();
        let is_before_end = match &range.end {
            Bound::Excluded(end) => *key < end[..],
            _ => true,
        };
        assert_eq!(*key >= start[..] && is_before_end, expected);
    }
    let pair = ("DE".to_owned(), 2024_u32);
    begins(&pair, "DE", true);
    begins(&pair, "D", false);
    begins(&pair, "DE,2024", true);
    begins(&"Iceland".to_owned(), "Ice", true);
    begins(&"Ireland".to_owned(), "Ice", false);
    begins(&"Iceland".to_owned(), "", true);
    assert!(<(String, u32)>::layout().parse_prefix("DE,2024,1").is_err());
}

/// Regression: `None` was not padded to the length of a timestamp, so a query by text missed its entries.
#[test]
fn a_missing_timestamp_is_padded() {
    type Due = Option<bonsaidb_core::keyvalue::Timestamp>;
    let typed = <Due as KeyEncoding>::as_ord_bytes(&None).unwrap();
    assert_eq!(<Due as KeyEncoding>::layout().parse("~").unwrap(), &*typed);
}
