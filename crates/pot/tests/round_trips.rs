//! Round-trip tests for the types of common crates, in each of serde's representations.

use std::collections::BTreeMap;
use std::fmt::Debug;
use std::net::{IpAddr, SocketAddr};
use std::time::Duration;

use proptest::collection::{btree_map, vec};
use proptest::prelude::*;
use serde::de::DeserializeOwned;
use serde::ser::SerializeStruct;
use serde::{Deserialize, Serialize, Serializer};
use serde_bytes::ByteBuf;
use serde_json::value::RawValue;
use serde_json::{Value, json};
use uuid::Uuid;

use crate::{reads_back, reread, types};

types! {
    struct Field<T> { value: T }
    enum External<T> { Unit, Newtype(T), Tuple(T, u8), Struct { value: T } }
    #[serde(tag = "type")] enum Internal<T> { Unit, Struct { value: T } }
    #[serde(tag = "type", content = "content")] enum Adjacent<T> { Unit, Newtype(T) }
    #[serde(untagged)] enum Untagged<T> { Other { other: u8 }, Struct { value: T } }
    struct Flat<T> { number: u8, #[serde(flatten)] field: Field<T> }
    struct MaybeFlat<T> { number: u8, #[serde(flatten)] field: Option<Field<T>> }
    struct CatchAll { #[serde(flatten)] unknown: BTreeMap<String, Value> }
    struct Marker;
    struct Wrapper(Option<u8>);

    struct Common {
        uuid: Uuid,
        ip: IpAddr,
        socket: SocketAddr,
        character: char,
        text: String,
        bytes: ByteBuf,
        arc_bytes: arc_bytes::serde::Bytes,
        integers: (u8, u32, u64, i16, i64),
        floats: (f32, f64),
        duration: Duration,
        chrono: chrono::DateTime<chrono::Utc>,
        jiff: jiff::Timestamp,
        time: time::OffsetDateTime,
        decimal: rust_decimal::Decimal,
        options: Vec<Option<Uuid>>,
        by_uuid: BTreeMap<Uuid, External<()>>,
        by_number: BTreeMap<i32, bool>,
        json: Value,
    }
}

fn reads_back_in_each_representation<T: Serialize + DeserializeOwned + Debug + Clone>(value: &T) {
    let value = || value.clone();
    reads_back(&value());
    reads_back(&Some(value()));
    reads_back(&[
        External::Unit,
        External::Newtype(value()),
        External::Tuple(value(), 1),
        External::Struct { value: value() },
    ]);
    reads_back(&[Internal::Struct { value: value() }, Internal::Unit]);
    reads_back(&[Adjacent::Newtype(value()), Adjacent::Unit]);
    reads_back(&Untagged::Struct { value: value() });
    reads_back(&Flat {
        number: 1,
        field: Field { value: value() },
    });
    reads_back(&MaybeFlat {
        number: 1,
        field: Some(Field { value: value() }),
    });
}

/// Half of them are UTF-8, which Pot alone cannot tell from text.
fn bytes(length: std::ops::Range<usize>) -> impl Strategy<Value = Vec<u8>> {
    prop_oneof![vec(any::<u8>(), length.clone()), vec(0..128_u8, length)]
}

fn uuid() -> impl Strategy<Value = Uuid> {
    bytes(16..17).prop_map(|bytes| Uuid::from_slice(&bytes).unwrap())
}

prop_compose! {
    fn common()(
        (uuid, other) in (uuid(), uuid()),
        (ip, port) in any::<(IpAddr, u16)>(),
        (character, text) in any::<(char, String)>(),
        bytes in bytes(0..40),
        integers in any::<(u8, u32, u64, i16, i64)>(),
        shift in 0..64,
        floats in any::<(f32, f64)>(),
        (seconds, nanos) in (0..4_000_000_000_u32, 0..1_000_000_000_u32),
        by_number in btree_map(any::<i32>(), any::<bool>(), 0..20),
    ) -> Common {
        let since_1970 = i128::from(seconds) * 1_000_000_000 + i128::from(nanos);
        Common {
            uuid,
            ip,
            socket: SocketAddr::new(ip, port),
            character,
            json: json!({"text": text, "list": [null, integers.4, 0.5, {}]}),
            text,
            arc_bytes: bytes.clone().into(),
            bytes: bytes.into(),
            integers: (
                integers.0,
                integers.1,
                integers.2 >> shift,
                integers.3,
                integers.4 >> shift
            ),
            floats,
            duration: Duration::new(seconds.into(), nanos),
            chrono: chrono::DateTime::from_timestamp(seconds.into(), nanos).unwrap(),
            jiff: jiff::Timestamp::from_nanosecond(since_1970).unwrap(),
            time: time::OffsetDateTime::from_unix_timestamp_nanos(since_1970).unwrap(),
            decimal: rust_decimal::Decimal::new(integers.4, nanos % 20),
            options: vec![None, Some(other)],
            by_uuid: [(uuid, External::Unit), (other, External::Newtype(()))].into(),
            by_number,
        }
    }
}

proptest! {
    #[test]
    fn the_types_of_common_crates_read_back(value in common()) {
        reads_back_in_each_representation(&value);
    }

    /// An older program keeps the fields that it does not know, and a newer one reads them again.
    #[test]
    fn fields_survive_a_catch_all(value in common()) {
        let kept = reread::<CatchAll>(&value).unwrap();
        prop_assert_eq!(format!("{:?}", reread::<Common>(kept).unwrap()), format!("{value:?}"));
    }

    /// An untyped client can write key-value entries and messages as JSON.
    #[test]
    fn json_reads_as_the_type(value in common()) {
        let json = serde_json::from_str::<Value>(&serde_json::to_string(&value).unwrap()).unwrap();
        prop_assert_eq!(reread::<Common>(json).unwrap(), value);
    }

    #[test]
    fn wide_integers_read_back(unsigned: u128, signed: i128, shift in 0..128) {
        reads_back(&(unsigned >> shift, signed >> shift));
    }
}

#[test]
fn values_that_json_loses_read_back() {
    reads_back_in_each_representation(&(
        f64::NAN,
        f32::NAN,
        f64::INFINITY,
        f32::NEG_INFINITY,
        -0.0,
    ));
    reads_back_in_each_representation(&BTreeMap::from([((1, true), 'a')]));
    reads_back(&[None, Some(None), Some(Some(None)), Some(Some(Some(1)))]);
    reads_back(&(
        Some(()),
        Some(Marker),
        Some(Value::Null),
        Some(Wrapper(None)),
    ));
    reads_back(&Some(Some(None::<u8>)));
    reads_back(&Some(()));
    reads_back(&'ß');
    reads_back(&ByteBuf::from(vec![b'a'; 2_048]));
}

#[test]
fn an_untagged_enum_keeps_its_variant() {
    types! {
        #[serde(untagged)] enum Any { Number(u32), Character(char), Text(String), Bytes(ByteBuf) }
    }
    reads_back(&[
        Any::Number(120),
        Any::Text("abc".into()),
        Any::Bytes(b"abc".to_vec().into()),
        Any::Bytes(vec![255].into()),
        Any::Character('x'),
    ]);
}

#[test]
fn a_dynamic_value_keeps_bytes_and_none() {
    let value = pot::Value::Sequence(vec![
        b"abc".to_vec().into(),
        "abc".into(),
        pot::Value::None,
        pot::Value::Unit,
    ]);
    let bytes = bonsaidb_pot::to_vec(&value).unwrap();
    assert_eq!(
        format!(
            "{:?}",
            bonsaidb_pot::from_slice::<pot::Value<'_>>(&bytes).unwrap()
        ),
        format!("{value:?}")
    );
}

/// The usual way to tell an absent field from a null one.
#[test]
fn a_double_option_may_get_its_outer_some_from_being_present() {
    fn some<'de, T: Deserialize<'de>, D: serde::Deserializer<'de>>(
        from: D,
    ) -> Result<Option<T>, D::Error> {
        T::deserialize(from).map(Some)
    }

    types! {
        #[allow(clippy::option_option)]
        #[serde(bound(deserialize = "T: Deserialize<'de>"))]
        struct Patch<T> {
            #[serde(default, deserialize_with = "some", skip_serializing_if = "Option::is_none")]
            field: Option<Option<T>>,
        }
    }
    reads_back_in_each_representation(
        &[None, Some(None), Some(Some(1))].map(|field| Patch { field }),
    );
    reads_back_in_each_representation(&Patch::<Value> { field: Some(None) });
}

#[test]
fn manual_deserializers_see_the_same_forms_as_with_json() {
    types! {
        #[serde(into = "char", from = "String")] struct Letter(String);
        struct Key(String);
    }
    impl From<String> for Letter {
        fn from(text: String) -> Self {
            Self(text)
        }
    }
    impl From<Letter> for char {
        fn from(letter: Letter) -> Self {
            letter.0.parse().unwrap()
        }
    }

    struct FirstKey(Key);

    impl<'de> Deserialize<'de> for FirstKey {
        fn deserialize<D: serde::Deserializer<'de>>(from: D) -> Result<Self, D::Error> {
            from.deserialize_struct("FirstKey", &[], Self(Key(String::new())))
        }
    }

    impl<'de> serde::de::Visitor<'de> for FirstKey {
        type Value = Self;

        fn expecting(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
            f.write_str("a field")
        }

        fn visit_map<A: serde::de::MapAccess<'de>>(self, mut fields: A) -> Result<Self, A::Error> {
            Ok(fields
                .next_entry::<Key, u8>()?
                .map_or(self, |(key, _)| Self(key)))
        }
    }

    reads_back_in_each_representation(&Letter("x".to_owned()));
    assert_eq!(reread::<FirstKey>(Field { value: 1 }).unwrap().0.0, "value");
}

#[test]
fn raw_json_reads_back() {
    reads_back(&Field {
        value: RawValue::from_string("{ \"a\": 1.50 }".to_owned()).unwrap(),
    });
}

#[test]
fn a_flattened_map_may_have_numbers_as_keys() {
    types! { struct Numbered { name: String, #[serde(flatten)] rest: BTreeMap<u32, u8> } }
    reads_back(&Numbered {
        name: "a".into(),
        rest: [(0, 1), (7, 2)].into(),
    });
}

/// `serde_json` ignores the lengths that a type announces, so hand-written types get away with wrong ones.
#[test]
fn length_hints_may_be_missing_or_wrong() {
    struct Careless(usize, u16);

    impl Serialize for Careless {
        fn serialize<S: Serializer>(&self, to: S) -> Result<S::Ok, S::Error> {
            struct Evens(u16);

            impl Serialize for Evens {
                fn serialize<S: Serializer>(&self, to: S) -> Result<S::Ok, S::Error> {
                    to.collect_seq((0..self.0).filter(|number| number % 2 == 0))
                }
            }

            let mut fields = to.serialize_struct("Careless", self.0)?;
            fields.serialize_field("value", &(Evens(self.1), None::<u8>))?;
            fields.end()
        }
    }

    for (announced, end) in [(0, 0), (1, 31), (5, 32), (usize::MAX, 5_000)] {
        let value = ((0..end).step_by(2).collect::<Vec<u16>>(), None::<u8>);
        assert_eq!(reread(Careless(announced, end)), Ok(Field { value }));
    }
}

#[test]
fn text_and_bytes_can_be_borrowed() {
    #[derive(Debug, PartialEq, Serialize, Deserialize)]
    struct Borrowing<'a> {
        text: &'a str,
        #[serde(with = "serde_bytes")]
        bytes: &'a [u8],
    }

    let value = Borrowing {
        text: "a",
        bytes: b"b",
    };
    let bytes = bonsaidb_pot::to_vec(&value).unwrap();
    assert_eq!(bonsaidb_pot::from_slice(&bytes), Ok(value));
}
