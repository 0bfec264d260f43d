//! The plan of a SQLite import: the collection of each table, and their topological order by the collections' foreign keys.

use std::collections::{BTreeMap, BTreeSet};

use super::{SqliteFile, SqliteTable};
use crate::Result;
use crate::import::convert::names::folded;

/// The name of each collection, with the names of those that it refers to.
type References = BTreeMap<String, Vec<String>>;

/// The tables to import.
#[derive(Debug)]
pub struct SqlitePlan {
    /// Each table in order, with its collection, and whether that refers to the collection of a later one.
    pub steps: Vec<(SqliteTable, String, bool)>,
    /// The tables that have no collection.
    pub left_out: Vec<String>,
}

impl SqliteFile {
    /// Plans the import of the `chosen` tables, which may name their collections, or else of all.
    #[doc(hidden)]
    pub fn plan(
        &self,
        collections: &References,
        chosen: &[(&str, Option<&str>)],
    ) -> Result<SqlitePlan> {
        let all = self
            .tables
            .keys()
            .map(|name| (&**name, None))
            .filter(|_| chosen.is_empty());
        let (mut steps, mut left_out) = (Vec::new(), Vec::new());
        for (table, collection) in all.chain(chosen.iter().copied()) {
            let wanted = collection.unwrap_or_else(|| {
                self.definition(table)
                    .map_or(table, |definition| &definition.collection)
            });
            let exact = [Some(wanted), wanted.strip_prefix("private.")]
                .into_iter()
                .flatten()
                .find(|name| collections.contains_key(*name));
            match exact.or_else(|| {
                self.similar(table, collections)
                    .filter(|_| collection.is_none())
            }) {
                Some(collection) => steps.push((self.table(table)?, collection.to_owned(), false)),
                None if chosen.is_empty() => left_out.push(table.to_owned()),
                None => {
                    return Err(self.snapshot.error(format_args!(
                        "there is no collection `{wanted}`, but {}",
                        list(collections.keys())
                    )));
                }
            }
        }
        if steps.is_empty() {
            let (tables, collections) = (list(left_out.iter()), list(collections.keys()));
            return Err(self.snapshot.error(format_args!(
                "no table ({tables}) has the name of a collection ({collections})"
            )));
        }
        // Outside of a cycle, a collection reaches more collections than each of its targets does.
        steps.sort_by_cached_key(|(_, collection, _)| count_reachable(collection, collections));
        let mut later = BTreeSet::new();
        for (_, collection, precedes_targets) in steps.iter_mut().rev() {
            *precedes_targets = collections[collection]
                .iter()
                .any(|target| later.contains(target));
            later.insert(collection.clone());
        }
        Ok(SqlitePlan { steps, left_out })
    }

    /// Returns the collection whose name differs only in case, punctuation or its authority, unless that is ambiguous.
    fn similar<'c>(&self, table: &str, collections: &'c References) -> Option<&'c str> {
        let is_similar = |table: &str, collection: &str| {
            let unqualified = collection
                .split_once('.')
                .map_or(collection, |(_, name)| name);
            [collection, unqualified]
                .into_iter()
                .any(|name| folded(name) == folded(table))
        };
        let mut found = collections
            .keys()
            .filter(|collection| is_similar(table, collection));
        let collection = found.next().filter(|_| found.next().is_none())?;
        let mut rivals = self
            .tables
            .keys()
            .filter(|other| !other.eq_ignore_ascii_case(table));
        rivals
            .all(|other| !is_similar(other, collection))
            .then_some(collection)
    }
}

fn count_reachable(start: &str, collections: &References) -> usize {
    let (mut reached, mut pending) = (BTreeSet::new(), vec![start]);
    while let Some(name) = pending.pop() {
        if reached.insert(name) {
            pending.extend(
                collections
                    .get(name)
                    .into_iter()
                    .flatten()
                    .map(String::as_str),
            );
        }
    }
    reached.len()
}

fn list<'a>(names: impl Iterator<Item = &'a String>) -> String {
    names
        .map(|name| format!("`{name}`"))
        .collect::<Vec<_>>()
        .join(", ")
}
