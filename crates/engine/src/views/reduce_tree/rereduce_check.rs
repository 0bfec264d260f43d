//! A run-time check that an application's reduce function is associative (the [rereduce
//! law](bonsaidb_core::schema::MapReduce)), so that a bug shows while views are still small.
//!
//! A sample of mappings is reduced at once, and in two parts that are then rereduced. If the results differ, reduce
//! queries fail. Errors of the function are ignored here.
//!
//! Debug builds check whenever the sample changes. Release builds check before building a tree, and at some of the
//! first reduces after opening.

use std::hash::{DefaultHasher, Hash, Hasher};
use std::sync::atomic::{AtomicU32, AtomicU64, Ordering};

use bonsaidb_collections::IteratorExt;
use bonsaidb_core as core;
use bonsaidb_store::Read;

use crate::views::entry::after;
use crate::views::reduce_tree::approx_eq::{approx_eq, read};
use crate::views::reduce_tree::maintain::TreeMaintainer;
use crate::views::reduce_tree::rows::{Rows, key_part};
use crate::views::reduce_tree::values::{Reducer, Values};
use crate::{Error, Result};

/// The number of sampled keys, and of values for each.
const KEYS_MAX: usize = 8;
const VALUES_MAX: usize = 8;
/// The fewest mappings in a check.
const MAPPINGS_MIN: usize = 3;
/// The size limit of the sample.
const BYTES_MAX: usize = 64 << 10;
/// The number of times that a difference must reproduce, because a function may be nondeterministic.
const REPETITIONS: usize = 16;
/// After this many reduces, only a tree build triggers a check.
const REDUCES_MAX: u32 = 64;

/// The schedule of the checks of one view.
#[derive(Debug, Default)]
pub struct RereduceChecks {
    /// The number of reduces since opening, or since the last violation.
    reduces: AtomicU32,
    /// The hash of the last sample that passed.
    last_passed: AtomicU64,
}

impl RereduceChecks {
    /// Counts a reduce, and returns whether a check precedes it.
    pub fn is_due(&self) -> bool {
        cfg!(debug_assertions) || self.is_due_in_release()
    }

    fn is_due_in_release(&self) -> bool {
        self.reduces.load(Ordering::Relaxed) < REDUCES_MAX
            && (self.reduces.fetch_add(1, Ordering::Relaxed) + 1).is_power_of_two()
    }
}

impl TreeMaintainer<'_> {
    /// Fails if the function breaks the law for the first mappings of the view.
    pub fn check_rereduce(&self, reader: &dyn Read) -> Result<()> {
        if self.reducer.view.is_approximate() {
            return Ok(());
        }
        let keys = sample(&self.rows(reader))?;
        let keys = keys.iter().map(Values::slices).collect_vec();
        let mut hasher = DefaultHasher::new();
        keys.hash(&mut hasher);
        let hash = hasher.finish();
        if self.checks.last_passed.load(Ordering::Relaxed) == hash {
            return Ok(());
        }
        if let Ok(Some(results)) = difference(self.reducer, &keys) {
            self.checks.reduces.store(0, Ordering::Relaxed);
            return Err(violation(self.reducer, results));
        }
        self.checks.last_passed.store(hash, Ordering::Relaxed);
        Ok(())
    }
}

type Mapping<'a> = (&'a [u8], &'a [u8]);

/// The results of reducing at once, and in parts.
type Results = [Vec<u8>; 2];

/// The first values of the first keys.
fn sample(rows: &Rows<'_>) -> Result<Vec<Values>> {
    let mut keys = Vec::new();
    let (mut from, mut bytes) = (Vec::new(), 0);
    while keys.len() < KEYS_MAX {
        let mut key = Vec::new();
        let mut values = Values::default();
        for entry in rows.entries(&from, None)?.take(VALUES_MAX) {
            let (entry, stored) = entry?;
            let part = key_part(&entry)?;
            if key.is_empty() {
                key = part.to_vec();
            } else if key != part {
                break;
            }
            bytes += entry.len() + stored.len();
            if bytes > BYTES_MAX {
                return Ok(keys);
            }
            values.push(part, rows.values(&stored)?)?;
        }
        if values.is_empty() {
            break;
        }
        from = after(&key);
        keys.push(values);
    }
    Ok(keys)
}

/// Searches for a grouping that changes the result: within each key, then across keys.
fn difference(reducer: Reducer<'_>, keys: &[Vec<Mapping<'_>>]) -> Result<Option<Results>> {
    let mut results = Vec::new();
    for mappings in keys {
        if let Some(found) = difference_in(reducer, mappings, false)? {
            return Ok(Some(found));
        }
        results.push((mappings[0].0, reducer.call(mappings, false)?));
    }
    let results = results.iter().map(|(key, value)| (*key, &value[..]));
    difference_in(reducer, &results.collect_vec(), true)
}

fn difference_in(
    reducer: Reducer<'_>,
    mappings: &[Mapping<'_>],
    rereduce: bool,
) -> Result<Option<Results>> {
    let mut mappings = mappings.to_vec();
    // Fewer than three have only one grouping. Duplicates are valid input.
    while let Some(last) = mappings.last().copied()
        && mappings.len() < MAPPINGS_MIN
    {
        mappings.push(last);
    }
    if mappings.is_empty() {
        return Ok(None);
    }
    let mappings = &mappings[..];
    let parts = mappings.iter().map(|(_, value)| *value).collect_vec();
    let approx_eq = |[one, other]: [&[u8]; 2]| approx_eq(one, other, &parts, &[]);
    for at in [1, mappings.len() - 1] {
        let reduce = || {
            let at_once = reducer.call(mappings, rereduce)?;
            Ok::<_, Error>([at_once, in_parts(reducer, mappings.split_at(at), rereduce)?])
        };
        let [at_once, in_parts] = reduce()?;
        if approx_eq([&at_once, &in_parts])
            || is_rounding(reducer, mappings, rereduce, [&at_once, &in_parts])?
        {
            continue;
        }
        for _ in 0..REPETITIONS {
            let again = reduce()?;
            if !approx_eq([&again[0], &at_once]) || !approx_eq([&again[1], &in_parts]) {
                return Ok(None);
            }
        }
        return Ok(Some([at_once, in_parts]));
    }
    Ok(None)
}

/// Whether results differ by no more than those of the same mappings in other orders do.
fn is_rounding(
    reducer: Reducer<'_>,
    mappings: &[Mapping<'_>],
    rereduce: bool,
    [one, other]: [&[u8]; 2],
) -> Result<bool> {
    let mut mappings = mappings.to_vec();
    let mut orders = Vec::new();
    for _ in 0..mappings.len() {
        mappings.rotate_left(1);
        orders.push(reducer.call(&mappings, rereduce)?);
        let reversed = mappings.iter().rev().copied().collect_vec();
        orders.push(reducer.call(&reversed, rereduce)?);
    }
    let parts = mappings.iter().map(|(_, value)| *value).collect_vec();
    let orders = orders.iter().map(Vec::as_slice).collect_vec();
    Ok(approx_eq(one, other, &parts, &orders))
}

fn in_parts(
    reducer: Reducer<'_>,
    (left, right): (&[Mapping<'_>], &[Mapping<'_>]),
    rereduce: bool,
) -> Result<Vec<u8>> {
    let reduce = |part: &[Mapping<'_>]| match part {
        [(_, result)] if rereduce => Ok(result.to_vec()),
        _ => reducer.call(part, rereduce),
    };
    let results = [reduce(left)?, reduce(right)?];
    reducer.call(&[(left[0].0, &results[0]), (right[0].0, &results[1])], true)
}

fn violation(reducer: Reducer<'_>, results: Results) -> Error {
    let [at_once, in_parts] = results.map(|bytes| format_value(&bytes));
    Error::Core(core::Error::user_code(format!(
        "view `{}` reduces the same mappings to {at_once} at once, and to {in_parts} in parts: \
         `reduce` is called with parts, so its result must not depend on them. Reduce to a value \
         that can be merged, such as a sum and a count instead of an average, and when `rereduce` \
         is true, use the values alone. The documentation of `MapReduce` has the law, and an \
         example",
        reducer.name
    )))
}

/// Formats a value for a message.
fn format_value(bytes: &[u8]) -> String {
    const CHARACTERS_MAX: usize = 200;
    let value = read(bytes).unwrap_or_else(|| bytes.to_vec().into());
    let text = format!("{value:#}");
    match text.char_indices().nth(CHARACTERS_MAX) {
        Some((end, _)) => format!("{}...", &text[..end]),
        None => text,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn release_builds_check_only_some_early_reduces() {
        let checks = RereduceChecks::default();
        let due = (1..1_000).filter(|_| checks.is_due_in_release());
        let due = due.collect::<Vec<_>>();
        assert_eq!(due, [1, 2, 4, 8, 16, 32, 64]);
    }
}
