//! One random history: writes that go to the database and the oracles, and the comparison of each kind of query.

use std::collections::BTreeSet;

use bonsaidb_core::connection::{Connection, LowLevelConnection};
use bonsaidb_core::document::CollectionDocument;
use bonsaidb_core::find::UpdateFields;
use bonsaidb_core::schema::SerializedCollection;
use bonsaidb_core::transaction::Transact;
use bonsaidb_local::Database;
use fastrand::Rng;

use crate::condition::IDS;
use crate::item::Item;
use crate::oracle::{Oracles, TestQuery};

pub struct History {
    database: Database,
    is_sharded: bool,
    oracles: Oracles,
    random: Rng,
}

impl History {
    pub fn new(database: Database, seed: u64) -> Self {
        Self {
            is_sharded: database.count_shards().unwrap() > 1,
            database,
            oracles: Oracles::new(),
            random: Rng::with_seed(seed),
        }
    }

    /// Checks `count` queries, and returns the indexes and the kinds of plan that they have used.
    pub fn run(mut self, count: usize) -> BTreeSet<String> {
        let mut plans = BTreeSet::new();
        for _ in 0..count {
            while self.oracles.items.len() < 120 || self.random.u8(..4) == 0 {
                self.write();
            }
            let query = TestQuery::random(&mut self.random);
            let explanation = query.find(&self.database).explain().unwrap();
            // The output of a failed test ends with the query at fault.
            println!("{}\n{explanation}", query.sql());
            plans.extend(explanation.indexes.iter().map(ToString::to_string));
            plans.extend(explanation.is_scan.then(|| "scan".to_owned()));
            plans.extend((explanation.indexes.len() > 1).then(|| "union".to_owned()));

            self.check_rows(&self.database, &query);
            match self.random.u8(..16) {
                0 => self.modify(&query),
                1 | 2 if !self.is_sharded => self.check_own_writes(&query),
                3..7 => self.check_pages(query),
                7..13 => self.check_aggregates(&self.database, &query),
                _ => {
                    let stream = query.find(&self.database).stream().unwrap();
                    assert_eq!(ids(stream.map(Result::unwrap)), self.oracles.ids(&query));
                }
            }
        }
        plans
    }

    /// Changes one item in the oracles alone.
    fn next_write(&mut self) -> (u64, Option<Item>) {
        let id = self.random.u64(..IDS);
        let keeps = !self.oracles.items.contains_key(&id) || self.random.u8(..4) > 0;
        let item = keeps.then(|| Item::random(&mut self.random));
        self.oracles.set(id, item.clone());
        (id, item)
    }

    fn write(&mut self) -> u64 {
        let ((id, item), database) = (self.next_write(), &self.database);
        match item {
            Some(item) => _ = item.overwrite_into(&id, database).unwrap(),
            None => Item::get(&id, database)
                .unwrap()
                .unwrap()
                .delete(database)
                .unwrap(),
        }
        id
    }

    fn modify(&mut self, query: &TestQuery) {
        let (expected, find) = (self.oracles.ids(query), query.find(&self.database));
        let (deletes, in_batches) = (self.random.bool(), self.is_sharded || self.random.bool());
        // The update moves documents within the indexes that the query may be reading.
        let count = match (deletes, in_batches) {
            (true, false) => find.delete(),
            (true, true) => find.non_atomic().delete(),
            (false, false) => find.update(|item| item.votes.increment(1)),
            (false, true) => find.non_atomic().update(|item| item.votes.increment(1)),
        };
        assert_eq!(count.unwrap(), expected.len() as u64);
        for id in expected {
            let mut item = self.oracles.items[&id].clone();
            item.votes += 1;
            self.oracles.set(id, (!deletes).then_some(item));
        }
    }

    fn check_own_writes(&mut self, query: &TestQuery) {
        let writes = [(); 12].map(|()| self.next_write());
        let committed = self.database.transact(|tx| {
            for (id, item) in writes.clone() {
                match item {
                    Some(item) => _ = item.overwrite_into(&id, tx)?,
                    None => _ = Item::delete(&id, tx)?,
                }
            }
            self.check_rows(tx, query);
            self.check_aggregates(tx, query);
            Ok(())
        });
        committed.unwrap();
    }

    fn check_rows(&self, connection: &impl LowLevelConnection, query: &TestQuery) {
        let (expected, documents) = (
            self.oracles.ids(query),
            query.find(connection).documents().unwrap(),
        );
        let expected = expected
            .iter()
            .map(|id| (*id, self.oracles.items[id].votes))
            .collect::<Vec<_>>();
        assert_eq!(
            documents
                .iter()
                .map(|item| (item.header.id, item.contents.votes))
                .collect::<Vec<_>>(),
            expected
        );
        assert_eq!(
            query.find(connection).count().unwrap(),
            expected.len() as u64
        );
    }

    /// Pages have each document that did not change in between, once and in order.
    fn check_pages(&mut self, mut query: TestQuery) {
        (query.skip, query.limit) = (0, None);
        let (mut expected, mut found, mut changed) =
            (self.oracles.ids(&query), Vec::new(), BTreeSet::new());
        let mut after = Some(String::new());
        while let Some(token) = after {
            let page = query
                .find(&self.database)
                .page(self.random.u8(1..30).into(), token)
                .unwrap();
            found.extend(ids(page.items));
            after = page.next;
            changed.extend(self.random.bool().then(|| self.write()));
        }
        found.retain(|id| !changed.contains(id));
        expected.retain(|id| !changed.contains(id));
        assert_eq!(found, expected);
    }

    fn check_aggregates(&self, connection: &impl LowLevelConnection, query: &TestQuery) {
        let (find, oracles) = (|| query.find(connection), &self.oracles);
        let select = |columns: &str| format!("SELECT {columns} FROM ({})", query.sql());
        let totals = (
            find().sum(|item| item.votes).unwrap(),
            find().average(|item| item.votes).unwrap(),
            find().min(|item| item.owner).unwrap(),
            find()
                .max(|item| item.created)
                .unwrap()
                .map(jiff::Timestamp::as_millisecond),
        );
        same(
            &[totals],
            &oracles.rows(&select(
                "ifnull(sum(Votes), 0), avg(Votes), min(Owner), max(Created)",
            )),
        );

        // A limit would apply to the groups.
        let all = query.unlimited();
        let (grouped, select) = (
            || all.find(connection),
            |columns: &str| format!("SELECT {columns} FROM ({})", all.sql()),
        );
        let sums = grouped()
            .group_by(|item| item.team)
            .sum(|item| item.votes)
            .unwrap();
        same(
            &sums,
            &oracles.rows(&(select("Team, sum(Votes)") + &query.group_by(&["Team"]))),
        );

        let counts = grouped()
            .group_by(|item| (item.name, item.owner))
            .count()
            .unwrap()
            .into_iter();
        let counts = counts
            .map(|((name, owner), count)| (name, owner, count.cast_signed()))
            .collect::<Vec<_>>();
        same(
            &counts,
            &oracles.rows(&(select("Name, Owner, count(*)") + &query.group_by(&["Name", "Owner"]))),
        );

        let fields = find()
            .select(|item| (item.address.city, item.note))
            .rows()
            .unwrap();
        same(
            &fields,
            &oracles.rows(&query.sql().replacen('*', "City, Note", 1)),
        );
    }
}

/// Like `assert_eq`, and gives the expected rows the type of the others.
#[track_caller]
fn same<T: PartialEq + std::fmt::Debug>(found: &[T], expected: &[T]) {
    assert_eq!(found, expected);
}

fn ids(documents: impl IntoIterator<Item = CollectionDocument<Item>>) -> Vec<u64> {
    documents
        .into_iter()
        .map(|document| document.header.id)
        .collect()
}
