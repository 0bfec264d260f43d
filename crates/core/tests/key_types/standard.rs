//! The keys of paths, IP addresses, shared text, signed durations and `TextKey`.

use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};
use std::path::PathBuf;
use std::sync::Arc;

use bonsaidb_core::key::TextKey;
use proptest::collection::vec;
use proptest::prelude::*;

use super::{assert_keys, assert_strict, bytes, decode};

proptest! {
    #[test]
    fn paths_compare_by_components(texts in vec(r"(C:)?[/.a\-\x00\x01é\\]{0,6}", 12)) {
        let paths: Vec<_> = texts.iter().map(PathBuf::from).collect();
        assert_keys(&paths);
        for (one, other) in paths.iter().flat_map(|one| paths.iter().map(move |two| (one, two))) {
            assert_eq!(bytes(one).starts_with(&bytes(other)), one.starts_with(other));
        }
    }

    #[test]
    fn a_path_has_one_key(noise in vec(prop_oneof![0..13_u8, Just(b'/'), Just(b'.')], 0..5)) {
        assert_strict::<PathBuf>(&noise);
    }

    #[test]
    fn addresses_keep_their_order(values: [(IpAddr, Ipv4Addr, Ipv6Addr); 4]) {
        assert_keys(&values.map(|value| value.0));
        assert_keys(&values.map(|value| value.1));
        assert_keys(&values.map(|value| value.2));
    }
}

#[test]
fn wrapped_text_has_the_key_of_a_string() {
    assert_keys(&["", "a", "é"].map(Arc::<str>::from));
    assert_keys(&["", "a", "é"].map(Box::<str>::from));
    assert_keys(&[9_u8, 10].map(TextKey));
    assert_eq!(bytes(&TextKey(9)), b"9");
    assert_eq!(decode::<TextKey<u8>>(b"09"), None);
}

#[cfg(all(feature = "chrono", feature = "jiff", feature = "time"))]
#[test]
fn durations_keep_their_order_up_to_their_limits() {
    macro_rules! assert_durations {
        ($type:ty, $from_nanos:ident) => {
            let near = [-1_500_000_000, -1, 0, 1, 1_000_000_000].map(<$type>::$from_nanos);
            assert_keys(&[&near[..], &[<$type>::MIN, <$type>::MAX]].concat());
            assert_eq!(super::text(&near[0]), "-1.5s");
            assert_strict::<$type>(&[0; 16]);
            assert_strict::<$type>(&[0xff; 16]);
        };
    }
    assert_durations!(jiff::SignedDuration, from_nanos);
    assert_durations!(chrono::TimeDelta, nanoseconds);
    assert_durations!(time::Duration, nanoseconds);
}
