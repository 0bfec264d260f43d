//! Tests of reads and writes by filter, on documents with UUIDs, times, tagged enums and renamed fields.

mod bulk_insert;
mod differential;
mod key_types;
mod reads;
mod reports;
mod search;
mod serde_with;
mod untyped;
mod upserts;
mod writes;

use bonsaidb_core::connection::AsyncStorageConnection;
use bonsaidb_core::field::Fields;
use bonsaidb_core::key::Key;
use bonsaidb_core::schema::{Collection, Ref, Schema};
use bonsaidb_http::internal::gateway::{Method, Request};
use bonsaidb_local::AsyncStorage;
use bonsaidb_local::config::{Builder, StorageConfiguration};
use jiff::Timestamp;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};
use tempfile::TempDir;
use uuid::Uuid;

use crate::json_api::send;

#[derive(Debug, Serialize, Deserialize, Collection)]
#[collection(name = "bugs")]
#[serde(rename_all = "camelCase")]
#[index(status, created_at)]
#[search(title ^ 2, language = english)]
struct Bug {
    title: String,
    status: Status,
    created_at: Timestamp,
    author: Uuid,
    origin: Origin,
    votes: u8,
    watchers: Vec<Uuid>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    closed_at: Option<Timestamp>,
}

/// The order of the variants is not that of their names.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, Key)]
#[serde(rename_all = "kebab-case")]
enum Status {
    Open,
    InProgress,
    Done,
}

#[derive(Debug, Serialize, Deserialize, Fields)]
#[serde(tag = "kind")]
enum Origin {
    Web,
    Mail { sender: String },
}

#[derive(Debug, Serialize, Deserialize, Collection)]
#[collection(name = "comments")]
struct Comment {
    #[references(on_delete = restrict)]
    bug: Ref<Bug>,
    #[references(on_delete = clear)]
    #[serde(default, rename = "seeAlso")]
    see_also: Vec<Ref<Bug>>,
    #[references(on_delete = clear)]
    parent: Option<Ref<Comment>>,
}

#[derive(Debug, Schema)]
#[schema(name = "tracker", collections = [Bug, Comment])]
struct Tracker;

const ADA: &str = "0192d4e0-0000-7000-8000-00000000000a";
const BEN: &str = "0192d4e0-0000-7000-8000-00000000000b";

/// Twelve bugs with the ids 1 to 12. A greater id is older.
struct Fixture {
    storage: AsyncStorage,
    folder: TempDir,
}

impl Fixture {
    async fn new(shards: u16) -> Self {
        let folder = tempfile::tempdir().unwrap();
        let configuration = StorageConfiguration::new(folder.path());
        let configuration = configuration
            .with_schema::<Tracker>()
            .unwrap()
            .with_schema::<Bug>()
            .unwrap();
        let storage = AsyncStorage::open(configuration).await.unwrap();
        let schema = if shards == 1 {
            Tracker::schema_name()
        } else {
            Bug::schema_name()
        };
        storage
            .create_sharded_database_with_schema("work", schema, shards, false)
            .await
            .unwrap();
        let fixture = Self { storage, folder };
        for id in 1..=12 {
            let (status, author) = (["open", "in-progress", "done"][id % 3], [ADA, BEN][id % 2]);
            let bug = json!({
                "title": format!("Bug {id}"),
                "status": status,
                "createdAt": format!("2026-03-{:02}T12:00:00Z", 20 - id),
                "author": author,
                "origin": if id > 10 {
                    json!({"kind": "Mail", "sender": "eve"})
                } else {
                    json!({"kind": "Web"})
                },
                "votes": id * 10,
                "watchers": [author],
            });
            fixture
                .ok(request(Method::Put, &format!("bugs/{id}"), "").with_body(bug.to_string()))
                .await;
        }
        fixture
    }

    /// Returns an empty database of another schema.
    async fn of<S: Schema>() -> Self {
        let folder = tempfile::tempdir().unwrap();
        let configuration = StorageConfiguration::new(folder.path()).with_schema::<S>();
        let storage = AsyncStorage::open(configuration.unwrap()).await.unwrap();
        storage.create_database::<S>("work", false).await.unwrap();
        Self { storage, folder }
    }

    async fn ok(&self, request: Request) -> Value {
        let (status, body) = send(&self.storage, request.clone()).await;
        assert!(status < 300, "{}: {body}", request.target);
        body
    }

    async fn fails(&self, request: Request, status: u16, detail: &str) -> Value {
        let (found, body) = send(&self.storage, request.clone()).await;
        assert!(
            found == status && body["detail"].as_str().unwrap().contains(detail),
            "{}: {body}",
            request.target
        );
        body
    }

    /// Returns the ids of all pages.
    async fn ids(&self, query: &str) -> Vec<u64> {
        let (mut request, mut ids) = (get(query), Vec::new());
        loop {
            let page = self.ok(request.clone()).await;
            ids.extend(
                page["items"]
                    .as_array()
                    .unwrap()
                    .iter()
                    .map(|item| item["id"].as_u64().unwrap()),
            );
            let Some(next) = page["next"].as_str() else {
                return ids;
            };
            request.target = format!("/db/work/docs/bugs{next}");
        }
    }
}

/// Builds a request from parameters between semicolons. Quotes stay unescaped, as curl sends them.
fn request(method: Method, path: &str, query: &str) -> Request {
    let query = query
        .replace('&', "%26")
        .replace('+', "%2B")
        .replace("; ", "&");
    crate::stream_fixture::request(method, &format!("/db/work/docs/{path}?{query}"))
}

fn get(query: &str) -> Request {
    request(Method::Get, "bugs", query)
}
