//! An example that mounts the database server in an axum router. Web pages, Rust clients and the JSON API share one
//! port.
use axum::Router;
use axum::routing::get;
use bonsaidb::client::AsyncClient;
use bonsaidb::client::url::Url;
use bonsaidb::core::connection::AsyncStorageConnection;
use bonsaidb::core::permissions::Permissions;
use bonsaidb::http::HttpExt;
use bonsaidb::local::config::Builder;
use bonsaidb::server::{Server, ServerConfiguration};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::{TcpListener, TcpStream};

#[tokio::main]
async fn main() -> Result<(), Box<dyn std::error::Error>> {
    let folder = tempfile::tempdir()?; // a real server uses a permanent path
    let server = Server::open(
        ServerConfiguration::new(folder.path().join("server-data.bonsaidb"))
            .default_permissions(Permissions::allow_all()),
    )
    .await?;

    let router = Router::new()
        .route("/", get(|| async { "There is a database at /db.\n" }))
        .nest_service("/db", server.http());
    let listener = TcpListener::bind("localhost:0").await?;
    let address = listener.local_addr()?;
    tokio::spawn(async move { axum::serve(listener, router).await });

    let client = AsyncClient::new(Url::parse(&format!("ws://{address}/db"))?)?;
    for database in client.list_databases().await? {
        println!("{address}/db has the database {}.", database.name);
    }
    let mut connection = TcpStream::connect(address).await?;
    let request = "GET /db/api/db HTTP/1.1\r\nHost: localhost\r\nConnection: close\r\n\r\n";
    connection.write_all(request.as_bytes()).await?;
    let mut response = String::new();
    connection.read_to_string(&mut response).await?;
    let json = response.lines().last().unwrap_or_default();
    println!("http://{address}/db/api/db lists them as {json}.");
    assert!(json.contains(r#""name":"_admin""#));
    Ok(())
}

#[test]
fn it_runs() {
    main().unwrap();
}
