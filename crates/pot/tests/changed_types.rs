//! Schema evolution tests: a value read as another type converts, or fails with the field's name. Conversions are
//! exact, except that an `f64` rounds to the `f32` with the same decimal digits, such as 0.1.

use std::collections::BTreeMap;

use serde::Serialize;
use serde::de::DeserializeOwned;
use serde_bytes::ByteBuf;
use uuid::Uuid;

use crate::{reread, types};

types! {
    struct Record<T> { id: u8, changed: T, note: Option<String> }
    enum Before { Cancelled }
    enum After { Cancelled(Option<String>) }
    struct Point { #[serde(default)] x: u8, #[serde(default)] y: u8 }
}

fn record<T>(changed: T) -> Record<T> {
    Record {
        id: 1,
        changed,
        note: Some("call first".to_owned()),
    }
}

/// Reads the field as written by this crate and by both modes of the crate `pot`.
fn readings<T: DeserializeOwned>(stored: impl Serialize) -> [Result<Record<T>, String>; 3] {
    let stored = record(stored);
    let modes = [pot::Compatibility::V4, pot::Compatibility::Full];
    let [v4, full] = modes.map(|mode| {
        pot::Config::new()
            .compatibility(mode)
            .serialize(&stored)
            .unwrap()
    });
    [bonsaidb_pot::to_vec(&stored).unwrap(), v4, full]
        .map(|bytes| bonsaidb_pot::from_slice(&bytes).map_err(|error| error.to_string()))
}

#[track_caller]
fn converts<T: DeserializeOwned + PartialEq + std::fmt::Debug>(
    stored: impl Serialize,
    expected: T,
) {
    let expected = Ok(record(expected));
    for read in readings::<T>(stored) {
        assert_eq!(read, expected);
    }
}

#[track_caller]
fn fails<T: DeserializeOwned + std::fmt::Debug>(stored: impl Serialize, message: &str) {
    for read in readings::<T>(stored) {
        assert_eq!(read.unwrap_err(), format!("field `changed`: {message}"));
    }
}

#[test]
fn a_value_that_fits_is_converted() {
    converts(7_u32, 7_f64);
    converts(-7_i8, -7_f32);
    converts(1_u64 << 63, 2_f64.powi(63));
    converts(200_i32, 200_u8);
    converts(3_000_000_000_i64, 3_000_000_000_u32);
    converts(1900_f64, 1900_u16);
    converts(0.1_f64, 0.1_f32);
    converts([2_220_412.2_f64, 2_220_412.3], [8_881_649_f32 / 4.; 2]);
    converts(5_u8, Some(5_u8));
    converts(ByteBuf::from([255]), vec![255_u8]);
    converts((Before::Cancelled, 1), ("Cancelled".to_owned(), 1));
    converts(Some(None::<u8>), None::<u8>);
    converts(vec![255_u8], ByteBuf::from([255]));
    converts([1_u8, 2], vec![1_u64, 2]);
    converts("x", 'x');
    converts(Before::Cancelled, "Cancelled".to_owned());
    converts("Cancelled", Before::Cancelled);
    converts(
        BTreeMap::from([(1, 2)]),
        BTreeMap::from([("1".to_owned(), 2)]),
    );
    assert_eq!(reread(Uuid::max().to_string()), Ok(Uuid::max()));
    assert_eq!(reread(Uuid::max()), Ok(Uuid::max().to_string()));
}

#[test]
fn a_number_that_does_not_fit_is_an_error() {
    fails::<u8>(256, "expected u8, found the number 256");
    fails::<u64>(-1, "expected u64, found the number -1");
    fails::<i32>(1.5, "expected i32, found the number 1.5");
    fails::<u128>(f64::INFINITY, "expected u128, found the number inf");
    fails::<f64>(
        (1_u64 << 53) + 1,
        "expected f64, found the number 9007199254740993",
    );
    fails::<f32>(16_777_217, "expected f32, found the number 16777217.0");
    fails::<f32>(1e300, "expected f32, found the number 1e300");
    fails::<bool>(7, "expected bool, found the number 7");
    fails::<u8>("7", "expected u8, found text");
}

/// The crate `pot` reads `None` as 0, `false`, `""` and an empty list.
#[test]
fn none_converts_to_no_other_value() {
    fails::<u32>(None::<u32>, "expected u32, found `None`");
    fails::<f64>(None::<f64>, "expected f64, found `None`");
    fails::<bool>(None::<bool>, "expected bool, found `None`");
    fails::<String>(None::<String>, "expected text, found `None`");
    fails::<Vec<u8>>(None::<Vec<u8>>, "expected a list, found `None`");
    fails::<Point>(None::<Point>, "expected a struct, found `None`");
}

/// The crate `pot` reads `true` as the name of the second field, and the name of the next field as the content of the variant.
#[test]
fn no_data_comes_from_another_field() {
    fails::<String>(true, "expected text, found `true`");
    fails::<After>(
        Before::Cancelled,
        "the variant `Cancelled` has fields, and was stored without",
    );
    fails::<Point>(
        BTreeMap::from([(1_u8, 9_u8)]),
        "expected a name, found the number 1",
    );
    fails::<(u8, u8)>((1, 2, 3), "it has more elements than the type");
    for read in readings::<Before>(After::Cancelled(Some("late".to_owned()))) {
        read.unwrap_err();
    }
}

#[test]
fn text_is_no_list_and_a_number_is_no_variant() {
    types! { #[serde(tag = "x")] enum Role { Guest, Admin } }
    fails::<Vec<u32>>("12", "expected a list, found text");
    for read in readings::<Role>(Point { x: 1, y: 0 }) {
        assert_eq!(
            read.unwrap_err(),
            "field `changed.x`: expected text, found the number 1"
        );
    }
}

#[test]
fn text_of_16_bytes_is_no_uuid() {
    types! { #[serde(tag = "type")] enum Event<T> { Seen { user: T } } }
    for read in readings::<Event<Uuid>>(Event::Seen {
        user: "alice@example.io",
    }) {
        read.unwrap_err();
    }
    let error = reread::<Record<Uuid>>(record("sixteen letters!")).unwrap_err();
    assert!(error.starts_with("field `changed`: UUID"), "{error}");
}

#[test]
fn an_error_has_the_whole_path() {
    types! { enum Shape<T> { Polygon { corners: Vec<BTreeMap<u8, T>> } } }
    let shape = Shape::Polygon {
        corners: vec![BTreeMap::new(), [(4, "a")].into()],
    };
    let error = reread::<Record<Shape<u8>>>(record(shape)).unwrap_err();
    assert_eq!(
        error,
        "field `changed.Polygon.corners[1].4`: expected u8, found text"
    );
}

#[test]
fn unknown_fields_are_skipped_whatever_they_hold() {
    types! { struct Fewer { note: Option<String> } }
    let stored = record((
        After::Cancelled(None),
        Point { x: 1, y: 2 },
        ByteBuf::from([255]),
        [Before::Cancelled, Before::Cancelled],
    ));
    for bytes in [
        bonsaidb_pot::to_vec(&stored).unwrap(),
        pot::to_vec(&stored).unwrap(),
    ] {
        assert_eq!(
            bonsaidb_pot::from_slice(&bytes),
            Ok(Fewer {
                note: stored.note.clone()
            })
        );
    }
}
