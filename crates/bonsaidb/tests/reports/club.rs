//! The collections of these tests, and a few documents.

use std::fmt::Debug;
use std::time::SystemTime;

use bonsaidb::prelude::*;
use rust_decimal::Decimal;
use serde::{Deserialize, Serialize};

pub type Result<T = ()> = anyhow::Result<T>;

#[derive(Debug, Schema)]
#[schema(name = "club", collections = [Member, Booking])]
pub struct Club;

#[derive(Clone, Debug, Default, Serialize, Deserialize, Collection)]
#[collection(name = "members")]
#[index(name)]
pub struct Member {
    pub name: String,
    pub fee: Decimal,
    #[references(unchecked)]
    pub sponsor: Option<Ref<Member>>,
    #[expires]
    pub until: Option<SystemTime>,
}

#[derive(Clone, Debug, Serialize, Deserialize, Collection)]
#[collection(name = "bookings")]
#[index(member)]
#[index(each(guests))]
#[search(note)]
pub struct Booking {
    #[references(unchecked)]
    pub member: Ref<Member>,
    #[references(unchecked)]
    pub guests: Vec<Ref<Member>>,
    pub slots: u8,
    pub paid: Decimal,
    pub note: String,
    pub tags: Vec<String>,
}

pub fn member(name: &str) -> Member {
    Member {
        name: name.to_owned(),
        ..Member::default()
    }
}

pub fn booking(member: u64, slots: u8) -> Booking {
    Booking {
        member: Ref::new(member),
        guests: Vec::new(),
        slots,
        paid: Decimal::ZERO,
        note: String::new(),
        tags: Vec::new(),
    }
}

/// Sorts and groups spill at 1 MiB.
pub fn in_memory() -> StorageConfiguration {
    StorageConfiguration::default()
        .memory_only()
        .memory_bytes(8 << 20)
}

pub fn open() -> Result<Database> {
    fill(Database::open::<Club>(in_memory())?)
}

/// Each member sponsors the next. Ada has the bookings 1 and 2, Ben has 3, and Cy none. The member of booking 4 is missing.
pub fn fill(db: Database) -> Result<Database> {
    for (id, name, cents) in [(1, "Ada", 10), (2, "Ben", 20), (3, "Cy", 0)] {
        let (fee, sponsor) = (Decimal::new(cents, 2), (id > 1).then(|| Ref::new(id - 1)));
        Member {
            fee,
            sponsor,
            ..member(name)
        }
        .insert_into(&id, &db)?;
    }
    for (id, member, slots, note, guests) in [
        (1, 1, 1, "red clay", &[3, 9, 2][..]),
        (2, 1, 2, "red red", &[3, 3]),
        (3, 2, 200, "clay", &[]),
        (4, 9, 0, "", &[]),
    ] {
        Booking {
            guests: guests.iter().copied().map(Ref::new).collect(),
            tags: note.split_whitespace().map(str::to_owned).collect(),
            note: note.to_owned(),
            ..booking(member, slots)
        }
        .insert_into(&id, &db)?;
    }
    Ok(db)
}

/// Returns 100 members, whose names descend from `99`, with 30 bookings each.
pub fn large() -> Result<Database> {
    let db = Database::open::<Club>(in_memory())?;
    Member::push_all((0..100).rev().map(|n| member(&format!("{n:02}"))), &db)?;
    Booking::push_all((0..3_000).map(|n| booking(1 + n % 100, 1)), &db)?;
    Ok(db)
}

/// Returns the `Debug` form of a result, without quotes.
pub fn text(value: impl Debug) -> String {
    format!("{value:?}").replace('"', "")
}

#[track_caller]
pub fn fails_with<T: Debug>(part: &str, result: bonsaidb::core::Result<T>) {
    let message = result.unwrap_err().to_string();
    assert!(message.contains(part), "{message}");
}
