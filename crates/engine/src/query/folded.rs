//! The ranges of an index on `lower(field)` that hold all matches of a condition on the field itself.
//!
//! They also hold other spellings, so the condition stays in the residual filter.

use std::ops::Bound::{Excluded, Included};

use bonsaidb_collections::IteratorExt;
use bonsaidb_core::internal::expr::evaluate::KeyRange;
use bonsaidb_core::internal::value::prefix_end;
use bonsaidb_core::key::lowercase;

use super::access_path::point;

/// Returns the sorted and disjoint ranges in lower case, for texts or for one prefix. Folding does not preserve other ranges.
pub(super) fn folded(ranges: &[KeyRange]) -> Option<Vec<KeyRange>> {
    if let [(Included(prefix), Excluded(end))] = ranges
        && prefix_end(prefix)? == *end
    {
        let prefix = fold(prefix)?;
        let end = prefix_end(&prefix)?;
        return Some(vec![(Included(prefix), Excluded(end))]);
    }
    let keys = ranges.iter().map(|range| fold(point(range)?));
    let mut keys = keys.collect::<Option<Vec<_>>>()?;
    keys.sort_unstable();
    keys.dedup();
    let range = |key: Vec<u8>| (Included(key.clone()), Included(key));
    Some(keys.into_iter().map(range).collect_vec())
}

/// The tags of `Option`s are control characters, which folding keeps.
fn fold(key: &[u8]) -> Option<Vec<u8>> {
    Some(lowercase(str::from_utf8(key).ok()?).into_bytes())
}
