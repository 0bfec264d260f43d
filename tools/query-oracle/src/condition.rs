//! Random conditions, each in three forms: a typed filter, SQL, and a Rust function.

use bonsaidb_core::field::{Condition, root};
use fastrand::Rng;

use crate::item::{Cell, Column, Item, pick, text, with_field};

/// Ids are below this.
pub const IDS: u64 = 200;

type Function = Box<dyn Fn(u64, &Item) -> bool>;

pub struct TestCondition {
    pub typed: Condition<Item>,
    /// It is never `NULL`, since filters have two-valued logic.
    pub sql: String,
    pub matches: Function,
}

impl TestCondition {
    pub fn random(random: &mut Rng, depth: u8) -> Self {
        let inner = |random: &mut Rng| Self::random(random, depth - 1);
        match random.u8(..if depth == 0 { 8 } else { 15 }) {
            0 => Self::on_text(random),
            1 => Self::on_tags(random),
            2..5 => Self::on_index(random),
            5..8 => {
                let (column, operator) = (pick(random, Column::ALL), any_operator(random));
                Self::compare(random, column, operator)
            }
            8..11 => inner(random).and(inner(random)),
            11..14 => inner(random).or(inner(random)),
            _ => inner(random).not(),
        }
    }

    pub fn always() -> Self {
        Self::new(Condition::all([]), "1", |_, _| true)
    }

    fn new(
        typed: Condition<Item>,
        sql: &str,
        matches: impl Fn(u64, &Item) -> bool + 'static,
    ) -> Self {
        Self {
            typed,
            sql: format!("({sql})"),
            matches: Box::new(matches),
        }
    }

    fn and(self, other: Self) -> Self {
        let sql = format!("{} AND {}", self.sql, other.sql);
        Self::new(self.typed & other.typed, &sql, move |id, item| {
            (self.matches)(id, item) && (other.matches)(id, item)
        })
    }

    fn or(self, other: Self) -> Self {
        let sql = format!("{} OR {}", self.sql, other.sql);
        Self::new(self.typed | other.typed, &sql, move |id, item| {
            (self.matches)(id, item) || (other.matches)(id, item)
        })
    }

    fn not(self) -> Self {
        Self::new(
            !self.typed,
            &format!("NOT {}", self.sql),
            move |id, item| !(self.matches)(id, item),
        )
    }

    /// Equalities on the leading columns of an index, and any comparison on the next.
    fn on_index(random: &mut Rng) -> Self {
        use Column::{City, Created, Name, Owner, Price, State, Team, Votes};
        let columns = pick::<&[Column], 6>(
            random,
            [
                &[Team, State, Created],
                &[Team, Votes],
                &[Name, Owner],
                &[Price, Team],
                &[State, Created],
                &[City],
            ],
        );
        let (last, operator) = (random.usize(..columns.len()), any_operator(random));
        let range = Self::compare(random, columns[last], operator);
        columns[..last].iter().fold(range, |rest, column| {
            let operator = pick(random, ["IS", "IS", "IN"]);
            Self::compare(random, *column, operator).and(rest)
        })
    }

    fn compare(random: &mut Rng, column: Column, operator: &'static str) -> Self {
        let count = if operator == "IN" { random.u8(..4) } else { 1 };
        let samples = (0..count)
            .map(|_| (random.u64(..IDS), Item::random(random)))
            .collect::<Vec<_>>();
        let cells = samples
            .iter()
            .map(|(id, item)| column.cell(*id, item))
            .collect::<Vec<_>>();
        // `None` is not a bound.
        let operator = if cells == [Cell::Null] && !operator.starts_with('I') {
            "IS NOT"
        } else {
            operator
        };
        let typed = with_field!(column, |field, value| {
            let mut values = samples.into_iter().map(|(id, item)| value(id, item));
            match operator {
                "IN" => field.is_in(values),
                "IS" => field.eq(values.next().unwrap()),
                "IS NOT" => field.ne(values.next().unwrap()),
                "<" => field.lt(values.next().unwrap()),
                "<=" => field.le(values.next().unwrap()),
                ">" => field.gt(values.next().unwrap()),
                _ => field.ge(values.next().unwrap()),
            }
        });
        let sql = cells.iter().fold("0".to_owned(), |sql, cell| {
            format!(
                "{sql} OR ifnull({column:?} {} {}, 0)",
                operator.replace("IN", "IS"),
                cell.sql()
            )
        });
        Self::new(typed, &sql, move |id, item| {
            let cell = column.cell(id, item);
            match operator {
                "IN" | "IS" => cells.contains(&cell),
                "IS NOT" => cell != cells[0],
                _ if cell == Cell::Null => false,
                "<" => cell < cells[0],
                "<=" => cell <= cells[0],
                ">" => cell > cells[0],
                _ => cell >= cells[0],
            }
        })
    }

    fn on_text(random: &mut Rng) -> Self {
        let (root, part) = (root::<Item>(), text(random).to_lowercase());
        let (column, typed, last_offset) = match random.u8(..5) {
            0 => (Column::Name, root.name.starts_with(&part), 0),
            1 => (
                Column::LowerName,
                root.name.lower().starts_with(part.to_uppercase()),
                0,
            ),
            2 => (Column::City, root.address.city.starts_with(&part), 0),
            3 => (Column::Note, root.note.starts_with(&part), 0),
            _ => (Column::Name, root.name.contains(&part), 99),
        };
        let sql = format!(
            "ifnull(instr({column:?}, {}) - 1 BETWEEN 0 AND {last_offset}, 0)",
            Cell::Text(part.clone()).sql()
        );
        Self::new(typed, &sql, move |id, item| match column.cell(id, item) {
            Cell::Text(text) => text.find(&part).is_some_and(|offset| offset <= last_offset),
            _ => false,
        })
    }

    fn on_tags(random: &mut Rng) -> Self {
        let (tags, bound) = (root::<Item>().tags, text(random));
        let literal = Cell::Text(bound.clone()).sql();
        let exists = |operator| {
            format!("EXISTS (SELECT 1 FROM tags WHERE item = Id AND tag {operator} {literal})")
        };
        match random.u8(..4) {
            0 => Self::new(
                tags.any(|tag| tag.gt(&bound)),
                &exists(">"),
                move |_, item| item.tags.iter().any(|tag| *tag > bound),
            ),
            1 => Self::new(
                tags.all(|tag| tag.le(&bound)),
                &format!("NOT {}", exists(">")),
                move |_, item| item.tags.iter().all(|tag| *tag <= bound),
            ),
            _ => Self::new(tags.contains(&bound), &exists("="), move |_, item| {
                item.tags.contains(&bound)
            }),
        }
    }
}

fn any_operator(random: &mut Rng) -> &'static str {
    pick(
        random,
        ["IS", "IS", "IS", "IN", "IS NOT", "<", "<=", ">", ">="],
    )
}
