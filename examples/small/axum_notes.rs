//! An example of an axum web service over a database: a streamed list, and cursor-based pagination.
use std::io::{Read, Write};
use std::net::{SocketAddr, TcpStream};

use axum::Router;
use axum::body::Body;
use axum::extract::State;
use axum::http::{StatusCode, Uri};
use axum::response::{IntoResponse, Response};
use axum::routing::get;
use bonsaidb::core::Error;
use bonsaidb::prelude::*;
use futures_util::TryStreamExt;
use serde::{Deserialize, Serialize};
use tokio::net::TcpListener;

#[derive(Debug, Serialize, Deserialize, Collection)]
#[collection(name = "notes")]
struct Note {
    text: String,
}

/// Streams all notes in constant memory. An error before the first note becomes an error response.
async fn all(State(db): State<AsyncDatabase>) -> Result<Body, HttpError> {
    let notes = Note::find_async(&db).stream().await?;
    let lines = notes.map_ok(|note| note.contents.text + "\n");
    Ok(Body::from_stream(lines))
}

/// Returns the newest ten notes, or the ten after a continuation token. Concurrent inserts and deletions do not shift
/// the pages.
async fn page(State(db): State<AsyncDatabase>, uri: Uri) -> Result<String, HttpError> {
    let token = uri.query().and_then(|query| query.strip_prefix("after="));
    let newest = Note::find_async(&db).order_by(|n| n.id().desc());
    let page = newest.page(10, token).await?;
    let notes = page.items.into_iter().map(|note| note.contents.text + "\n");
    let link = page
        .next
        .map(|next| format!("before: /page?after={next}\n"));
    Ok(notes.chain(link).collect())
}

/// An error as an HTTP response.
struct HttpError(Error);

impl From<Error> for HttpError {
    fn from(error: Error) -> Self {
        Self(error)
    }
}

impl IntoResponse for HttpError {
    fn into_response(self) -> Response {
        (StatusCode::INTERNAL_SERVER_ERROR, self.0.to_string()).into_response()
    }
}

#[tokio::main]
async fn main() -> Result<(), Box<dyn std::error::Error + Send + Sync>> {
    let folder = tempfile::tempdir()?; // a real server uses a permanent path
    let configuration = StorageConfiguration::new(folder.path().join("notes.bonsaidb"));
    let db = AsyncDatabase::open::<Note>(configuration).await?;
    let notes = (1..=1_000).map(|number| Note {
        text: format!("note {number}"),
    });
    Note::push_all_async(notes.collect::<Vec<_>>(), &db).await?;

    let router = Router::new()
        .route("/all", get(all))
        .route("/page", get(page))
        .with_state(db);
    let listener = TcpListener::bind("localhost:0").await?;
    let address = listener.local_addr()?;
    tokio::spawn(async move { axum::serve(listener, router).await });

    tokio::task::spawn_blocking(move || {
        let all = fetch(address, "/all")?;
        println!("/all has {} lines.", all.lines().count());
        assert!(all.ends_with("note 999\nnote 1000\n"));
        let first = fetch(address, "/page")?;
        let (_, next) = first.rsplit_once("before: ").ok_or("no next page")?;
        let next = fetch(address, next.trim_end())?;
        println!("{next}");
        assert!(next.starts_with("note 990\n"));
        Ok(())
    })
    .await?
}

/// Fetches a page, as a browser would.
fn fetch(
    address: SocketAddr,
    path: &str,
) -> Result<String, Box<dyn std::error::Error + Send + Sync>> {
    let mut connection = TcpStream::connect(address)?;
    write!(connection, "GET {path} HTTP/1.0\r\n\r\n")?;
    let mut reply = String::new();
    connection.read_to_string(&mut reply)?;
    let (_, body) = reply.split_once("\r\n\r\n").ok_or("no body")?;
    Ok(body.to_owned())
}

#[test]
fn it_runs() {
    main().unwrap();
}
