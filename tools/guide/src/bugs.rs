//! The database of the first program in `docs/guide/queries.md`, which the later ones continue with.

#![allow(missing_docs, clippy::missing_errors_doc)] // the chapter explains them

use bonsaidb::prelude::*;
use serde::{Deserialize, Serialize};

#[derive(Debug, Serialize, Deserialize, Collection)]
#[collection(name = "bugs")]
#[index(status, votes)]
pub struct Bug {
    pub title: String,
    pub status: Status,
    pub votes: u32,
    pub labels: Vec<String>,
    pub assignee: Option<String>,
}

#[derive(Debug, Clone, Copy, PartialEq, Serialize, Deserialize, Key)]
pub enum Status {
    Open,
    Done,
}

pub fn open() -> Result<Database, bonsaidb::core::Error> {
    let db = Database::open::<Bug>(StorageConfiguration::default().memory_only())?;
    for (title, status, votes, label) in [
        ("Menu flickers", Status::Open, 3, "ui"),
        ("Export is slow", Status::Open, 8, "speed"),
        ("Button is hidden", Status::Open, 5, "ui"),
        ("Wrong icon", Status::Done, 1, "ui"),
    ] {
        let (title, labels) = (title.to_owned(), vec![label.to_owned()]);
        Bug {
            title,
            status,
            votes,
            labels,
            assignee: None,
        }
        .push_into(&db)?;
    }
    Ok(db)
}
