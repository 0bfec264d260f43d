//! JSON merge patches (RFC 7396). Unpatched parts are copied verbatim.

use std::borrow::Cow;
use std::collections::HashMap;

use serde_json::Error;

use super::node::{Json, Node};
use super::read::Step;
use super::write::Object;

/// The effect of `null` on a field that the target lacks.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Absent {
    Unchanged,
    /// The field is added, so that deserialization detects whether the type has it.
    BecomesNull,
}

/// Appends the result of applying `patch` to `target`.
pub(super) fn merge(
    target: Option<Json<'_>>,
    patch: Json<'_>,
    absent: Absent,
    json: &mut Vec<u8>,
) -> Result<(), Error> {
    let Node::Object(changes) = patch.node()? else {
        json.extend_from_slice(patch.as_str().as_bytes());
        return Ok(());
    };
    let present = match target.map(Json::node).transpose()? {
        Some(Node::Object(entries)) => entries,
        _ => Vec::new(),
    };
    let by_key = changes.iter().map(|&(key, change)| (identity(key), change));
    let mut by_key = by_key.collect::<HashMap<_, _>>();
    let present = present.into_iter().map(|(key, value)| (key, Some(value)));
    let added = changes.iter().map(|&(key, _)| (key, None));
    let mut object = Object::begin(json);
    for (key, value) in present.chain(added) {
        let change = by_key.remove(&identity(key));
        let Some(next) = change.or(value) else {
            continue;
        };
        if change.is_some()
            && next.as_str() == "null"
            && (value.is_some() || absent == Absent::Unchanged)
        {
            continue;
        }
        object.begin_key(json);
        json.extend_from_slice(key.as_str().as_bytes());
        object.begin_value(json);
        match change {
            Some(change) => merge(value, change, absent, json)?,
            None => json.extend_from_slice(next.as_str().as_bytes()),
        }
    }
    object.end(json);
    Ok(())
}

/// Appends `patch` with the form `$map` for each object that looks like a form.
pub(super) fn escape(patch: Json<'_>, json: &mut Vec<u8>) -> Result<(), Error> {
    match patch.literal()? {
        Node::Object(entries) => {
            let mut object = Object::begin(json);
            for (key, value) in entries {
                object.begin_key(json);
                json.extend_from_slice(key.as_str().as_bytes());
                object.begin_value(json);
                escape(value, json)?;
            }
            object.end(json);
        }
        Node::Array(items) if !items.is_empty() => {
            for (index, item) in items.into_iter().enumerate() {
                json.push(if index == 0 { b'[' } else { b',' });
                escape(item, json)?;
            }
            json.push(b']');
        }
        _ => json.extend_from_slice(patch.as_str().as_bytes()),
    }
    Ok(())
}

/// Returns the canonical form of a key, independent of escapes and whitespace.
pub(super) fn identity(key: Json<'_>) -> Cow<'_, str> {
    key.name().unwrap_or_else(|| {
        let compact = serde_json::to_string(&key);
        compact.map_or(Cow::Borrowed(key.as_str()), Cow::Owned)
    })
}

/// Returns the first path whose value comes from the patch. All have the same first `depth` steps, which lead to `patch`.
pub(super) fn first_named<'p, 'de>(
    patch: Json<'_>,
    paths: &'p [Vec<Step<'de>>],
    depth: usize,
) -> Option<&'p [Step<'de>]> {
    let first = paths.first()?;
    let Ok(Node::Object(changes)) = patch.node() else {
        return Some(first);
    };
    let changes = changes
        .into_iter()
        .map(|(key, change)| (identity(key), change))
        .collect::<HashMap<_, _>>();
    let key = |path: &[Step<'de>]| match path.get(depth) {
        Some(Step::Key(key)) => Some(*key),
        _ => None,
    };
    let address = |path: &[Step<'de>]| key(path).map(|key| key.as_str().as_ptr());
    paths
        .chunk_by(|one, next| address(one) == address(next))
        .find_map(|run| match key(&run[0]) {
            Some(key) => first_named(*changes.get(&*identity(key))?, run, depth + 1),
            None => Some(&run[0]),
        })
}
