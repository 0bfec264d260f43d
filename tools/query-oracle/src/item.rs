//! The test collection, with an index of each form, and its columns as the oracles see them.

use bonsaidb_core::field::Fields;
use bonsaidb_core::key::Key;
use bonsaidb_core::schema::Collection;
use fastrand::Rng;
use jiff::Timestamp;
use rust_decimal::Decimal;
use serde::{Deserialize, Serialize};

#[derive(Clone, Debug, Serialize, Deserialize, Collection)]
#[collection(name = "items")]
#[index(team, state, desc(created))]
#[index(team, votes, reduce = (count, sum(votes), max(created)))]
#[index(desc(name), owner, eager)]
#[index(lower(name))]
#[index(each(tags), votes)]
#[index(each(owner))]
#[index(address.city, reduce = (count, sum(votes), min(owner), average(votes)))]
#[index(desc(score))]
#[index(desc(note))]
#[index(price, team)]
#[index(created, where = |item| item.state.eq(State::Open))]
#[allow(clippy::duplicated_attributes)] // a field in two indexes
pub struct Item {
    pub team: u8,
    pub state: State,
    pub created: Timestamp,
    #[serde(rename = "upVotes")]
    pub votes: i32,
    pub name: String,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub owner: Option<u16>,
    pub tags: Vec<String>,
    pub address: Address,
    pub score: f64,
    pub price: Decimal,
    pub note: Option<String>,
}

/// The variants are not in alphabetical order.
#[derive(Clone, Copy, Debug, PartialEq, Serialize, Deserialize, Key)]
#[serde(rename_all = "lowercase")]
pub enum State {
    Open,
    Blocked,
    Done,
}

#[derive(Clone, Debug, Serialize, Deserialize, Fields)]
pub struct Address {
    pub city: String,
}

pub fn pick<T, const N: usize>(random: &mut Rng, values: [T; N]) -> T {
    random.choice(values).unwrap()
}

pub fn text(random: &mut Rng) -> String {
    pick(
        random,
        [
            "",
            "\0",
            "a",
            "a\0",
            "a\u{1}",
            "A",
            "ab",
            "Ab",
            "abc",
            "b",
            "Ä",
            "ä",
            "\u{10ffff}",
        ],
    )
    .to_owned()
}

impl Item {
    pub fn random(random: &mut Rng) -> Self {
        let millis = pick(random, [-1_500, -1_000, -500, 0, 1, 500, 1_000, 1 << 40]);
        Self {
            team: pick(random, [0, 1, 2, 7, 254, 255]),
            state: pick(random, [State::Open, State::Blocked, State::Done]),
            created: Timestamp::from_millisecond(millis).unwrap(),
            votes: pick(random, [i32::MIN, -256, -1, 0, 1, 255, 256, 1 << 30]),
            name: text(random),
            owner: pick(
                random,
                [
                    None,
                    None,
                    Some(0),
                    Some(1),
                    Some(255),
                    Some(256),
                    Some(u16::MAX),
                ],
            ),
            tags: (0..random.u8(..4)).map(|_| text(random)).collect(),
            address: Address { city: text(random) },
            score: pick(
                random,
                [
                    f64::NEG_INFINITY,
                    -1.5,
                    -0.,
                    0.,
                    0.25,
                    1.,
                    1e15,
                    f64::INFINITY,
                    f64::NAN,
                    -f64::NAN,
                ],
            ),
            price: pick(
                random,
                ["-10", "-9.99", "0", "0.00", "1", "1.0", "1.05", "9.5", "10"],
            )
            .parse()
            .unwrap(),
            note: random.bool().then(|| text(random)),
        }
    }
}

/// A value of SQLite. The derived order is SQLite's too.
#[derive(Clone, Debug, PartialEq, PartialOrd)]
pub enum Cell {
    Null,
    Number(f64),
    Text(String),
}

impl Cell {
    pub fn sql(&self) -> String {
        match self {
            Self::Null => "NULL".to_owned(),
            Self::Number(number) => number.to_string().replace("inf", "9e999"),
            Self::Text(text) => format!(
                "CAST(x'{}' AS TEXT)",
                bonsaidb_core::internal::support::hex::encode(text.as_bytes())
            ),
        }
    }
}

/// A column of the oracles. Its name in SQL is its `Debug` form.
#[derive(Clone, Copy, Debug)]
pub enum Column {
    Id,
    Team,
    State,
    Created,
    Votes,
    Name,
    LowerName,
    Owner,
    City,
    Score,
    Price,
    Note,
}

impl Column {
    pub const ALL: [Self; 12] = [
        Self::Id,
        Self::Team,
        Self::State,
        Self::Created,
        Self::Votes,
        Self::Name,
        Self::LowerName,
        Self::Owner,
        Self::City,
        Self::Score,
        Self::Price,
        Self::Note,
    ];

    #[allow(clippy::cast_precision_loss)] // all are below 2^53
    pub fn cell(self, id: u64, item: &Item) -> Cell {
        match self {
            Self::Id => Cell::Number(id as f64),
            Self::Team => Cell::Number(item.team.into()),
            Self::State => Cell::Number((item.state as u8).into()),
            Self::Created => Cell::Number(item.created.as_millisecond() as f64),
            Self::Votes => Cell::Number(item.votes.into()),
            Self::Name => Cell::Text(item.name.clone()),
            Self::LowerName => Cell::Text(item.name.to_lowercase()),
            Self::Owner => item
                .owner
                .map_or(Cell::Null, |owner| Cell::Number(owner.into())),
            Self::City => Cell::Text(item.address.city.clone()),
            // SQLite has no NaN, and sorts text after all numbers.
            Self::Score if item.score.is_nan() => Cell::Text("NaN".to_owned()),
            Self::Score => Cell::Number(item.score),
            Self::Price => Cell::Number(item.price.to_string().parse().unwrap()),
            Self::Note => item.note.clone().map_or(Cell::Null, Cell::Text),
        }
    }
}

/// Evaluates `$body` with the typed field of a column, and a function that takes its value from an id and an item.
macro_rules! with_field {
    ($column:expr, |$field:ident, $value:ident| $body:expr) => {{
        let root = bonsaidb_core::field::root::<Item>();
        with_field!(@match $column, $field, $value, $body;
            Id: root.id(), |id, _| id;
            Team: root.team, |_, item| item.team;
            State: root.state, |_, item| item.state;
            Created: root.created, |_, item| item.created;
            Votes: root.votes, |_, item| item.votes;
            Name: root.name, |_, item| item.name;
            LowerName: root.name.lower(), |_, item| item.name;
            Owner: root.owner, |_, item| item.owner;
            City: root.address.city, |_, item| item.address.city;
            Score: root.score, |_, item| item.score;
            Price: root.price, |_, item| item.price;
            Note: root.note, |_, item| item.note;
        )
    }};
    (
        @match $column:expr, $field:ident, $value:ident, $body:expr;
        $($name:ident: $path:expr, $take:expr;)*
    ) => {
        match $column {
            $(Column::$name => {
                let ($field, $value): (_, fn(u64, Item) -> _) = ($path, $take);
                $body
            })*
        }
    };
}

pub(crate) use with_field;
