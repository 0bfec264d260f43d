//! Reductions over all shards: each reduces its own mappings, and the partial results are reduced again.
//!
//! The law of `reduce` promises less than that takes. In two cases the mappings are merged and reduced in order instead:
//! 1. The order of two partial results makes a difference, as with `First`. The mappings of shards interleave, so no order is right.
//! 2. A partial result equals the answer for no mappings, and changes the total. Its shard may have become empty, and that answer need not be neutral.

use std::collections::BTreeMap;

use bonsaidb_core::arc_bytes::serde::Bytes;
use bonsaidb_core::connection::LowLevelConnection;
#[allow(clippy::wildcard_imports)] // the names in the tables' rows
use bonsaidb_core::operations::*;
use bonsaidb_core::schema::view;
use serde_json::Value;

use super::Sharded;
use super::merge::merge;
use crate::fold::fold;
use crate::inspect::Contents;
use crate::pages::PAGE_BYTES;
use crate::pages::Pages;
use crate::user_code;

/// A partial result, and the first key that it covers.
type Partial = MappedSerializedValue;

#[allow(clippy::needless_pass_by_value)] // the table of operations says how arguments are passed
impl Sharded<'_> {
    pub fn reduce_selected(&self, query: ViewQuery) -> Result<Vec<u8>, Error> {
        let query = ViewQuery {
            order: Sort::Ascending,
            ..query
        };
        let reducer = self.reducer(&query.view)?;
        let mut partials = Vec::new();
        self.each(|shard| {
            let first = ViewQuery {
                limit: Some(1),
                ..query.clone()
            };
            for first in shard.mappings_in_pages(first)?.next(PAGE_BYTES)? {
                let value = shard.reduce_selected(query.clone())?.into();
                partials.push(Partial {
                    key: first.key,
                    value,
                });
            }
            Ok::<_, Error>(())
        })?;
        if let Some(total) = reducer.total(partials)? {
            return Ok(total.into_vec());
        }
        Ok(fold(reducer.view, self.merged(&query)?, Sort::Ascending)?)
    }

    pub fn reduce_selected_grouped(&self, query: ViewQuery) -> Result<Vec<Partial>, Error> {
        let mut groups = self.groups(&query)?;
        if matches!(query.order, Sort::Descending) {
            groups.reverse();
        }
        groups.truncate(query.limit.map_or(usize::MAX, |limit| limit as usize));
        Ok(groups)
    }

    /// Returns groups in ascending order, the first ones of the query among them: each of those is among the first ones of its shards.
    fn groups(&self, query: &ViewQuery) -> Result<Vec<Partial>, Error> {
        let reducer = self.reducer(&query.view)?;
        let mut totals = BTreeMap::new();
        for number in 1..=self.layout.count {
            for mut group in self.shard(number)?.reduce_selected_grouped(query.clone())? {
                if let Some(total) = totals.get(&group.key[..]) {
                    match reducer.in_any_order(total, &group) {
                        Some(value) => group.value = value,
                        None => return self.scan_grouped(&reducer, query),
                    }
                }
                totals.insert(group.key.to_vec(), group);
            }
        }
        Ok(totals.into_values().collect())
    }

    /// Reduces the merged mappings of each key.
    fn scan_grouped(
        &self,
        reducer: &Reducer<'_>,
        query: &ViewQuery,
    ) -> Result<Vec<Partial>, Error> {
        let mut totals = Vec::<Partial>::new();
        let mut pages = self.merged(query)?;
        while !pages.has_ended() {
            for group in pages
                .next(PAGE_BYTES)?
                .chunk_by(|one, next| one.key == next.key)
            {
                let mappings = group.iter().map(|one| (&one.key[..], &one.value[..]));
                let group = Partial {
                    key: group[0].key.clone(),
                    value: reducer.call(&mappings.collect::<Vec<_>>(), false)?,
                };
                match totals.last_mut() {
                    Some(last) if last.key == group.key => {
                        last.value = reducer.again([&*last, &group])?;
                    }
                    _ => totals.push(group),
                }
            }
        }
        Ok(totals)
    }

    /// Returns the mappings of all shards that match the keys of `query`, ascending.
    fn merged(&self, query: &ViewQuery) -> Result<Pages<Vec<Serialized>>, Error> {
        let all = ViewQuery {
            order: Sort::Ascending,
            limit: None,
            ..query.clone()
        };
        let shards = self.each(|shard| shard.mappings_in_pages(all.clone()))?;
        Ok(merge(self.database, shards, Sort::Ascending, None))
    }

    fn reducer<'a>(&'a self, name: &'a ViewName) -> Result<Reducer<'a>, Error> {
        let view = self.database.schematic().view_by_name(name)?;
        Ok(Reducer { view, name })
    }
}

struct Reducer<'a> {
    view: &'a dyn view::Serialized,
    name: &'a ViewName,
}

impl Reducer<'_> {
    /// Combines the results of shards, unless that could be wrong.
    fn total(&self, mut partials: Vec<Partial>) -> Result<Option<Bytes>, Error> {
        let empty = self.again([]);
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
            match self.in_any_order(&total, &next) {
                Some(value) if !may_be_empty(&next) || are_equal(&value, &total.value) => {
                    total.value = value;
                }
                _ => return Ok(None),
            }
        }
        Ok(Some(total.value))
    }

    /// Combines two results, unless their order makes a difference. A function may also fail because they are out of order.
    fn in_any_order(&self, one: &Partial, other: &Partial) -> Option<Bytes> {
        let value = self.again([one, other]).ok()?;
        if self.view.is_approximate() {
            return Some(value);
        }
        let commutes = are_equal(&value, &self.again([other, one]).ok()?);
        // Swapping equal lists shows nothing.
        let [whole, one, other] = [&value, &one.value, &other.value].map(|bytes| json(bytes));
        (commutes && !has_concatenation(&whole, &one, &other)).then_some(value)
    }

    /// Reduces earlier results. One is returned as it is.
    fn again<'p>(&self, partials: impl IntoIterator<Item = &'p Partial>) -> Result<Bytes, Error> {
        let partials = partials
            .into_iter()
            .map(|one| (&one.key[..], &one.value[..]));
        match &partials.collect::<Vec<_>>()[..] {
            [(_, only)] => Ok((*only).into()),
            partials => self.call(partials, true),
        }
    }

    fn call(&self, mappings: &[(&[u8], &[u8])], rereduce: bool) -> Result<Bytes, Error> {
        let what = format_args!("the reduce function of view `{}`", self.name);
        Ok(user_code::call(what, || self.view.reduce(mappings, rereduce))?.into())
    }
}

/// Equal maps may be written in different orders.
fn are_equal(one: &[u8], other: &[u8]) -> bool {
    one == other || json(one) == json(other)
}

/// The value of a result, with the entries of all maps sorted.
fn json(bytes: &[u8]) -> Value {
    fn sort_maps(value: &mut Value) {
        match value {
            Value::Array(items) => items.iter_mut().for_each(sort_maps),
            Value::Object(fields) => fields.values_mut().for_each(sort_maps),
            _ => {}
        }
        if let Some(Value::Array(entries)) = value.get_mut("$map") {
            entries.sort_by_cached_key(|entry| entry[0].to_string());
        }
    }
    let mut value = Contents::read(bytes).json();
    sort_maps(&mut value);
    value
}

/// Whether a list or a text in `whole` is that of `one`, followed by that of `other`.
fn has_concatenation(whole: &Value, one: &Value, other: &Value) -> bool {
    match (whole, one, other) {
        (Value::String(whole), Value::String(one), Value::String(other)) => {
            !one.is_empty() && !other.is_empty() && whole.strip_prefix(one) == Some(other)
        }
        (Value::Array(whole), Value::Array(one), Value::Array(other)) => {
            let mut places = whole.iter().zip(one).zip(other);
            (!one.is_empty() && !other.is_empty() && whole.iter().eq(one.iter().chain(other)))
                || places.any(|((whole, one), other)| has_concatenation(whole, one, other))
        }
        (Value::Object(whole), ..) => whole
            .iter()
            .any(|(name, whole)| has_concatenation(whole, &one[name], &other[name])),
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

    /// Two shards with `[1, 2]` each made `[1, 2, 1, 2]`, where the order of the keys makes `[1, 1, 2, 2]`.
    #[test]
    fn equal_lists_are_not_put_one_after_the_other() {
        let schematic = Item::schematic().unwrap();
        let reducer = Reducer {
            view: schematic.view::<All>().unwrap(),
            name: &All.view_name(),
        };
        let partial = Partial {
            key: vec![0].into(),
            value: bonsaidb_core::serialization::to_vec(&[1_i8, 2])
                .unwrap()
                .into(),
        };
        assert!(reducer.in_any_order(&partial, &partial).is_none());
    }

    /// Nearly each reduction to such a map read all mappings.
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
            view: schematic.view::<Min>().unwrap(),
            name: &Min.view_name(),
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
