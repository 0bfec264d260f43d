//! The key range of an index contains exactly the keys whose fields satisfy the bounds, for every kind of column.

use std::cmp::Reverse;
use std::ops::{Bound, RangeBounds};

use bonsaidb_core::internal::catalog::index::{Entries, IndexColumn, IndexDefinition};
use proptest::prelude::*;

use super::{awkward, bytes};

/// A column, with the fixed length of its type and whether it descends.
type Shape = (Option<usize>, bool);

fn check(shapes: &[Shape], key: &[u8], fields: &[&[u8]], bounds: (Bound<&[u8]>, Bound<&[u8]>)) {
    for (entries, tag) in [(Entries::One, &[][..]), (Entries::IfSome, &[1])] {
        let columns = shapes.iter().map(|&(length, descending)| IndexColumn {
            path: Vec::new(),
            entries,
            lower: false,
            descending,
            length,
            expiry: None,
        });
        let index = IndexDefinition {
            columns: columns.collect(),
            condition: None,
            reductions: Vec::new(),
        };
        let fields = fields
            .iter()
            .map(|field| [tag, field].concat())
            .collect::<Vec<_>>();
        assert_eq!(index.split_key(key).as_ref(), Some(&fields));
        let fields = fields.iter().map(Vec::as_slice).collect::<Vec<_>>();
        let contains = |leading: &[&[u8]], next| {
            index
                .key_range(leading, next)
                .is_some_and(|range| range.contains(&key.to_vec()))
        };
        assert!(contains(&fields, bounds));
        for (at, field) in fields.iter().enumerate() {
            let expected = RangeBounds::<[u8]>::contains(&bounds, *field);
            assert_eq!(
                contains(&fields[..at], bounds),
                expected,
                "{index:?}, column {at}"
            );
            if let Bound::Included(other) = bounds.0 {
                let leading = [&fields[..at], &[other]].concat();
                assert_eq!(
                    contains(&leading, (Bound::Unbounded, Bound::Unbounded)),
                    other == *field
                );
            }
        }
    }
}

fn bound() -> impl Strategy<Value = Bound<Vec<u8>>> {
    prop_oneof![
        awkward().prop_map(Bound::Included),
        awkward().prop_map(Bound::Excluded),
        Just(Bound::Unbounded)
    ]
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(4_000))]

    #[test]
    fn ranges_hold_exactly_the_matching_keys(
        text in awkward(),
        mut fixed in awkward(),
        start in bound(),
        end in bound(),
    ) {
        fixed.resize(2, 0);
        let number = u16::from_be_bytes([fixed[0], fixed[1]]);
        let bounds = (start.as_ref().map(Vec::as_slice), end.as_ref().map(Vec::as_slice));
        let key = (number, Reverse(text.clone()), Reverse(number), text.clone());
        let shapes = [(Some(2), false), (None, true), (Some(2), true), (None, false)];
        let fields = [&fixed[..], &text, &fixed, &text];
        check(&shapes, &bytes(&key), &fields, bounds);
        let alone = [bytes(&key.0), bytes(&key.1), bytes(&key.2), bytes(&key.3)];
        for (at, key) in alone.iter().enumerate() {
            check(&shapes[at..=at], key, &fields[at..=at], bounds);
        }
    }
}
