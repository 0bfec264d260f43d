//! The baseline service: axum with a connection pool to PostgreSQL, which stores documents as `jsonb`. Statements are
//! prepared once. PostgreSQL listens on a Unix socket, and has enough memory for all data.

use std::os::unix::fs::{MetadataExt, chown};
use std::path::Path;
use std::process::Command;
use std::time::Duration;

use axum::extract::{Path as Id, State};
use axum::http::StatusCode;
use axum::routing::{get, post};
use axum::{Json, Router};
use deadpool_postgres::tokio_postgres::{Config, NoTls, types};
use deadpool_postgres::{Manager, ManagerConfig, Pool, RecyclingMethod};
use serde::{Deserialize, Serialize};
use tokio::runtime::Runtime;

use crate::cells::{Cell, Contender, Outcome};
use crate::client;
use crate::constant::serve_router;
use crate::ours::database::DOCUMENTS;

/// More were not faster on two processors.
const CONNECTIONS: usize = 16;
/// PostgreSQL refuses to run as root, so root starts it as `nobody`.
const USER: u32 = 65_534;

pub const CONTENDER: Contender = Contender {
    name: "PostgreSQL",
    serve,
    run_clients: client::run_clients,
};

#[derive(Debug, Serialize, Deserialize)]
struct Note {
    text: String,
}

#[derive(Debug, Serialize)]
struct Created {
    id: i64,
}

fn serve(runtime: &Runtime, folder: &Path, _: Cell) -> Outcome<String> {
    let is_root = std::fs::metadata("/proc/self").is_ok_and(|process| process.uid() == 0);
    let program = |name: &str| {
        let mut command = Command::new("setpriv");
        if is_root {
            command.args([format!("--reuid={USER}"), format!("--regid={USER}")]);
            command.arg("--clear-groups");
        }
        // It ends with this process.
        command.args(["--pdeathsig=INT", name, "-D"]).arg(folder);
        command.stdout(std::io::stderr());
        command
    };
    while folder.join("postmaster.pid").exists() {
        std::thread::sleep(Duration::from_millis(50)); // The previous measurement's server is still exiting.
    }
    if !folder.exists() {
        std::fs::create_dir(folder)?;
        if is_root {
            chown(folder, Some(USER), Some(USER))?;
        }
        let options = ["--username=postgres", "--auth=trust", "--no-sync"];
        if !program("initdb").args(options).status()?.success() {
            return Err("initdb failed".into());
        }
    }
    let mut server = program("postgres")
        .arg("--log_min_messages=panic") // Otherwise the end of each connection is logged between the results.
        .args(["-c", "listen_addresses=", "-c", "shared_buffers=1GB", "-k"])
        .arg(folder)
        .spawn()?;
    let mut config = Config::new();
    config.host_path(folder).user("postgres").dbname("postgres");
    let fast = ManagerConfig {
        recycling_method: RecyclingMethod::Fast,
    };
    let manager = Manager::from_config(config, NoTls, fast);
    let pool = Pool::builder(manager).max_size(CONNECTIONS).build()?;
    let port = runtime.block_on(async {
        while pool.get().await.is_err() {
            if let Some(status) = server.try_wait()? {
                return Err(format!("postgres has ended: {status}").into());
            }
            tokio::time::sleep(Duration::from_millis(50)).await;
        }
        fill(&pool).await?;
        let router = Router::new()
            .route(&format!("{}/{{id}}", client::PATH), get(read))
            .route(client::PATH, post(create))
            .with_state(pool);
        serve_router(router).await
    })?;
    std::thread::spawn(move || server.wait());
    Ok(port)
}

async fn fill(pool: &Pool) -> Outcome {
    let client = pool.get().await?;
    let table = "create table if not exists notes (id bigint generated always as identity primary \
        key, doc jsonb not null)";
    client.execute(table, &[]).await?;
    let count = client.query_one("select count(*) from notes", &[]).await?;
    if count.get::<_, i64>(0) == 0 {
        let fill = "insert into notes (doc) select jsonb_build_object('text', repeat('x', 200)) \
            from generate_series(1, $1::bigint)";
        client.execute(fill, &[&i64::try_from(DOCUMENTS)?]).await?;
        client.execute("vacuum analyze notes", &[]).await?;
    }
    Ok(())
}

type Failure = (StatusCode, String);

fn failure(error: impl std::error::Error) -> Failure {
    (StatusCode::INTERNAL_SERVER_ERROR, error.to_string())
}

async fn read(State(pool): State<Pool>, Id(id): Id<i64>) -> Result<Json<Note>, Failure> {
    let client = pool.get().await.map_err(failure)?;
    let select = client.prepare_cached("select doc from notes where id = $1");
    let select = select.await.map_err(failure)?;
    let row = client.query_opt(&select, &[&id]).await.map_err(failure)?;
    let row = row.ok_or_else(|| (StatusCode::NOT_FOUND, String::new()))?;
    let types::Json(note) = row.try_get(0).map_err(failure)?;
    Ok(Json(note))
}

async fn create(
    State(pool): State<Pool>,
    Json(note): Json<Note>,
) -> Result<Json<Created>, Failure> {
    let client = pool.get().await.map_err(failure)?;
    let insert = client.prepare_cached("insert into notes (doc) values ($1) returning id");
    let insert = insert.await.map_err(failure)?;
    let note = types::Json(note);
    let row = client.query_one(&insert, &[&note]).await;
    let id = row.map_err(failure)?.get(0);
    Ok(Json(Created { id }))
}
