//! The search for ignored fields in a [`Value`].

use std::borrow::Cow;
use std::collections::{HashMap, HashSet};

use bonsaidb_collections::IteratorExt;

use super::{Edit, Parent, Scope, Suspects};
use crate::Result;
use crate::value::serialization::Value;

/// The most paths that are listed, and the most characters of a name in one.
const PATHS_MAX: usize = 1_000;
const NAME_MAX: usize = 100;

/// The position in each list and map around a field, and in its own struct.
type Path = Vec<usize>;

/// Returns the names on the way to each field of `input` that a type ignores. In a list or a large map, a field is listed once.
///
/// `input` has `size` bytes, and `written` is its result in `round_trip`, which deserializes and serializes a value.
pub(crate) fn ignored_paths(
    (input, size): (&Value, usize),
    written: &Value,
    round_trip: &dyn Fn(&Value) -> Option<Value>,
) -> Result<Vec<Vec<String>>> {
    let mut suspects = Suspects::new();
    compare(input, written, Scope::ROOT, &mut Vec::new(), &mut suspects)?;
    let ignored = suspects.ignored(size, &|edit, paths| {
        let mut edited = input.clone();
        for path in paths.iter().rev() {
            apply(edit, &mut edited, path);
        }
        round_trip(&edited)
    })?;
    let mut listed = HashSet::new();
    let paths = ignored
        .iter()
        .map(|(path, field)| (names(input, path), *field));
    let paths = paths.filter(|(names, field)| listed.insert((names.first().cloned(), *field)));
    Ok(paths.map(|(names, _)| names).take(PATHS_MAX).collect_vec())
}

fn compare(
    input: &Value,
    written: &Value,
    scope: Scope,
    path: &mut Path,
    found: &mut Suspects<Path>,
) -> Result<()> {
    match (input, written) {
        (Value::List(input), Value::List(written)) => {
            for (position, (input, written)) in input.iter().zip(written).enumerate() {
                path.push(position);
                compare(input, written, scope, path, found)?;
                path.pop();
            }
        }
        (Value::Map(input), Value::Map(written)) => {
            let written = written.iter().map(|(key, value)| (key.to_string(), value));
            let written: HashMap<_, _> = written.collect();
            let names = input.iter().map(|(key, _)| key.to_string()).collect_vec();
            let missing = names.iter().filter(|name| !written.contains_key(*name));
            let parent = Parent::new(
                scope,
                path.len(),
                (input.len(), missing.count()),
                written.keys(),
            );
            for (position, (name, (_, value))) in names.iter().zip(input).enumerate() {
                path.push(position);
                match written.get(name) {
                    Some(written) => compare(value, written, parent.below(name), path, found)?,
                    None => found.add(path.clone(), &parent, name, is_empty(value))?,
                }
                path.pop();
            }
        }
        _ => {}
    }
    Ok(())
}

const fn is_empty(value: &Value) -> bool {
    match value {
        Value::None | Value::Unit => true,
        Value::Text(text) => text.is_empty(),
        Value::List(elements) => elements.is_empty(),
        Value::Map(entries) => entries.is_empty(),
        _ => false,
    }
}

/// Edits one field. That moves only the fields after it.
fn apply(edit: Edit, value: &mut Value, path: &[usize]) {
    match (value, path, edit) {
        (Value::Map(entries), &[last], Edit::Repeat) => entries.push(entries[last].clone()),
        (Value::Map(entries), &[last], Edit::Remove) => drop(entries.swap_remove(last)),
        (Value::Map(entries), [first, rest @ ..], _) => apply(edit, &mut entries[*first].1, rest),
        (Value::List(elements), [first, rest @ ..], _) => apply(edit, &mut elements[*first], rest),
        _ => {}
    }
}

fn names(mut value: &Value, path: &[usize]) -> Vec<String> {
    let mut names = Vec::new();
    for position in path {
        match value {
            Value::List(elements) => value = &elements[*position],
            Value::Map(entries) => {
                let (key, inner) = &entries[*position];
                let name = key
                    .as_str()
                    .map_or_else(|| key.to_string().into(), Cow::from);
                names.push(name.chars().take(NAME_MAX).collect());
                value = inner;
            }
            _ => {}
        }
    }
    names
}
