//! The search for names that a struct has twice. Serde writes that if a flattened map has the name of another field as a key.

use bonsaidb_collections::{IteratorExt, sort};
use bonsaidb_pot::Tree;

use super::parse;

/// Returns each key of a map or struct of the contents that repeats another of its keys.
pub fn repeated_names(contents: &[u8]) -> Vec<&str> {
    let mut found = Vec::new();
    if let Some(tree) = parse(contents) {
        find(&tree, &mut found);
    }
    found
}

fn find<'a>(tree: &Tree<'a>, found: &mut Vec<&'a str>) {
    match tree {
        Tree::Map(entries) => {
            let mut names = entries
                .iter()
                .filter_map(|(key, _)| key.as_str())
                .collect_vec();
            sort(&mut names);
            let repeated = names.windows(2).filter(|pair| pair[0] == pair[1]);
            found.extend(repeated.map(|pair| pair[0]));
            for (_, value) in entries {
                find(value, found);
            }
        }
        Tree::List(elements) => elements.iter().for_each(|one| find(one, found)),
        Tree::Variant(_, content) => find(content, found),
        Tree::Scalar(_) | Tree::Text(_) | Tree::Name(_) => {}
    }
}
