//! An example of a server and three clients in one process: QUIC, WebSocket and blocking. The function `greet` is
//! generic over the connection.
use std::time::Duration;

use bonsaidb::client::url::Url;
use bonsaidb::client::{AsyncClient, BlockingClient};
use bonsaidb::core::permissions::Permissions;
use bonsaidb::prelude::*;
use bonsaidb::server::{Server, ServerConfiguration};
use serde::{Deserialize, Serialize};

#[derive(Debug, Serialize, Deserialize, Collection)]
#[collection(name = "greetings")]
struct Greeting {
    from: String,
}

/// Stores a greeting through any connection, local or remote.
async fn greet<S: AsyncStorageConnection>(
    storage: &S,
    from: &str,
) -> Result<(), bonsaidb::core::Error> {
    let database = storage.database::<Greeting>("greetings").await?;
    let from = from.to_owned();
    Greeting { from }.push_into_async(&database).await?;
    Ok(())
}

#[tokio::main]
async fn main() -> Result<(), Box<dyn std::error::Error + Send + Sync>> {
    let folder = tempfile::tempdir()?; // a real server uses a permanent path
    let server = Server::open(
        ServerConfiguration::new(folder.path().join("server-data.bonsaidb"))
            .server_name("localhost")
            .default_permissions(Permissions::allow_all())
            .with_schema::<Greeting>()?,
    )
    .await?;
    if server.certificate_chain().await.is_err() {
        // An existing certificate is kept, so clients that pin it still connect after a restart.
        server.install_self_signed_certificate(false).await?;
    }
    let certificate = server
        .certificate_chain()
        .await?
        .into_end_entity_certificate();
    server
        .create_database::<Greeting>("greetings", false)
        .await?;

    // QUIC on UDP port 5645, WebSockets on TCP port 8080. Both return when the server is shut down.
    let quic = server.clone();
    let quic = tokio::spawn(async move { quic.listen_on(5645).await });
    let websockets = server.clone();
    let websockets = tokio::spawn(async move {
        websockets
            .listen_for_websockets_on("localhost:8080", false)
            .await
    });
    println!("The server listens.");

    let client = AsyncClient::build(Url::parse("bonsaidb://localhost")?)
        .with_certificate(certificate.clone())
        .build()?;
    greet(&client, "QUIC").await?;
    println!("One client has come by QUIC,");

    let client = AsyncClient::new(Url::parse("ws://localhost:8080")?)?;
    greet(&client, "WebSocket").await?;
    println!("another one by WebSocket,");

    let blocking = std::thread::spawn(move || {
        let client = BlockingClient::build(Url::parse("bonsaidb://localhost")?)
            .with_certificate(certificate)
            .build()?;
        let database = client.database::<Greeting>("greetings")?;
        let from = String::from("a thread");
        Greeting { from }.push_into(&database)?;
        Greeting::find(&database).documents().map_err(Into::into)
    });
    let greetings: Result<_, Box<dyn std::error::Error + Send + Sync>> =
        tokio::task::spawn_blocking(|| blocking.join().expect("it does not panic")).await?;
    println!("and the third is not async. It finds:");
    for greeting in greetings? {
        println!("  {}. from {}", greeting.header.id, greeting.contents.from);
    }

    server.shutdown(Some(Duration::from_secs(5))).await?;
    quic.await??;
    websockets.await??;
    println!("The server is shut down.");
    Ok(())
}

#[test]
fn it_runs() {
    main().unwrap();
}
