//! A fuzz target for key decoding: it never panics, and decoded keys sort like their encodings.
//!
//! `.ci/campaign fuzz`
#![no_main]

use bonsaidb_core::key::{ByteSource, Key, KeyEncoding};
use libfuzzer_sys::fuzz_target;

type Composite = (String, Option<i32>, Vec<u8>, (bool, u16));

fn decode(bytes: &[u8]) -> Option<(Composite, Vec<u8>)> {
    let key = Composite::from_ord_bytes(ByteSource::Borrowed(bytes)).ok()?;
    let encoded = KeyEncoding::<Composite>::as_ord_bytes(&key)
        .ok()?
        .into_owned();
    Some((key, encoded))
}

fuzz_target!(|input: &[u8]| {
    let (one, other) = input.split_at(input.len() / 2);
    if let (Some((one, one_bytes)), Some((other, other_bytes))) = (decode(one), decode(other)) {
        assert_eq!(one.cmp(&other), one_bytes.cmp(&other_bytes));
        assert_eq!(decode(&one_bytes).unwrap().0, one);
    }
});
