//! Tests of the JSON API tunneled through the binary RPC protocol: restrictions on server paths, and custom APIs.

use std::fmt::{self, Display};
use std::net::SocketAddr;

use bonsaidb_client::AsyncClient;
use bonsaidb_core::api::Api;
use bonsaidb_core::async_trait::async_trait;
use bonsaidb_core::networking::CURRENT_PROTOCOL_VERSION;
use bonsaidb_core::permissions::Permissions;
use bonsaidb_http::internal::gateway::{Method, Request};
use bonsaidb_http::{HttpExt, Problem};
use bonsaidb_local::config::Builder;
use bonsaidb_server::api::{Handler, HandlerError, HandlerResult, HandlerSession};
use bonsaidb_server::{Server, ServerConfiguration};
use serde::{Deserialize, Serialize};
use tempfile::TempDir;
use tokio::net::TcpListener;
use tokio_tungstenite::accept_hdr_async;
use tokio_tungstenite::tungstenite::handshake::server;

#[derive(Debug, Serialize, Deserialize, Api)]
#[api(name = "half", response = u64, error = Odd)]
struct Half(u64);

#[derive(Clone, Debug, Serialize, Deserialize)]
struct Odd {
    number: u64,
}

impl Display for Odd {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} is odd", self.number)
    }
}

struct Halving;

#[async_trait]
impl Handler<Half> for Halving {
    async fn handle(_: HandlerSession<'_>, Half(number): Half) -> HandlerResult<Half> {
        if number % 2 == 0 {
            Ok(number / 2)
        } else {
            Err(HandlerError::Api(Odd { number }))
        }
    }
}

/// Starts a server that accepts WebSockets itself, and reports `peer` as their source.
async fn serve(has_json_api: bool, peer: SocketAddr) -> (TempDir, AsyncClient) {
    let folder = tempfile::tempdir().unwrap();
    let configuration = ServerConfiguration::new(folder.path().join("data"))
        .default_permissions(Permissions::allow_all())
        .with_api::<Halving, Half>()
        .unwrap();
    let server = Server::open(configuration).await.unwrap();
    if has_json_api {
        server.enable_json_api();
    }
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let address = listener.local_addr().unwrap();
    tokio::spawn(async move {
        while let Ok((stream, _)) = listener.accept().await {
            #[allow(clippy::result_large_err)] // tungstenite dictates the type
            let agree = |_: &server::Request, mut response: server::Response| {
                let protocol = CURRENT_PROTOCOL_VERSION.parse().unwrap();
                let headers = response.headers_mut();
                headers.insert("Sec-WebSocket-Protocol", protocol);
                Ok(response)
            };
            let messages = accept_hdr_async(stream, agree).await.unwrap();
            let server = server.clone();
            tokio::spawn(async move { server.handle_websocket(messages, peer).await });
        }
    });
    let url = format!("ws://{address}").parse().unwrap();
    (folder, AsyncClient::build(url).build().unwrap())
}

async fn send(client: &AsyncClient, path: [&str; 2], body: &str) -> (u16, Vec<u8>) {
    let path = path.into_iter().filter(|name| !name.is_empty());
    let request = Request::new(Method::Post, path).with_body(body);
    let response = client.send_gateway_request(&request).await.unwrap();
    (response.status, response.body.into_vec())
}

#[tokio::test(flavor = "multi_thread")]
async fn remote_clients_cannot_name_folders() {
    // A program may not know the port.
    let (folder, client) = serve(true, ([203, 0, 113, 1], 0).into()).await;
    let place = folder.path().join("copy");
    let body = serde_json::json!({ "command": "path", "folder": place }).to_string();
    assert_eq!(send(&client, ["backup", ""], &body).await.0, 403);
    assert!(!place.exists());
}

#[tokio::test(flavor = "multi_thread")]
async fn custom_apis_accept_and_return_json() {
    let (_folder, client) = serve(true, ([127, 0, 0, 1], 1).into()).await;
    let half = async |body| send(&client, ["call", "half"], body).await;
    assert_eq!(half("42").await, (200, b"21".to_vec()));
    let (status, problem) = half("7").await;
    let problem = serde_json::from_slice::<Problem>(&problem).unwrap();
    assert_eq!((status, &*problem.detail), (422, "7 is odd"));
    assert_eq!(*problem.error.unwrap(), serde_json::json!({ "number": 7 }));
    let (status, problem) = half(r#""x""#).await;
    let problem = serde_json::from_slice::<Problem>(&problem).unwrap();
    assert_eq!(status, 422);
    assert!(
        problem.detail.contains("expected u64"),
        "{}",
        problem.detail
    );
    assert_eq!(send(&client, ["call", "third"], "1").await.0, 404);
}

#[tokio::test]
async fn a_server_without_the_json_api_says_how_to_enable_it() {
    let (_folder, client) = serve(false, ([127, 0, 0, 1], 1).into()).await;
    let request = Request::new(Method::Post, ["call", "half"]);
    let error = client.send_gateway_request(&request).await.unwrap_err();
    assert!(error.to_string().contains("enable_json_api"), "{error}");
}
