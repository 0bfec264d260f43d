//! The search for a name that a struct has twice. Serde writes that if a flattened map has the name of another field as a key.

use std::collections::HashMap;

use bonsaidb_collections::{IteratorExt, sort};
use bonsaidb_pot::Tree;

use super::digest::{Counts, Digest, of_key};
use super::parse;

/// Returns a text that some map or struct of the contents has as two keys.
pub fn repeated_name(contents: &[u8]) -> Option<&str> {
    find(&parse(contents)?)
}

/// Returns such a text that the same map no longer has twice `after` a round trip. That includes a map which has gone, since a
/// flattened `Option` around it reads as `None`. An unknown field goes too, so a field does not count if it is `stored` like that,
/// or has one of the `names` that only the writer's type has.
pub fn lost_repeated_name<'a>(
    contents: &'a [u8],
    after: &[u8],
    stored: &[u8],
    names: &[&str],
) -> Option<&'a str> {
    let mut stored = parse(stored).map_or_else(Counts::default, |tree| Counts::of_parts(&[&tree]));
    find_lost(&parse(contents)?, &parse(after)?, &mut |key, value| {
        key.as_str().is_some_and(|name| names.contains(&name))
            || stored.take(Digest::default().of_entry(key, value))
    })
}

fn find<'a>(tree: &Tree<'a>) -> Option<&'a str> {
    match tree {
        Tree::Map(entries) => (repeated(entries).first().copied())
            .or_else(|| entries.iter().find_map(|(_, value)| find(value))),
        Tree::List(elements) => elements.iter().find_map(find),
        Tree::Variant(_, content) => find(content),
        Tree::Scalar(_) | Tree::Text(_) | Tree::Name(_) => None,
    }
}

fn find_lost<'a>(
    tree: &Tree<'a>,
    after: &Tree<'_>,
    is_unknown: &mut dyn FnMut(&Tree<'_>, &Tree<'_>) -> bool,
) -> Option<&'a str> {
    match (tree, after) {
        (Tree::Map(entries), Tree::Map(after)) => {
            let (mut names, kept) = (repeated(entries).into_iter(), repeated(after));
            let after = after.iter().map(|(key, value)| (of_key(key), value));
            let mut after: HashMap<_, _> = after.collect();
            let mut entries = entries.iter().rev();
            (names.find(|name| kept.binary_search(name).is_err())).or_else(|| {
                entries.find_map(|(key, value)| match after.remove(&of_key(key)) {
                    Some(after) => find_lost(value, after, is_unknown),
                    None if is_unknown(key, value) => None,
                    None => find(value),
                })
            })
        }
        (Tree::List(elements), Tree::List(after)) if elements.len() == after.len() => {
            let mut pairs = elements.iter().zip(after);
            pairs.find_map(|(element, after)| find_lost(element, after, is_unknown))
        }
        (Tree::Variant(_, content), Tree::Variant(_, after)) => {
            find_lost(content, after, is_unknown)
        }
        _ => find(tree),
    }
}

/// Returns the texts that several entries have as their key, sorted.
fn repeated<'a>(entries: &[(Tree<'a>, Tree<'a>)]) -> Vec<&'a str> {
    let keys = entries.iter().map(|(key, _)| key);
    let mut names = keys.filter_map(Tree::as_str).collect_vec();
    sort(&mut names);
    let repeated = names.windows(2).filter(|pair| pair[0] == pair[1]);
    repeated.map(|pair| pair[0]).collect_vec()
}
