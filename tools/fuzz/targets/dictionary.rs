//! A fuzz target for the dictionary compression of field names: any input round-trips, and a corrupt document or
//! dictionary causes no panic.
//!
//! `.ci/campaign fuzz`
#![no_main]

use bonsaidb_pot::Dictionary;
use libfuzzer_sys::fuzz_target;

fuzz_target!(|input: &[u8]| {
    let (mut dictionary, mut stored) = (Dictionary::default(), Vec::new());
    let parts = input.split(|byte| *byte == 0xff).take(8);
    for value in parts.clone().map(|part| [b"Pot\x01", part].concat()) {
        stored.extend(dictionary.learn(&value, 0).zip(Some(value)));
    }
    let reopened = Dictionary::from_bytes(dictionary.as_bytes()).unwrap();
    for (stripped, value) in stored {
        let mut restored = Vec::new();
        assert!(reopened.restore(&stripped, value.len(), &mut restored));
        assert_eq!(restored, value);
    }
    for dictionary in parts
        .clone()
        .filter_map(Dictionary::from_bytes)
        .chain([reopened])
    {
        for part in parts.clone() {
            dictionary.restore(part, input.len(), &mut Vec::new());
        }
    }
});
