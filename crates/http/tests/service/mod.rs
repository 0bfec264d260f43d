//! Tests of the HTTP service over in-memory connections, and their fixture: a server and a request builder.

mod authorization;
mod end_users;
mod logins;
mod origins;
mod requests;
mod sessions;
#[cfg(feature = "files")]
mod teams;

use std::net::SocketAddr;
use std::time::Duration;

use bonsaidb_core::admin::AuthenticationToken;
use bonsaidb_core::connection::{AsyncStorageConnection, AuthenticationMethod, IdentityReference};
use bonsaidb_core::permissions::bonsai::{BonsaiAction, ServerAction};
use bonsaidb_core::permissions::{Permissions, Statement};
use bonsaidb_core::schema::{Collection, SerializedCollection};
use bonsaidb_http::{Http, HttpExt};
use bonsaidb_local::StorageNonBlocking;
use bonsaidb_local::argon2::ParamsBuilder;
use bonsaidb_local::config::{ArgonParams, Builder};
use bonsaidb_server::{HttpService, Peer, Server, ServerConfiguration, StandardTcpProtocols};
use http_body_util::{BodyExt, Full};
use hyper::body::{Bytes, Incoming};
use hyper::client::conn::http1;
use hyper::header::HeaderMap;
use hyper::{Method, Request, Response};
use hyper_util::rt::TokioIo;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};
use tempfile::TempDir;
use tokio::io::AsyncWriteExt;
use tokio::time::timeout;

#[derive(Debug, Serialize, Deserialize, Collection)]
#[collection(name = "notes")]
struct Note {
    text: String,
}

const NOTES: &str = "/api/db/home/docs/notes";
const LOOPBACK: &str = "127.0.0.1:50000";

struct Fixture {
    _folder: TempDir,
    server: Server,
}

/// A request builder, with the client's address.
struct TestRequest<'a> {
    http: &'a Http,
    from: SocketAddr,
    is_secure: bool,
    request: hyper::http::request::Builder,
    body: Vec<u8>,
}

#[derive(Debug)]
struct TestResponse {
    status: u16,
    headers: HeaderMap,
    body: Vec<u8>,
}

impl TestResponse {
    fn header(&self, name: &str) -> &str {
        self.headers
            .get(name)
            .map_or("", |value| value.to_str().unwrap())
    }

    fn json(&self) -> Value {
        serde_json::from_slice(&self.body).unwrap()
    }

    fn kind(&self) -> String {
        let kind = self.json()["type"].as_str().unwrap().to_owned();
        kind.strip_prefix("urn:bonsaidb:").unwrap().to_owned()
    }
}

fn request_to<'a>(http: &'a Http, method: &Method, target: &str) -> TestRequest<'a> {
    TestRequest {
        http,
        from: LOOPBACK.parse().unwrap(),
        is_secure: false,
        request: Request::builder().method(method).uri(target),
        body: Vec::new(),
    }
}

impl TestRequest<'_> {
    fn with(self, name: &str, value: &str) -> Self {
        let request = self.request.header(name, value);
        Self { request, ..self }
    }

    fn bearer(self, token: &str) -> Self {
        self.with("authorization", &format!("Bearer {token}"))
    }

    fn body(self, body: &Value) -> Self {
        let body = body.to_string().into();
        Self { body, ..self }
    }

    async fn send(self) -> TestResponse {
        let (head, body) = self.send_streaming().await.into_parts();
        TestResponse {
            status: head.status.as_u16(),
            headers: head.headers,
            body: body.collect().await.unwrap().to_bytes().into(),
        }
    }

    fn connect(&self) -> tokio::io::DuplexStream {
        let (ours, theirs) = tokio::io::duplex(64 << 10);
        let peer = Peer {
            address: self.from,
            secure: self.is_secure,
            protocol: StandardTcpProtocols::Http1,
        };
        let http = self.http.clone();
        tokio::spawn(async move {
            assert!(http.handle_connection(theirs, &peer).await.is_ok());
        });
        ours
    }

    /// Returns the response as soon as its head arrives.
    async fn send_streaming(self) -> Response<Incoming> {
        let (mut sender, connection) = http1::handshake(TokioIo::new(self.connect()))
            .await
            .unwrap();
        tokio::spawn(connection);
        let mut request = self.request.body(Full::<Bytes>::from(self.body)).unwrap();
        let headers = request.headers_mut();
        headers
            .entry("host")
            .or_insert("localhost:5645".parse().unwrap());
        sender.send_request(request).await.unwrap()
    }
}

impl Fixture {
    /// A server that allows anonymous clients to log in, and has an administrator.
    async fn new() -> Self {
        let folder = tempfile::tempdir().unwrap();
        let log_in = [
            AuthenticationMethod::PasswordHash,
            AuthenticationMethod::Token,
        ];
        let actions = log_in.map(ServerAction::Authenticate).into_iter();
        let statement = actions
            .chain([ServerAction::Connect])
            .fold(Statement::for_any(), |statement, action| {
                statement.allowing(&BonsaiAction::Server(action))
            });
        let mut configuration = ServerConfiguration::new(folder.path())
            .with_schema::<Note>()
            .unwrap()
            .default_permissions(Permissions::from(statement));
        let mut params = ParamsBuilder::new();
        params.m_cost(8).t_cost(1).p_cost(1);
        configuration.storage.argon.params = ArgonParams::Params(params);
        let server = Server::open(configuration).await.unwrap();
        server.create_database::<Note>("home", false).await.unwrap();
        let created = server.create_first_administrator("ada", "secret".into());
        assert!(created.await.unwrap().is_some());
        Self {
            _folder: folder,
            server,
        }
    }

    async fn log_in(&self, http: &Http) -> String {
        let credentials = json!({"username": "ada", "password": "secret"});
        let session = request_to(http, &Method::POST, "/api/login").body(&credentials);
        let session = session.send().await;
        assert_eq!(session.status, 200, "{session:?}");
        session.json()["token"].as_str().unwrap().to_owned()
    }

    async fn cookie(&self, http: &Http) -> String {
        let credentials = json!({"username": "ada", "password": "secret"});
        let session = request_to(http, &Method::POST, "/api/login?cookie").body(&credentials);
        let session = session.send().await;
        assert_eq!(session.json(), json!({"user": "ada"}));
        let cookie = session.header("set-cookie");
        assert!(cookie.contains("HttpOnly") && cookie.contains("SameSite=Lax"));
        cookie.split(';').next().unwrap().to_owned()
    }
}

/// A user who may do these actions on `resource`. Returns its token.
async fn user_with(
    http: &Http,
    admin: &str,
    name: &str,
    resource: &str,
    actions: &[&str],
) -> String {
    let statements = json!({"statements": [{"resources": [resource], "actions": actions}]});
    let mut last = Value::Null;
    for (method, target, body) in [
        (Method::PUT, format!("/api/groups/{name}"), statements),
        (
            Method::POST,
            "/api/users".to_owned(),
            json!({"name": name, "groups": [name]}),
        ),
        (
            Method::POST,
            "/api/tokens".to_owned(),
            json!({"user": name}),
        ),
    ] {
        let response = request_to(http, &method, &target)
            .bearer(admin)
            .body(&body)
            .send()
            .await;
        assert!(response.status < 300, "{target}: {}", response.json());
        last = serde_json::from_slice(&response.body).unwrap_or_default();
    }
    last["token"].as_str().unwrap().to_owned()
}
