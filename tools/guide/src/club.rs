//! The database of the first program in `docs/guide/reports.md`, which the later ones continue with.

#![allow(missing_docs, clippy::missing_errors_doc)] // the chapter explains them

use bonsaidb::prelude::*;
use serde::{Deserialize, Serialize};

#[derive(Debug, Serialize, Deserialize, Collection)]
#[collection(name = "members")]
pub struct Member {
    pub name: String,
    pub fee: u32,
    #[references(on_delete = clear)]
    pub sponsor: Option<Ref<Member>>,
}

#[derive(Debug, Serialize, Deserialize, Collection)]
#[collection(name = "bookings")]
pub struct Booking {
    #[references]
    pub member: Ref<Member>,
    pub start: jiff::Timestamp,
    pub hours: u32,
    pub extras: Vec<String>,
}

#[derive(Debug, Schema)]
#[schema(name = "club", collections = [Member, Booking])]
struct Club;

pub fn open() -> Result<Database, Box<dyn std::error::Error>> {
    let db = Database::open::<Club>(StorageConfiguration::default().memory_only())?;
    for (name, fee, sponsor) in [("Ada", 10, None), ("Ben", 12, Some(1)), ("Cy", 8, Some(1))] {
        Member {
            name: name.into(),
            fee,
            sponsor: sponsor.map(Ref::new),
        }
        .push_into(&db)?;
    }
    for (member, start, hours, extras) in [
        (1, "2031-05-20T09:00Z", 1, vec!["racket".into()]),
        (
            1,
            "2031-05-31T22:30Z",
            2,
            vec!["light".into(), "racket".into()],
        ),
        (2, "2031-06-02T17:00Z", 4, vec![]),
    ] {
        Booking {
            member: Ref::new(member),
            start: start.parse()?,
            hours,
            extras,
        }
        .push_into(&db)?;
    }
    Ok(db)
}
