//! The server of the to-do example. It serves the web page and the database on one port.

use std::error::Error;
use std::ffi::OsString;
use std::net::SocketAddr;
use std::path::PathBuf;

use axum::body::Body;
use axum::extract::{ConnectInfo, Request};
use axum::http::header::{CONTENT_ENCODING, CONTENT_TYPE};
use axum::response::Html;
use axum::routing::{any, get};
use axum::{Router, serve};
use bonsaidb::core::connection::AsyncStorageConnection;
use bonsaidb::core::permissions::bonsai::{BonsaiAction, ServerAction, database_resource_name};
use bonsaidb::core::permissions::{Permissions, Statement};
use bonsaidb::local::config::Builder;
use bonsaidb::server::{Server, ServerConfiguration};
use tokio::net::TcpListener;

use crate::{DATABASE, Task};

/// Serves until it is stopped. The arguments are the folder of the compiled page, and optionally the listen address and
/// the database folder.
pub async fn run(mut arguments: impl Iterator<Item = OsString>) -> Result<(), Box<dyn Error>> {
    let page = arguments.next().map(PathBuf::from);
    let page =
        page.ok_or("the folder with the compiled page is missing: use `examples/todo/run`")?;
    let script = std::fs::read_to_string(page.join("bonsaidb-todo.js"))?;
    let module = std::fs::read(page.join("bonsaidb-todo_bg.wasm.gz"))?;
    let address = arguments.next().unwrap_or_else(|| "localhost:8080".into());
    let address = address.to_str().ok_or("the address is not UTF-8")?;
    let data = arguments.next().unwrap_or_else(|| "todo.bonsaidb".into());

    // Each page may do everything with this database, and nothing else.
    let connect = BonsaiAction::Server(ServerAction::Connect);
    let permissions = Permissions::from(vec![
        Statement::for_any().allowing(&connect),
        Statement::for_resource(database_resource_name(DATABASE)).allowing_all(),
    ]);
    let configuration = ServerConfiguration::new(PathBuf::from(data))
        .default_permissions(permissions)
        .with_schema::<Task>()?;
    let server = Server::open(configuration).await?;
    server.create_database::<Task>(DATABASE, true).await?;

    let database = move |ConnectInfo(peer): ConnectInfo<SocketAddr>, request: Request| async move {
        server.upgrade_websocket::<_, Body>(peer, request)
    };
    let router = Router::new()
        .route("/", get(Html(include_str!("page/index.html"))))
        .route(
            "/style.css",
            get(([(CONTENT_TYPE, "text/css")], include_str!("page/style.css"))),
        )
        .route(
            "/bonsaidb-todo.js",
            get(([(CONTENT_TYPE, "text/javascript")], script)),
        )
        .route(
            "/bonsaidb-todo_bg.wasm",
            get((
                [
                    (CONTENT_TYPE, "application/wasm"),
                    (CONTENT_ENCODING, "gzip"),
                ],
                module,
            )),
        )
        .route("/database", any(database));
    let listener = TcpListener::bind(address).await?;
    println!("The list is at http://{}/", listener.local_addr()?);
    let router = router.into_make_service_with_connect_info::<SocketAddr>();
    Ok(serve(listener, router).await?)
}
