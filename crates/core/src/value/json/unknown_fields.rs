//! The search for JSON fields that serde [ignores](crate::value::ignored) silently: those within `flatten`, `tag` and `untagged`.

use std::collections::{HashMap, HashSet};
use std::ops::Range;

use super::node::{Json, Node};
use super::patch::identity;
use super::read::{Mode, Reading, Step};
use super::rewrite;
use super::slot::Slot;
use super::spans::Spans;
use crate::Result;
use crate::value::ignored::{Edit, Parent, Scope, Suspects};

/// The path of a field, and its value.
type Suspect<'de> = (Vec<Step<'de>>, Json<'de>);

impl<'de> Reading<'de> {
    /// Adds the fields of `input` that serde has dropped from `value` to those that were ignored. Fails if it has rounded a decimal.
    pub fn find_dropped(&self, input: Json<'de>, value: &dyn Slot) -> Result<()> {
        let Some(output) = self.may_lose.get().then(|| rewrite(value)).flatten() else {
            return Ok(());
        };
        self.check_rounding(input, &output.json, value)?;
        let Ok(written) = Json::parse(&output.json) else {
            return Ok(());
        };
        let mut ignored = self.ignored.borrow_mut();
        let known = ignored.iter().filter_map(|path| match path.last()? {
            Step::Key(key) => Some(key.as_str().as_ptr().addr()),
            Step::Index(_) => None,
        });
        let mut missing = Missing {
            mode: self.mode,
            known: known.collect(),
            path: Vec::new(),
            found: Suspects::new(),
        };
        missing.compare(
            input,
            written.with(&Spans::new(written.as_str())),
            Scope::ROOT,
        )?;
        let text = input.as_str();
        let dropped = missing.found.ignored(text.len(), &|edit, fields| {
            let written = self.round_trip(&edited(text, edit, fields), value)?;
            Json::parse(&written).ok()?.to_value().ok()
        })?;
        ignored.extend(dropped.into_iter().map(|((path, _), _)| path));
        Ok(())
    }

    /// Returns the JSON that the type of `value` writes after it has read another text.
    pub fn round_trip(&self, text: &str, value: &dyn Slot) -> Option<Vec<u8>> {
        let (mut scratch, spans) = (value.scratch(), Spans::new(text));
        let json = Json::parse(text.as_bytes()).ok()?.with(&spans);
        scratch.read(&Reading::new(self.mode), json).ok()?;
        Some(rewrite(&*scratch)?.json)
    }
}

/// Returns the text after an edit of some of its fields, which are in its order.
fn edited(text: &str, edit: Edit, fields: &[&Suspect<'_>]) -> String {
    let (mut edited, mut copied) = (String::new(), 0);
    for entry in fields.iter().filter_map(|field| entry(text, field)) {
        edited.push_str(&text[copied..entry.start]);
        copied = entry.end;
        if edit == Edit::Repeat {
            edited.extend([&text[entry.clone()], ",", &text[entry]]);
        } else if let Some(rest) = text[entry.end..].trim_ascii_start().strip_prefix(',') {
            copied = text.len() - rest.len();
        } else if let Some(before) = edited.trim_ascii_end().strip_suffix(',') {
            edited.truncate(before.len());
        }
    }
    edited + &text[copied..]
}

/// Returns the span of a field's name and value. In the form `$map`, they are in brackets.
fn entry(text: &str, (path, value): &Suspect<'_>) -> Option<Range<usize>> {
    let Step::Key(key) = path.last()? else {
        return None;
    };
    let offset = |part: Json<'_>| {
        part.as_str()
            .as_ptr()
            .addr()
            .checked_sub(text.as_ptr().addr())
    };
    let (start, end) = (offset(*key)?, offset(*value)? + value.as_str().len());
    let after_key = text.get(start + key.as_str().len()..end)?;
    if after_key.trim_ascii_start().starts_with(':') {
        return Some(start..end);
    }
    Some(text[..start].rfind('[')?..end + text[end..].find(']')? + 1)
}

/// The search for fields that the input has and the output lacks.
struct Missing<'de> {
    mode: Mode,
    /// The addresses of the keys that are known to be ignored.
    known: HashSet<usize>,
    path: Vec<Step<'de>>,
    found: Suspects<Suspect<'de>>,
}

impl<'de> Missing<'de> {
    fn compare(&mut self, input: Json<'de>, output: Json<'_>, scope: Scope) -> Result<()> {
        let input = match input.node() {
            // The type has read the form `$map` as an object with that one field.
            Ok(Node::Object(_)) if self.mode == Mode::Literal => input.literal(),
            node => node,
        };
        match (input, output.node()) {
            (Ok(Node::Object(input)), Ok(Node::Object(output))) => {
                let output = output
                    .into_iter()
                    .map(|(key, value)| (identity(key), value));
                let output = output.collect::<HashMap<_, _>>();
                let names: Vec<_> = input.iter().map(|(key, _)| identity(*key)).collect();
                // Escaped names nest deeper. Beyond the limit, their form is not read as an object.
                if output.contains_key("$map") && !names.iter().any(|name| name == "$map") {
                    return Ok(());
                }
                let missing = names.iter().filter(|name| !output.contains_key(&***name));
                let counts = (input.len(), missing.count());
                let parent = Parent::new(scope, self.path.len(), counts, output.keys());
                for (name, (key, value)) in names.iter().zip(input) {
                    self.path.push(Step::Key(key));
                    if let Some(&written) = output.get(&**name) {
                        self.compare(value, written, parent.below(name))?;
                    } else if !self.known.contains(&key.as_str().as_ptr().addr()) {
                        let is_empty = matches!(value.as_str(), "null" | "[]" | "{}" | "\"\"");
                        self.found
                            .add((self.path.clone(), value), &parent, name, is_empty)?;
                    }
                    self.path.pop();
                }
            }
            (Ok(Node::Array(input)), Ok(Node::Array(output))) => {
                for (index, (item, written)) in input.into_iter().zip(output).enumerate() {
                    self.path.push(Step::Index(index));
                    self.compare(item, written, scope)?;
                    self.path.pop();
                }
            }
            _ => {}
        }
        Ok(())
    }
}
