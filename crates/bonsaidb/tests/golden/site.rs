//! The database `site`: an end user with usage, a step that has run, and a recorded type.

use bonsaidb::core::Error;
use bonsaidb::core::connection::StorageConnection;
use bonsaidb::http::{HttpExt, SignUp};
use bonsaidb::local::Storage;
use bonsaidb::prelude::{Collection, Schema, SerializedCollection, Steps};
use bonsaidb::server::Server;
use serde::{Deserialize, Serialize};

const PASSWORD: &str = "a long walk among pines";

#[derive(Debug, Serialize, Deserialize, Collection)]
#[collection(name = "profiles")]
#[access(scope = id, read = owner, update = owner)]
struct Profile {
    motto: String,
}

#[derive(Debug, Serialize, Deserialize, Collection)]
#[collection(name = "posts")]
#[access(scope = user, read = owner, write = owner)]
struct Post {
    user: u64,
}

#[derive(Debug, Schema)]
#[schema(name = "site", collections = [Profile, Post], steps = steps)]
pub struct Site;

fn steps(steps: &mut Steps) {
    steps.once("welcome", |tx| {
        Post { user: 1 }.push_into(tx)?;
        Ok(())
    });
}

/// It can read the stored posts, so only their recorded type shows that a field was renamed.
#[derive(Debug, Serialize, Deserialize, Collection)]
#[collection(name = "posts")]
struct ChangedPost {
    author: Option<u64>,
}

#[derive(Debug, Schema)]
#[schema(name = "site", collections = [Profile, ChangedPost])]
pub struct ChangedSite;

async fn enable_sign_up(server: &Server) -> Result<(), Error> {
    server
        .enable_sign_up("site", SignUp::with_profile::<Profile>())
        .await
}

async fn sign_up(server: &Server, name: &str) -> Result<u64, Error> {
    let motto = "Grow slowly".to_owned();
    server
        .create_end_user(name, PASSWORD, &Profile { motto })
        .await
}

pub async fn fill(server: &Server, storage: &Storage) -> anyhow::Result<()> {
    storage.create_database::<Site>("site", false)?;
    enable_sign_up(server).await?;
    let user = sign_up(server, "lena").await?;
    let lena = storage.authenticate_with_password("lena", PASSWORD.into())?;
    Post { user }.push_into(&lena.database::<Site>("site")?)?;
    Ok(())
}

pub async fn check_and_use(server: &Server, storage: &Storage) -> anyhow::Result<()> {
    enable_sign_up(server).await?;
    let db = storage.database::<Site>("site")?;
    assert_eq!(Post::all(&db).count()?, 2, "a step runs once");
    let lena = storage.authenticate_with_password("lena", PASSWORD.into())?;
    let own = lena.database::<Site>("site")?;
    let post = Post::get(&2, &own)?.unwrap();
    assert_eq!(db.usage_of(post.contents.user)?[1], 2);
    post.delete(&own)?;
    assert_eq!(db.usage_of(post.contents.user)?[1], 1);
    // Only the record of the end user reserves names that look alike.
    sign_up(server, "1ena").await.unwrap_err();
    sign_up(server, "rui").await?;
    Ok(())
}
