//! The two oracles, a scan of a map and SQLite, and the random queries that they execute.

use std::cmp::Ordering;
use std::collections::BTreeMap;
use std::rc::Rc;

use bonsaidb_core::connection::LowLevelConnection;
use bonsaidb_core::find::{Find, Findable};
use fastrand::Rng;

use crate::condition::TestCondition;
use crate::item::{Cell, Column, Item, pick, with_field};

pub struct TestQuery {
    condition: Rc<TestCondition>,
    /// Columns, and whether each descends.
    order: Vec<(Column, bool)>,
    pub skip: u8,
    pub limit: Option<u8>,
}

impl TestQuery {
    pub fn random(random: &mut Rng) -> Self {
        use Column::{Created, Name, Owner, State, Team, Votes};
        let any = [pick(random, Column::ALL), pick(random, Column::ALL)];
        let columns = pick::<&[Column], 10>(
            random,
            [
                &[],
                &[],
                &any[..1],
                &any[..1],
                &any,
                &[Created],
                &[Votes],
                &[State, Created],
                &[Team, Votes],
                &[Name, Owner],
            ],
        );
        Self {
            condition: if random.u8(..8) == 0 {
                TestCondition::always()
            } else {
                TestCondition::random(random, 3)
            }
            .into(),
            order: columns
                .iter()
                .map(|column| (*column, random.bool()))
                .collect(),
            skip: pick(random, [0, 0, 0, 0, 0, 1, 9]),
            limit: pick(
                random,
                [None, None, None, None, Some(0), Some(1), Some(5), Some(30)],
            ),
        }
    }

    pub fn find<'a, Cn: LowLevelConnection>(&self, connection: &'a Cn) -> Find<'a, Cn, Item> {
        let mut find = Item::find(connection)
            .filter(|_| self.condition.typed.clone())
            .skip(self.skip.into());
        for &(column, descends) in &self.order {
            find = find.order_by(|_| {
                with_field!(column, |field, _value| if descends {
                    field.desc()
                } else {
                    field.asc()
                })
            });
        }
        match self.limit {
            Some(limit) => find.limit(limit.into()),
            None => find,
        }
    }

    pub fn unlimited(&self) -> Self {
        Self {
            condition: Rc::clone(&self.condition),
            order: self.order.clone(),
            skip: 0,
            limit: None,
        }
    }

    /// Returns the end of its SQL with groups, which follow its first sort keys.
    pub fn group_by(&self, columns: &[&str]) -> String {
        let mut order = String::new();
        for (column, descends) in &self.order {
            let name = format!("{column:?}");
            if !columns.contains(&name.trim_start_matches("Lower")) {
                break;
            }
            order.extend([name.as_str(), if *descends { " DESC, " } else { ", " }]);
        }
        let columns = columns.join(", ");
        format!(" GROUP BY {columns} ORDER BY {order}{columns}")
    }

    /// Returns the order with its tiebreaker: the id, in the direction of the last column.
    fn total_order(&self) -> impl Iterator<Item = (Column, bool)> {
        let descends = self.order.last().is_some_and(|(_, descends)| *descends);
        self.order.iter().copied().chain([(Column::Id, descends)])
    }

    pub fn sql(&self) -> String {
        let order = self.total_order().map(|(column, descends)| {
            format!("{column:?} {}", if descends { "DESC" } else { "ASC" })
        });
        format!(
            "SELECT * FROM items WHERE {} ORDER BY {} LIMIT {} OFFSET {}",
            self.condition.sql,
            order.collect::<Vec<_>>().join(", "),
            self.limit.map_or(-1, i32::from),
            self.skip
        )
    }
}

pub struct Oracles {
    pub items: BTreeMap<u64, Item>,
    sqlite: rusqlite::Connection,
}

impl Oracles {
    pub fn new() -> Self {
        let sqlite = rusqlite::Connection::open_in_memory().unwrap();
        let columns = Column::ALL.map(|column| format!("{column:?}")).join(", ");
        let tables = format!(
            "CREATE TABLE items ({columns}); CREATE TABLE tags (item, tag); CREATE INDEX by_item \
             ON tags (item);"
        );
        sqlite.execute_batch(&tables).unwrap();
        Self {
            items: BTreeMap::new(),
            sqlite,
        }
    }

    /// Stores an item, or deletes it.
    pub fn set(&mut self, id: u64, item: Option<Item>) {
        let execute = |sql: String| self.sqlite.execute_batch(&sql).unwrap();
        execute(format!(
            "DELETE FROM items WHERE Id = {id}; DELETE FROM tags WHERE item = {id};"
        ));
        self.items.remove(&id);
        let Some(item) = item else { return };
        let cells = Column::ALL.map(|column| column.cell(id, &item).sql());
        execute(format!("INSERT INTO items VALUES ({})", cells.join(", ")));
        for tag in &item.tags {
            execute(format!(
                "INSERT INTO tags VALUES ({id}, {})",
                Cell::Text(tag.clone()).sql()
            ));
        }
        self.items.insert(id, item);
    }

    /// Returns the ids that both oracles select.
    pub fn ids(&self, query: &TestQuery) -> Vec<u64> {
        let mut ids = self.items.keys().copied().collect::<Vec<_>>();
        ids.retain(|id| (query.condition.matches)(*id, &self.items[id]));
        ids.sort_by(|one, other| {
            let mut orderings = query.total_order().map(|(column, descends)| {
                let [one, other] = if descends { [other, one] } else { [one, other] }
                    .map(|id| column.cell(*id, &self.items[id]));
                one.partial_cmp(&other).unwrap()
            });
            orderings
                .find(|ordering| ordering.is_ne())
                .unwrap_or(Ordering::Equal)
        });
        let ids = ids
            .into_iter()
            .skip(query.skip.into())
            .take(query.limit.map_or(usize::MAX, usize::from))
            .collect::<Vec<_>>();
        let rows = self
            .rows::<(u32,)>(&query.sql())
            .into_iter()
            .map(|(id,)| u64::from(id));
        assert_eq!(
            ids,
            rows.collect::<Vec<_>>(),
            "the oracles differ: {}",
            query.sql()
        );
        ids
    }

    pub fn rows<T: for<'a> TryFrom<&'a rusqlite::Row<'a>, Error = rusqlite::Error>>(
        &self,
        sql: &str,
    ) -> Vec<T> {
        let mut statement = self.sqlite.prepare(sql).unwrap();
        statement
            .query_map([], |row| row.try_into())
            .unwrap()
            .map(Result::unwrap)
            .collect()
    }
}
