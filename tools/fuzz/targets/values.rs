//! Whatever bytes a client stores or sends as a value, reading them ends soon, in little memory, and without a panic.
//!
//! `.ci/campaign fuzz`
#![no_main]

use std::collections::BTreeMap;

use bonsaidb_core::api::deserialize;
use bonsaidb_core::arc_bytes::serde::Bytes;
use libfuzzer_sys::fuzz_target;
use serde::Deserialize;

#[allow(dead_code)] // only read
#[derive(Default, Deserialize)]
#[serde(default)]
struct Note {
    a: Vec<String>,
    b: Bytes,
    c: BTreeMap<i64, Shape>,
    d: Option<Box<Note>>,
    e: (f32, char, u128),
}

#[allow(dead_code)]
#[derive(Deserialize)]
enum Shape {
    A,
    B(Vec<Option<Shape>>),
    C { a: bool },
}

fuzz_target!(|input: &[u8]| {
    let bytes = [b"Pot\0", input].concat();
    let _ = deserialize::<Note>(&bytes);
    let _ = deserialize::<Shape>(&bytes);
});
