//! Random values and conditions, each as our text and as SQL. In SQL, each join is a correlated subquery.

use fastrand::Rng;

use super::data::WORDS;
use crate::item::pick;

/// Our text, and its SQL.
pub type Term = (String, String);

#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Type {
    Integer,
    Decimal,
    Text,
}

/// The generator for the rows of one table, whose alias is `t` and its level.
pub struct Terms<'a> {
    pub random: &'a mut Rng,
    pub table: &'static str,
    pub level: usize,
    pub may_join: bool,
}

impl Terms<'_> {
    fn inner(&mut self, table: &'static str) -> Terms<'_> {
        Terms {
            random: self.random,
            table,
            level: self.level + 1,
            may_join: self.level < 1,
        }
    }

    /// Returns a field of the row, or of a target.
    pub fn field(&mut self, name: &str) -> Term {
        if !self.may_join || self.random.bool() {
            return (name.replace("id", "$id"), format!("t{}.{name}", self.level));
        }
        let inner = self.inner("people").field(name);
        self.through(inner)
    }

    fn through(&mut self, (text, sql): Term) -> Term {
        let (reference, own, next) = (
            pick(self.random, ["host", "friend"]),
            self.level,
            self.level + 1,
        );
        (
            format!("{reference}.{text}"),
            format!("(SELECT {sql} FROM people t{next} WHERE t{next}.id = t{own}.{reference})"),
        )
    }

    fn constant(&mut self, ty: Type) -> Term {
        let text = match ty {
            Type::Integer => self.random.i8(-2..6).to_string(),
            Type::Decimal => pick(self.random, ["0.25", "1.5", "-0.75", "3"]).to_owned(),
            Type::Text => format!("'{}'", pick(self.random, WORDS)),
        };
        (text.clone(), text)
    }

    fn operand(&mut self, ty: Type, depth: u8) -> Term {
        if self.random.bool() {
            self.constant(ty)
        } else {
            self.value(ty, depth)
        }
    }

    pub fn any_value(&mut self) -> Term {
        let ty = pick(self.random, [Type::Integer, Type::Decimal, Type::Text]);
        if self.random.u8(..6) == 0 {
            self.period()
        } else {
            self.value(ty, 2)
        }
    }

    pub fn value(&mut self, ty: Type, depth: u8) -> Term {
        if depth == 0 || self.random.bool() {
            let name = match ty {
                Type::Integer => pick(self.random, ["size", "size", "rank", "id"]),
                Type::Decimal => "price",
                Type::Text => "name",
            };
            return self.field(name);
        }
        let (one, other) = (self.value(ty, depth - 1), self.operand(ty, depth - 1));
        match (self.random.u8(..8), ty) {
            (0, _) => fill(["coalesce({}, {})"; 2], &[one, other]),
            (1, _) => fill(
                ["if({}, {}, {})", "iif({}, {}, {})"],
                &[self.condition(depth - 1), other, one],
            ),
            (2 | 3, _) if self.may_join => self.subquery(ty, depth - 1),
            (_, Type::Text) => fill(["left({}, 1)", "substr({}, 1, 1)"], &[one]),
            (4, Type::Integer) => fill(
                [pick(self.random, ["({} / 2)", "({} % 3)", "({} / -3)"]); 2],
                &[one],
            ),
            (4, _) => fill(
                [pick(self.random, ["({} / 4.0)", "round({}, 0)"]); 2],
                &[one],
            ),
            (5, _) => fill(["({} * {})"; 2], &[self.value(Type::Integer, 0), one]),
            _ => fill(
                [pick(self.random, ["({} + {})", "({} - {})", "({} * {})"]); 2],
                &[other, one],
            ),
        }
    }

    fn period(&mut self) -> Term {
        let mut time = self.field("time");
        if self.random.bool() {
            let forms = [
                "add_seconds({}, 43200 * {})",
                "datetime({}, (43200 * {}) || ' seconds')",
            ];
            time = fill(forms, &[time, self.value(Type::Integer, 0)]);
        }
        let forms = [
            ["day({})", "date({})"],
            ["week({})", "strftime('%G-W%V', {})"],
            ["month({})", "strftime('%Y-%m', {})"],
            ["year({})", "strftime('%Y', {})"],
            [
                "seconds_since({}, '1970-01-02T00:00:00Z')",
                "(unixepoch({}) - 86400)",
            ],
        ];
        fill(pick(self.random, forms), &[time])
    }

    pub fn aggregate(&mut self, ty: Type, depth: u8) -> Term {
        match (self.random.u8(..5), ty) {
            (0, Type::Integer) => fill(["count()", "count(*)"], &[]),
            (1, Type::Integer) => fill(
                ["count_distinct({})", "count(DISTINCT {})"],
                &[self.value(Type::Text, depth)],
            ),
            (..4, Type::Integer | Type::Decimal) => {
                fill(["sum({})", "ifnull(sum({}), 0)"], &[self.value(ty, depth)])
            }
            _ => fill(
                [pick(self.random, ["min({})", "max({})"]); 2],
                &[self.value(ty, depth)],
            ),
        }
    }

    /// Returns some referrers of a person, and their table.
    pub fn referrers(&mut self, depth: u8) -> (Term, &'static str) {
        let (table, field) = (
            pick(self.random, ["people", "visits"]),
            pick(self.random, ["host", "friend"]),
        );
        let (own, next, limit) = (
            self.level,
            self.level + 1,
            pick(self.random, [0, 1, 3, 999, 999, 999]),
        );
        let parts = [
            self.inner(table).condition(depth),
            self.inner(table).value(Type::Integer, 0),
        ];
        let text = format!("referrers({table}, {field}).where({{}}).order(-{{}}).limit({limit})");
        let sql = format!(
            "(SELECT * FROM {table} t{next} WHERE {field} = t{own}.id AND {{}} \
             ORDER BY {{}} DESC, id DESC LIMIT {limit})"
        );
        (fill([&text, &sql], &parts), table)
    }

    fn subquery(&mut self, ty: Type, depth: u8) -> Term {
        if self.table != "people" {
            let inner = self.inner("people").subquery(ty, depth);
            return self.through(inner);
        }
        let (rows, table) = self.referrers(depth);
        let (text, sql) = self.inner(table).aggregate(ty, depth);
        (
            format!("{}.{text}", rows.0),
            format!("(SELECT {sql} FROM {} t{})", rows.1, self.level + 1),
        )
    }

    /// Our logic has two values.
    pub fn comparison(&mut self, left: Term, ty: Type, right: Option<Term>) -> Term {
        let forms = [
            ["{} == ({})", "({} IS {})"],
            ["{} != ({})", "({} IS NOT {})"],
            ["{} < ({})", "ifnull({} < {}, 0)"],
            ["{} >= ({})", "ifnull({} >= {}, 0)"],
        ];
        fill(
            pick(self.random, forms),
            &[left, right.unwrap_or_else(|| self.constant(ty))],
        )
    }

    pub fn condition(&mut self, depth: u8) -> Term {
        let ty = pick(self.random, [Type::Integer, Type::Decimal, Type::Text]);
        match (self.random.u8(..14), depth.checked_sub(1)) {
            (0, Some(depth)) => fill(["!({})", "(NOT {})"], &[self.condition(depth)]),
            (1, Some(depth)) => fill(
                ["({} || {})", "({} OR {})"],
                &[self.condition(depth), self.condition(depth)],
            ),
            (2 | 3, Some(depth)) => fill(
                ["({} && {})", "({} AND {})"],
                &[self.condition(depth), self.condition(depth)],
            ),
            (4 | 5, Some(depth)) if self.may_join && self.table == "people" => {
                fill(["{}.exists()", "EXISTS {}"], &[self.referrers(depth).0])
            }
            (6, _) => fill(["{} == null", "({} IS NULL)"], &[self.field("rank")]),
            (7, _) => fill(
                ["{}.contains('a')", "ifnull(instr({}, '\"a\"') > 0, 0)"],
                &[self.field("tags")],
            ),
            (8, _) => fill(
                ["{}.ends_with('b')", "ifnull({} GLOB '*b', 0)"],
                &[self.value(Type::Text, depth)],
            ),
            (9, _) => fill(["true"; 2], &[]),
            (number, _) => {
                let other = if ty == Type::Text {
                    ty
                } else {
                    pick(self.random, [Type::Integer, Type::Decimal])
                };
                let (left, right) = (
                    self.value(ty, depth),
                    (number == 10).then(|| self.value(other, depth)),
                );
                self.comparison(left, ty, right)
            }
        }
    }

    /// Returns a sort key, and whether it descends.
    pub fn sort_key(&mut self, value: Term) -> (Term, bool) {
        let forms = [
            ["{}"; 2],
            ["-{}", "{} DESC"],
            ["{} none last", "{} NULLS LAST"],
            ["-{} none first", "{} DESC NULLS FIRST"],
        ];
        let position = pick(self.random, [0, 0, 0, 1, 1, 1, 2, 3]);
        (fill(forms[position], &[value]), position % 2 == 1)
    }
}

/// Replaces each `{}` of two forms.
pub fn fill([text, sql]: [&str; 2], parts: &[Term]) -> Term {
    parts
        .iter()
        .fold((text.to_owned(), sql.to_owned()), |whole, part| {
            (
                whole.0.replacen("{}", &part.0, 1),
                whole.1.replacen("{}", &part.1, 1),
            )
        })
}
