//! [`Binding`]: the hash that ties a page token to the queries in which its position has the same meaning.
//!
//! It covers the collection and its version, the view, the order, the layouts of the keys, the searched text, the shape of the filter, and its
//! constants except the bounds of ranges. So a filter such as `le(now)` can be paged. The range of ids, or of a view's keys, is not
//! part of the shape: it may also gain or lose a bound. A prefix is a constant, although it selects a range.

use std::hash::{Hash, Hasher};
use std::mem::discriminant;

use serde::{Deserialize, Serialize};

use crate::catalog::{Schematic, Serialized};
use crate::expr::evaluate::Column;
use crate::expr::syntax::{Expression, Filter, Literal, Number, Order, Segment, Test};
use crate::request::query::{Query, SerializedQueryKey, ViewQuery};
use crate::value::names::CollectionName;

/// The hash of a query. It detects mistakes, and is no protection against forgery.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Binding(pub(super) u32);

impl Binding {
    /// Returns the binding of a query whose filter has been [checked](Filter::check).
    /// Each sort field then adds [its layout](Self::and_column).
    pub fn of_query(query: &Query, schematic: &Schematic) -> Self {
        let mut state = State::of_collection(&query.collection, schematic);
        state.write(&query.prefix);
        state.add_order(&query.order);
        if let Some(search) = &query.search {
            (&search.text, search.as_you_type, search.has_exclusions).hash(&mut state);
        }
        state.add_set(query.filter.conjuncts(), |state, one| {
            if !is_id_bound(one) {
                state.add_filter(one);
            }
        });
        state.binding()
    }

    /// Returns the binding of a view query.
    pub fn of_view(query: &ViewQuery, schematic: &Schematic) -> Self {
        if let Some(binding) = query.unconfined {
            return binding;
        }
        let mut state = State::of_collection(&query.view.collection, schematic);
        let view = schematic.view_by_name(&query.view).ok();
        let layout = view.map(Serialized::key_layout);
        (query.view.name.as_ref(), layout, discriminant(&query.order)).hash(&mut state);
        state.write(&query.prefix);
        let keys = match &query.key {
            Some(SerializedQueryKey::Matches(key)) => std::slice::from_ref(key),
            Some(SerializedQueryKey::Multiple(keys)) => keys,
            Some(SerializedQueryKey::Range(_)) | None => &[],
        };
        state.add_set(keys, |state, key| key.hash(state));
        state.binding()
    }

    /// Adds the layout of a sort field's keys, with its variants and the options around it.
    #[must_use]
    pub fn and_column(self, column: &Column) -> Self {
        let mut state = State(self.0.into());
        column.hash_order(&mut state);
        state.binding()
    }
}

fn is_id_bound(filter: &Filter) -> bool {
    matches!(filter, Filter::Field(path, Test::Compare(comparison, _))
        if comparison.is_order() && *path == [Segment::Id])
}

/// A hash that is the same in every process. Most queries compute it, so it takes a word at a time, and allocates nothing.
struct State(u64);

impl State {
    fn of_collection(name: &CollectionName, schematic: &Schematic) -> Self {
        let (mut state, types) = (
            Self(0),
            schematic
                .collection(name)
                .ok()
                .map(|one| (&one.layout, one.version)),
        );
        (name.authority.as_ref(), name.name.as_ref(), types).hash(&mut state);
        state
    }

    const fn binding(&self) -> Binding {
        Binding((self.0 >> 32) as u32)
    }

    /// Adds items regardless of their order, since they may come from a `HashSet`. An item for which `add` writes nothing does not count.
    fn add_set<T>(&mut self, items: &[T], add: fn(&mut Self, &T)) {
        let mut sum = 0_u64;
        for item in items {
            let mut state = Self(0);
            add(&mut state, item);
            sum = sum.wrapping_add(state.0);
        }
        self.write_u64(sum);
    }

    fn add_filter(&mut self, filter: &Filter) {
        discriminant(filter).hash(self);
        match filter {
            Filter::And(all) | Filter::Or(all) => self.add_set(all, Self::add_filter),
            Filter::Not(one) => self.add_filter(one),
            Filter::Field(path, test) => {
                match test {
                    Test::Compare(comparison, _) | Test::CompareField(comparison, _)
                        if comparison.is_order() =>
                    {
                        self.add_bound(path);
                    }
                    _ => self.add_path(path),
                }
                self.add_test(test);
            }
            Filter::Invalid(_) => {}
        }
    }

    fn add_order(&mut self, keys: &[Order]) {
        for key in keys {
            self.add_path(&key.path);
            key.descending.hash(self);
        }
    }

    /// Adds one side of an order comparison. Its constants are bounds too, as in `seconds_since(due, now) < 0`.
    fn add_bound(&mut self, path: &[Segment]) {
        match Expression::of(path) {
            Some(Expression::Constant(_)) => {}
            Some(Expression::Call(function, operands)) => {
                function.name().hash(self);
                for one in operands {
                    self.add_bound(one);
                }
            }
            _ => self.add_path(path),
        }
    }

    fn add_path(&mut self, path: &[Segment]) {
        path.hash(self);
        for segment in path {
            if let Segment::Compute(expression) = segment {
                self.add_expression(expression);
            }
        }
    }

    #[inline(never)]
    fn add_expression(&mut self, expression: &Expression) {
        for operand in expression.operands().0 {
            self.add_path(operand);
        }
        match expression {
            Expression::Constant(literal) => self.add_literal(literal),
            Expression::Call(function, _) => function.name().hash(self),
            Expression::Choice(condition, _) => self.add_filter(condition),
            Expression::Aggregate(_) => {}
            Expression::Subquery(referrers, aggregate) => {
                (
                    &referrers.collection,
                    &referrers.field,
                    referrers.limit,
                    aggregate.name(),
                )
                    .hash(self);
                self.add_filter(&referrers.filter);
                self.add_order(&referrers.order);
                self.add_path(aggregate.path().map_or(&[], Vec::as_slice));
            }
        }
    }

    fn add_test(&mut self, test: &Test) {
        discriminant(test).hash(self);
        match test {
            Test::Compare(comparison, literal) => {
                discriminant(comparison).hash(self);
                if !comparison.is_order() {
                    self.add_literal(literal);
                }
            }
            Test::CompareField(comparison, path) => {
                discriminant(comparison).hash(self);
                if comparison.is_order() {
                    self.add_bound(path);
                } else {
                    self.add_path(path);
                }
            }
            Test::In(all) => self.add_set(all, Self::add_literal),
            Test::StartsWith(part) | Test::EndsWith(part) => part.hash(self),
            Test::Contains(literal) => self.add_literal(literal),
            Test::Any(filter) => self.add_filter(filter),
            Test::IsMissing => {}
        }
    }

    fn add_literal(&mut self, literal: &Literal) {
        discriminant(literal).hash(self);
        match literal {
            Literal::Bool(value) => value.hash(self),
            Literal::Number(Number::Unsigned(number)) => self.write(&number.to_le_bytes()),
            Literal::Number(Number::Signed(number)) => self.write(&number.to_le_bytes()),
            Literal::Number(Number::Float(number)) => self.write_u64(number.to_bits()),
            Literal::Text(text) => text.hash(self),
            Literal::Value(bytes) | Literal::Key(bytes) => bytes.hash(self),
            Literal::Null | Literal::Invalid(_) => {}
        }
    }
}

impl Hasher for State {
    fn finish(&self) -> u64 {
        self.0
    }

    fn write(&mut self, bytes: &[u8]) {
        let (words, rest) = bytes.as_chunks();
        for word in words {
            self.write_u64(u64::from_le_bytes(*word));
        }
        let last = |word, byte: &u8| word << 8 | u64::from(*byte);
        self.write_u64(rest.iter().fold(1, last));
    }

    fn write_u64(&mut self, word: u64) {
        // The golden ratio, as in SplitMix64. The addition keeps zeros from leaving the state at 0.
        const FACTOR: u64 = 0x9e37_79b9_7f4a_7c15;
        let mixed = (self.0 ^ word).wrapping_add(FACTOR).wrapping_mul(FACTOR);
        self.0 = mixed ^ mixed >> 29;
    }

    fn write_u8(&mut self, byte: u8) {
        self.write_u64(byte.into());
    }

    fn write_usize(&mut self, number: usize) {
        self.write_u64(number as u64);
    }
}
