//! The invocation of an application's reduce function: the buffers that collect its input values or partial aggregates,
//! and the wrapper that calls it.
//!
//! The contract (S10): a reduce gets one or more values of *one* key, in order. A rereduce gets two or more results in
//! order, or none for an empty query. A single result is returned unchanged. Each result carries the smallest view key
//! that it covers.

use std::sync::atomic::{AtomicBool, Ordering};

use bonsaidb_core::schema::{ViewName, view};

use crate::Result;
use crate::user_code;
use crate::views::entry::push_view_key;
use crate::views::entry_values::{self, EntryValues};
use crate::views::reduce_tree::rows::damaged_entry;

/// The number of values at which a query folds its buffer.
const VALUES_MAX: usize = 4_096;
/// The size at which a query folds its buffer.
const BYTES_MAX: usize = 4 << 20;

/// Keys and values, in order. An item is one entry or one result.
#[derive(Debug, Default)]
pub(super) struct Values {
    bytes: Vec<u8>,
    /// For each item: the end offsets of its key and value, and whether the value is a list.
    ends: Vec<(usize, usize, bool)>,
}

impl Values {
    /// Appends an item of a key, which is given with its terminator.
    pub fn push<'v>(&mut self, key: &[u8], values: impl Into<EntryValues<'v>>) -> Result<()> {
        let values = values.into();
        if self.ends.capacity() == 0 {
            // Growing in small steps would take a twentieth of a short reduction.
            self.ends.reserve(40);
            self.bytes.reserve(1_000);
        }
        push_view_key(key, &mut self.bytes).ok_or_else(damaged_entry)?;
        let key_end = self.bytes.len();
        self.bytes.extend_from_slice(&values.bytes);
        self.ends.push((key_end, self.bytes.len(), values.is_list));
        Ok(())
    }

    pub const fn len(&self) -> usize {
        self.ends.len()
    }

    pub const fn is_empty(&self) -> bool {
        self.ends.is_empty()
    }

    pub fn clear(&mut self) {
        self.bytes.clear();
        self.ends.clear();
    }

    const fn is_full(&self) -> bool {
        self.len() >= VALUES_MAX || (self.bytes.len() >= BYTES_MAX && self.len() > 1)
    }

    /// The key, the bytes and whether they are a list, of each item.
    fn parts(&self) -> impl Iterator<Item = (&[u8], &[u8], bool)> {
        let mut start = 0;
        self.ends.iter().map(move |&(key_end, end, is_list)| {
            let key = &self.bytes[std::mem::replace(&mut start, end)..key_end];
            (key, &self.bytes[key_end..end], is_list)
        })
    }

    /// The values of each item.
    pub fn items(&self) -> impl Iterator<Item = EntryValues<'_>> {
        self.parts().map(|(_, bytes, is_list)| EntryValues {
            bytes: bytes.into(),
            is_list,
        })
    }

    /// Every value with its key.
    pub fn slices(&self) -> Vec<(&[u8], &[u8])> {
        let mut slices = Vec::with_capacity(self.len());
        for (key, bytes, is_list) in self.parts() {
            if is_list {
                slices.extend(entry_values::split(bytes, true).map(|value| (key, value)));
            } else {
                slices.push((key, bytes));
            }
        }
        slices
    }

    /// The only value and its key.
    fn single(&self) -> Option<(&[u8], &[u8])> {
        match self.ends[..] {
            [(key_end, end, false)] => Some((&self.bytes[..key_end], &self.bytes[key_end..end])),
            _ => None,
        }
    }

    /// Replaces the values by one, with the key of the first.
    fn replace(&mut self, value: &[u8]) {
        let key_end = self.ends.first().map_or(0, |(key_end, ..)| *key_end);
        self.bytes.truncate(key_end);
        self.bytes.extend_from_slice(value);
        self.ends.clear();
        self.ends.push((key_end, self.bytes.len(), false));
    }
}

/// The reduce function of a view.
#[derive(Clone, Copy)]
pub(super) struct Reducer<'a> {
    pub view: &'a dyn view::Serialized,
    pub name: &'a ViewName,
    /// Set after the warning that results are too long to store.
    pub warned: &'a AtomicBool,
}

impl Reducer<'_> {
    /// Reduces values of one key.
    pub fn reduce(&self, values: &Values) -> Result<Vec<u8>> {
        if let Some(mapping) = values.single() {
            return self.call(&[mapping], false);
        }
        let slices = values.slices();
        debug_assert!(!slices.is_empty(), "S10: nothing to reduce");
        debug_assert!(
            slices.iter().all(|mapping| mapping.0 == slices[0].0),
            "S10: a first reduction of several keys"
        );
        self.call(&slices, false)
    }

    /// Reduces earlier results; one is returned as it is.
    pub fn rereduce(&self, values: &Values) -> Result<Vec<u8>> {
        match values.single() {
            Some((_, value)) => Ok(value.to_vec()),
            None => self.call(&values.slices(), true),
        }
    }

    /// Calls the function.
    pub fn call(&self, mappings: &[(&[u8], &[u8])], rereduce: bool) -> Result<Vec<u8>> {
        let what = format_args!("the reduce function of view `{}`", self.name);
        user_code::call(what, || self.view.reduce(mappings, rereduce))
    }

    /// Warns once that results are too long to store.
    pub fn warn_of_long_results(&self, bytes: usize) {
        if !self.warned.swap(true, Ordering::Relaxed) {
            tracing::warn!(
                view = %self.name, bytes,
                "the view's reduced values are too large to store: reduce queries will read more \
                 entries"
            );
        }
    }
}

/// An accumulator of partial results, with bounded memory.
pub(super) struct Results<'a> {
    reducer: Reducer<'a>,
    values: Values,
}

impl<'a> Results<'a> {
    pub fn new(reducer: Reducer<'a>) -> Self {
        Self {
            reducer,
            values: Values::default(),
        }
    }

    /// Appends a result; `key` is the smallest it covers, with its terminator.
    pub fn push(&mut self, key: &[u8], value: &[u8]) -> Result<()> {
        if self.values.is_full() {
            let folded = self.reducer.rereduce(&self.values)?;
            self.values.replace(&folded);
        }
        self.values.push(key, value)
    }

    pub const fn is_empty(&self) -> bool {
        self.values.is_empty()
    }

    /// Returns the rereduction of all results, even of none.
    pub fn finish(&self) -> Result<Vec<u8>> {
        self.reducer.rereduce(&self.values)
    }
}

/// The values of one key, as they are read.
pub(super) struct Group<'a> {
    values: Values,
    results: Results<'a>,
}

impl<'a> Group<'a> {
    pub fn new(reducer: Reducer<'a>) -> Self {
        Self {
            values: Values::default(),
            results: Results::new(reducer),
        }
    }

    pub const fn is_empty(&self) -> bool {
        self.values.is_empty()
    }

    pub fn push(&mut self, key: &[u8], value: EntryValues<'_>) -> Result<()> {
        if self.values.is_full() {
            self.reduce(key)?;
        }
        self.values.push(key, value)
    }

    fn reduce(&mut self, key: &[u8]) -> Result<()> {
        let reduced = self.results.reducer.reduce(&self.values)?;
        self.values.clear();
        self.results.push(key, &reduced)
    }

    /// Returns the reduction of `key`, and clears the group.
    pub fn finish(&mut self, key: &[u8]) -> Result<Vec<u8>> {
        if self.results.values.is_empty() {
            let reduced = self.results.reducer.reduce(&self.values);
            self.values.clear();
            return reduced;
        }
        self.reduce(key)?;
        let reduced = self.results.finish()?;
        self.results.values.clear();
        Ok(reduced)
    }
}
