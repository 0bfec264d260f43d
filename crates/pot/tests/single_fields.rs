//! Reading one field of a struct without the others.

use bonsaidb_pot::{Input, to_vec};
use serde::de::DeserializeOwned;

crate::types! {
    struct Inner { team: u64, only_inside: u64 }
    #[allow(clippy::option_option)]
    struct Outer { before: Vec<Inner>, text: String, team: u64, ambiguous: Option<Option<u8>> }
}

fn field<T: DeserializeOwned>(bytes: &[u8], name: &'static str) -> Option<T> {
    #[allow(clippy::redundant_closure_for_method_calls)]
    // The method is not general over its lifetime.
    Input::with_field(bytes, name, |input| input.read())
}

#[test]
fn a_field_is_not_confused_with_nested_ones_or_with_text() {
    let outer = Outer {
        before: vec![Inner {
            team: 1,
            only_inside: 2,
        }],
        text: "team".to_owned(),
        team: 3,
        ambiguous: Some(None),
    };
    let bytes = to_vec(&outer).unwrap();
    assert_eq!(field(&bytes, "team"), Some(3));
    assert_eq!(field::<u64>(&bytes, "only_inside"), None);
    assert_eq!(field::<u64>(&bytes, "text"), None);
    assert_eq!(field::<Option<Option<u8>>>(&bytes, "ambiguous"), None);
    for end in 0..bytes.len() {
        assert!(matches!(field(&bytes[..end], "team"), None | Some(3)));
    }
}
