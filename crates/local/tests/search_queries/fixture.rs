//! A searchable collection whose scores vary, with many ties.

use std::time::SystemTime;

use bonsaidb_core::Result;
use bonsaidb_core::connection::StorageConnection;
use bonsaidb_core::internal::request::page::Page;
use bonsaidb_core::internal::request::query::SearchQuery;
use bonsaidb_core::internal::request::query::{Projection, Query};
use bonsaidb_core::internal::request::{Request, Service};
use bonsaidb_core::schema::{Collection, SerializedCollection};
use bonsaidb_core::search::Hit;
use bonsaidb_local::config::{Builder, StorageConfiguration};
use bonsaidb_local::{Database, Storage};
use serde::{Deserialize, Serialize};

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, Collection)]
#[collection(name = "posts")]
#[search(title ^ 2, body, within = team)]
pub struct Post {
    pub title: String,
    pub body: String,
    pub team: u64,
    pub votes: u64,
    #[expires]
    pub until: Option<SystemTime>,
}

/// Returns the post with this id. All have the word `post`, and four of five have `red`.
pub fn post(id: u64) -> Post {
    let words = |word: &str, cycle| word.repeat(usize::try_from(id % cycle).unwrap());
    Post {
        title: format!("post n{id}"),
        body: words("red ", 5) + &words("blue ", 7),
        team: id % 4,
        votes: id * 37 % 11,
        until: None,
    }
}

pub fn in_memory() -> StorageConfiguration {
    StorageConfiguration::default().memory_only()
}

/// Returns a database with the posts from 0 to below `count`.
pub fn posts(shards: u16, count: u64) -> Database {
    create(in_memory(), shards, count)
}

pub fn create(configuration: StorageConfiguration, shards: u16, count: u64) -> Database {
    let storage = Storage::open(configuration.with_schema::<Post>().unwrap()).unwrap();
    let db = match shards {
        1 => storage.create_database::<Post>("posts", true),
        _ => storage.create_sharded_database::<Post>("posts", shards, true),
    };
    let db = db.unwrap();
    for id in 0..count {
        post(id).insert_into(&id, &db).unwrap();
    }
    db
}

/// Returns the id and the score of each hit.
pub fn ranking(hits: &[Hit<Post>]) -> Vec<(u64, f32)> {
    hits.iter()
        .map(|hit| (hit.document.header.id, hit.score))
        .collect()
}

pub fn untyped(text: &str, change: impl FnOnce(&mut SearchQuery)) -> Query {
    let mut query = Query::new(Post::collection_name());
    change(query.search.insert(Box::new(SearchQuery::new(text))));
    query
}

pub fn select(db: &Database, query: Query, projection: Projection) -> Result<Page> {
    db.call(Request::Select(query.select(projection)))?
        .try_into()
}

#[track_caller]
pub fn fails_with<T>(result: Result<T>, part: &str) {
    let message = result.map(drop).unwrap_err().to_string();
    assert!(message.contains(part), "{message}");
}
