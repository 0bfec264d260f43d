//! The sports club in both databases, with the same indexes and 32 MiB of memory each.

use std::path::Path;

use bonsaidb::prelude::*;
use jiff::civil::{DateTime, date};
use rust_decimal::Decimal;
use serde::{Deserialize, Serialize};

use crate::Result;

const FACILITIES: u32 = 9;

#[derive(Debug, Schema)]
#[schema(name = "club", collections = [Member, Facility, Booking])]
struct Club;

#[derive(Debug, Serialize, Deserialize, Collection)]
#[collection(name = "members", primary_key = u32)]
#[index(email)]
pub struct Member {
    pub surname: String,
    pub email: String,
}

#[derive(Debug, Serialize, Deserialize, Collection)]
#[collection(name = "facilities", primary_key = u32)]
pub struct Facility {
    pub name: String,
    pub member_price: Decimal,
    pub guest_price: Decimal,
}

#[derive(Debug, Serialize, Deserialize, Collection)]
#[collection(name = "bookings", primary_key = u32)]
#[allow(clippy::duplicated_attributes)] // Indexes share fields.
#[index(member, start)]
#[index(facility, start)]
#[index(start)]
pub struct Booking {
    #[references]
    pub facility: Ref<Facility>,
    /// The first member stands for all guests.
    #[references]
    pub member: Ref<Member>,
    pub start: DateTime,
    pub slots: u32,
}

const TABLES: &str = "
    PRAGMA journal_mode = wal;
    CREATE TABLE members (id INTEGER PRIMARY KEY, surname TEXT, email TEXT);
    CREATE TABLE facilities (id INTEGER PRIMARY KEY, name TEXT, member_price, guest_price);
    CREATE TABLE bookings (id INTEGER PRIMARY KEY, facility INT, member INT, start TEXT, slots INT);
    BEGIN;";

const INDEXES: &str = "
    CREATE INDEX by_email ON members (email);
    CREATE INDEX by_member ON bookings (member, start);
    CREATE INDEX by_facility ON bookings (facility, start);
    CREATE INDEX by_start ON bookings (start);
    COMMIT;
    ANALYZE;";

pub fn bonsai(folder: &Path) -> Result<Database> {
    Ok(Database::open::<Club>(
        StorageConfiguration::new(folder.join("club")).memory_bytes(32 << 20),
    )?)
}

pub fn sqlite(folder: &Path) -> Result<rusqlite::Connection> {
    let sqlite = rusqlite::Connection::open(folder.join("club.sqlite"))?;
    sqlite.execute_batch("PRAGMA cache_size = -32768")?;
    Ok(sqlite)
}

/// Returns a number below `end` that looks random.
fn scatter(number: u32, end: u32) -> u32 {
    let mixed = (number ^ end).wrapping_mul(0x9e37_79b9);
    ((mixed ^ mixed >> 15).wrapping_mul(0x85eb_ca6b) >> 8) % end
}

pub fn load(folder: &Path, bookings: u32, members: u32) -> Result {
    let (db, sqlite) = (bonsai(folder)?, sqlite(folder)?);
    sqlite.execute_batch(TABLES)?;
    let insert = |table, values: String| {
        sqlite.execute_batch(&format!("INSERT INTO {table} VALUES (NULL, {values})"))
    };
    let all = (0..members).map(|n| {
        let (surname, email) = (
            format!("Name {:x}", scatter(n, 4 * members)),
            format!("{n}@example.org"),
        );
        insert("members", format!("'{surname}', '{email}'")).map(|()| Member { surname, email })
    });
    Member::push_all(all.collect::<rusqlite::Result<Vec<_>>>()?, &db)?;
    for n in 0..i64::from(FACILITIES) {
        let (name, member_price, guest_price) = (
            format!("Court {n}"),
            Decimal::new(125 * n, 2),
            Decimal::new(50 + 35 * n, 1),
        );
        insert(
            "facilities",
            format!("'{name}', {member_price}, {guest_price}"),
        )?;
        Facility {
            name,
            member_price,
            guest_price,
        }
        .push_into(&db)?;
    }
    for first in (0..bookings).step_by(10_000) {
        let batch = (first..bookings.min(first + 10_000)).map(|n| {
            let (facility, slots) = (Ref::new(1 + scatter(n, FACILITIES)), 1 + scatter(n, 6));
            let member = Ref::new(if n % 5 == 0 {
                1
            } else {
                1 + scatter(n, members)
            });
            let half_hours = i64::from(n / 8 + scatter(n, 500));
            let start =
                date(2029, 1, 1).at(8, 0, 0, 0) + jiff::SignedDuration::from_mins(30 * half_hours);
            insert(
                "bookings",
                format!("{facility}, {member}, '{start}', {slots}"),
            )
            .map(|()| Booking {
                facility,
                member,
                start,
                slots,
            })
        });
        Booking::push_all(batch.collect::<rusqlite::Result<Vec<_>>>()?, &db)?;
    }
    // The lazy indexes catch up here.
    Booking::find(&db).order_by(|b| b.start).first()?;
    Member::find(&db).order_by(|m| m.email).first()?;
    Ok(sqlite.execute_batch(INDEXES)?)
}
