//! Random writes to a database and to its oracle, and the comparison of their search results.

use std::collections::BTreeMap;

use bonsaidb_core::Error;
use bonsaidb_core::schema::SerializedCollection;
use bonsaidb_core::search::Hit;
use bonsaidb_core::transaction::{Operation, Transaction};
use bonsaidb_local::Database;
use bonsaidb_testkit::disk::Random;

use super::generate::{self, Query};
use super::oracle::Oracle;
use super::schema::{Id, Issue, Variant};

/// A query whose scores depend on nearly every document.
pub const BROAD: &str = "the OR report OR sav* OR crash";

/// The new contents of documents; `None` deletes.
pub type Writes<K> = BTreeMap<K, Option<Issue>>;

/// A generator of writes and queries, with their expected results.
#[derive(Clone)]
pub struct Model<C: Variant> {
    pub oracle: Oracle<C>,
    pub random: Random,
    inserted: usize,
}

impl<C: Variant> Model<C> {
    pub fn new(seed: u64) -> Self {
        Self {
            oracle: Oracle::new(),
            random: Random::new(seed),
            inserted: 0,
        }
    }

    /// Returns the model of the same documents with another index.
    pub fn convert<D: Variant<PrimaryKey = C::PrimaryKey>>(self) -> Model<D> {
        let mut oracle = Oracle::new();
        for (id, document) in self.oracle.documents {
            oracle.insert(id, document.issue.clone());
        }
        Model {
            oracle,
            random: self.random,
            inserted: self.inserted,
        }
    }

    /// Generates new documents, and changes of earlier ones, which may be deleted.
    pub fn generate(&mut self, inserts: usize, changes: usize) -> Writes<C::PrimaryKey> {
        let (mut writes, random) = (Writes::new(), &mut self.random);
        for _ in 0..changes.min(self.inserted) {
            // Recent documents are still in memory.
            let recent = if random.chance(25) {
                self.inserted.min(20)
            } else {
                self.inserted
            };
            let (id, new) = (
                Id::nth(self.inserted - random.below(recent)),
                generate::issue(random),
            );
            let contents = match (random.below(5), self.oracle.documents.get(&id)) {
                (0 | 1, Some(_)) => None,
                (2, Some(old)) => Some(Issue {
                    team: new.team,
                    rank: new.rank,
                    ..old.issue.clone()
                }),
                _ => Some(new),
            };
            writes.insert(id, contents);
        }
        for _ in 0..inserts {
            self.inserted += 1;
            writes.insert(Id::nth(self.inserted), Some(generate::issue(random)));
        }
        writes
    }

    /// Applies writes to the oracle alone.
    pub fn record(&mut self, writes: &Writes<C::PrimaryKey>) {
        for (id, contents) in writes.clone() {
            match contents {
                Some(issue) => self.oracle.insert(id, issue),
                None => drop(self.oracle.documents.remove(&id)),
            }
        }
    }

    /// Applies writes in one transaction.
    pub fn apply(&mut self, db: &Database, writes: &Writes<C::PrimaryKey>) -> Result<(), Error> {
        let mut transaction = Transaction::new();
        for (id, contents) in writes {
            transaction.push(match contents {
                Some(issue) => Operation::overwrite_serialized::<C, _>(id, &issue.clone().into())?,
                None => Operation::delete(
                    C::collection_name(),
                    C::get(id, db)?.unwrap().header.try_into()?,
                ),
            });
        }
        transaction.apply(db).map(|_| self.record(writes))
    }

    pub fn write(&mut self, db: &Database, inserts: usize, changes: usize) {
        let writes = self.generate(inserts, changes);
        self.apply(db, &writes).unwrap();
    }

    /// Compares a broad query and a random one, and verifies the index before and after it catches up.
    pub fn check(&mut self, db: &Database) {
        assert_eq!(db.verify().unwrap(), []);
        assert!(!self.compare(db, &BROAD.into()).unwrap().is_empty());
        self.check_random_query(db);
        assert_eq!(db.verify().unwrap(), []);
    }

    /// Checks the hits, the count, a limit and the first pages of a query. Returns the number of hits.
    pub fn check_random_query(&mut self, db: &Database) -> usize {
        let query = generate::query(&mut self.random);
        let all = self.compare(db, &query).unwrap();
        let search = || C::select(db, &query).snippets(0);
        let part = |skip: u8, limit: u8| {
            all.iter()
                .skip(skip.into())
                .take(limit.into())
                .cloned()
                .collect::<Vec<_>>()
        };
        assert_eq!(search().count().unwrap(), all.len() as u64, "{query:?}");

        let (skip, limit) = (
            [0, 0, 3][self.random.below(3)],
            [1, 2, 10, 30][self.random.below(4)],
        );
        assert_eq!(
            scores(
                search()
                    .skip(skip.into())
                    .limit(limit.into())
                    .hits()
                    .unwrap()
            ),
            part(skip, limit),
            "{query:?}"
        );
        let mut token = None::<String>;
        for start in [0, limit, 2 * limit] {
            let page = search().page(limit.into(), token.as_deref()).unwrap();
            assert_eq!(scores(page.items), part(start, limit), "{query:?}");
            assert_eq!(
                page.next.is_some(),
                all.len() > (start + limit).into(),
                "{query:?}"
            );
            token = page.next;
            if token.is_none() {
                break;
            }
        }
        all.len()
    }

    /// Compares the documents, the scores and the order of all hits with the oracle, and returns them.
    pub fn compare(
        &self,
        db: &Database,
        query: &Query,
    ) -> Result<Vec<(C::PrimaryKey, f32)>, Error> {
        let hits = C::select(db, query).snippets(0).hits()?;
        let (mut expected, mut order) = (self.oracle.search(query), Vec::new());
        for Hit {
            document, score, ..
        } in &hits
        {
            let id = &document.header.id;
            let exact = expected
                .remove(id)
                .unwrap_or_else(|| panic!("{query:?} finds {document:?}"));
            assert!(
                (f64::from(*score) / exact - 1.0).abs() < 1e-6,
                "{query:?} scores {score}, not {exact}: {document:?}"
            );
            let issue = &self.oracle.documents[id].issue;
            assert_eq!(document.contents, issue.clone().into());
            order.push((
                if query.is_by_rank {
                    issue.rank.into()
                } else {
                    -score
                },
                id,
            ));
        }
        assert!(expected.is_empty(), "{query:?} misses {expected:?}");
        assert!(order.is_sorted(), "{query:?} gives {order:?}");
        Ok(scores(hits))
    }
}

pub fn scores<C: SerializedCollection>(hits: Vec<Hit<C>>) -> Vec<(C::PrimaryKey, f32)> {
    hits.into_iter()
        .map(|hit| (hit.document.header.id, hit.score))
        .collect()
}

/// Catches the index up.
pub fn refresh<C: Variant>(db: &Database) {
    C::select(db, &"crash".into()).count().unwrap();
}
