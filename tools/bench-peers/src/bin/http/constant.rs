//! The upper bound of the HTTP benchmark: an axum service with a constant response.

use std::path::Path;

use axum::Router;
use axum::http::header::CONTENT_TYPE;
use axum::routing::get;
use tokio::net::TcpListener;
use tokio::runtime::Runtime;

use crate::cells::{Cell, Contender, Outcome};
use crate::client;

pub const CONTENDER: Contender = Contender {
    name: "constant answer",
    serve,
    run_clients: client::run_clients,
};

fn serve(runtime: &Runtime, _: &Path, _: Cell) -> Outcome<String> {
    let document = format!(r#"{{"text":"{}"}}"#, "x".repeat(200));
    let read = move || std::future::ready(([(CONTENT_TYPE, "application/json")], document));
    let create = |_: axum::body::Bytes| async { r#"{"id":100001}"# };
    let router = Router::new()
        .route(&format!("{}/{{id}}", client::PATH), get(read))
        .route(client::PATH, axum::routing::post(create));
    runtime.block_on(serve_router(router))
}

/// Starts serving in the background, and returns the port.
pub async fn serve_router(router: Router) -> Outcome<String> {
    let listener = TcpListener::bind("127.0.0.1:0").await?;
    let port = listener.local_addr()?.port();
    tokio::spawn(async move {
        let listener = axum::serve::ListenerExt::tap_io(listener, |stream| {
            let _ = stream.set_nodelay(true);
        });
        axum::serve(listener, router).await
    });
    Ok(port.to_string())
}
