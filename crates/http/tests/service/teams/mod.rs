//! Tests of the routes under access rules, and their fixture: `ada` owns team 1, `cy` is its guest, and `bob` owns team 2.

mod attachments;
#[cfg(feature = "cluster")]
mod cluster;
mod files;
mod isolation;
mod live;
mod transactions;

use std::collections::HashMap;

use bonsaidb_core::access::{Audience, statements};
use bonsaidb_core::key::Key;
use bonsaidb_core::permissions::bonsai::parse_action_name;
use bonsaidb_core::schema::{Ref, Schema};
use bonsaidb_files::{Attachments, FilesSchema};
use tokio::io::{AsyncReadExt, DuplexStream};

use super::*;
use crate::stream_fixture::TIMEOUT;

#[derive(Debug, Serialize, Deserialize, Collection)]
#[collection(name = "teams")]
#[access(scope = id, members = Member, read = member, update = Role::Owner, delete = Role::Owner)]
struct Team {
    name: String,
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, Key)]
enum Role {
    Guest,
    Owner,
}

#[derive(Debug, Serialize, Deserialize, Collection)]
#[collection(name = "members")]
#[membership(user, team, role)]
#[access(scope = team, members = Member, read = member, write = Role::Owner)]
struct Member {
    user: u64,
    #[references(on_delete = cascade)]
    team: Ref<Team>,
    role: Role,
}

#[derive(Debug, Serialize, Deserialize, Collection)]
#[collection(name = "issues")]
#[access(scope = team, members = Member, read = member, write = Role::Owner)]
#[index(team, title)]
#[index(until)]
#[search(title, within = team)]
struct Issue {
    #[references(on_delete = cascade)]
    team: Ref<Team>,
    title: String,
    #[expires]
    until: Option<jiff::Timestamp>,
}

#[derive(Debug, Serialize, Deserialize, Collection)]
#[collection(name = "news")]
#[access(read = anyone)]
struct News {
    text: String,
}

#[derive(Schema)]
#[schema(
    name = "tracker",
    collections = [Team, Member, Issue, News],
    include = [Attachments<Issue, { 20 << 20 }, 3>, FilesSchema]
)]
struct Tracker;

struct World {
    server: Server,
    http: Http,
    tokens: HashMap<&'static str, String>,
    _folder: TempDir,
}

fn allowing(actions: &[&str]) -> Vec<Statement> {
    actions
        .iter()
        .map(|action| Statement::for_any().allowing(&parse_action_name(action).unwrap()))
        .collect()
}

/// Returns text in which no two chunks are equal.
fn contents(length: usize) -> String {
    let pattern = (0..9_973)
        .map(|number| number.to_string())
        .collect::<String>();
    pattern.repeat(length / pattern.len() + 1)[..length].to_owned()
}

impl World {
    async fn new() -> Self {
        Self::open(tempfile::tempdir().unwrap(), &[]).await
    }

    /// Users get these `actions` on everything, besides those that the rules need.
    async fn serve(folder: TempDir, actions: &[&str]) -> Self {
        let permissions = |audience, actions| {
            Permissions::from(
                [
                    statements(&Tracker::schematic().unwrap(), "t", audience),
                    allowing(actions),
                ]
                .concat(),
            )
        };
        let mut configuration = ServerConfiguration::new(folder.path())
            .with_schema::<Tracker>()
            .unwrap()
            .default_permissions(permissions(
                Audience::Anonymous,
                &["Server.Connect", "Server.Authenticate"],
            ))
            .authenticated_permissions(permissions(Audience::Users, actions));
        let mut params = ParamsBuilder::new();
        params.m_cost(8).t_cost(1).p_cost(1);
        configuration.storage.argon.params = ArgonParams::Params(params);
        let server = Server::open(configuration).await.unwrap();
        Self {
            http: server.http(),
            server,
            tokens: HashMap::new(),
            _folder: folder,
        }
    }

    /// Serves, and creates the users, the teams and issue 1.
    async fn open(folder: TempDir, actions: &[&str]) -> Self {
        let mut world = Self::serve(folder, actions).await;
        world
            .server
            .create_database::<Tracker>("t", true)
            .await
            .unwrap();
        world
            .server
            .create_first_administrator("root", "secret".into())
            .await
            .unwrap();
        world.add_token("root", "root").await;
        for (id, name, team, role) in [
            (1, "ada", 1, "Owner"),
            (2, "bob", 2, "Owner"),
            (3, "cy", 1, "Guest"),
        ] {
            let user = world.server.create_user(name).await.unwrap();
            world.add_token(name, name).await;
            world
                .put(&format!("teams/{team}"), json!({"name": "team"}))
                .await;
            world
                .put(
                    &format!("members/{id}"),
                    json!({"user": user, "team": team, "role": role}),
                )
                .await;
        }
        world
            .put("issues/1", json!({"team": 1, "title": "first bug"}))
            .await;
        world
    }

    async fn add_token(&mut self, alias: &'static str, user: &str) -> u64 {
        let token = AuthenticationToken::create_async(
            IdentityReference::user(user).unwrap(),
            &self.server.admin().await,
        )
        .await
        .unwrap();
        self.tokens.insert(
            alias,
            AuthenticationToken::to_text(token.header.id, &token.contents.token)
                .as_str()
                .to_owned(),
        );
        token.header.id
    }

    /// Builds a request from `METHOD TARGET [BODY]`. A relative target is below `docs`, and an unknown user is anonymous.
    fn request(&self, user: &str, line: &str) -> TestRequest<'_> {
        let mut words = line.splitn(3, ' ');
        let [method, target, body] = [(); 3].map(|()| words.next().unwrap_or_default());
        let base = if target.starts_with('/') {
            ""
        } else {
            "/api/db/t/docs/"
        };
        let mut request = request_to(
            &self.http,
            &method.parse().unwrap(),
            &format!("{base}{target}"),
        );
        body.as_bytes().clone_into(&mut request.body);
        match self.tokens.get(user) {
            Some(token) => request.bearer(token),
            None => request,
        }
    }

    async fn expect(&self, status: u16, user: &str, line: &str) -> TestResponse {
        let response = self.request(user, line).send().await;
        assert_eq!(
            response.status,
            status,
            "{user}: {line:.99}: {:.300}",
            String::from_utf8_lossy(&response.body)
        );
        response
    }

    async fn put(&self, path: &str, document: Value) {
        self.expect(200, "root", &format!("PUT {path} {document}"))
            .await;
    }

    async fn await_count(&self, collection: &str, count: usize) {
        let line = format!("GET {collection}?count");
        let reached = timeout(TIMEOUT, async {
            while self.expect(200, "root", &line).await.json() != count {
                tokio::time::sleep(Duration::from_millis(10)).await;
            }
        });
        assert!(reached.await.is_ok(), "{collection} never has {count}");
    }

    /// Sends the first `length` bytes of an upload of unknown size.
    async fn begin_upload(&self, user: &str, path: &str, length: usize) -> DuplexStream {
        let ((mut ours, theirs), http) = (tokio::io::duplex(64 << 10), self.http.clone());
        tokio::spawn(async move {
            http.serve(Box::pin(theirs), LOOPBACK.parse().unwrap(), false)
                .await;
        });
        let (token, body) = (&self.tokens[user], contents(length));
        let text = format!(
            "PUT /api/db/t/{path} HTTP/1.1\r\nHost: localhost\r\nAuthorization: Bearer \
             {token}\r\nTransfer-Encoding: chunked\r\n\r\n{length:x}\r\n{body}\r\n"
        );
        ours.write_all(text.as_bytes()).await.unwrap();
        ours
    }
}

/// Ends an upload, and returns its status.
async fn finish(mut upload: DuplexStream) -> u16 {
    upload.write_all(b"0\r\n\r\n").await.unwrap();
    let mut line = [0; 12];
    upload.read_exact(&mut line).await.unwrap();
    str::from_utf8(&line[9..]).unwrap().parse().unwrap()
}
