//! Random reports beside SQLite: paths, referrers, computed values and queries of groups, also in closures and in writes.

mod data;
mod terms;

use bonsaidb_core::connection::{Connection, LowLevelConnection, StorageConnection};
use bonsaidb_core::document::OwnedDocument;
use bonsaidb_core::find::Explanation;
use bonsaidb_core::internal::expr::evaluate::Evaluator;
use bonsaidb_core::internal::expr::syntax::{
    Edit, Filter, Order, Path, Update, parse_includes, parse_paths,
};
use bonsaidb_core::internal::request::Request;
use bonsaidb_core::internal::request::page::Page;
use bonsaidb_core::internal::request::query::include::Include;
use bonsaidb_core::internal::request::query::{
    Aggregation, Group, GroupSelection, Projection, Query, values,
};
use bonsaidb_core::internal::request::write::{Modification, Mutation, Target};
use bonsaidb_core::schema::{CollectionName, Qualified};
use bonsaidb_core::serialization::Value;
use bonsaidb_core::transaction::Transact;
use bonsaidb_local::Storage;
use bonsaidb_local::config::{Builder, StorageConfiguration};
use bonsaidb_testkit::seeds::with_seeds;
use fastrand::Rng;
use rusqlite::types::Value as Sql;

use self::data::{PEOPLE, Person, Reports, VISITS, Visit};
use self::terms::{Term, Terms, Type, fill};
use crate::item::pick;

/// One random query, and the ways to check it.
struct Report<'a, Cn> {
    connection: &'a Cn,
    sqlite: &'a rusqlite::Connection,
    terms: Terms<'a>,
    evaluator: Evaluator,
    query: Query,
    condition: String,
}

impl<'a, Cn: Connection> Report<'a, Cn> {
    fn new(
        connection: &'a Cn,
        sqlite: &'a rusqlite::Connection,
        random: &'a mut Rng,
        may_join: bool,
    ) -> Self {
        let table = pick(random, ["people", "visits"]);
        let (mut terms, name) = (
            Terms {
                random,
                table,
                level: 0,
                may_join,
            },
            CollectionName::private(table),
        );
        let (evaluator, (text, condition)) = (
            connection.schematic().evaluator(&name).unwrap(),
            terms.condition(2),
        );
        let query = Query::new(name).and(filter(&evaluator, &text));
        Self {
            connection,
            sqlite,
            terms,
            evaluator,
            query,
            condition,
        }
    }

    fn path(&self, text: &str) -> Path {
        println!("value: {text}");
        self.evaluator
            .translate_path(&parse_paths(text).unwrap()[0])
            .unwrap()
            .0
    }

    /// Returns the sort keys, their SQL, and whether the last one descends.
    fn order(&mut self, values: Vec<Term>) -> (Vec<Order>, String, bool) {
        let (mut keys, mut all, mut descends) = (Vec::new(), String::new(), false);
        for value in values {
            let key;
            (key, descends) = self.terms.sort_key(value);
            println!("order: {}", key.0);
            keys.extend(Order::parse_list(&key.0).unwrap());
            all.extend([&key.1, ", "]);
        }
        for key in &mut keys {
            self.evaluator.resolve_path(&mut key.path);
        }
        (keys, all, descends)
    }

    /// Gives the query an order, and returns the end of its SQL.
    fn sort(&mut self) -> String {
        let values = (0..self.terms.random.u8(..3))
            .map(|_| self.terms.any_value())
            .collect();
        let (keys, sql, descends) = self.order(values);
        self.query.order = keys;
        let (table, direction) = (self.terms.table, if descends { "DESC" } else { "" });
        format!(
            "FROM {table} t0 WHERE {} ORDER BY {sql} t0.id {direction}",
            self.condition
        )
    }

    fn page(&self, projection: Projection) -> Page {
        let request = Request::Select(self.query.clone().select(projection));
        self.connection
            .execute_request(request)
            .unwrap()
            .try_into()
            .unwrap()
    }

    #[track_caller]
    fn expect(&self, sql: &str, found: impl IntoIterator<Item = Vec<Value>>) {
        let mut statement = self.sqlite.prepare(sql).unwrap();
        let columns = 0..statement.column_count();
        let rows = statement.query_map([], |row| {
            columns
                .clone()
                .map(|at| row.get(at).map(sql_cell))
                .collect()
        });
        let expected: Vec<Vec<_>> = rows.unwrap().map(Result::unwrap).collect();
        let found: Vec<Vec<_>> = found
            .into_iter()
            .map(|row| row.iter().map(cell).collect())
            .collect();
        assert_eq!(found, expected, "{sql}");
    }

    /// Reads up to three pages.
    fn check_rows(&mut self) {
        let (value, rest, size) = (
            self.terms.any_value(),
            self.sort(),
            pick(self.terms.random, [1, 4, 9, 200]),
        );
        let fields = Projection::Fields(vec![self.path("$id"), self.path(&value.0)]);
        let skip = pick(self.terms.random, [0, 0, 3]);
        (self.query.limit, self.query.skip) = (Some(size), skip);
        for offset in [skip, skip + size, skip + 2 * size] {
            let page = self.page(fields.clone());
            let rows = page
                .documents
                .iter()
                .map(|row| values(&row.contents).unwrap());
            self.expect(
                &format!(
                    "SELECT t0.id, {} {rest} LIMIT {size} OFFSET {offset}",
                    value.1
                ),
                rows,
            );
            let Some(last) = page.sort_keys.iter().last() else {
                return;
            };
            (self.query.after, self.query.skip) = (page.token(last).to_string(), 0);
        }
    }

    fn check_children(&mut self) {
        let ((text, sql), _) = self.terms.referrers(1);
        let referrers = self
            .evaluator
            .translate_referrers(parse_includes(&text).unwrap().remove(0).1.unwrap());
        let include = Include::Referrers(Vec::new(), referrers.unwrap().into());
        let page = self.page(Projection::Including(Vec::new(), vec![include]));
        let (id, included) = (
            |one: &OwnedDocument| one.header.id.deserialize::<u64>().unwrap(),
            &page.included[0],
        );
        for (parent, children) in page.documents.iter().zip(&included.rows) {
            let sql = format!(
                "SELECT id FROM {}",
                sql.replace("t0.id", &id(parent).to_string())
            );
            self.expect(
                &sql,
                children
                    .iter()
                    .map(|at| vec![id(&included.documents[*at]).into()]),
            );
        }
    }

    fn check_groups(&mut self) {
        let (terms, ty) = (&mut self.terms, [Type::Integer, Type::Decimal, Type::Text]);
        let (ty, has_each) = (pick(terms.random, ty), terms.random.u8(..4) == 0);
        let key = if has_each {
            fill(["each(tags)", "tag"], &[])
        } else {
            terms.any_value()
        };
        let [result, tested, sorted] = [(); 3].map(|()| terms.aggregate(ty, 1));
        let computed = fill(
            ["({} * 2 - {})"; 2],
            &[
                terms.aggregate(Type::Decimal, 0),
                terms.aggregate(Type::Integer, 0),
            ],
        );
        let (second, having) = (terms.field("rank"), terms.comparison(tested, ty, None));
        let (limit, skip) = (
            pick(terms.random, [1, 3, 999, 999]),
            pick(terms.random, [0, 0, 1]),
        );
        let sorted = [sorted, key.clone(), computed.clone()]
            .into_iter()
            .filter(|_| terms.random.bool())
            .collect();
        let (order, order_sql, _) = self.order(sorted);
        let aggregation = Aggregation {
            selection: Some(Box::new(GroupSelection {
                having: filter(&self.evaluator, &having.0),
                order,
                skip,
                limit: Some(limit),
            })),
            ..Aggregation::new(
                vec![self.path(&key.0), self.path(&second.0)],
                vec![self.path(&result.0).into(), self.path(&computed.0).into()],
            )
        };
        let mut table = self.terms.table.to_owned();
        if has_each {
            table =
                format!("(SELECT DISTINCT t.*, e.value AS tag FROM {table} t, json_each(tags) e)");
        }
        let sql = format!(
            "SELECT {}, {}, {}, {} FROM {table} t0 WHERE {} GROUP BY 1, 2 HAVING {} \
             ORDER BY {order_sql} 1, 2 LIMIT {limit} OFFSET {skip}",
            key.1, second.1, result.1, computed.1, self.condition, having.1
        );
        let response = self
            .connection
            .execute_request(Request::Aggregate(self.query.clone().into(), aggregation));
        let row = |group: Group| {
            values(&group.values)
                .unwrap()
                .into_iter()
                .chain(group.results.iter().map(|one| one.value().unwrap()))
                .collect()
        };
        self.expect(
            &sql,
            Vec::<Group>::try_from(response.unwrap())
                .unwrap()
                .into_iter()
                .map(row),
        );
    }

    fn check_write(&mut self) {
        let (value, table) = (
            fill(
                ["coalesce({} % 7, 1)"; 2],
                &[self.terms.value(Type::Integer, 2)],
            ),
            self.terms.table,
        );
        let rows = format!(
            "WITH new AS MATERIALIZED (SELECT id, {} AS value {} LIMIT 3)",
            value.1,
            self.sort()
        );
        self.query.limit = Some(3);
        let (mutation, sql) = if self.terms.random.u8(..4) == 0 {
            (
                Mutation::Delete,
                format!("DELETE FROM {table} WHERE id IN (SELECT id FROM new)"),
            )
        } else {
            let update = Update::field(vec!["size".into()], Edit::Assign(self.path(&value.0)));
            (
                Mutation::Update(update),
                format!("UPDATE {table} SET size = value FROM new WHERE new.id = {table}.id"),
            )
        };
        let modification = Modification::new(Target::Query(self.query.clone()), mutation);
        let modified = modification
            .apply(self.query.collection.clone(), self.connection)
            .unwrap();
        assert_eq!(
            modified.count,
            self.sqlite.execute(&format!("{rows} {sql}"), []).unwrap() as u64
        );
        self.query = Query::new(self.query.collection.clone());
        let all = self
            .page(Projection::Fields(parse_paths("$id, size").unwrap()))
            .documents;
        self.expect(
            &format!("SELECT id, size FROM {table}"),
            all.iter().map(|row| values(&row.contents).unwrap()),
        );
    }

    fn check(&mut self) {
        match self.terms.random.u8(..8) {
            0 if self.terms.may_join => self.check_write(),
            1 if self.terms.may_join && self.terms.table == "people" => self.check_children(),
            ..4 => self.check_groups(),
            _ => self.check_rows(),
        }
    }
}

/// Parses a filter, and then its displayed text, which must mean the same.
fn filter(evaluator: &Evaluator, text: &str) -> Filter {
    println!("filter: {text}");
    let filter = evaluator.translate_filter(text.parse().unwrap()).unwrap();
    let shown = filter.to_string().parse::<Filter>().unwrap();
    evaluator.translate_filter(shown).unwrap()
}

/// Numbers are compared by their values, and decimals are text.
fn cell(value: &Value) -> Option<String> {
    let text = (*value != Value::None).then(|| value.to_string())?;
    Some(
        text.parse::<f64>()
            .map_or(text, |number| (number + 0.).to_string()),
    )
}

fn sql_cell(value: Sql) -> Option<String> {
    cell(&match value {
        Sql::Integer(number) => number.into(),
        Sql::Real(number) => Value::Float(number),
        Sql::Text(text) => text.into(),
        Sql::Null | Sql::Blob(_) => Value::None,
    })
}

fn write(
    connection: &impl Connection,
    sqlite: &rusqlite::Connection,
    random: &mut Rng,
    count: u64,
) {
    for _ in 0..count {
        let sql = match random.u64(..VISITS + 2 * PEOPLE) {
            id @ ..VISITS => Visit::write(random, id, connection),
            id => Person::write(random, id % PEOPLE, connection),
        };
        sqlite.execute_batch(&sql).unwrap();
    }
}

/// Returns the steps of all plans.
fn run(shards: u16, queries: usize) -> String {
    let mut steps = String::new();
    with_seeds(2, |seed| {
        let storage = Storage::open(
            StorageConfiguration::default()
                .memory_only()
                .with_schema::<Reports>()
                .unwrap(),
        )
        .unwrap();
        let database = &storage
            .create_sharded_database::<Reports>("reports", shards, false)
            .unwrap();
        let (sqlite, random) = (&data::sqlite(), &mut Rng::with_seed(seed));
        write(database, sqlite, random, 2 * VISITS);
        for _ in 0..queries {
            write(database, sqlite, random, 1);
            let mut report = Report::new(database, sqlite, random, shards == 1);
            report.check();
            let explain = Request::Explain(Box::new(report.query), None);
            steps += &Explanation::try_from(report.connection.execute_request(explain).unwrap())
                .unwrap()
                .to_string();
            if shards == 1 && random.u8(..4) == 0 {
                let seed = random.u64(..);
                sqlite.execute_batch("SAVEPOINT closure").unwrap();
                let committed = database.transact(|tx| {
                    let random = &mut Rng::with_seed(seed);
                    sqlite.execute_batch("ROLLBACK TO closure").unwrap();
                    write(tx, sqlite, random, 8);
                    Report::new(tx, sqlite, random, true).check();
                    Ok(())
                });
                committed.unwrap();
                sqlite.execute_batch("RELEASE closure").unwrap();
            }
        }
    });
    steps
}

#[test]
fn reports_agree_with_sqlite() {
    let steps = run(1, 200);
    for step in [
        "of the values of host",
        "of the values of $id",
        "in their order",
    ] {
        assert!(
            steps.contains(step),
            "no plan has started from the other side: {step}"
        );
    }
}

#[test]
fn computed_values_and_groups_on_shards_agree_with_sqlite() {
    run(3, 60);
}
