//! A site on which users meet: public posts with attachments, and likes of them.

use std::sync::atomic::AtomicUsize;
use std::sync::atomic::Ordering::SeqCst;

use bonsaidb_core::access::{self, Audience};
use bonsaidb_core::schema::{Ref, Schema};
use bonsaidb_files::{Attachments, Photos};

use super::*;

#[derive(Clone, Debug, Default, Serialize, Deserialize, Collection)]
#[collection(name = "authors")]
#[access(scope = id, read = anyone, update = owner)]
#[serde(default)]
pub struct Author {
    pub name: String,
}

#[derive(Clone, Debug, Serialize, Deserialize, Collection)]
#[collection(name = "posts", primary_key = i64)]
#[access(scope = user, read = anyone, write = owner)]
#[index(text)]
pub struct Post {
    #[references(on_delete = cascade)]
    pub user: Ref<Author>,
    pub text: String,
    #[expires]
    pub until: Option<std::time::SystemTime>,
}

#[derive(Clone, Debug, Serialize, Deserialize, Collection)]
#[collection(name = "likes")]
#[access(scope = user, read = anyone, write = owner)]
pub struct Like {
    pub user: u64,
    #[references(on_delete = cascade)]
    pub post: Ref<Post>,
    #[references(on_delete = cascade)]
    pub after: Option<Ref<Like>>,
}

/// How often a diary with the text `counted` was decoded.
pub static DIARY_READS: AtomicUsize = AtomicUsize::new(0);

#[derive(Debug, Serialize, Deserialize, Collection)]
#[collection(name = "diaries")]
#[access(scope = user, read = owner, write = owner)]
pub struct Diary {
    #[references(on_delete = cascade)]
    user: Ref<Author>,
    #[serde(deserialize_with = "count_read")]
    text: String,
}

fn count_read<'de, D: serde::Deserializer<'de>>(deserializer: D) -> Result<String, D::Error> {
    let text = String::deserialize(deserializer)?;
    DIARY_READS.fetch_add(usize::from(text == "counted"), SeqCst);
    Ok(text)
}

/// Its validators make the first post longer.
#[derive(Debug, Serialize, Deserialize, Collection)]
#[collection(name = "votes", validate = Self::cast, validate_delete = Self::withdraw)]
#[access(scope = user, read = owner, write = owner)]
pub struct Vote {
    user: u64,
}

impl Vote {
    fn cast(&mut self, _: Option<&Self>, write: &mut Write<'_>) -> Result<(), Error> {
        self.withdraw(write)
    }

    fn withdraw(&self, write: &mut Write<'_>) -> Result<(), Error> {
        let mut post = write.get::<Post>(&1)?.unwrap().contents;
        post.text += &self.user.to_string();
        write.apply(
            bonsaidb_core::transaction::Operation::overwrite_serialized::<Post, _>(&1, &post)?,
        )
    }
}

/// Its validator stores a post with so many letters.
#[derive(Debug, Serialize, Deserialize, Collection)]
#[collection(name = "drafts", validate = Self::publish)]
#[access(create = anyone)]
pub struct Draft {
    user: u64,
    letters: usize,
}

impl Draft {
    fn publish(&mut self, _: Option<&Self>, write: &mut Write<'_>) -> Result<(), Error> {
        write.push(&Post {
            user: Ref::new(self.user),
            text: "a".repeat(self.letters),
            until: None,
        })
    }
}

#[derive(Debug, Schema)]
#[schema(name = "blog", collections = [Author, Post, Like, Diary, Vote, Draft])]
#[schema(include = [Attachments<Post>, Attachments<Diary>, Photos<Like, 200_000, 2>])]
pub struct Blog;

pub fn limits() -> SignUp {
    SignUp::with_profile::<Author>()
}

pub fn blog_configuration(folder: &TempDir) -> ServerConfiguration {
    let rules = |audience| access::statements(&Blog::schematic().unwrap(), "site", audience);
    let log_in = ServerAction::Authenticate(AuthenticationMethod::PasswordHash);
    let connect = [log_in, ServerAction::Connect]
        .map(|action| Statement::for_any().allowing(&BonsaiAction::Server(action)));
    let anonymous: Vec<_> = rules(Audience::Anonymous)
        .into_iter()
        .chain(connect)
        .collect();
    let configuration = configuration(folder)
        .with_schema::<Blog>()
        .unwrap()
        .with_end_users();
    configuration
        .default_permissions(Permissions::from(anonymous))
        .authenticated_permissions(rules(Audience::Users))
}

impl Site {
    /// Returns a new site, and the logins of Ada and Eve.
    pub async fn blog(settings: SignUp) -> (Self, Value, Value) {
        let site = Self::open_blog(tempdir().unwrap(), settings).await;
        let (ada, eve) = (
            site.sign_up("ada").await.expect(201),
            site.sign_up("eve").await.expect(201),
        );
        (site, ada, eve)
    }

    pub async fn open_blog(folder: TempDir, settings: SignUp) -> Self {
        let server = Server::open(blog_configuration(&folder)).await.unwrap();
        server.create_database::<Blog>("site", true).await.unwrap();
        server.enable_sign_up("site", settings).await.unwrap();
        Self {
            server,
            inbox: mpsc::unbounded_channel().1.into(),
            folder,
        }
    }

    /// Sends a request such as `PATCH posts/1`. A new document is that of the user.
    pub async fn docs(&self, login: &Value, request: &str, mut body: Value) -> TestResponse {
        let (method, path) = request.split_once(' ').unwrap();
        if body.is_object() && method != "PATCH" {
            body["user"] = login["id"].clone();
        }
        self.send(
            login,
            method.parse().unwrap(),
            &format!("db/site/docs/{path}"),
            body,
        )
        .await
    }

    pub async fn write(&self, login: &Value, letters: usize) -> TestResponse {
        self.docs(login, "POST posts", json!({"text": "a".repeat(letters)}))
            .await
    }

    /// Returns the bytes and the documents of a user.
    pub async fn usage(&self, login: &Value) -> [u64; 2] {
        let usage = self.get(login, "login").await.expect(200)["usage"].take();
        ["bytes", "documents"].map(|name| usage[name].as_u64().unwrap())
    }
}
