//! Tests of the serializer's limits on stack, memory and time, for hostile input and for the writer.

use bonsaidb_pot::{Value, from_slice, to_vec};
use proptest::collection::vec;
use proptest::prelude::*;
use serde::de::IgnoredAny;

use crate::{reads_back, types};

types! {
    #[derive(Default)]
    #[serde(default)]
    struct Note {
        tags: Vec<String>,
        bytes: serde_bytes::ByteBuf,
        next: Option<Box<Self>>,
        json: serde_json::Value
    }
    enum Chain { End, Link(Box<Self>), Pair(u8, Box<Self>) }
}

fn nested(depth: usize, link: impl Fn(Box<Chain>) -> Chain) -> Chain {
    (0..depth).fold(Chain::End, |inner, _| link(Box::new(inner)))
}

#[test]
fn the_writer_enforces_the_depth_limit_of_the_reader() {
    let pair = |inner| Chain::Pair(0, inner);
    for deepest in [nested(256, Chain::Link), nested(128, pair)] {
        reads_back(&deepest);
        let bytes = to_vec(&deepest).unwrap();
        from_slice::<IgnoredAny>(&bytes).unwrap();
        from_slice::<serde_json::Value>(&bytes).unwrap();
        Value::from_slice(&bytes).unwrap();

        let error = to_vec(&[deepest]).unwrap_err().to_string();
        assert!(
            error.ends_with("…`: it is nested more than 256 levels deep"),
            "{error}"
        );
        let deeper = [
            b"Pot\x01\x81",
            &pot::Config::new()
                .serialize(&nested(256, Chain::Link))
                .unwrap()[4..],
        ]
        .concat();
        from_slice::<IgnoredAny>(&deeper).unwrap_err();
        from_slice::<Vec<Chain>>(&deeper).unwrap_err();
        Value::from_slice(&deeper).unwrap_err();
    }
}

#[test]
fn a_type_that_recurses_without_reading_is_an_error() {
    types! { struct Endless(Option<Box<Self>>); }
    from_slice::<Endless>(&to_vec(&1).unwrap()).unwrap_err();
    let nested = |depth| (0..depth).fold(Endless(None), |inner, _| Endless(Some(Box::new(inner))));
    reads_back(&nested(8));
    to_vec(&nested(9)).unwrap_err();
}

#[test]
fn truncated_input_and_trailing_bytes_are_errors() {
    let note = Note {
        tags: vec!["a".to_owned(); 20],
        next: Some(Box::default()),
        ..Note::default()
    };
    let bytes = to_vec(&note).unwrap();
    for length in 0..bytes.len() {
        from_slice::<Note>(&bytes[..length]).unwrap_err();
        from_slice::<IgnoredAny>(&bytes[..length]).unwrap_err();
    }
    from_slice::<Note>(&[&bytes[..], &[0]].concat()).unwrap_err();
}

#[test]
fn a_long_name_is_not_repeated_by_reference() {
    types! {
        enum Long {
            #[serde(
                rename = "a name with far more than the sixty-four bytes that one byte of the \
                    input may stand for"
            )]
            Name,
        }
    }
    let names = vec![Long::Name; 10_000];
    reads_back(&names);
    let error = from_slice::<Vec<String>>(
        &pot::Config::new()
            .compatibility(pot::Compatibility::V4)
            .serialize(&names)
            .unwrap(),
    )
    .unwrap_err();
    assert!(
        error.to_string().ends_with("it repeats too much text"),
        "{error}"
    );
}

#[test]
fn an_error_does_not_repeat_all_of_the_input() {
    let error = from_slice::<Chain>(&to_vec(&"ä".repeat(100_000)).unwrap()).unwrap_err();
    assert!(error.to_string().len() < 1_000);
}

proptest! {
    #[test]
    fn corrupt_input_does_not_panic(
        changes in vec(any::<(prop::sample::Index, u8)>(), 1..4),
        version in 0..2_u8,
    ) {
        let note = Note {
            tags: vec!["a".to_owned()],
            next: Some(Box::default()),
            json: serde_json::json!([1, -1, 0.1, {"a": true}]),
            ..Note::default()
        };
        let mut bytes = to_vec(&(note, nested(3, Chain::Link))).unwrap();
        bytes[3] = version;
        for (index, byte) in changes {
            *index.get_mut(&mut bytes[4..]) = byte;
        }
        let _ = from_slice::<(Note, Chain)>(&bytes);
        prop_assert_eq!(
            from_slice::<IgnoredAny>(&bytes).is_ok(),
            Value::from_slice(&bytes).is_ok()
        );
    }
}
