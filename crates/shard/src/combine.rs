//! The merging of per-shard aggregates with the view's reduce function, and the detection of functions for which that
//! would give a wrong result.
//!
//! The contract of `reduce` requires neither commutativity nor an identity. In two cases the mappings are merged and
//! reduced in order instead:
//! 1. The order of two partial results makes a difference, as with `First`. The mappings of shards interleave, so no order is right.
//! 2. A partial result equals the result for no mappings, and changes the total. Its shard may have become empty, and
//!    that result need not be an identity.

use std::collections::HashMap;
use std::sync::Arc;

use bonsaidb_core::Result;
use bonsaidb_core::arc_bytes::serde::Bytes;
use bonsaidb_core::schema::view::map::MappedSerializedValue;
use bonsaidb_core::schema::{Schematic, ViewName, view};
use bonsaidb_core::serialization::Value;
use bonsaidb_engine::user_code;

/// A partial result, and the first key that it covers.
pub(crate) type Partial = MappedSerializedValue;

/// The `reduce` function of a view.
#[derive(Clone)]
pub(crate) struct Reducer {
    pub schematic: Arc<Schematic>,
    pub name: ViewName,
}

impl Reducer {
    pub fn view(&self) -> Result<&dyn view::Serialized> {
        self.schematic.view_by_name(&self.name)
    }

    /// Combines the results of shards, unless that could be wrong.
    pub fn total(&self, mut partials: Vec<Partial>) -> Result<Option<Bytes>> {
        let empty = self.rereduce([]);
        let may_be_empty = |partial: &Partial| {
            empty
                .as_ref()
                .is_ok_and(|empty| are_equal(empty, &partial.value))
        };
        partials.sort_by_key(may_be_empty);
        let mut partials = partials.into_iter();
        let Some(mut total) = partials.next() else {
            return empty.map(Some);
        };
        for next in partials {
            match self.combine_commutative(&total, &next) {
                Some(value) if !may_be_empty(&next) || are_equal(&value, &total.value) => {
                    total.value = value;
                }
                _ => return Ok(None),
            }
        }
        Ok(Some(total.value))
    }

    /// Combines two results, unless their order makes a difference. A function may also fail because they are out of order.
    pub fn combine_commutative(&self, one: &Partial, other: &Partial) -> Option<Bytes> {
        let value = self.rereduce([one, other]).ok()?;
        if self.view().ok()?.is_approximate() {
            return Some(value);
        }
        let commutes = are_equal(&value, &self.rereduce([other, one]).ok()?);
        // Swapping equal lists shows nothing.
        let [whole, one, other] = [&value, &one.value, &other.value].map(|bytes| decode(bytes));
        (commutes && !has_concatenation(&whole, &one, &other)).then_some(value)
    }

    /// Reduces earlier results. One is returned as it is.
    pub fn rereduce<'p>(&self, partials: impl IntoIterator<Item = &'p Partial>) -> Result<Bytes> {
        let partials = partials
            .into_iter()
            .map(|one| (&one.key[..], &one.value[..]));
        match &partials.collect::<Vec<_>>()[..] {
            [(_, only)] => Ok((*only).into()),
            partials => self.call(partials, true),
        }
    }

    pub fn call(&self, mappings: &[(&[u8], &[u8])], rereduce: bool) -> Result<Bytes> {
        let view = self.view()?;
        let what = format_args!("the reduce function of view `{}`", self.name);
        Ok(user_code::call(what, || view.reduce(mappings, rereduce))?.into())
    }
}

/// Compares two results, ignoring the order of map entries.
fn are_equal(one: &[u8], other: &[u8]) -> bool {
    one == other || decode(one) == decode(other)
}

/// The value of a result, with the entries of all maps sorted.
fn decode(bytes: &[u8]) -> Value {
    fn sort_maps(value: &mut Value) {
        match value {
            Value::List(items) => items.iter_mut().for_each(sort_maps),
            Value::Map(entries) => {
                for (_, value) in &mut *entries {
                    sort_maps(value);
                }
                entries.sort_by_cached_key(|(key, _)| format!("{key:#}"));
            }
            _ => {}
        }
    }
    let mut value = Value::from_slice(bytes).unwrap_or_else(|_| bytes.to_vec().into());
    sort_maps(&mut value);
    value
}

/// Whether a list, a text or bytes in `whole` are those of `one`, followed by those of `other`.
fn has_concatenation(whole: &Value, one: &Value, other: &Value) -> bool {
    fn is_joined<T: PartialEq>(whole: &[T], one: &[T], other: &[T]) -> bool {
        !one.is_empty() && !other.is_empty() && whole.strip_prefix(one) == Some(other)
    }
    match (whole, one, other) {
        (Value::Text(whole), Value::Text(one), Value::Text(other)) => {
            is_joined(whole.as_bytes(), one.as_bytes(), other.as_bytes())
        }
        (Value::Bytes(whole), Value::Bytes(one), Value::Bytes(other)) => {
            is_joined(whole, one, other)
        }
        (Value::List(whole), Value::List(one), Value::List(other)) => {
            let mut elements = whole.iter().zip(one).zip(other);
            is_joined(whole, one, other)
                || elements.any(|((whole, one), other)| has_concatenation(whole, one, other))
        }
        (Value::Map(whole), Value::Map(one), Value::Map(other)) => {
            let [one, other] = [one, other].map(|entries| {
                let named = entries
                    .iter()
                    .map(|(key, value)| (format!("{key:#}"), value));
                named.collect::<HashMap<_, _>>()
            });
            whole.iter().any(|(key, whole)| {
                let key = format!("{key:#}");
                let parts = one.get(&key).zip(other.get(&key));
                parts.is_some_and(|(one, other)| has_concatenation(whole, one, other))
            })
        }
        _ => false,
    }
}

#[cfg(test)]
mod tests {
    use bonsaidb_core::document::{CollectionDocument, Emit};
    use bonsaidb_core::schema::{
        Collection, CollectionMapReduce, ReduceResult, Schema, View, ViewMapResult,
        ViewMappedValue, ViewSchema,
    };
    use serde::{Deserialize, Serialize};

    use super::*;

    #[derive(Debug, Serialize, Deserialize, Collection)]
    #[collection(name = "items", views = [Min, All])]
    struct Item(i8);

    #[derive(Clone, Debug, View, ViewSchema)]
    #[view(collection = Item, key = u8, value = i8)]
    struct Min;

    impl CollectionMapReduce for Min {
        fn map<'doc>(&self, item: CollectionDocument<Item>) -> ViewMapResult<'doc, Self> {
            item.header.emit_key_and_value(0, item.contents.0)
        }

        fn reduce(&self, mappings: &[ViewMappedValue<'_, Self>], _: bool) -> ReduceResult<Self> {
            Ok(mappings.iter().map(|one| one.value).min().unwrap_or(0))
        }
    }

    #[derive(Clone, Debug, View, ViewSchema)]
    #[view(collection = Item, key = u8, value = Vec<i8>)]
    struct All;

    impl CollectionMapReduce for All {
        fn map<'doc>(&self, item: CollectionDocument<Item>) -> ViewMapResult<'doc, Self> {
            item.header.emit_key_and_value(0, vec![item.contents.0])
        }

        fn reduce(&self, mappings: &[ViewMappedValue<'_, Self>], _: bool) -> ReduceResult<Self> {
            Ok(mappings.iter().flat_map(|one| one.value.clone()).collect())
        }
    }

    /// Regression: two shards with `[1, 2]` each gave `[1, 2, 1, 2]`, while key order gives `[1, 1, 2, 2]`.
    #[test]
    fn equal_lists_are_not_concatenated() {
        let schematic = Item::schematic().unwrap();
        let reducer = Reducer {
            schematic: Arc::new(schematic),
            name: All.view_name(),
        };
        let partial = Partial {
            key: vec![0].into(),
            value: bonsaidb_core::serialization::to_vec(&[1_i8, 2])
                .unwrap()
                .into(),
        };
        assert!(reducer.combine_commutative(&partial, &partial).is_none());
    }

    /// Regression: almost every reduction to such a map scanned all mappings.
    #[test]
    fn maps_with_numbers_as_keys_are_equal_in_any_order() {
        let map = || {
            (0..50_u32)
                .zip(0_u32..)
                .collect::<std::collections::HashMap<_, _>>()
        };
        let [one, other] =
            [map(), map()].map(|map| bonsaidb_core::serialization::to_vec(&map).unwrap());
        assert!(are_equal(&one, &other));
    }

    #[test]
    fn partial_results_are_combined_unless_an_emptied_shard_could_decide() {
        let schematic = Item::schematic().unwrap();
        let reducer = Reducer {
            schematic: Arc::new(schematic),
            name: Min.view_name(),
        };
        let total = |values: [i8; 3]| {
            let partials = values.map(|value| Partial {
                key: vec![0].into(),
                value: bonsaidb_core::serialization::to_vec(&value).unwrap().into(),
            });
            let total = reducer.total(partials.into()).unwrap();
            total.map(|total| bonsaidb_core::serialization::from_slice::<i8>(&total).unwrap())
        };
        assert_eq!(total([5, 3, 4]), Some(3));
        assert_eq!(total([0, 3, -4]), Some(-4));
        assert_eq!(total([0, 3, 4]), None);
    }
}
