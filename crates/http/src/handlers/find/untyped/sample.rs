//! Type inference from a sample of a field's values, and the check of constants and orders against it.
//!
//! If a field is a UUID, a time or an `f32`, every value looks like one. So a small sample misses no such field.

use std::collections::HashSet;

use bonsaidb_core::Error;
use bonsaidb_core::internal::catalog::versions;
use bonsaidb_core::internal::expr::evaluate::Contents;
use bonsaidb_core::internal::expr::syntax::{Comparison, Literal, Number, Segment, Test};
use bonsaidb_core::internal::request::query::Projection;
use bonsaidb_core::serialization::Value;

use super::CollectionQuery;
use super::form::Form;
use super::operand::Operand;
use crate::block_in_place::run_cpu_bound;
use crate::handlers::lists::Pages;
use crate::handlers::{Problem, Result};

/// The most values of a sample.
const VALUES_MAX: usize = 100;

/// A sample ends early after this many bytes of documents.
const BYTES_MAX: usize = 1 << 20;

/// The most constants of one field that are searched beyond the sample.
const SEARCHES_MAX: usize = 8;

/// The most distinct names in a sample that is taken for the tag of an enum.
const TAGS_MAX: usize = 32;

const REMEDY: &str = "use the program that has the type, or `lower(..)` for the text";

/// The first values of a field, other than `null`.
#[derive(Default)]
struct Sample {
    values: Vec<Value>,
    /// Whether one of them is a unit variant.
    has_variant: bool,
}

impl CollectionQuery {
    /// Fails if the field's apparent type would read a constant differently, or has another order. Returns a warning if it might.
    pub(super) async fn check_sample(&self, operand: &Operand) -> Result<Option<String>> {
        let is_computed = matches!(operand.path.last(), Some(Segment::Lower | Segment::Length));
        if is_computed || (operand.constants.is_empty() && !operand.is_ordered) {
            return Ok(None);
        }
        let Sample {
            values,
            has_variant,
        } = self.sample(operand).await?;
        let Some(example) = values.first() else {
            return Ok(None);
        };
        self.check_rounding(operand, &values).await?;

        let column = self.evaluator.column(&[])?;
        let form_of = |value: &Value| Form::of(value, &column);
        let first = form_of(example);
        let form = if values.iter().all(|value| form_of(value) == first) {
            first
        } else {
            Form::Other
        };
        let holds = format!(
            "{operand} seems to hold {}, such as {:.60}",
            form.plural(),
            example.to_string()
        );
        if operand.is_ordered && matches!(form, Form::Address | Form::Duration) {
            return Err(Problem::invalid(format!(
                "{holds}, whose order is unknown: {REMEDY}"
            )));
        }
        let mut searches = 0..SEARCHES_MAX;
        for constant in &operand.constants {
            let Literal::Text(text) = constant else {
                continue;
            };
            let value = Value::from(text.as_str());
            let is_valid = match form {
                Form::Other => !has_variant,
                _ => form_of(&value) == form && form.is_comparable(text),
            };
            if is_valid
                || values.contains(&value)
                || (searches.next().is_some()
                    && self.has_any(operand, vec![constant.clone()]).await?)
            {
                continue;
            }
            return match form {
                Form::Other => Ok(Some(format!(
                    "{operand} is an enum, and `{text:.60}` was not found in it: that may be \
                     misspelt, or an alias"
                ))),
                _ => Err(Problem::invalid(format!(
                    "{holds}, and `{text:.60}` is invalid or spelt differently: write it as it is \
                     stored, {REMEDY}"
                ))),
            };
        }

        let spells = |form| values.iter().any(|value| form_of(value) == form);
        let has_affinity = |constant: &Literal| match constant {
            Literal::Text(text) => form_of(&text.as_str().into()) == Form::Time,
            _ => true,
        };
        let is_text = form == Form::Other && values.iter().all(|value| value.as_str().is_some());
        let doubt = if is_text
            && (operand.constants.iter().any(has_affinity)
                || (operand.is_sorted && (spells(Form::Number) || spells(Form::Time))))
        {
            "seems to be text, but its numbers and times compare by value"
        } else if form == Form::Number && operand.is_sorted {
            "sorts as a number, but may be text"
        } else if is_text && operand.is_ordered && may_be_tags(&values) {
            "is ordered as text, but may be the tag of an enum"
        } else {
            return Ok(None);
        };
        Ok(Some(format!("{operand} {doubt}: {REMEDY}")))
    }

    /// Fails if a stored float equals a constant only after rounding. An `f32` is stored like the `f64` of the same value.
    #[allow(clippy::cast_possible_truncation, clippy::cast_precision_loss)] // as the type would round it
    async fn check_rounding(&self, operand: &Operand, values: &[Value]) -> Result<()> {
        let narrow = |float: f64| f64::from(float as f32);
        if !values.iter().any(|value| matches!(value, Value::Float(_))) {
            return Ok(());
        }
        let is_wide = values.iter().any(
            |value| matches!(*value, Value::Float(float) if (narrow(float) - float).abs() > 0.),
        );
        let mut rounded = Vec::new();
        for constant in &operand.constants {
            let Literal::Number(number) = *constant else {
                continue;
            };
            let wide = match number {
                Number::Unsigned(whole) => whole as f64,
                Number::Signed(whole) => whole as f64,
                Number::Float(float) => float,
            };
            let nearest = Number::Float(if is_wide { wide } else { narrow(wide) });
            rounded.extend((nearest != number).then_some(Literal::Number(nearest)));
        }
        if !rounded.is_empty() && self.has_any(operand, rounded.clone()).await? {
            let rounded = rounded
                .iter()
                .map(Literal::to_string)
                .collect::<Vec<_>>()
                .join(", ");
            return Err(Problem::invalid(format!(
                "{operand} may be an `f{}`, which would round the constant: write {rounded:.200}, \
                 or use the program that has the type",
                if is_wide { 64 } else { 32 }
            )));
        }
        Ok(())
    }

    async fn has_any(&self, operand: &Operand, constants: Vec<Literal>) -> Result<bool> {
        Ok(self
            .first(operand.filter(Test::In(constants)))
            .await?
            .is_some())
    }

    async fn sample(&self, operand: &Operand) -> Result<Sample, Error> {
        let mut query =
            self.probe_query(operand.filter(Test::Compare(Comparison::NotEqual, Literal::Null)));
        (query.limit, query.pauses_at_budget) = (Some(VALUES_MAX as u64), true);
        let mut pages = Pages::start(&self.database, query.select(Projection::Documents)).await?;
        let (mut sample, mut bytes) = (Sample::default(), 0);
        while bytes < BYTES_MAX
            && let Some(page) = pages.next_page().await?
        {
            for document in &page.documents {
                bytes += document.contents.len();
                run_cpu_bound(document.contents.len(), || {
                    self.add_values(operand, &document.contents, &mut sample)
                })?;
            }
        }
        Ok(sample)
    }

    fn add_values(
        &self,
        operand: &Operand,
        contents: &[u8],
        sample: &mut Sample,
    ) -> Result<(), Error> {
        let (mut evaluator, mut variants) = (self.evaluator.clone(), HashSet::new());
        let mut values = vec![Value::with_variants(
            versions::split(contents).1,
            &mut |name| _ = variants.insert(name.to_owned()),
        )?];
        for (depth, path) in operand.lists.iter().chain([&operand.path]).enumerate() {
            let column = evaluator.column(path)?;
            for parent in std::mem::take(&mut values) {
                match evaluator
                    .row(&[], Contents::Decoded(&parent))
                    .value(&column)?
                {
                    value if depth == operand.lists.len() => {
                        values.extend((value != Value::None).then_some(value));
                    }
                    Value::List(elements) => values.extend(elements),
                    Value::Map(entries) => {
                        values.extend(entries.into_iter().map(|(_, value)| value));
                    }
                    _ => {}
                }
            }
        }
        values.truncate(VALUES_MAX - sample.values.len());
        sample.has_variant |= values
            .iter()
            .filter_map(Value::as_str)
            .any(|text| variants.contains(text));
        sample.values.append(&mut values);
        Ok(())
    }
}

/// Returns whether the texts are a few identifiers. Serde writes the `tag` of an enum as it does any text.
fn may_be_tags(values: &[Value]) -> bool {
    let names: HashSet<_> = values.iter().filter_map(Value::as_str).collect();
    names.len() <= TAGS_MAX
        && names.iter().all(|name| {
            name.chars()
                .all(|letter| letter.is_alphanumeric() || "_-".contains(letter))
        })
}
