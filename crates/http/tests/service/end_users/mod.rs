//! Tests of end users, and their fixture: a server with profiles and an inbox.

#[cfg(feature = "files")]
mod blog;
#[cfg(feature = "files")]
mod cascades;
#[cfg(feature = "cluster")]
mod cluster;
mod deletion;
mod interruptions;
#[cfg(feature = "files")]
mod limits;
mod links;
#[cfg(feature = "files")]
mod live;
mod logins;
#[cfg(feature = "thumbnails")]
mod photos;
#[cfg(feature = "files")]
mod retries;
mod routes;
mod sign_up;
#[cfg(feature = "smtp")]
mod smtp;
mod staff;

use std::time::Duration;

use async_trait::async_trait;
use bonsaidb_core::Error;
use bonsaidb_core::access::Write;
use bonsaidb_core::admin::User;
use bonsaidb_core::connection::{AsyncStorageConnection, AuthenticationMethod};
use bonsaidb_core::permissions::bonsai::{BonsaiAction, ServerAction};
use bonsaidb_core::permissions::{Permissions, Statement};
use bonsaidb_core::schema::{Collection, SerializedCollection};
use bonsaidb_http::{EndUsersExt, HttpExt, Mail, MailError, Mailer, SignUp};
use bonsaidb_local::AsyncDatabase;
use bonsaidb_local::argon2::ParamsBuilder;
use bonsaidb_local::config::{ArgonParams, Builder};
use bonsaidb_server::{Server, ServerConfiguration};
use hyper::Method;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};
use tempfile::{TempDir, tempdir};
use tokio::sync::{Mutex, mpsc};

use super::{TestRequest, TestResponse, request_to};

const PASSWORD: &str = "correct horse";
const NEW_PASSWORD: &str = "battery staple";

#[derive(Clone, Debug, Default, Serialize, Deserialize, Collection)]
#[collection(name = "profiles", validate = Self::validate)]
#[access(scope = id, read = owner, update = owner)]
#[serde(default)]
struct Profile {
    motto: String,
    writer: String,
    #[references(Profile)]
    mentor: Option<u64>,
}

impl Profile {
    fn validate(&mut self, _: Option<&Self>, write: &mut Write<'_>) -> Result<(), Error> {
        if self.motto == "rude" {
            return Err(Error::refused("motto", "must be polite"));
        }
        self.writer = format!("{} {}", write.user_id()?, write.is_operator());
        Ok(())
    }
}

#[derive(Debug)]
struct Postbox(mpsc::UnboundedSender<Mail>);

#[async_trait]
impl Mailer for Postbox {
    async fn send(&self, mail: &Mail) -> Result<(), MailError> {
        Ok(self.0.send(mail.clone())?)
    }
}

struct Site {
    server: Server,
    inbox: Mutex<mpsc::UnboundedReceiver<Mail>>,
    folder: TempDir,
}

fn settings() -> SignUp {
    SignUp::with_profile::<Profile>()
}

fn configuration(folder: &TempDir) -> ServerConfiguration {
    let log_in = ServerAction::Authenticate(AuthenticationMethod::PasswordHash);
    let anonymous = Statement::for_any()
        .allowing(&BonsaiAction::Server(log_in))
        .allowing(&BonsaiAction::Server(ServerAction::Authenticate(
            AuthenticationMethod::Token,
        )))
        .allowing(&BonsaiAction::Server(ServerAction::Connect));
    let mut configuration =
        ServerConfiguration::new(folder.path()).default_permissions(Permissions::from(anonymous));
    let mut params = ParamsBuilder::new();
    params.m_cost(8).t_cost(1).p_cost(1);
    configuration.storage.argon.params = ArgonParams::Params(params);
    configuration.with_schema::<Profile>().unwrap()
}

async fn open_server(folder: &TempDir) -> Server {
    let server = Server::open(configuration(folder).with_end_users())
        .await
        .unwrap();
    // A restarted node may have to wait for an election.
    eventually(
        async || match server.create_database::<Profile>("site", true).await {
            Err(error) if error.is_unavailable() => false,
            created => created.map(|_| true).unwrap(),
        },
    )
    .await;
    server
}

fn new_user(name: &str) -> Value {
    json!({"username": name, "password": PASSWORD, "email": format!("{name}@example.com")})
}

async fn eventually(mut condition: impl AsyncFnMut() -> bool) {
    for _ in 0..2_400 {
        if condition().await {
            return;
        }
        tokio::time::sleep(Duration::from_millis(50)).await;
    }
    panic!("the condition has never held");
}

impl TestResponse {
    #[track_caller]
    fn expect(&self, status: u16) -> Value {
        let body = serde_json::from_slice(&self.body).unwrap_or_default();
        assert_eq!(self.status, status, "{body}");
        body
    }
}

impl Site {
    async fn new(settings: SignUp) -> Self {
        Self::open(tempdir().unwrap(), settings).await
    }

    async fn open(folder: TempDir, settings: SignUp) -> Self {
        let server = open_server(&folder).await;
        let (sender, inbox) = mpsc::unbounded_channel();
        server.enable_sign_up("site", settings).await.unwrap();
        server
            .enable_mail("https://example.org/app/", Postbox(sender))
            .unwrap();
        Self {
            server,
            inbox: inbox.into(),
            folder,
        }
    }

    async fn close(self) -> TempDir {
        self.server.close().await.unwrap();
        self.folder
    }

    async fn post(&self, path: &str, body: Value) -> TestResponse {
        request_to(&self.server.http(), &Method::POST, &format!("/api/{path}"))
            .body(&body)
            .send()
            .await
    }

    /// Sends a request with the token of `login`.
    async fn send(&self, login: &Value, method: Method, path: &str, body: Value) -> TestResponse {
        let http = self.server.http();
        let request = request_to(&http, &method, &format!("/api/{path}"));
        request
            .bearer(login["token"].as_str().unwrap())
            .body(&body)
            .send()
            .await
    }

    async fn get(&self, login: &Value, path: &str) -> TestResponse {
        self.send(login, Method::GET, path, Value::Null).await
    }

    async fn sign_up(&self, name: &str) -> TestResponse {
        self.post("sign-up", new_user(name)).await
    }

    async fn log_in(&self, name: &str, password: &str) -> TestResponse {
        self.post("login", json!({"username": name, "password": password}))
            .await
    }

    async fn operator(&self) -> Value {
        self.server
            .create_first_administrator("Boss", PASSWORD.into())
            .await
            .unwrap()
            .unwrap();
        self.log_in("Boss", PASSWORD).await.expect(200)
    }

    async fn mail(&self) -> Mail {
        let mut inbox = self.inbox.lock().await;
        tokio::time::timeout(Duration::from_secs(120), inbox.recv())
            .await
            .unwrap()
            .unwrap()
    }

    async fn follow(&self, route: &str, mail: &Mail, password: &str) -> TestResponse {
        self.post(
            &format!("login/{route}"),
            json!({"secret": mail.secret.as_str(), "password": password}),
        )
        .await
    }

    async fn verified_user(&self, name: &str) -> Value {
        let login = self.sign_up(name).await.expect(201);
        self.follow("verify", &self.mail().await, PASSWORD)
            .await
            .expect(204);
        login
    }

    async fn forgot(&self, email: &str) {
        self.post("login/forgot", json!({"email": email}))
            .await
            .expect(204);
    }

    async fn reset_mail(&self) -> Mail {
        self.forgot("Ada@example.com").await;
        self.mail().await
    }

    async fn database(&self) -> AsyncDatabase {
        self.server.database_by_name("site").await.unwrap()
    }

    /// Returns the numbers of users and of profiles.
    async fn counts(&self) -> Option<(u64, u64)> {
        let users = User::all_async(&self.server.admin().await)
            .count()
            .await
            .ok();
        users.zip(
            Profile::all_async(&self.database().await)
                .count()
                .await
                .ok(),
        )
    }
}
