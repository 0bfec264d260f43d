//! A fuzz target for the document deserializer: bounded time and memory, no panic, and untyped values round-trip.
//!
//! `.ci/campaign fuzz`
#![no_main]

use std::collections::BTreeMap;

use bonsaidb_core::arc_bytes::serde::Bytes;
use bonsaidb_core::serialization::{Value, from_slice, to_vec};
use libfuzzer_sys::fuzz_target;
use serde::Deserialize;
use serde::de::IgnoredAny;

#[allow(dead_code)] // only read
#[derive(Default, Deserialize)]
#[serde(default)]
struct Note {
    a: Vec<String>,
    b: Bytes,
    c: BTreeMap<i64, Shape>,
    d: Option<Box<Note>>,
    e: (f32, char, u128),
    f: Option<Option<Any>>,
}

#[allow(dead_code)]
#[derive(Deserialize)]
enum Shape {
    A,
    B(Vec<Option<Shape>>),
    C { a: bool },
}

#[allow(dead_code)]
#[derive(Deserialize)]
#[serde(untagged)]
enum Any {
    Text(String),
    Bytes(Bytes),
    Map(BTreeMap<String, Option<()>>),
}

fuzz_target!(|input: &[u8]| {
    for header in [b"Pot\0", b"Pot\x01"] {
        let bytes = [header, input].concat();
        let _ = from_slice::<Note>(&bytes);
        let _ = from_slice::<Shape>(&bytes);
        let _ = from_slice::<IgnoredAny>(&bytes);
        if let Ok(value) = Value::from_slice(&bytes)
            && let Ok(again) = to_vec(&value)
        {
            let again = Value::from_slice(&again).unwrap();
            assert_eq!(format!("{again:?}"), format!("{value:?}"));
        }
    }
});
