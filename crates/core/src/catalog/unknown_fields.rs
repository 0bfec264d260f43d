//! The search for stored fields that a type ignores, and that an update would therefore drop.
//!
//! A field that is missing after a round trip through the type may also be an alias, or skipped when empty. It is unknown if
//! the type also drops garbage in its place. This works at any depth, and within `flatten` and tagged enums.

use std::collections::BTreeMap;
use std::hash::{DefaultHasher, Hash, Hasher};

use crate::Result;
use crate::catalog::versions;
use crate::value::serialization;
use crate::value::serialization::Value;

/// The most fields of one document that are probed. Each probe is a round trip.
const PROBES_MAX: usize = 256;
/// The most characters of a name in a path.
const NAME_MAX: usize = 100;
const GARBAGE: &str = "\u{1}probe\u{1}";

/// Returns the paths of the fields of stored contents that a type ignores. Fails if they do not decode.
pub type FindUnknownFields = fn(&[u8]) -> Result<Vec<String>>;

/// Searches contents of the type's own version. `round_trip` deserializes and serializes them.
pub(crate) fn find(
    contents: &[u8],
    round_trip: &dyn Fn(&[u8]) -> Result<Vec<u8>>,
) -> Result<Vec<String>> {
    let rewritten = round_trip(contents)?;
    if rewritten == contents {
        return Ok(Vec::new());
    }
    let pot = versions::split(contents).1;
    let (marker, stored) = (
        &contents[..contents.len() - pot.len()],
        Value::from_slice(pot)?,
    );
    let mut search = Search::default();
    search.compare(&stored, &Value::from_slice(versions::split(&rewritten).1)?);

    let mut unknown = Vec::new();
    for field in search.missing {
        let path = field.names.join(".");
        if unknown.contains(&path) {
            continue;
        }
        let mut probe = stored.clone();
        *field.locate(&mut probe) =
            Value::List(vec![Value::List(vec![GARBAGE.into()]), true.into()]);
        let output = round_trip(&[marker, &serialization::to_vec(&probe)?].concat());
        if output.is_ok_and(|output| !String::from_utf8_lossy(&output).contains(GARBAGE)) {
            unknown.push(path);
        }
    }
    Ok(unknown)
}

/// A place in a value.
#[derive(Clone, Default)]
struct Path {
    /// The position in each enclosing list and map.
    positions: Vec<usize>,
    /// The key in each enclosing map.
    names: Vec<String>,
    /// The hash of the known keys beside it, which tells types and variants apart.
    siblings: u64,
}

impl Path {
    fn locate<'v>(&self, root: &'v mut Value) -> &'v mut Value {
        self.positions
            .iter()
            .fold(root, |value, position| match value {
                Value::List(elements) => &mut elements[*position],
                Value::Map(entries) => &mut entries[*position].1,
                scalar => scalar,
            })
    }

    /// Returns what the occurrences of one field have in common, in all elements of a list or map.
    fn field(&self) -> (usize, u64, Option<&String>, Option<&String>) {
        (
            self.positions.len(),
            self.siblings,
            self.names.first(),
            self.names.last(),
        )
    }
}

/// The comparison of a stored value with its rewritten form.
#[derive(Default)]
struct Search {
    path: Path,
    /// The first occurrence of each field that only the stored value has.
    missing: Vec<Path>,
}

impl Search {
    fn compare(&mut self, stored: &Value, rewritten: &Value) {
        match (stored, rewritten) {
            (Value::List(stored), Value::List(rewritten)) => {
                for (position, (stored, rewritten)) in stored.iter().zip(rewritten).enumerate() {
                    self.path.positions.push(position);
                    self.compare(stored, rewritten);
                    self.path.positions.pop();
                }
            }
            (Value::Map(stored), Value::Map(rewritten)) => {
                let mut by_name = BTreeMap::new();
                for (key, value) in rewritten {
                    by_name.insert(key.to_string(), value);
                }
                let mut siblings = DefaultHasher::new();
                for name in by_name.keys() {
                    name.hash(&mut siblings);
                }
                for (position, (key, value)) in stored.iter().enumerate() {
                    let name = key.to_string();
                    self.path.positions.push(position);
                    self.path.names.push(name.chars().take(NAME_MAX).collect());
                    match by_name.get(&name) {
                        Some(rewritten) => self.compare(value, rewritten),
                        None => self.record_missing(siblings.finish()),
                    }
                    self.path.names.pop();
                    self.path.positions.pop();
                }
            }
            _ => {}
        }
    }

    fn record_missing(&mut self, siblings: u64) {
        self.path.siblings = siblings;
        if self.missing.len() < PROBES_MAX
            && self
                .missing
                .iter()
                .all(|path| path.field() != self.path.field())
        {
            self.missing.push(self.path.clone());
        }
    }
}
