//! Detection of unknown JSON fields within `#[serde(flatten)]`, `tag` and `untagged`, which serde drops silently.
//!
//! An input field that is missing after a round trip may also be an alias, or skipped when empty. It is unknown if the
//! value still deserializes with garbage in that field. The same round trip shows a decimal that serde has rounded there.

use std::collections::{HashMap, HashSet};

use super::node::{Json, Node};
use super::patch::identity;
use super::read::{Reading, Step, format_path};
use super::rewrite;
use super::slot::Slot;
use super::spans::Spans;
use crate::Result;

/// The maximum number of fields probed per value. Each probe deserializes the whole value.
const PROBES_MAX: usize = 16;
const GARBAGE: &str = r#"[[{"":[]}],0,""]"#;

impl<'de> Reading<'de> {
    /// Adds the fields of `input` that serde has dropped from `value` to those that were ignored. Fails if it has rounded a decimal.
    pub fn find_dropped(&self, input: Json<'de>, value: &dyn Slot) -> Result<()> {
        let Some(output) = self.has_maps.get().then(|| rewrite(value)).flatten() else {
            return Ok(());
        };
        let Ok(written) = Json::parse(&output.json) else {
            return Ok(());
        };
        let mut ignored = self.ignored.borrow_mut();
        let known = ignored.iter().filter_map(|path| match path.last()? {
            Step::Key(key) => Some(key.as_str().as_ptr().addr()),
            Step::Index(_) => None,
        });
        let mut missing = Missing {
            known: known.collect(),
            path: Vec::new(),
            found: Vec::new(),
        };
        missing.compare(input, written.with(&Spans::new(written.as_str())))?;
        for (path, field) in missing.found {
            let (text, field) = (input.as_str(), field.as_str());
            let start = field.as_ptr().addr() - text.as_ptr().addr();
            let probe = [&text[..start], GARBAGE, &text[start + field.len()..]].concat();
            let (mut scratch, spans) = (value.scratch(), Spans::new(&probe));
            let read = Json::parse(probe.as_bytes())
                .and_then(|probe| scratch.read(&Reading::new(self.mode), probe.with(&spans)));
            let again = read.ok().and_then(|()| rewrite(&*scratch));
            // Lengths are compared, since sets and maps are written in any order.
            if again.is_some_and(|again| again.json.len() == output.json.len()) {
                ignored.push(path);
            }
        }
        Ok(())
    }
}

/// The search for fields that the input has and the output lacks.
struct Missing<'de> {
    /// The addresses of the keys that are known to be ignored.
    known: HashSet<usize>,
    path: Vec<Step<'de>>,
    /// Paths, and the values at their ends.
    found: Vec<(Vec<Step<'de>>, Json<'de>)>,
}

impl<'de> Missing<'de> {
    fn compare(&mut self, input: Json<'de>, output: Json<'_>) -> Result<()> {
        match (input.node(), output.node()) {
            (Ok(Node::Object(input)), Ok(Node::Object(output))) => {
                let output = output
                    .into_iter()
                    .map(|(key, value)| (identity(key), value));
                let output = output.collect::<HashMap<_, _>>();
                for (key, value) in input {
                    self.path.push(Step::Key(key));
                    if let Some(&written) = output.get(&*identity(key)) {
                        self.compare(value, written)?;
                    } else if self.found.len() < PROBES_MAX
                        && !self.known.contains(&key.as_str().as_ptr().addr())
                    {
                        self.found.push((self.path.clone(), value));
                    }
                    self.path.pop();
                }
            }
            (Ok(Node::Array(input)), Ok(Node::Array(output))) => {
                for (index, (item, written)) in input.into_iter().zip(output).enumerate() {
                    self.path.push(Step::Index(index));
                    self.compare(item, written)?;
                    self.path.pop();
                }
            }
            (Ok(Node::Number(number)), Ok(Node::Text(text))) if is_rounded(&number, &text) => {
                let problem =
                    format!("the number would be rounded to {text}: write it as a string");
                return Err(super::invalid_field(format_path(&self.path), problem));
            }
            _ => {}
        }
        Ok(())
    }
}

/// Returns whether `text` is `number` after a conversion to `f64` that has changed its digits.
fn is_rounded(number: &str, text: &str) -> bool {
    let digits = |number: &str| {
        let mantissa = number.split(['e', 'E']).next().unwrap_or(number);
        mantissa
            .replace(['-', '.'], "")
            .trim_matches('0')
            .to_owned()
    };
    let float = |number: &str| number.parse().ok().map(f64::to_bits);
    float(number) == float(text) && digits(number) != digits(text)
}
