//! Tests of the search for maps that are not structs with distinct names.

use std::collections::BTreeMap;

use bonsaidb_pot::{has_only_structs, to_vec};
use proptest::collection::vec;
use proptest::prelude::*;
use serde::Serialize;

use crate::types;

types! {
    struct Card { kind: u8 }
    struct Cash { cents: u8 }
    struct Open { #[serde(flatten)] cash: Cash }
    #[serde(tag = "kind")]
    enum Tagged { Free, Card(Card), Cash(Cash), Nested { inner: Card } }
    enum Plain<T> { Unit, Content(T) }
    struct Outer<T> { before: Plain<()>, inner: Vec<Plain<T>>, after: Card }
}

/// Returns the answer for the value, which must be the same inside of others.
fn answer(value: impl Serialize) -> bool {
    let alone = has_only_structs(&to_vec(&value).unwrap());
    let outer = Outer {
        before: Plain::Unit,
        inner: vec![Plain::Unit, Plain::Content(value)],
        after: Card { kind: 1 },
    };
    assert_eq!(has_only_structs(&to_vec(&outer).unwrap()), alone);
    alone
}

#[test]
fn structs_may_share_names_with_each_other() {
    let (card, cash) = (Card { kind: 1 }, Cash { cents: 2 });
    assert!(answer((Tagged::Free, Tagged::Cash(cash), [&card, &card])));
    assert!(answer(Tagged::Nested { inner: card }));
}

#[test]
fn a_map_and_a_flattened_struct_are_no_structs() {
    assert!(!answer(BTreeMap::from([("kind", 1)])));
    let cash = Cash { cents: 2 };
    assert!(!answer(Open { cash }));
    let open = pot::Config::new().compatibility(pot::Compatibility::V4);
    let cash = Cash { cents: 2 };
    assert!(!has_only_structs(&open.serialize(&Open { cash }).unwrap()));
}

#[test]
fn a_field_with_the_name_of_the_tag_is_found() {
    let card = || Tagged::Card(Card { kind: 1 });
    assert!(!answer(card()));
    // Here both are references to an earlier symbol.
    assert!(!answer((Plain::<()>::Unit, Tagged::Free, card())));
}

#[test]
fn deep_nesting_does_not_overflow_the_stack() {
    let lists = [&b"Pot\x01"[..], &vec![0x81; 1 << 20], &[0]].concat();
    assert!(!has_only_structs(&lists));
}

proptest! {
    #[test]
    fn any_input_has_an_answer(atoms in vec(any::<u8>(), 0..64)) {
        has_only_structs(&[b"Pot\x01", &atoms[..]].concat());
    }
}
