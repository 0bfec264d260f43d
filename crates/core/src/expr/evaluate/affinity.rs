//! Type affinity: the comparison of stored text by what it spells, in a program that lacks the type of the documents.
//!
//! Times and decimals are stored as text, whose order is not theirs. So text that spells a time or a number compares as that.
//! Where a stored value does not reveal its order, as a variant does not, the query fails.

use std::collections::BTreeSet;
use std::net::IpAddr;

use super::dynamic::{self, TEXT, TIME};
use super::{Column, Evaluator};
use crate::expr::syntax::{Comparison, DisplayPath};
use crate::value::key::decimal;
use crate::value::serialization::Value;
use crate::value::time_text::{NANOS_PER_SECOND, parse_as_utc};
use crate::{Error, Result};

/// The most decimal places, as in a key.
const PLACES: usize = 28;

/// The most digits before the point for which an `f64` has a fraction.
const FLOAT_DIGITS: usize = 15;

/// The names of the unit variants in one document.
pub(super) type Variants = BTreeSet<String>;

/// The dynamic keys of a value: as it is stored, and by what it spells.
#[derive(Debug)]
pub(super) struct Keys {
    stored: Vec<u8>,
    spelt: Vec<u8>,
}

impl Keys {
    pub fn of(value: &Value) -> Self {
        let mut stored = Vec::new();
        dynamic::encode(value, &mut stored);
        let spelt = value
            .as_str()
            .and_then(spelt_key)
            .unwrap_or_else(|| stored.clone());
        Self { stored, spelt }
    }
}

impl Column {
    /// Returns the key by which a value sorts. With the documents' type unknown, two spellings of one time or number share it.
    pub fn affinity_key(&self, value: &Value) -> Vec<u8> {
        let Keys { stored, spelt } = Keys::of(value);
        if self.is_untyped { spelt } else { stored }
    }

    /// Fails for a value whose type has another order than its stored form.
    pub(super) fn require_stored_order(&self, value: &Value, variants: &Variants) -> Result<()> {
        let is_unknown = match value {
            Value::Text(text) => variants.contains(text) || text.parse::<IpAddr>().is_ok(),
            Value::List(_) | Value::Map(_) => Keys::of(value).stored[0] != TIME,
            _ => false,
        };
        if is_unknown {
            return Err(self.needs_type(
                "is an enum, address, struct or list, whose order is unknown",
                "compare its parts",
            ));
        }
        Ok(())
    }

    /// Returns whether a comparison holds with one of the constants.
    pub(super) fn compare_untyped(
        &self,
        value: &Value,
        comparison: Comparison,
        constants: &[Keys],
        evaluator: &mut Evaluator,
    ) -> Result<bool> {
        let Evaluator {
            budget, variants, ..
        } = evaluator;
        // Values of different kinds have no order anyway.
        if self.is_ordered
            && value.as_str().is_some()
            && constants.iter().any(|one| one.stored[0] == TEXT)
        {
            self.require_stored_order(value, variants)?;
        }
        let (value, mut is_ambiguous) = (Keys::of(value), false);
        budget.spend(value.stored.len())?;
        for constant in constants {
            budget.spend(constant.stored.len().min(value.stored.len()))?;
            let as_stored = dynamic::holds(&value.stored, comparison, &constant.stored);
            let as_spelt = dynamic::holds(&value.spelt, comparison, &constant.spelt);
            let holds = match constant.spelt[0] {
                class if class != value.spelt[0] => as_stored,
                class if class == TIME || constant.stored[0] != TEXT => as_spelt,
                // Digits in quotes may be a decimal, or text such as a postal code.
                _ if value.stored[0] == TEXT && as_stored != as_spelt => {
                    is_ambiguous = true;
                    false
                }
                _ => as_stored,
            };
            if holds {
                return Ok(true);
            }
        }
        if is_ambiguous {
            return Err(self.needs_type(
                "may be a decimal or text, which compare differently",
                "write the number without quotes",
            ));
        }
        Ok(false)
    }

    #[cold]
    fn needs_type(&self, problem: &str, remedy: &str) -> Error {
        let path = DisplayPath(self.path());
        Error::unsupported(format!(
            "the field `{path}` {problem}: use the program that has its type, {remedy}, or write \
             `lower({path})` for its text"
        ))
    }
}

/// Returns the dynamic key of the time or number that a text spells. A time without an offset is in UTC.
fn spelt_key(text: &str) -> Option<Vec<u8>> {
    let mut key = Vec::new();
    // Text such as `1-2-3` is no date.
    let time = Some(text).filter(|text| text.len() >= "2030-01-01".len());
    if let Some((seconds, nanos)) = time.and_then(parse_as_utc) {
        dynamic::time(seconds * NANOS_PER_SECOND + nanos, &mut key);
        return Some(key);
    }
    let (is_negative, whole, fraction) =
        decimal::split(text).filter(|(.., fraction)| fraction.len() <= PLACES)?;
    let (magnitude, part) = (
        whole.parse::<u128>().ok()?,
        scaled(&format!("0.{fraction}"))?,
    );
    if part == 0 {
        dynamic::integer(is_negative, magnitude, &mut key);
    } else if whole.trim_start_matches('0').len() <= FLOAT_DIGITS {
        // The decimal 0.1 equals the constant 0.1, which is a float.
        let float: f64 = text.parse().ok()?;
        dynamic::number(
            float,
            scaled(text)?.wrapping_sub(scaled(&float.to_string())?),
            &mut key,
        );
    } else {
        dynamic::integer(
            is_negative,
            magnitude.checked_add(is_negative.into())?,
            &mut key,
        );
        key.extend(if is_negative { -part } else { part }.to_be_bytes());
    }
    Some(key)
}

/// Returns a number in units of its last possible place, modulo 2^128. That keeps small differences exact.
fn scaled(text: &str) -> Option<i128> {
    let (is_negative, whole, fraction) = decimal::split(text)?;
    let digits = format!("{whole}{fraction:0<PLACES$.PLACES$}");
    let units = digits.bytes().fold(0_i128, |units, digit| {
        units.wrapping_mul(10).wrapping_add((digit - b'0').into())
    });
    Some(if is_negative {
        units.wrapping_neg()
    } else {
        units
    })
}
