//! Tests of a program's own axum handlers that return live queries, change feeds and streams.

use std::fmt::Display;
use std::time::Duration;

use axum::Router;
use axum::body::Body;
use axum::extract::State;
use axum::http::Request;
use axum::response::sse::{Event, Sse};
use axum::routing::get;
use bonsaidb_core::Error;
use bonsaidb_core::connection::AsyncConnection;
use bonsaidb_core::find::{AsyncFind, AsyncLiveQuery, Findable};
use bonsaidb_core::schema::{Collection, SerializedCollection};
use bonsaidb_core::search::Searchable;
use bonsaidb_local::AsyncDatabase;
use bonsaidb_local::config::{Builder, StorageConfiguration};
use futures_util::{FutureExt, Stream, StreamExt, TryStreamExt};
use http_body_util::BodyExt;
use serde::{Deserialize, Serialize};
use tokio::time::timeout;
use tower_service::Service;

#[derive(Debug, Serialize, Deserialize, Collection)]
#[collection(name = "bugs")]
#[index(title)]
#[search(title)]
struct Bug {
    title: String,
}

type Db = State<AsyncDatabase>;

async fn open() -> AsyncDatabase {
    let configuration = StorageConfiguration::default().memory_only();
    AsyncDatabase::open::<Bug>(configuration).await.unwrap()
}

async fn push(db: &AsyncDatabase, title: &str) {
    let title = title.to_owned();
    Bug { title }.push_into_async(db).await.unwrap();
}

/// Returns the body of a response. The router and its handle are dropped first.
async fn body(router: Router<AsyncDatabase>, db: &AsyncDatabase) -> Body {
    let mut router: Router = router.with_state(db.clone());
    let response = router.call(Request::new(Body::empty())).await.unwrap();
    response.into_body()
}

async fn next_frame(body: &mut Body) -> String {
    let frame = timeout(Duration::from_secs(60), body.frame()).await;
    let data = frame.unwrap().unwrap().unwrap().into_data().unwrap();
    String::from_utf8(data.to_vec()).unwrap()
}

fn event(data: impl Display) -> Event {
    Event::default().data(data.to_string())
}

async fn documents(State(db): Db) -> Sse<impl Stream<Item = Result<Event, Error>>> {
    let live = Bug::find_async(&db).watch();
    Sse::new(live.map_ok(|bugs| event(bugs.len())))
}

async fn hits(State(db): Db) -> Sse<impl Stream<Item = Result<Event, Error>>> {
    let live = Bug::search_async(&db, "crash").watch();
    Sse::new(live.map_ok(|hits| event(hits.len())))
}

async fn titles(State(db): Db) -> Sse<impl Stream<Item = Result<Event, Error>>> {
    let live = Bug::find_async(&db).watch_with(|q| q.select(|b| b.title).rows());
    Sse::new(live.map_ok(|titles| event(titles.len())))
}

/// It has neither the bound `Clone` nor `'static`.
fn live_count(db: &impl AsyncConnection) -> AsyncLiveQuery<'_, u64> {
    Bug::find_async(db).watch_with(AsyncFind::count)
}

#[tokio::test(flavor = "multi_thread")]
async fn a_handler_returns_a_live_query() {
    for handler in [get(documents), get(hits), get(titles)] {
        let db = open().await;
        let mut body = body(Router::new().route("/", handler), &db).await;
        assert_eq!(next_frame(&mut body).await, "data: 0\n\n");
        push(&db, "a crash").await;
        while next_frame(&mut body).await != "data: 1\n\n" {}
        assert_eq!(live_count(&db).next().await.unwrap().unwrap(), 1);
    }
}

async fn feed(State(db): Db) -> Body {
    let changes = db.changes().await.unwrap().of::<Bug>();
    Body::from_stream(changes.map_ok(|executed| executed.id.to_string()))
}

#[tokio::test(flavor = "multi_thread")]
async fn a_handler_returns_the_change_feed() {
    let db = open().await;
    let mut body = body(Router::new().route("/", get(feed)), &db).await;
    let mut mixed = db.changes().await.unwrap();
    for title in ["a", "b", "c"] {
        // A request that the stream has begun must not repeat a transaction later.
        assert!(mixed.next().now_or_never().is_none());
        push(&db, title).await;
        let id = db.last_transaction_id().await.unwrap().unwrap();
        assert_eq!(next_frame(&mut body).await, id.to_string());
        assert_eq!(mixed.next_change().await.unwrap().id, id);
    }
}

async fn streams(State(db): Db) -> Body {
    let found = Bug::find_async(&db).stream().await.unwrap();
    let titles = Bug::find_async(&db).select(|b| b.title);
    let titles = titles.stream().await.unwrap();
    let listed = Bug::all_async(&db).stream().await.unwrap();
    let indexed = Bug::by_title_async(&db).stream().await.unwrap();
    let hits = Bug::search_async(&db, "crash").stream().await.unwrap();
    Body::from_stream(
        titles
            .chain(found.map_ok(|bug| bug.contents.title))
            .chain(listed.map_ok(|bug| bug.contents.title))
            .chain(indexed.map_ok(|mapping| mapping.key))
            .chain(hits.map_ok(|_| "hit".to_owned())),
    )
}

#[tokio::test(flavor = "multi_thread")]
async fn a_handler_returns_streams() {
    let db = open().await;
    push(&db, "crash ").await;
    let body = body(Router::new().route("/", get(streams)), &db).await;
    let text = BodyExt::collect(body).await.unwrap().to_bytes();
    assert_eq!(text, "crash crash crash crash hit");
}
