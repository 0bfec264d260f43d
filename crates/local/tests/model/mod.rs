//! A model-based test: random transactions, queries and reopens, compared with an in-memory reference model.
//!
//! The model is a sorted map of documents. It computes each view result by mapping all documents again. A failure
//! prints its seed, which reproduces it.

mod compare;
mod generate;
mod reference;
mod schema;

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Debug;

use bonsaidb_core::Error;
use bonsaidb_core::arc_bytes::serde::Bytes;
use bonsaidb_core::connection::{
    self, AccessPolicy, Connection, LowLevelConnection, Range, SerializedQueryKey, Sort,
};
use bonsaidb_core::document::{
    BorrowedDocument, CollectionDocument, DocumentId, Emit, Header, OwnedDocument, Revision,
};
use bonsaidb_core::internal::request::page::Selection;
use bonsaidb_core::internal::request::query::ViewQuery;
use bonsaidb_core::key::NextValueError;
use bonsaidb_core::schema::view::map;
use bonsaidb_core::schema::{
    Collection, CollectionMapReduce, CollectionName, ReduceResult, Schema, SerializedCollection,
    View, ViewMapResult, ViewMappedValue, ViewName, ViewSchema,
};
use bonsaidb_core::transaction::{Command, Operation, OperationResult, Transaction};
use bonsaidb_local::Database;
use bonsaidb_local::config::{Builder, StorageConfiguration};
use bonsaidb_testkit::disk::Random;
use bonsaidb_testkit::seeds::with_seeds;
use serde::{Deserialize, Serialize};
use tempfile::TempDir;

use self::compare::assert_same;
use self::reference::*;
use self::schema::*;

/// Seeded random choices.
struct Choices(Random);

impl Choices {
    fn below(&mut self, bound: u64) -> u64 {
        self.0.number() % bound
    }

    fn one_in(&mut self, bound: u64) -> bool {
        self.below(bound) == 0
    }

    fn pick<'a, T>(&mut self, among: &'a [T]) -> &'a T {
        let at = self.below(among.len() as u64);
        &among[usize::try_from(at).unwrap()]
    }
}

/// The database under test, its reference model, and the random generator.
struct Run {
    random: Choices,
    model: Model,
    folder: TempDir,
    is_in_memory: bool,
    db: Database,
}

fn open(folder: &TempDir, is_in_memory: bool) -> Database {
    let mut configuration = StorageConfiguration::new(folder.path());
    if is_in_memory {
        configuration = configuration.memory_only();
    }
    Database::open::<Everything>(configuration).unwrap()
}

impl Run {
    fn new(seed: u64, is_in_memory: bool) -> Self {
        let folder = tempfile::tempdir().unwrap();
        let db = open(&folder, is_in_memory);
        Self {
            random: Choices(Random::new(seed)),
            model: Model::new(),
            folder,
            is_in_memory,
            db,
        }
    }

    fn reopen(self) -> Self {
        let Self {
            random,
            model,
            folder,
            is_in_memory,
            db,
        } = self;
        drop(db);
        let db = open(&folder, is_in_memory);
        Self {
            random,
            model,
            folder,
            is_in_memory,
            db,
        }
    }

    fn step(mut self) -> Self {
        match self.random.below(40) {
            0..30 => self.transaction(),
            30..33 => self.delete_by_view(),
            33 => self.db.compact().unwrap(),
            34 | 35 if !self.is_in_memory => self = self.reopen(),
            _ => {}
        }
        self.compare_documents();
        self.compare_views();
        if self.random.one_in(10) {
            self.compare_executed();
        }
        self
    }

    fn transaction(&mut self) {
        let mut transaction = Transaction::new();
        // Short ones have a chance to succeed.
        let most = *self.random.pick(&[1, 1, 2, 8]);
        for _ in 0..=self.random.below(most) {
            let operation = self.operation();
            transaction.push(operation);
        }
        let expected = self.model.apply(&transaction);
        let seen = self.db.apply_transaction(transaction.clone());
        let context = format!("{transaction:?}");
        assert_same(&seen, &expected, &context);
    }

    fn delete_by_view(&mut self) {
        let view = self.random.pick(&views()).clone();
        let filter = Some(
            self.filter(&view)
                .unwrap_or(SerializedQueryKey::Multiple(vec![])),
        );
        let sources = self.model.mappings(&self.db, &view).into_iter();
        let sources: BTreeMap<_, _> = sources
            .filter(|mapping| matches(filter.as_ref(), &mapping.key))
            .map(|mapping| (mapping.source.id.clone(), mapping.source))
            .collect();
        let count = sources.len() as u64;
        if count > 0 {
            let mut transaction = Transaction::new();
            for header in sources.into_values() {
                transaction.push(Operation::delete(view.collection.clone(), header));
            }
            self.model.apply(&transaction).unwrap();
        }
        let policy = AccessPolicy::UpdateBefore;
        let query = ViewQuery {
            skip_unreadable: true,
            ..ViewQuery::new(&view, filter, policy)
        };
        let deleted = self.db.delete_selected(query).unwrap();
        assert_eq!(deleted, count);
    }
}

fn run(seed: u64, steps: usize, is_in_memory: bool) {
    let mut run = Run::new(seed, is_in_memory);
    for _ in 0..steps {
        run = run.step();
    }
    run.compare_executed();
    assert!(
        run.model.executed.len() > steps / 8,
        "it did next to nothing"
    );
}

#[test]
fn in_memory() {
    with_seeds(1, |seed| run(seed, 300, true));
}

#[test]
fn on_disk_with_reopening() {
    with_seeds(1, |seed| run(seed + 100, 150, false));
}
