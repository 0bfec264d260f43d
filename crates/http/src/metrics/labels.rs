//! A cardinality limit for the `database` label: the first 200 databases get their own, and the rest share `_other`.
//!
//! 1. A database keeps its own label until it is deleted. A database under `_other` takes a label that becomes free.
//! 2. The counters of `_other` never decrease, since they accumulate the increase of each database.

use std::collections::{BTreeMap, BTreeSet, HashMap};

use bonsaidb_local::statistics::{DatabaseStatistics, ViewStatistics};

/// The maximum number of databases with their own label.
const LABELS_MAX: usize = 200;
/// The shared label. A database of this name also gets it.
const OTHER: &str = "_other";

/// The metrics of a database, or of many.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct DatabaseMetrics {
    pub database: String,
    pub commits: u64,
    pub conflicts: u64,
    pub file_bytes: u64,
    pub views: BTreeMap<String, ViewMetrics>,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct ViewMetrics {
    pub lag_documents: u64,
    pub errors: u64,
}

impl From<&DatabaseStatistics> for DatabaseMetrics {
    fn from(statistics: &DatabaseStatistics) -> Self {
        let view = |view: &ViewStatistics| {
            let counted = ViewMetrics {
                lag_documents: view.behind_documents,
                errors: view.errors,
            };
            (view.name.to_string(), counted)
        };
        Self {
            database: statistics.name.clone(),
            commits: statistics.commits,
            conflicts: statistics.conflicts,
            file_bytes: statistics.file_bytes,
            views: statistics.views.iter().map(view).collect(),
        }
    }
}

/// The label assignments and counters of earlier scrapes.
#[derive(Debug, Default)]
pub(crate) struct Labels {
    named: BTreeSet<String>,
    /// The last values of each database under the shared label.
    others: HashMap<String, DatabaseMetrics>,
    /// The accumulated counters of the shared label.
    other: DatabaseMetrics,
}

impl Labels {
    /// Assigns labels, and merges the databases beyond the limit into one entry.
    pub fn assign(&mut self, databases: Vec<DatabaseMetrics>) -> Vec<DatabaseMetrics> {
        let existing = databases.iter().map(|database| &*database.database);
        let existing = existing.collect::<BTreeSet<_>>();
        self.named.retain(|name| existing.contains(&**name));
        self.others.retain(|name, _| existing.contains(&**name));
        self.other.file_bytes = 0;
        for view in self.other.views.values_mut() {
            view.lag_documents = 0;
        }
        let mut labelled = Vec::new();
        for database in databases {
            let has_label = self.named.contains(&database.database)
                || self.named.len() < LABELS_MAX && database.database != OTHER;
            if has_label {
                self.others.remove(&database.database);
                self.named.insert(database.database.clone());
                labelled.push(database);
            } else {
                OTHER.clone_into(&mut self.other.database);
                self.add_other(database);
            }
        }
        if !self.other.database.is_empty() {
            labelled.push(self.other.clone());
        }
        labelled
    }

    fn add_other(&mut self, now: DatabaseMetrics) {
        let before = self.others.get(&now.database).cloned().unwrap_or_default();
        let other = &mut self.other;
        other.commits += increase(before.commits, now.commits);
        other.conflicts += increase(before.conflicts, now.conflicts);
        other.file_bytes += now.file_bytes;
        for (name, view) in &now.views {
            let sum = other.views.entry(name.clone()).or_default();
            sum.lag_documents += view.lag_documents;
            let before = before.views.get(name).map_or(0, |view| view.errors);
            sum.errors += increase(before, view.errors);
        }
        self.others.insert(now.database.clone(), now);
    }
}

/// Returns the increase of a counter. A lower value means that the counter was reset.
const fn increase(before: u64, now: u64) -> u64 {
    if now < before { now } else { now - before }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn database(number: usize, commits: u64) -> DatabaseMetrics {
        let view = ViewMetrics {
            lag_documents: 1,
            errors: commits,
        };
        DatabaseMetrics {
            database: format!("db{number:03}"),
            commits,
            file_bytes: 10,
            views: BTreeMap::from([("view".to_owned(), view)]),
            ..DatabaseMetrics::default()
        }
    }

    fn databases(numbers: impl Iterator<Item = usize>, commits: u64) -> Vec<DatabaseMetrics> {
        numbers.map(|number| database(number, commits)).collect()
    }

    #[test]
    fn databases_beyond_the_limit_share_a_label() {
        let mut labels = Labels::default();
        assert_eq!(labels.assign(databases(0..200, 1)).len(), 200);
        let given = labels.assign(databases(0..203, 2));
        assert_eq!(given.len(), 201);
        let other = &given[200];
        assert_eq!((&*other.database, other.commits), (OTHER, 6));
        assert_eq!(other.file_bytes, 30);
        let view = other.views["view"];
        assert_eq!((view.lag_documents, view.errors), (3, 6));
    }

    #[test]
    fn counters_never_decrease_when_databases_are_created_and_deleted() {
        let mut labels = Labels::default();
        labels.assign(databases(100..303, 2));
        // Three new databases sort first by name, and one with the shared label is deleted.
        let given = labels.assign(databases((97..301).chain(302..303), 3));
        assert_eq!(given.len(), 201);
        assert!(given.iter().all(|one| one.database != "db097"));
        // 3 times 2 before, 2 times 1 more, and 3 times 3 of new ones.
        assert_eq!(given[200].commits, 6 + 2 + 9);
        assert_eq!(given[200].file_bytes, 50);
    }

    #[test]
    fn no_database_has_the_label_of_the_others() {
        let mut labels = Labels::default();
        let mut named_so = database(1, 5);
        named_so.database = OTHER.to_owned();
        let given = labels.assign(vec![named_so, database(2, 1)]);
        let names = given.iter().map(|one| &*one.database);
        assert_eq!(names.collect::<Vec<_>>(), ["db002", OTHER]);
    }
}
