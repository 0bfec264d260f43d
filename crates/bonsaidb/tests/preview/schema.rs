//! The types in the backups. Their stored forms must stay as they are.

use std::path::Path;

use bonsaidb::core::document::{CollectionDocument, Emit};
use bonsaidb::core::keyvalue::Timestamp;
use bonsaidb::core::schema::{
    Collection, CollectionMapReduce, ReduceResult, Ref, Schema, View, ViewMapResult,
    ViewMappedValue, ViewSchema,
};
use bonsaidb::files::{Attachments, FilesSchema};
use bonsaidb::local::argon2::ParamsBuilder;
use bonsaidb::local::config::{ArgonParams, Builder, StorageConfiguration};
use serde::{Deserialize, Serialize};

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, Collection)]
#[collection(name = "members")]
#[index(lower(email), unique)]
pub struct Member {
    #[natural_id]
    pub name: String,
    pub email: String,
}

pub fn member(name: &str, mailbox: &str) -> Member {
    Member {
        name: name.to_owned(),
        email: format!("{mailbox}@example.com"),
    }
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, Collection)]
#[collection(name = "loans", views = [DaysByTitle])]
#[index(days)]
#[search(title)]
pub struct Loan {
    #[references(on_delete = cascade)]
    pub member: Ref<Member>,
    #[expires]
    pub until: Option<Timestamp>,
    pub title: String,
    pub days: u64,
    pub state: State,
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub enum State {
    Open,
    Late { fee: f64 },
}

pub fn loan(member: &str, title: &str, days: u64) -> Loan {
    Loan {
        member: Ref::new(member.to_owned()),
        until: None,
        title: title.to_owned(),
        days,
        state: if days > 30 {
            State::Late { fee: 0.1 }
        } else {
            State::Open
        },
    }
}

#[derive(Clone, Debug, View, ViewSchema)]
#[view(collection = Loan, key = String, value = u64, name = "days-by-title")]
pub struct DaysByTitle;

impl CollectionMapReduce for DaysByTitle {
    fn map<'doc>(&self, loan: CollectionDocument<Loan>) -> ViewMapResult<'doc, Self> {
        loan.header
            .emit_key_and_value(loan.contents.title, loan.contents.days)
    }

    fn reduce(&self, mappings: &[ViewMappedValue<'_, Self>], _: bool) -> ReduceResult<Self> {
        Ok(mappings.iter().map(|mapping| mapping.value).sum())
    }
}

#[derive(Serialize, Deserialize)]
pub struct ShelfV1(pub u8);

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, Collection)]
#[collection(name = "shelves", primary_key = (String, i32), previous = [ShelfV1])]
pub struct Shelf {
    pub books: u32,
}

impl From<ShelfV1> for Shelf {
    fn from(ShelfV1(books): ShelfV1) -> Self {
        Self {
            books: books.into(),
        }
    }
}

#[derive(Debug, Schema)]
#[schema(
    name = "library",
    collections = [Member, Loan, Shelf],
    include = [FilesSchema, Attachments<Loan>]
)]
pub struct Library;

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, Collection)]
#[collection(name = "visits", primary_key = i64)]
pub struct Visit(pub i64);

/// A time in the year 2223.
pub const FUTURE: Timestamp = Timestamp {
    seconds: 8_000_000_000,
    nanos: 0,
};

pub fn configuration(folder: &Path) -> StorageConfiguration {
    let mut configuration = StorageConfiguration::new(folder);
    let mut cheapest = ParamsBuilder::new();
    cheapest.m_cost(8).t_cost(1).p_cost(1);
    configuration.argon.params = ArgonParams::Params(cheapest);
    configuration
        .with_schema::<Library>()
        .unwrap()
        .with_schema::<Visit>()
        .unwrap()
}
