//! Two collections that refer to each other and to themselves, and their copy in SQLite. Targets may be missing or expired.

use std::time::{Duration, SystemTime};

use bonsaidb_core::connection::Connection;
use bonsaidb_core::find::UpdateFields;
use bonsaidb_core::schema::{Collection, Ref, Schema, SerializedCollection};
use fastrand::Rng;
use jiff::Timestamp;
use rust_decimal::Decimal;
use serde::{Deserialize, Serialize};

use crate::item::pick;

pub const WORDS: [&str; 7] = ["", "a", "ab", "abc", "b", "éa", "éb"];
pub const PEOPLE: u64 = 24;
pub const VISITS: u64 = 150;

#[derive(Debug, Schema)]
#[schema(name = "reports", collections = [Person, Visit])]
pub struct Reports;

/// Both have the same fields, so that one generator serves them.
macro_rules! collection {
    ($type:ident, $name:literal, $(#[$index:meta])*) => {
        #[derive(Debug, Serialize, Deserialize, Collection)]
        #[collection(name = $name)]
        #[allow(clippy::duplicated_attributes)] // Indexes share fields.
        $(#[$index])*
        pub struct $type {
            name: String,
            size: i64,
            rank: Option<u8>,
            /// In quarters, which SQLite's floats have exactly.
            price: Decimal,
            time: Timestamp,
            tags: Vec<String>,
            #[references(unchecked)]
            host: Ref<Person>,
            #[references(unchecked)]
            friend: Option<Ref<Person>>,
            #[expires]
            until: Option<SystemTime>,
        }

        impl $type {
            /// Writes or deletes a random document, and returns the SQL that does the same.
            pub fn write(random: &mut Rng, id: u64, connection: &impl Connection) -> String {
                let deletion = format!("DELETE FROM {} WHERE id = {id};", $name);
                if random.u8(..8) == 0 {
                    Self::delete(&id, connection).unwrap();
                    return deletion;
                }
                let new = Self {
                    name: pick(random, WORDS).to_owned(),
                    size: random.i64(-4..8),
                    rank: random.bool().then(|| random.u8(..4)),
                    price: Decimal::new(25 * random.i64(-6..20), 2),
                    time: time(random),
                    tags: (0..random.u8(..4)).map(|_| pick(random, WORDS).into()).collect(),
                    host: Ref::new(random.u64(..PEOPLE)),
                    friend: random.bool().then(|| Ref::new(random.u64(..PEOPLE))),
                    until: (random.u8(..12) == 0).then_some(SystemTime::UNIX_EPOCH + DAY),
                };
                let Self { name, size, price, time, tags, host, .. } = &new;
                let (rank, friend) = (or_null(new.rank), or_null(new.friend));
                let sql = format!(
                    "{deletion} INSERT INTO {} SELECT {id}, '{name}', {size}, {rank}, {price}, \
                     '{time}', '{tags:?}', {host}, {friend} WHERE {};",
                    $name,
                    new.until.is_none()
                );
                new.overwrite_into(&id, connection).unwrap();
                sql
            }
        }
    };
}

collection!(Person, "people", #[index(name)] #[index(host)] #[index(friend, size)]);
collection!(Visit, "visits", #[index(size)] #[index(host, time)] #[index(friend)]);

const DAY: Duration = Duration::from_secs(86_400);

/// Returns a time near the start of 1970, 2021, 2025, or March 2024.
fn time(random: &mut Rng) -> Timestamp {
    let start = pick(random, [0, 1_609_459_200, 1_735_689_600, 1_709_251_200]);
    Timestamp::from_second(start + 86_400 * random.i64(-4..5) - random.i64(0..2)).unwrap()
}

fn or_null(value: Option<impl ToString>) -> String {
    value.map_or_else(|| "NULL".to_owned(), |value| value.to_string())
}

pub fn sqlite() -> rusqlite::Connection {
    let sqlite = rusqlite::Connection::open_in_memory().unwrap();
    for table in ["people", "visits"] {
        let columns = "id INTEGER PRIMARY KEY, name, size, rank, price, time, tags, host, friend";
        sqlite
            .execute_batch(&format!("CREATE TABLE {table} ({columns})"))
            .unwrap();
    }
    sqlite
}
