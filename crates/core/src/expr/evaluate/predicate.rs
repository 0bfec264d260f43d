//! `Predicate`: a bound filter in negation normal form, whose leaves a planner can match with indexes.

use std::ops::Range;
use std::sync::Arc;

use bonsaidb_collections::IteratorExt;

use super::Column;
use super::affinity::Keys;
use super::ranges::{self, KeyRange};
use crate::expr::syntax::{Comparison, Filter, Segment};

/// The number of earlier operands among which a test looks for one of its column. It keeps binding linear.
const MERGE_WINDOW: usize = 32;

/// A filter that is bound to a collection. The tests of one field under one junction are merged.
#[derive(Clone, Debug)]
pub enum Predicate {
    /// A conjunction. True if empty.
    And(Vec<Self>),
    /// A disjunction. False if empty.
    Or(Vec<Self>),
    /// The negation of an [`Other`](Self::Other), or of a test of [each element](RangeTest::is_each).
    Not(Box<Self>),
    /// A test that an index can answer.
    Ranges(RangeTest),
    /// A test that needs the document.
    Other(OtherTest),
}

/// A test of whether the key of a field, or of one of its elements, is in a set of ranges.
#[derive(Clone, Debug)]
pub struct RangeTest {
    pub(super) column: Arc<Column>,
    /// The column of an element, and the path of the whole test.
    pub(super) each: Option<(Arc<Column>, Vec<Segment>)>,
    pub(super) ranges: Vec<KeyRange>,
    /// The ranges as integers, if the stored field can be read as one.
    pub(super) words: Vec<Range<u128>>,
}

/// A test that no index can answer.
#[derive(Clone, Debug)]
pub struct OtherTest {
    pub(super) residual: Arc<Residual>,
    /// The condition that was bound, unless it is within another.
    pub(super) filter: Option<Arc<Filter>>,
}

#[derive(Debug)]
pub(super) enum Residual {
    /// Ranges of keys that no index has.
    Ranges(RangeTest),
    /// A function of the text and a constant.
    Text(Column, fn(&str, &str) -> bool, String),
    Any(Column, Predicate),
    /// A comparison of two keys of one type if true, and otherwise of two dynamic values.
    Fields(Column, Comparison, Box<Column>, bool),
    /// A comparison of a decimal with a number of another type.
    Numbers(Column, Comparison, Box<Column>),
    Missing(Column),
    /// A comparison with one of these constants, by [affinity](super::affinity).
    Untyped(Column, Comparison, Vec<Keys>),
}

impl From<Residual> for Predicate {
    fn from(residual: Residual) -> Self {
        Self::Other(OtherTest {
            residual: Arc::new(residual),
            filter: None,
        })
    }
}

impl OtherTest {
    /// Returns the canonical path of the tested field, or of the left one of two.
    pub fn path(&self) -> &[Segment] {
        match &*self.residual {
            Residual::Ranges(test) => test.path(),
            Residual::Text(column, ..)
            | Residual::Any(column, _)
            | Residual::Fields(column, ..)
            | Residual::Numbers(column, ..)
            | Residual::Untyped(column, ..)
            | Residual::Missing(column) => column.path(),
        }
    }
}

impl RangeTest {
    pub(super) fn new(column: Column, ranges: Vec<KeyRange>) -> Self {
        let mut test = Self {
            column: Arc::new(column),
            each: None,
            ranges,
            words: Vec::new(),
        };
        test.change(ranges::union);
        test
    }

    /// Returns the canonical path of the field, or of the list. It ends with [`Segment::Lower`] if the keys are in lower case.
    pub fn path(&self) -> &[Segment] {
        self.each
            .as_ref()
            .map_or(self.column.path(), |(_, path)| path)
    }

    /// Returns the column of the field, or of an element.
    pub fn column(&self) -> &Column {
        self.each
            .as_ref()
            .map_or(&self.column, |(element, _)| element)
    }

    /// Returns the column of the field, or of the list.
    pub fn field(&self) -> &Column {
        &self.column
    }

    /// Returns whether the test is made on each element of a list or set, and holds if one passes.
    pub const fn is_each(&self) -> bool {
        self.each.is_some()
    }

    /// Returns the ranges, which are sorted, disjoint and at least one.
    pub fn ranges(&self) -> &[KeyRange] {
        &self.ranges
    }

    fn change(&mut self, change: fn(Vec<KeyRange>) -> Vec<KeyRange>) {
        self.ranges = change(std::mem::take(&mut self.ranges));
        if self.column.stored.is_some_and(|field| field.is_word()) {
            self.words = self.ranges.iter().map(ranges::words).collect_vec();
        }
    }

    fn has_keys_of(&self, other: &Self) -> bool {
        self.is_each() == other.is_each() && self.path() == other.path()
    }

    pub(super) fn into_predicate(self) -> Predicate {
        if self.ranges.is_empty() {
            Predicate::Or(Vec::new())
        } else if self.is_each()
            || (self.column.is_key() && !self.column.is_dynamic() && !self.column.is_derived())
        {
            Predicate::Ranges(self)
        } else {
            Residual::Ranges(self).into()
        }
    }
}

impl Predicate {
    /// Returns the conjunction of both.
    #[must_use]
    pub fn and(self, other: Self) -> Self {
        Self::junction(true, vec![self, other])
    }

    /// Returns true if `other` holds wherever this does. It may miss an implication, and never invents one.
    pub fn implies(&self, other: &Self) -> bool {
        self.implies_within(other, &mut 100_000)
    }

    fn implies_within(&self, other: &Self, fuel: &mut usize) -> bool {
        *fuel = fuel.saturating_sub(1);
        match (self, other) {
            _ if *fuel == 0 => false,
            (_, Self::And(all)) => all.iter().all(|one| self.implies_within(one, fuel)),
            (Self::Or(all), _) => all.iter().all(|one| one.implies_within(other, fuel)),
            (Self::And(all), _) if all.iter().any(|one| one.implies_within(other, fuel)) => true,
            (_, Self::Or(all)) => all.iter().any(|one| self.implies_within(one, fuel)),
            (Self::Not(one), Self::Not(other)) => other.implies_within(one, fuel),
            (Self::Ranges(one), Self::Ranges(other)) => {
                one.has_keys_of(other) && ranges::is_subset(&one.ranges, &other.ranges)
            }
            (Self::Other(one), Self::Other(other)) => match (&*one.residual, &*other.residual) {
                (Residual::Ranges(one), Residual::Ranges(other)) => {
                    one.has_keys_of(other) && ranges::is_subset(&one.ranges, &other.ranges)
                }
                _ => one.filter.is_some() && one.filter == other.filter,
            },
            _ => false,
        }
    }

    pub(super) fn negated(self) -> Self {
        let mut test = match self {
            Self::And(all) => {
                return Self::junction(false, all.into_iter().map(Self::negated).collect_vec());
            }
            Self::Or(all) => {
                return Self::junction(true, all.into_iter().map(Self::negated).collect_vec());
            }
            Self::Not(inner) => return *inner,
            Self::Ranges(test) if !test.is_each() => test,
            Self::Other(OtherTest { ref residual, .. }) => match &**residual {
                Residual::Ranges(test) => test.clone(),
                _ => return Self::Not(Box::new(self)),
            },
            Self::Ranges(_) => return Self::Not(Box::new(self)),
        };
        test.change(ranges::complement);
        test.into_predicate()
    }

    /// Returns a flat conjunction or disjunction.
    pub(super) fn junction(is_and: bool, mut pending: Vec<Self>) -> Self {
        // With each operand, the ranges of later tests of its column. A conjunction collects their complements.
        let mut operands: Vec<(Self, Vec<KeyRange>)> = Vec::with_capacity(pending.len());
        pending.reverse();
        while let Some(next) = pending.pop() {
            match (next, is_and) {
                (Self::And(inner), true) | (Self::Or(inner), false) => {
                    pending.extend(inner.into_iter().rev());
                }
                (Self::Ranges(test), _) if !(is_and && test.is_each()) => {
                    let mut earlier = operands.iter_mut().rev().take(MERGE_WINDOW);
                    match earlier.find(|(other, _)| {
                        matches!(
                            other,
                            Self::Ranges(other) if other.has_keys_of(&test)
                        )
                    }) {
                        Some((_, more)) => more.extend(if is_and {
                            ranges::complement(test.ranges)
                        } else {
                            test.ranges
                        }),
                        None => operands.push((Self::Ranges(test), Vec::new())),
                    }
                }
                (other, _) => operands.push((other, Vec::new())),
            }
        }
        for (operand, more) in operands {
            let operand = operand.merged(is_and, more);
            if matches!(&operand, Self::And(none) | Self::Or(none) if none.is_empty()) {
                return operand;
            }
            pending.push(operand);
        }
        <[Self; 1]>::try_from(pending)
            .map_or_else(if is_and { Self::And } else { Self::Or }, |[only]| only)
    }

    fn merged(self, is_and: bool, mut more: Vec<KeyRange>) -> Self {
        match self {
            Self::Ranges(mut test) if !more.is_empty() => {
                let flip = if is_and {
                    ranges::complement
                } else {
                    std::convert::identity
                };
                more.append(&mut flip(test.ranges));
                test.ranges = ranges::union(more);
                test.change(flip);
                test.into_predicate()
            }
            other => other,
        }
    }
}
