//! The target server of the denial-of-service benchmark: the default permissions of `serve`, two users, and sample
//! data.

use std::net::TcpListener;

use bonsaidb::core::admin::{AuthenticationToken, PermissionGroup};
use bonsaidb::core::connection::{AsyncStorageConnection, IdentityReference};
use bonsaidb::core::keyvalue::AsyncKeyValue;
use bonsaidb::core::permissions::Statement;
use bonsaidb::core::permissions::bonsai::parse_action_name;
use bonsaidb::core::schema::{Collection, SerializedCollection};
use bonsaidb::http::HttpExt;
use bonsaidb::local::config::Builder;
use bonsaidb::server::{Server, ServerConfiguration};
use serde::{Deserialize, Serialize};

use crate::Result;

/// The number of short notes. One of 8 MiB and one of 100 kB precede them.
pub const NOTES: u32 = 50_000;

#[derive(Debug, Serialize, Deserialize, Collection)]
#[collection(name = "notes")]
#[index(number)]
pub struct Note {
    text: String,
    number: u32,
}

/// The server's output before it listens.
#[derive(Clone, Serialize, Deserialize)]
pub struct Ready {
    pub port: u16,
    /// The tokens of the two users.
    pub user: String,
    pub reader: String,
}

fn allowing(actions: &[&str]) -> Result<Statement> {
    actions
        .iter()
        .try_fold(Statement::for_any(), |statement, action| {
            Ok(statement.allowing(&parse_action_name(action)?))
        })
}

pub async fn serve(folder: &str) -> Result<()> {
    let anonymous = allowing(&["Server.Connect", "Server.Authenticate"])?;
    let server = Server::open(
        ServerConfiguration::new(folder)
            .default_permissions(anonymous)
            .with_schema::<Note>()?,
    )
    .await?;
    let notes = server.create_database::<Note>("notes", false).await?;
    let lengths = [8 << 20, 100_000]
        .into_iter()
        .chain((0..NOTES).map(|_| 100));
    Note::push_all_async(
        lengths
            .zip(0..)
            .map(|(length, number)| Note {
                text: "x".repeat(length),
                number,
            })
            .collect::<Vec<_>>(),
        &notes,
    )
    .await?;
    for number in 0..1_000 {
        notes
            .set_key(
                number.to_string(),
                &"x".repeat(if number == 0 { 100_000 } else { 1_000 }),
            )
            .await?;
    }

    server
        .create_first_administrator("user", "correct horse".into())
        .await?;
    let admin = server.admin().await;
    let reading = allowing(&[
        "Database.Document.Get",
        "Database.Document.List",
        "Database.View.Query",
        "Database.View.Reduce",
        "Database.KeyValue",
    ])?;
    let readers = PermissionGroup::named("readers")
        .with_group_ids([reading])
        .push_into_async(&admin)
        .await?;
    server.create_user("reader").await?;
    server
        .add_permission_group_to_user("reader", &readers)
        .await?;
    let token = async |name| -> Result<String> {
        let token =
            AuthenticationToken::create_async(IdentityReference::user(name)?, &admin).await?;
        Ok(
            AuthenticationToken::to_text(token.header.id, &token.contents.token)
                .as_str()
                .to_owned(),
        )
    };
    let port = TcpListener::bind("127.0.0.1:0")?.local_addr()?.port();
    let ready = Ready {
        port,
        user: token("user").await?,
        reader: token("reader").await?,
    };
    println!("{}", serde_json::to_string(&ready)?);
    Ok(server
        .listen_for_tcp_on(("127.0.0.1", port), server.http())
        .await?)
}
