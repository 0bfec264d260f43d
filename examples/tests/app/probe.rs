//! An application with every part that `App` takes. A test runs it as a child of its own program.

use std::convert::Infallible;
use std::net::SocketAddr;
use std::process::{Command, ExitCode};
use std::sync::atomic::{AtomicU8, Ordering};

use axum::Router;
use axum::extract::ConnectInfo;
use axum::response::sse::{Event, Sse};
use axum::routing::get;
use bonsaidb::app::{App, Problem, SignUp, StaticFiles, Unrestricted, User, Visitor};
use bonsaidb::core::api::Api;
use bonsaidb::core::async_trait::async_trait;
use bonsaidb::prelude::*;
use bonsaidb::server::api::{Handler, HandlerResult, HandlerSession};
use bonsaidb_testkit::process;
use futures_util::stream;
use serde::{Deserialize, Serialize};

const ARGUMENTS: &str = "PROBE_ARGUMENTS";

/// Returns the program for a `Node`. A test calls this first: in the child, it runs the application and exits.
pub fn probe() -> fn(&str) -> Command {
    program(application)
}

/// Does the same for another application.
pub fn program<S: Schema>(application: fn() -> App<S>) -> fn(&str) -> Command {
    if let Ok(words) = std::env::var(ARGUMENTS) {
        let code = application().run_from(words.split_whitespace());
        std::process::exit(i32::from(code != ExitCode::SUCCESS));
    }
    |words| {
        let mut command = process::this_test();
        command.env(ARGUMENTS, format!("probe {words}"));
        command
    }
}

fn application() -> App<Note> {
    let notes = Router::new()
        .route("/notes", get(|Visitor(database)| count(database)).post(add))
        .route("/all", get(|Unrestricted(database)| count(database)));
    let name = async |user: Option<User>| user.map(|user| user.name).unwrap_or_default();
    let address = async |peer: ConnectInfo<SocketAddr>| peer.ip().to_string();
    let events = async || {
        Sse::new(stream::repeat(Ok::<_, Infallible>(
            Event::default().data("a"),
        )))
    };
    let others = Router::new()
        .route("/name", get(name))
        .route("/address", get(address))
        .route("/events", get(events))
        .route("/panic", get(async || -> () { panic!("a secret") }))
        .fallback("the fallback");
    App::new("probe")
        .routes(notes)
        .routes(others)
        .static_files(StaticFiles::embedded([("index.html", &b"embedded"[..])]))
        .static_files(StaticFiles::folder("public"))
        .sign_up(SignUp::default())
        .on_start(async |_| Ok(std::fs::write("started", "")?))
        .api::<Half, Half>()
        .task("endless", |_| endless())
        .task("flaky", flaky)
}

#[derive(Debug, Serialize, Deserialize, Collection)]
#[collection(name = "notes")]
#[access(scope = user, read = owner, write = owner)]
struct Note {
    user: u64,
}

async fn count(database: AsyncDatabase) -> Result<String, Problem> {
    Ok(Note::find_async(&database).count().await?.to_string())
}

/// Adds a note for the user whose id is the body, or else for the caller.
async fn add(user: User, body: String) -> Result<(), Problem> {
    let note = Note {
        user: body.parse().unwrap_or(user.id),
    };
    note.push_into_async(&user.database).await?;
    Ok(())
}

#[derive(Debug, Serialize, Deserialize, Api)]
#[api(name = "half", response = u64)]
struct Half(u64);

#[async_trait]
impl Handler<Self> for Half {
    async fn handle(_: HandlerSession<'_>, Self(number): Self) -> HandlerResult<Self> {
        Ok(number / 2)
    }
}

/// Keeps the file `running` until it is cancelled.
async fn endless() -> anyhow::Result<()> {
    let _file = tempfile::Builder::new()
        .prefix("running")
        .rand_bytes(0)
        .tempfile_in(".")?;
    std::future::pending().await
}

/// Panics, fails, and then sets a key.
async fn flaky(database: AsyncDatabase) -> anyhow::Result<()> {
    use bonsaidb::core::keyvalue::AsyncKeyValue;

    static ATTEMPTS: AtomicU8 = AtomicU8::new(1);
    let attempt = ATTEMPTS.fetch_add(1, Ordering::Relaxed);
    assert!(attempt > 1, "the first attempt");
    anyhow::ensure!(attempt > 2, "the second attempt");
    database
        .set_key("flaky", &format!("attempt {attempt}"))
        .await?;
    Ok(())
}
