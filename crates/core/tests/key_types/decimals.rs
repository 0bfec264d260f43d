//! Decimals as keys and in sums.

use bonsaidb_core::key::KeyLayout;
use bonsaidb_core::schema::reductions::{Reduction, Sum};
use bonsaidb_core::serialization::{from_slice, to_vec};
use proptest::collection::vec;
use proptest::prelude::*;
use rust_decimal::Decimal;

use super::{assert_keys, assert_strict, bytes, text};

fn number(text: &str) -> Decimal {
    Decimal::from_str_exact(text).unwrap()
}

/// Sums the values, with each partial sum stored and read again.
fn sum(values: &[Decimal]) -> Option<Decimal> {
    let mut sum = Sum::<Decimal>::default();
    for value in values {
        sum.append(&Sum::of(*value));
        sum = from_slice(&to_vec(&sum).unwrap()).unwrap();
    }
    sum.get()
}

proptest! {
    #[test]
    fn decimals_keep_their_order(parts in vec((any::<i128>(), 32..128, 0..=28_u32), 8)) {
        let decimal =
            |(mantissa, shift, scale)| Decimal::from_i128_with_scale(mantissa >> shift, scale);
        assert_keys(&parts.into_iter().map(decimal).collect::<Vec<_>>());
    }

    #[test]
    fn other_bytes_are_no_decimal(noise in vec(any::<u8>(), 0..4)) {
        assert_strict::<Decimal>(&noise);
    }

    #[test]
    fn small_sums_equal_those_of_the_type(parts in vec((-9_999..9_999_i64, 0..6_u32), 0..8)) {
        let values = parts.into_iter().map(|(mantissa, scale)| Decimal::new(mantissa, scale));
        let values = values.collect::<Vec<_>>();
        assert_eq!(sum(&values), Some(values.iter().sum()));
    }
}

#[test]
fn equal_decimals_have_one_key() {
    let close = [
        "-10", "-1.01", "-1.001", "-1", "0.00", "0.01", "0.1", "1.0", "1.00", "1.001", "10", "100",
    ];
    assert_keys(&close.map(number));
    let zeros = [number("-0.4").trunc(), number("-0.4").ceil()];
    assert_keys(&[
        Decimal::MIN,
        zeros[0],
        zeros[1],
        Decimal::ZERO,
        Decimal::new(1, 28),
        Decimal::MAX,
    ]);
    assert_eq!(bytes(&number("12.50")), [0xc2, 14, 52]);
    assert_eq!(text(&number("-12.50")), "-12.5");
}

#[test]
fn text_is_parsed_exactly() {
    for text in [
        "1e3",
        "0.00000000000000000000000000001",
        "79228162514264337593543950336",
        "",
        "-",
        "1.2.3",
    ] {
        assert!(KeyLayout::Decimal.parse(text).is_err(), "{text}");
    }
}

#[test]
fn partial_sums_neither_round_nor_overflow() {
    let (tiny, max, min) = (Decimal::new(1, 28), Decimal::MAX, Decimal::MIN);
    assert_eq!(sum(&[max, tiny, max, min, min]), Some(tiny));
    assert_eq!(sum(&[max, tiny]), Some(max));
    assert_eq!(sum(&[max, max]), None);
    assert_eq!(
        sum(&["1.50", "-3.5"].map(number)).unwrap().to_string(),
        "-2.00"
    );
}
