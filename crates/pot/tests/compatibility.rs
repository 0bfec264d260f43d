//! Compatibility tests against the crate `pot`, which BonsaiDb 0.5 used.

use std::collections::BTreeMap;
use std::net::IpAddr;

use bonsaidb_pot::{Value, from_slice, to_identifier, to_vec};
use pot::Compatibility;
use proptest::collection::{btree_map, vec};
use proptest::prelude::*;
use serde::Serialize;
use serde_bytes::ByteBuf;
use uuid::Uuid;

use crate::types;

types! {
    /// The whole serde data model, except types with a separate human-readable form.
    enum Tree {
        Unit,
        Nothing((), Option<u8>),
        Integers(u64, i64, u128, i128),
        Floats { narrow: f32, wide: f64 },
        Text(bool, String),
        Marked(char, ByteBuf, Option<()>),
        List(Vec<Self>),
        Map(BTreeMap<i16, Self>),
    }
    struct Open { #[serde(flatten)] fields: BTreeMap<String, u8> }
    #[serde(tag = "type")] enum Event { Seen { user: Uuid, name: String } }
}

fn tree(has_marks: bool) -> impl Strategy<Value = Tree> {
    let mut leaves = vec![
        Just(Tree::Unit).boxed(),
        any::<Option<u8>>()
            .prop_map(|option| Tree::Nothing((), option))
            .boxed(),
        (any::<(u64, i64, u128, i128)>(), 0..64)
            .prop_map(|((a, b, c, d), by)| {
                Tree::Integers(a >> by, b >> by, c >> (2 * by), d >> (2 * by))
            })
            .boxed(),
        any::<(f32, f64)>()
            .prop_map(|(narrow, wide)| Tree::Floats { narrow, wide })
            .boxed(),
        any::<(bool, String)>()
            .prop_map(|(flag, text)| Tree::Text(flag, text))
            .boxed(),
    ];
    if has_marks {
        leaves.push(
            any::<(char, Vec<u8>)>()
                .prop_map(|(character, bytes)| Tree::Marked(character, bytes.into(), Some(())))
                .boxed(),
        );
    }
    proptest::strategy::Union::new(leaves).prop_recursive(3, 40, 20, |inner| {
        prop_oneof![
            vec(inner.clone(), 0..20).prop_map(Tree::List),
            btree_map(any::<i16>(), inner, 0..4).prop_map(Tree::Map)
        ]
    })
}

fn theirs(value: &impl Serialize) -> [Vec<u8>; 2] {
    [Compatibility::V4, Compatibility::Full].map(|mode| {
        pot::Config::new()
            .compatibility(mode)
            .serialize(value)
            .unwrap()
    })
}

proptest! {
    #[test]
    fn each_implementation_reads_the_output_of_the_other(value in tree(true)) {
        prop_assert_eq!(&pot::from_slice::<Tree>(&to_vec(&value).unwrap()).unwrap(), &value);
        for bytes in theirs(&value) {
            prop_assert_eq!(&from_slice::<Tree>(&bytes).unwrap(), &value);
        }
    }

    /// Permissions name topics by their bytes.
    #[test]
    fn identifiers_match_the_pot_crate(value in tree(false)) {
        prop_assert_eq!(&to_identifier(&value).unwrap(), &theirs(&value)[0]);
    }

    #[test]
    fn all_writers_give_the_same_value_without_the_type(value in tree(false)) {
        let ours = Value::from_serialize(&value).unwrap();
        prop_assert_eq!(&Value::from_slice(&theirs(&value)[0]).unwrap(), &ours);
        prop_assert_eq!(ours.deserialize_as::<Tree>().unwrap(), value);
    }
}

#[test]
fn each_binary16_matches_the_pot_crate() {
    for half in 0..=u16::MAX {
        let stored = [&b"Pot\x01\x61"[..], &half.to_le_bytes()].concat();
        let (ours, float) = (
            from_slice::<f32>(&stored).unwrap(),
            pot::from_slice::<f32>(&stored).unwrap(),
        );
        if float.is_nan() {
            assert!(ours.is_nan());
            continue;
        }
        assert_eq!(ours.to_bits(), float.to_bits());
        for float in [float, float.next_up()] {
            assert_eq!(to_identifier(&float).unwrap(), theirs(&float)[0], "{float}");
        }
    }
}

#[test]
fn compact_forms_and_open_maps_of_the_pot_crate_are_read() {
    let value = (
        Uuid::nil(),
        Uuid::max(),
        IpAddr::from([10, 0, 0, 1]),
        Open {
            fields: [("a".into(), 1)].into(),
        },
    );
    for bytes in theirs(&value) {
        assert_eq!(from_slice(&bytes), Ok(value.clone()));
    }
}

/// The crate `pot` cannot read this itself.
#[test]
fn a_utf8_uuid_of_the_pot_crate_is_read_in_a_tagged_enum() {
    let unlucky = uuid::uuid!("11223344-5566-47c2-a941-0a0b0c0d0e0f");
    let value = [Uuid::nil(), unlucky].map(|user| Event::Seen {
        user,
        name: "sixteen letters!".to_owned(),
    });
    for bytes in theirs(&value) {
        assert_eq!(from_slice(&bytes), Ok(value.clone()));
    }
}

#[test]
fn json_null_of_the_pot_crate_is_none() {
    assert_eq!(
        from_slice(&theirs(&serde_json::Value::Null)[0]),
        Ok(None::<u32>)
    );
}

#[test]
fn the_pot_crate_parses_a_marked_human_readable_form() {
    let id = Uuid::max();
    assert_eq!(
        pot::from_slice::<String>(&to_vec(&id).unwrap()).unwrap(),
        id.to_string()
    );
    assert_eq!(from_slice(&to_identifier(&id).unwrap()), Ok(id));
    assert_eq!(
        from_slice(&to_identifier(&Some(None::<u8>)).unwrap()),
        Ok(Some(None::<u8>))
    );
}

/// The bytes of `docs/internals/format.md`.
#[test]
fn marks_are_padding() {
    let value = ("a", ByteBuf::from("a"), 'a', Some(None::<u8>));
    assert_eq!(
        to_vec(&value).unwrap(),
        b"Pot\x01\x94\x00\xe1a\xf1\x00a\x50\x00a\x10\x00"
    );
}
