//! The search for a name that a struct has twice. Serde writes that if a flattened map has the name of another field as a key.

use bonsaidb_collections::{IteratorExt, sort};
use bonsaidb_pot::Tree;

use super::parse;

/// Returns a text that some map or struct of the contents has as two keys.
pub fn repeated_name(contents: &[u8]) -> Option<&str> {
    find(&parse(contents)?)
}

fn find<'a>(tree: &Tree<'a>) -> Option<&'a str> {
    match tree {
        Tree::Map(entries) => {
            let mut names = entries
                .iter()
                .filter_map(|(key, _)| key.as_str())
                .collect_vec();
            sort(&mut names);
            let repeated = names.windows(2).find(|pair| pair[0] == pair[1]);
            (repeated.map(|pair| pair[0]))
                .or_else(|| entries.iter().find_map(|(_, value)| find(value)))
        }
        Tree::List(elements) => elements.iter().find_map(find),
        Tree::Variant(_, content) => find(content),
        Tree::Scalar(_) | Tree::Text(_) | Tree::Name(_) => None,
    }
}
