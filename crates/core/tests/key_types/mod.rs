//! Floats, decimals, descending and lower-case keys, the times of other crates, and the key ranges of indexes.

#[cfg(feature = "rust_decimal")]
mod decimal_queries;
#[cfg(feature = "rust_decimal")]
mod decimals;
mod index_ranges;
mod standard;
#[cfg(all(feature = "chrono", feature = "jiff", feature = "time"))]
mod times;

use std::cmp::Reverse;
use std::fmt::Debug;

use bonsaidb_core::internal::value::append_sort_key;
use bonsaidb_core::key::{ByteSource, Key, KeyEncoding, KeyLayout, Lowercase};
use proptest::collection::vec;
use proptest::prelude::*;

fn bytes<K: KeyEncoding>(key: &K) -> Vec<u8> {
    key.as_ord_bytes().unwrap().into_owned()
}

fn decode<K: for<'k> Key<'k>>(bytes: &[u8]) -> Option<K> {
    K::from_ord_bytes(ByteSource::Borrowed(bytes)).ok()
}

fn text<K: KeyEncoding>(key: &K) -> String {
    K::layout().decode(&bytes(key)).unwrap().to_string()
}

/// Asserts that keys sort as the values do, and that both the type and its layout read them back.
fn assert_keys<K: for<'k> Key<'k> + PartialOrd + Debug>(values: &[K]) {
    for one in values {
        let key = bytes(one);
        assert_eq!(decode::<K>(&key).as_ref(), Some(one));
        let untyped = K::layout().decode(&key).unwrap();
        assert_eq!(K::layout().encode(&untyped).unwrap(), key, "{untyped}");
        assert_eq!(Option::<K>::layout().parse("~").unwrap(), bytes(&None::<K>));
        for other in values {
            assert_eq!(
                key.partial_cmp(&bytes(other)),
                one.partial_cmp(other),
                "{one:?}, {other:?}"
            );
        }
    }
}

/// Asserts that arbitrary bytes cause no panic, and decode only if they are the key of that value.
fn assert_strict<K: for<'k> Key<'k> + Debug>(noise: &[u8]) {
    let _ = K::layout().decode(noise);
    if let Some(value) = decode::<K>(noise) {
        assert_eq!(bytes(&value), noise, "{value:?}");
    }
}

/// Short strings of the bytes that escapes and terminators use.
fn awkward() -> impl Strategy<Value = Vec<u8>> + Clone {
    vec(prop::sample::select(vec![0, 1, 2, 0xfe, 0xff]), 0..4)
}

proptest! {
    #[test]
    fn floats_and_characters_keep_their_order(values: [(f32, f64, char); 4]) {
        assert_keys(&values.map(|value| value.0));
        assert_keys(&values.map(|value| value.1));
        assert_keys(&values.map(|value| value.2));
    }

    #[test]
    fn reversed_keys_descend(values in vec((awkward(), -2..2_i16), 8)) {
        let keys = values.iter().cloned().map(|(one, two)| (Reverse(one), Reverse(two)));
        assert_keys(&keys.collect::<Vec<_>>());
        for (noise, _) in &values {
            assert_strict::<Reverse<Vec<u8>>>(noise);
        }
    }

    #[test]
    fn sort_keys_compare_field_by_field(
        one in [awkward(), awkward()],
        other in [awkward(), awkward()],
    ) {
        let sort_key = |fields: &[Vec<u8>; 2]| {
            let mut key = Vec::new();
            append_sort_key(&mut key, &fields[0], true);
            append_sort_key(&mut key, &fields[1], false);
            key
        };
        let expected = other[0].cmp(&one[0]).then(one[1].cmp(&other[1]));
        assert_eq!(sort_key(&one).cmp(&sort_key(&other)), expected);
    }
}

#[test]
fn floats_have_one_zero_and_one_nan() {
    assert_keys(&[
        f64::NEG_INFINITY,
        f64::MIN,
        -5e-324,
        -0.0,
        0.0,
        5e-324,
        f64::INFINITY,
    ]);
    let nan = bytes(&f64::NAN);
    assert_eq!(bytes(&-f64::NAN), nan);
    assert_eq!(bytes(&f64::from_bits(0x7ff0_0000_0000_0001)), nan);
    assert!(nan > bytes(&f64::INFINITY));
    assert!(decode::<f64>(&nan).unwrap().is_nan());
    assert_eq!(KeyLayout::F64.parse(&text(&f64::NAN)).unwrap(), nan);
    assert_eq!(decode::<f32>(&[0x7f, 0xff, 0xff, 0xff]), None, "-0");
    assert_eq!(bytes(&1.0_f32), [0xbf, 0x80, 0, 0]);
    assert_eq!(text(&0.1_f32), "0.1");
}

#[test]
fn lower_case_keeps_prefixes() {
    assert_eq!(Lowercase::new("ΟΔΟΣ"), Lowercase::new("οδος"));
    let folded =
        ["Straße", "STRAẞE", "ﬁx", "ſµ", "Iıİ"].map(|text| Lowercase::new(text).to_string());
    assert_eq!(folded, ["strasse", "strasse", "fix", "sμ", "iıi\u{307}"]);
    assert!(Lowercase::new("ΟΣΑ").starts_with(&*Lowercase::new("ΟΣ")));
    assert_keys(&["Ärger", "ärger", "İ", "B", "a", ""].map(Lowercase::new));
    assert_eq!(KeyLayout::Lowercase.parse("ÄB").unwrap(), "äb".as_bytes());
}

#[test]
fn tools_find_descending_text_by_prefix() {
    use std::ops::RangeBounds;
    let range = Reverse::<String>::layout().parse_prefix("an").unwrap();
    for name in ["a", "am", "an", "ann", "an\0", "ao"] {
        assert_eq!(
            range.contains(&bytes(&Reverse(name.to_owned()))),
            name.starts_with("an"),
            "{name}"
        );
    }
}
