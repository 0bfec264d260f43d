//! The search for stored fields that a collection's type ignores.

use std::collections::HashSet;

use bonsaidb_collections::IteratorExt;

use crate::Result;
use crate::catalog::versions;
use crate::value::ignored::ignored_paths;
use crate::value::serialization::{Value, to_vec};

/// Returns the paths of the fields of stored contents that a type ignores. Fails if they do not decode.
pub type FindUnknownFields = fn(&[u8]) -> Result<Vec<String>>;

/// Searches contents of the type's own version. `round_trip` deserializes and serializes them.
pub(crate) fn find(
    contents: &[u8],
    round_trip: &dyn Fn(&[u8]) -> Result<Vec<u8>>,
) -> Result<Vec<String>> {
    let written = round_trip(contents)?;
    if written == contents {
        return Ok(Vec::new());
    }
    let parse = |contents: &[u8]| Value::from_slice(versions::split(contents).1);
    let pot = versions::split(contents).1;
    let marker = &contents[..contents.len() - pot.len()];
    let (stored, written) = (parse(contents)?, parse(&written)?);
    let is_marked = bonsaidb_pot::is_marked(pot);
    let paths = ignored_paths((&stored, contents.len()), &written, &|edited| {
        let pot = if is_marked {
            to_vec(edited)
        } else {
            bonsaidb_pot::to_unmarked(edited)
        };
        parse(&round_trip(&[marker, &pot.ok()?].concat()).ok()?).ok()
    })?;
    let mut paths = paths.iter().map(|names| names.join(".")).collect_vec();
    let mut listed = HashSet::new();
    paths.retain(|path| listed.insert(path.clone()));
    Ok(paths)
}
