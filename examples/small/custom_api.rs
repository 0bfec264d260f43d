//! An example of custom RPC handlers: `Ping`, which every client may call, and `IncrementCounter`, which needs a custom
//! permission.
use std::time::Duration;

use bonsaidb::client::url::Url;
use bonsaidb::client::{ApiError, AsyncClient};
use bonsaidb::core::api::Api;
use bonsaidb::core::async_trait::async_trait;
use bonsaidb::core::connection::{AsyncStorageConnection, HasSession, SensitiveString};
use bonsaidb::core::keyvalue::AsyncKeyValue;
use bonsaidb::core::permissions::bonsai::{BonsaiAction, ServerAction};
use bonsaidb::core::permissions::{Action, Identifier, Statement};
use bonsaidb::local::config::Builder;
use bonsaidb::server::api::{Handler, HandlerResult, HandlerSession};
use bonsaidb::server::{Server, ServerConfiguration};
use serde::{Deserialize, Serialize};

#[derive(Serialize, Deserialize, Debug, Api)]
#[api(name = "ping", response = Pong)]
struct Ping;

#[derive(Serialize, Deserialize, Debug, Clone)]
struct Pong;

#[derive(Serialize, Deserialize, Debug, Api)]
#[api(name = "increment", response = Counter)]
struct IncrementCounter {
    amount: u64,
}

#[derive(Serialize, Deserialize, Debug, Clone)]
struct Counter(u64);

/// The actions of the custom permissions.
#[derive(Debug, Action)]
enum ExampleAction {
    Increment,
}

struct ExampleHandler;

#[async_trait]
impl Handler<Ping> for ExampleHandler {
    async fn handle(_session: HandlerSession<'_>, _request: Ping) -> HandlerResult<Ping> {
        Ok(Pong)
    }
}

#[async_trait]
impl Handler<IncrementCounter> for ExampleHandler {
    async fn handle(
        session: HandlerSession<'_>,
        request: IncrementCounter,
    ) -> HandlerResult<IncrementCounter> {
        // Check the client's permission, then update the counter with the server's permissions.
        let counter = [Identifier::from("counter")];
        session
            .as_client
            .check_permission(counter, &ExampleAction::Increment)?;
        let database = session.server.database::<()>("counters").await?;
        let value = database.increment_key_by("counter", request.amount).await?;
        Ok(Counter(value))
    }
}

#[tokio::main]
async fn main() -> Result<(), Box<dyn std::error::Error>> {
    let folder = tempfile::tempdir()?; // a real server uses a permanent path
    let connect = Statement::for_any().allowing(&BonsaiAction::Server(ServerAction::Connect));
    let log_in = Statement::for_any().allowing(&BonsaiAction::Server(ServerAction::Authenticate(
        bonsaidb::core::connection::AuthenticationMethod::PasswordHash,
    )));
    let count = Statement::for_resource("counter").allowing(&ExampleAction::Increment);
    let server = Server::open(
        ServerConfiguration::new(folder.path().join("server-data.bonsaidb"))
            .default_permissions(vec![connect, log_in])
            .authenticated_permissions(count)
            .with_schema::<()>()?
            .with_api::<ExampleHandler, Ping>()?
            .with_api::<ExampleHandler, IncrementCounter>()?,
    )
    .await?;
    server.create_database::<()>("counters", false).await?;
    server.create_user("ada").await?;
    let password = SensitiveString::from("a long password");
    server.set_user_password("ada", password.clone()).await?;

    let listening = server.clone();
    let listening = tokio::spawn(async move {
        listening
            .listen_for_websockets_on("localhost:8081", false)
            .await
    });
    tokio::time::sleep(Duration::from_millis(50)).await;

    let client = AsyncClient::new(Url::parse("ws://localhost:8081")?)?;
    let Pong = client.send_api_request(&Ping).await?;
    println!("Every client may ping.");

    match client
        .send_api_request(&IncrementCounter { amount: 1 })
        .await
    {
        Err(ApiError::Client(error)) => println!("Before a login it may not count: {error}"),
        reply => return Err(format!("without a login, and yet: {reply:?}").into()),
    }

    let ada = client.authenticate_with_password("ada", password).await?;
    for amount in [1, 41] {
        let Counter(value) = ada.send_api_request(&IncrementCounter { amount }).await?;
        println!("Ada has added {amount}: {value}");
    }

    drop((ada, client));
    server.shutdown(Some(Duration::from_secs(5))).await?;
    listening.await??;
    Ok(())
}

#[test]
fn it_runs() {
    main().unwrap();
}
