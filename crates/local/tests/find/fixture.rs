//! A collection with every kind of index, and its documents.

use bonsaidb_core::connection::StorageConnection;
use bonsaidb_core::document::CollectionDocument;
use bonsaidb_core::find::{Explanation, Find};
use bonsaidb_core::schema::{Collection, SerializedCollection};
use bonsaidb_core::transaction::{Operation, Transaction};
use bonsaidb_local::config::{Builder, StorageConfiguration};
use bonsaidb_local::{Database, Storage};
use serde::{Deserialize, Serialize};

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, Collection)]
#[collection(name = "bugs")]
#[index(team, desc(created), name = by_team)]
#[index(status, priority, owner, name = by_status)]
#[index(created, reduce = (sum(votes), sum(hours), min(owner), max(hours), average(votes)))]
#[index(each(labels), name = by_label)]
#[index(desc(lower(title)), name = by_title)]
#[index(each(alias), name = by_alias)]
#[index(votes, eager, name = urgent, where = |b| b.priority.le(1))]
pub struct Bug {
    pub team: u32,
    pub created: i64,
    pub status: u8,
    pub priority: u8,
    pub owner: Option<u16>,
    pub votes: u32,
    pub hours: f64,
    pub labels: Vec<String>,
    pub title: String,
    pub alias: Option<String>,
    #[serde(rename = "sizeInLines")]
    pub size: u32,
}

pub type Query<'a> = Find<'a, Database, Bug>;

/// Returns the bug with this id.
pub fn bug(id: u32) -> Bug {
    let labels = [("ui", 20), ("crash", 30), ("old", 2)]
        .into_iter()
        .filter(|(_, step)| id.is_multiple_of(*step));
    Bug {
        team: id % 10,
        created: i64::from(id / 40) - 5,
        status: (id % 3) as u8,
        priority: (id % 7) as u8,
        owner: Some((id % 11) as u16).filter(|owner| *owner > 1),
        votes: id * 37 % 101,
        hours: f64::from(id % 13) / 4.,
        labels: labels.map(|(label, _)| label.to_owned()).collect(),
        title: format!("Bug {}", id % 150),
        alias: id.is_multiple_of(5).then(|| format!("a{id}")),
        size: id * 7_919 % 1_009,
    }
}

pub fn in_memory() -> StorageConfiguration {
    StorageConfiguration::default().memory_only()
}

/// Returns a database with the bugs from 0 to below `count`.
pub fn bugs(count: u32) -> Database {
    create(in_memory(), 1, count)
}

pub fn create(configuration: StorageConfiguration, shards: u16, count: u32) -> Database {
    let storage = Storage::open(configuration.with_schema::<Bug>().unwrap()).unwrap();
    if shards > 1 {
        let db = storage
            .create_sharded_database::<Bug>("bugs", shards, false)
            .unwrap();
        for id in 0..count {
            bug(id).insert_into(&u64::from(id), &db).unwrap();
        }
        return db;
    }
    let (db, mut all) = (
        storage.create_database::<Bug>("bugs", true).unwrap(),
        Transaction::new(),
    );
    for id in 0..count {
        all.push(Operation::insert_serialized::<Bug>(Some(&id.into()), &bug(id)).unwrap());
    }
    all.apply(&db).unwrap();
    db
}

pub fn ids(documents: &[CollectionDocument<Bug>]) -> Vec<u32> {
    documents
        .iter()
        .map(|document| document.header.id.try_into().unwrap())
        .collect()
}

/// Returns the names of the indexes, and the numbers of entries and of documents read.
pub fn work(explanation: &Explanation) -> (String, u64, u64) {
    let names = explanation
        .indexes
        .iter()
        .map(|index| index.name.to_string());
    (
        names.collect::<Vec<_>>().join(" "),
        explanation.entries_read,
        explanation.documents_read,
    )
}

#[track_caller]
pub fn fails_with<T: std::fmt::Debug>(result: bonsaidb_core::Result<T>, part: &str) {
    let message = result.unwrap_err().to_string();
    assert!(message.contains(part), "{message}");
}
