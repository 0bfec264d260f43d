//! The search for names that a struct has twice. Serde writes that if a flattened map has the name of another field as a key.

use bonsaidb_collections::{IteratorExt, sort};
use bonsaidb_pot::Tree;

use super::digest::{hash, of_key};
use super::parse;

/// Returns the texts that a map or struct of the contents has as two keys, each with a hash of the path to that map. They are sorted.
pub fn repeated_names(contents: &[u8]) -> Vec<(&str, u64)> {
    let mut found = parse(contents).as_ref().map(find).unwrap_or_default();
    sort(&mut found);
    found
}

fn find<'a>(tree: &Tree<'a>) -> Vec<(&'a str, u64)> {
    let mut found = Vec::new();
    let mut add_below = |part, step: &dyn Fn() -> u64| {
        let below = find(part).into_iter();
        found.extend(below.map(|(name, path)| (name, hash((step(), path)))));
    };
    match tree {
        Tree::Map(entries) => {
            for (key, value) in entries {
                add_below(value, &|| of_key(key));
            }
            let keys = entries.iter().map(|(key, _)| key);
            let mut names = keys.filter_map(Tree::as_str).collect_vec();
            sort(&mut names);
            let repeated = names.windows(2).filter(|pair| pair[0] == pair[1]);
            found.extend(repeated.map(|pair| (pair[0], 0)));
        }
        Tree::List(elements) => {
            for (position, element) in (0..).zip(elements) {
                add_below(element, &|| position);
            }
        }
        Tree::Variant(_, content) => add_below(content, &|| 0),
        Tree::Scalar(_) | Tree::Text(_) | Tree::Name(_) => {}
    }
    found
}
