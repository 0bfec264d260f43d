//! The search for a decimal that has lost digits, because it was given a JSON number as an `f64`.
//!
//! A number is a *suspect* if the type writes a text for its `f64`. Aliases and sets move values, so that text may be anywhere.
//! The type has rounded the number if it writes other texts when the number is in quotes.

use std::collections::HashSet;

use super::node::{Json, Node, Number};
use super::read::{Reading, Step, format_path};
use super::slot::Slot;
use super::spans::Spans;
use crate::Result;
use crate::value::ignored::tests_max;

/// The most digits of the shortest text of an `f64`.
const FLOAT_DIGITS_MAX: usize = 17;

/// A number that an `f64` changes.
struct Suspect<'de> {
    json: Json<'de>,
    text: String,
    float: f64,
}

impl<'de> Reading<'de> {
    /// Fails if `value`, which has read `input` and has `written`, holds one of its numbers as a rounded text.
    pub fn check_rounding(&self, input: Json<'de>, written: &[u8], value: &dyn Slot) -> Result<()> {
        let numbers = self.long_numbers.borrow();
        if numbers.is_empty() {
            return Ok(());
        }
        let before = Output::of(written);
        let floats: HashSet<_> = before.floats.iter().map(|(bits, _)| *bits).collect();
        let suspects = numbers.iter().filter_map(|json| suspect(*json, &floats));
        let suspects: Vec<_> = suspects.collect();
        let exact = |one: &Suspect<'_>| (one.float.to_bits(), digits(&one.text));
        let exact: HashSet<_> = suspects.iter().map(exact).collect();
        let floats: HashSet<_> = exact.iter().map(|(bits, _)| *bits).collect();
        let rounded = |output: &Output| {
            let all = output.floats.iter();
            all.filter(|one| floats.contains(&one.0) && !exact.contains(*one))
                .count()
        };
        let (rounded_before, mut tests) = (rounded(&before), 0..tests_max(input.as_str().len()));
        let mut groups = vec![&suspects[..]];
        while let Some(group) = groups.pop() {
            let Some(first) = group.first() else {
                continue;
            };
            let after = self.round_trip(&quoted(input.as_str(), group), value);
            // In a set, a rounded number may have merged with another element.
            let has_rounded = after
                .map(|after| Output::of(&after))
                .map(|after| rounded(&after) < rounded_before || after.parts > before.parts);
            if tests.next().is_none() || (group.len() == 1 && has_rounded == Some(true)) {
                let problem = format!(
                    "the number would be rounded to {}: write it as a string",
                    first.float
                );
                let path = format_path(&path_to(input, first.json));
                return Err(super::invalid_field(path, problem));
            }
            if group.len() > 1 && has_rounded != Some(false) {
                groups.extend(group.chunks(group.len().div_ceil(2)).rev());
            }
        }
        Ok(())
    }
}

/// What a type has written.
#[derive(Default)]
struct Output {
    /// The bits and the digits of each text that may have been made from an `f64`.
    floats: Vec<(u64, String)>,
    /// The number of all names and values.
    parts: usize,
}

impl Output {
    fn of(written: &[u8]) -> Self {
        let mut output = Self::default();
        let Ok(written) = Json::parse(written) else {
            return output;
        };
        let spans = Spans::new(written.as_str());
        let mut pending = vec![written.with(&spans)];
        while let Some(json) = pending.pop() {
            pending.extend(json.children());
            output.parts += 1;
            if let Some(text) = json.unescaped()
                && let Ok(float) = text.parse::<f64>()
                && let digits = digits(text)
                && digits.len() <= FLOAT_DIGITS_MAX
            {
                output.floats.push((float.to_bits(), digits));
            }
        }
        output
    }
}

/// Returns a number if it becomes one of `floats`, and that has other digits.
fn suspect<'de>(json: Json<'de>, floats: &HashSet<u64>) -> Option<Suspect<'de>> {
    let Node::Number(text) = json.node().ok()? else {
        return None;
    };
    let Number::F64(float) = Number::parse(&text).ok()? else {
        return None;
    };
    let is_suspect =
        floats.contains(&float.to_bits()) && digits(&text) != digits(&float.to_string());
    is_suspect.then(|| Suspect {
        json,
        text: text.into_owned(),
        float,
    })
}

/// Returns the significant digits of a number.
fn digits(number: &str) -> String {
    let mantissa = number.split(['e', 'E']).next().unwrap_or(number);
    mantissa
        .replace(['-', '.'], "")
        .trim_matches('0')
        .to_owned()
}

/// Returns the text with quotes around some of its numbers, which are in its order.
fn quoted(mut text: &str, numbers: &[Suspect<'_>]) -> String {
    let mut edited = String::new();
    for number in numbers {
        let own = number.json.as_str();
        let offset = own.as_ptr().addr().wrapping_sub(text.as_ptr().addr());
        if let Some((before, rest)) = text.split_at_checked(offset)
            && let Some(after) = rest.strip_prefix(own)
        {
            edited.extend([before, "\"", &number.text, "\""]);
            text = after;
        }
    }
    edited + text
}

fn path_to<'de>(mut outer: Json<'de>, part: Json<'_>) -> Vec<Step<'de>> {
    let has_part = |json: Json<'_>| {
        let range = json.as_str().as_bytes().as_ptr_range();
        range.contains(&part.as_str().as_ptr())
    };
    let mut path = Vec::new();
    loop {
        let children: Vec<_> = match outer.node() {
            Ok(Node::Object(entries)) => entries
                .into_iter()
                .map(|(key, value)| (Step::Key(key), value))
                .collect(),
            Ok(Node::Array(items)) => (0..items.len()).map(Step::Index).zip(items).collect(),
            _ => Vec::new(),
        };
        let Some((step, inner)) = children.into_iter().find(|(_, one)| has_part(*one)) else {
            return path;
        };
        path.push(step);
        outer = inner;
    }
}
