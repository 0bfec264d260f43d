//! The parts of a row that an aggregation needs, and their addition to the results of a group.

use bonsaidb_core::Result;
use bonsaidb_core::internal::expr::evaluate::Column;
use bonsaidb_core::internal::request::query::{Aggregate, Partial};
use bonsaidb_core::serialization::Value;

use crate::query::bind::BoundAggregation;
use crate::query::rows::{Extracted, Wanted};

/// The columns to extract from each row. Those of the groups come first.
///
/// The value of a key type is decoded from its key. That is needed only for a new group or extreme, and gives the same for every plan.
#[derive(Default)]
pub(in crate::query) struct Inputs {
    keys: Vec<Column>,
    values: Vec<Column>,
    numbers: Vec<Column>,
}

impl Inputs {
    pub fn of(aggregation: &BoundAggregation) -> Self {
        let mut inputs = Self::default();
        for column in &aggregation.group_by {
            inputs.push(column);
        }
        for aggregate in &aggregation.aggregates {
            match aggregate {
                (Aggregate::Min(_) | Aggregate::Max(_), Some(column)) => inputs.push(column),
                (Aggregate::CountDistinct(_), column) => inputs.keys.extend(column.clone()),
                (_, column) => inputs.numbers.extend(column.clone()),
            }
        }
        inputs
    }

    fn push(&mut self, column: &Column) {
        self.keys.push(column.clone());
        self.values
            .extend((!column.is_key()).then(|| column.clone()));
    }

    pub fn wanted(&self) -> Wanted<'_> {
        Wanted {
            keys: &self.keys,
            values: &self.values,
            numbers: &self.numbers,
            ..Wanted::default()
        }
    }
}

/// Adds a row to the results of its group. `distinct` gets the position and the key of each value to count. Runs user code.
#[inline]
pub(super) fn add(
    aggregation: &BoundAggregation,
    row: &Extracted,
    results: &mut [Partial],
    mut distinct: impl FnMut(u8, &[u8]),
) -> Result<()> {
    let group_by = &aggregation.group_by;
    let mut keys = row.keys[group_by.len()..].iter();
    let mut values = row
        .values
        .iter()
        .skip(group_by.iter().filter(|column| !column.is_key()).count());
    let (mut key, mut numbers) = (
        || keys.next().map_or(&[][..], Vec::as_slice),
        row.numbers.iter(),
    );
    for ((result, (_, column)), position) in
        results.iter_mut().zip(&aggregation.aggregates).zip(0..)
    {
        match (&mut *result, column) {
            (Partial::Count(count), None) => *count += 1,
            (Partial::Count(_), Some(column)) => match key() {
                [0, ..] if column.is_optional() => {}
                key => distinct(position, key),
            },
            (Partial::Min(_) | Partial::Max(_), Some(column)) => {
                let value = if column.is_key() { None } else { values.next() };
                offer(result, column, key(), value)?;
            }
            _ => {
                if let Some(Some(number)) = numbers.next() {
                    result.add(*number)?;
                }
            }
        }
    }
    Ok(())
}

/// Offers a key to a minimum or maximum. Returns false if it is that of `None` or NaN, so that the next key may still count. Runs user code.
pub(in crate::query) fn offer(
    result: &mut Partial,
    column: &Column,
    key: &[u8],
    value: Option<&Value>,
) -> Result<bool> {
    match value {
        _ if !result.is_improved_by(key) => Ok(true),
        Some(value) => result.replace(key, value),
        None if column.is_optional() && key.first() == Some(&0) => Ok(false),
        None => result.replace(key, &column.decode_key(key)?),
    }
}
