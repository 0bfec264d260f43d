//! The BonsaiDb server of the HTTP benchmark, which serves the JSON API.

use std::path::Path;

use bonsaidb::http::HttpExt;
use tokio::runtime::Runtime;

use crate::cells::{Cell, Contender, Outcome};
use crate::client;
use crate::ours::database;

pub const CONTENDER: Contender = Contender {
    name: "BonsaiDb",
    serve,
    run_clients: client::run_clients,
};

fn serve(runtime: &Runtime, folder: &Path, _: Cell) -> Outcome<String> {
    runtime.block_on(async {
        let server = database::open(folder).await?;
        let port = std::net::TcpListener::bind("127.0.0.1:0")?
            .local_addr()?
            .port();
        let http = server.http();
        tokio::spawn(async move { server.listen_for_tcp_on(("127.0.0.1", port), http).await });
        tokio::time::sleep(std::time::Duration::from_millis(200)).await;
        Ok(port.to_string())
    })
}
