//! Tests of custom APIs, connection callbacks and graceful server shutdown, through a client.

use std::sync::{Arc, Mutex};
use std::time::Duration;

use crate::remote::{TestTransport, permissive_configuration, start_listener};
use bonsaidb_client::{ApiCallback, ApiError, Error};
use bonsaidb_core as core;
use bonsaidb_core::api::Api;
use bonsaidb_core::async_trait::async_trait;
use bonsaidb_core::connection::AsyncStorageConnection;
use bonsaidb_server::api::{Handler, HandlerError, HandlerResult, HandlerSession};
use bonsaidb_server::{Server, ServerConfiguration};
use serde::{Deserialize, Serialize};
use tokio::sync::Notify;
use tokio::time::{Instant, sleep, timeout};

#[derive(Debug, Serialize, Deserialize, Api)]
#[api(name = "sum", response = u32, error = String)]
struct Sum(Vec<u32>);

#[derive(Debug, Serialize, Deserialize, Api)]
#[api(name = "sleep")]
struct Sleep {
    milliseconds: u64,
}

#[derive(Debug, Serialize, Deserialize, Api)]
#[api(name = "news", response = u32)]
struct News;

/// Only the test of the shutdown sleeps for this long.
const SHORT_SLEEP_MS: u64 = 200;
static SHORT_SLEEP_BEGUN: Notify = Notify::const_new();

struct TestHandler;

#[async_trait]
impl Handler<Sum> for TestHandler {
    async fn handle(_: HandlerSession<'_>, Sum(numbers): Sum) -> HandlerResult<Sum> {
        assert_ne!(numbers, [13], "on purpose");
        if numbers.is_empty() {
            return Err(HandlerError::Api("there is nothing to add".to_owned()));
        }
        Ok(numbers.iter().sum())
    }
}

#[async_trait]
impl Handler<Sleep> for TestHandler {
    async fn handle(_: HandlerSession<'_>, request: Sleep) -> HandlerResult<Sleep> {
        if request.milliseconds == SHORT_SLEEP_MS {
            SHORT_SLEEP_BEGUN.notify_one();
        }
        sleep(Duration::from_millis(request.milliseconds)).await;
        Ok(())
    }
}

#[async_trait]
impl Handler<News> for TestHandler {
    async fn handle(session: HandlerSession<'_>, _: News) -> HandlerResult<News> {
        for number in 0..1_000 {
            session.client.send::<News>(None, &number)?;
        }
        Ok(1_000)
    }
}

async fn start_server(folder: &tempfile::TempDir) -> Server {
    let configuration = permissive_configuration(folder)
        .with_api::<TestHandler, Sum>()
        .and_then(ServerConfiguration::with_api::<TestHandler, Sleep>)
        .and_then(ServerConfiguration::with_api::<TestHandler, News>);
    Server::open(configuration.unwrap()).await.unwrap()
}

#[tokio::test]
async fn an_api_returns_its_response_or_its_error() {
    let folder = tempfile::tempdir().unwrap();
    let client = start_listener(&start_server(&folder).await, TestTransport::Pipe)
        .await
        .build()
        .unwrap();
    assert_eq!(client.send_api_request(&Sum(vec![1, 2])).await.unwrap(), 3);
    let error = client.send_api_request(&Sum(vec![])).await.unwrap_err();
    assert!(matches!(error, ApiError::Api(text) if text.contains("nothing to add")));
    let error = client.send_api_request(&Sum(vec![13])).await.unwrap_err();
    assert!(error.to_string().contains("panicked"), "{error}");
    assert_eq!(client.send_api_request(&Sum(vec![4])).await.unwrap(), 4);
}

#[tokio::test]
async fn server_pushes_arrive_in_order() {
    let folder = tempfile::tempdir().unwrap();
    let received = Arc::new(Mutex::new(Vec::new()));
    let sink = |number: u32, received: Arc<Mutex<Vec<u32>>>| async move {
        tokio::task::yield_now().await;
        received.lock().unwrap().push(number);
    };
    let callback = ApiCallback::<News>::new_with_context(Arc::clone(&received), sink);
    let server = start_server(&folder).await;
    let client = start_listener(&server, TestTransport::Pipe).await;
    let client = client.with_api_callback(callback).build().unwrap();
    assert_eq!(client.send_api_request(&News).await.unwrap(), 1_000);
    server.broadcast::<News>(&1_000);
    while received.lock().unwrap().len() < 1_001 {
        sleep(Duration::from_millis(1)).await;
    }
    assert!(received.lock().unwrap().iter().copied().eq(0..=1_000));
}

#[tokio::test]
async fn a_request_timeout_does_not_affect_other_requests() {
    let folder = tempfile::tempdir().unwrap();
    let mut client = start_listener(&start_server(&folder).await, TestTransport::WebSocket)
        .await
        .build()
        .unwrap();
    client.set_request_timeout(Duration::from_millis(50));
    let milliseconds = 60_000;
    let error = client
        .send_api_request(&Sleep { milliseconds })
        .await
        .unwrap_err();
    let timed_out = core::networking::Error::RequestTimeout;
    let ApiError::Client(Error::Core(core::Error::Networking(error))) = error else {
        panic!("{error:?}");
    };
    assert_eq!(error.to_string(), timed_out.to_string());
    client.set_request_timeout(Duration::MAX);
    assert_eq!(client.send_api_request(&Sum(vec![4])).await.unwrap(), 4);
}

#[tokio::test]
async fn a_graceful_shutdown_completes_requests_in_flight() {
    for transport in [
        TestTransport::Pipe,
        TestTransport::Quic,
        TestTransport::WebSocket,
        TestTransport::LOCAL,
    ] {
        let folder = tempfile::tempdir().unwrap();
        let server = start_server(&folder).await;
        let client = start_listener(&server, transport).await.build().unwrap();
        client.list_databases().await.unwrap();
        let caller = client.clone();
        let milliseconds = SHORT_SLEEP_MS;
        let caller =
            tokio::spawn(async move { caller.send_api_request(&Sleep { milliseconds }).await });
        let begun = timeout(Duration::from_secs(60), SHORT_SLEEP_BEGUN.notified());
        begun.await.unwrap();
        let started = Instant::now();
        server
            .shutdown(Some(Duration::from_secs(60)))
            .await
            .unwrap();
        assert!(started.elapsed() < Duration::from_secs(30), "{transport:?}");
        caller.await.unwrap().unwrap();
        assert!(server.connected_clients().is_empty());
        let refused = server.listen_on(5_645).await.unwrap_err();
        assert!(refused.to_string().contains("shut down"), "{refused}");
        // The folder can be opened again as soon as the last handle of the server is dropped.
        drop((client, server));
        let again = timeout(Duration::from_secs(30), start_server(&folder))
            .await
            .unwrap();
        assert_eq!(again.list_databases().await.unwrap().len(), 2);
    }
}
