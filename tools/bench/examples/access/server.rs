//! The measured server. Each database has the same issues in team 0: `open` without rules, `ruled` with them, and `crowded`
//! with rules and other teams.

use std::net::TcpListener;

use bonsaidb::core::access::{Audience, statements};
use bonsaidb::core::admin::AuthenticationToken;
use bonsaidb::core::connection::{AsyncConnection, AsyncStorageConnection, IdentityReference};
use bonsaidb::core::permissions::bonsai::{database_resource_name, parse_action_name};
use bonsaidb::core::permissions::{Permissions, Statement};
use bonsaidb::core::schema::{Collection, Ref, Schema, SerializedCollection};
use bonsaidb::http::HttpExt;
use bonsaidb::local::config::Builder;
use bonsaidb::server::{Server, ServerConfiguration};
use serde::{Deserialize, Serialize};

use crate::Result;

pub const ISSUES_PER_TEAM: u64 = 100;
pub const USERS_PER_TEAM: usize = 10;
pub const TITLE: &str =
    "The list of issues shows the wrong page after its filter was changed twice in a row";

#[derive(Serialize, Deserialize, Collection)]
#[collection(name = "teams")]
struct Team {
    #[natural_id]
    id: u64,
}

#[derive(Serialize, Deserialize, Collection)]
#[collection(name = "members")]
#[membership(user, team)]
#[access(scope = team, members = Member, read = member)]
struct Member {
    user: u64,
    #[references]
    team: Ref<Team>,
}

/// Defines the issues, with these attributes. The foreign key gives both kinds an index by team.
macro_rules! issues {
    ($(#[$access:meta])? $name:ident) => {
        #[derive(Serialize, Deserialize, Collection)]
        #[collection(name = "issues")]
        #[index(team, rank)]
        $(#[$access])?
        struct $name {
            #[references]
            team: Ref<Team>,
            rank: u64,
            title: String,
        }

        impl $name {
            /// Stores the issues of the teams up to `last`, interleaved.
            async fn load(last: u64, database: &impl AsyncConnection) -> Result<()> {
                Team::push_all_async((0..=last).map(|id| Team { id }), database).await?;
                for rank in 0..ISSUES_PER_TEAM {
                    let issues = (0..=last).map(
                        |team| Self { team: Ref::new(team), rank, title: TITLE.to_owned() }
                    );
                    Self::push_all_async(issues, database).await?;
                }
                Ok(database.compact().await?)
            }
        }
    };
}

issues!(OpenIssue);
issues!(
    #[access(scope = team, members = Member, read = member, write = member)]
    Issue
);

#[derive(Schema)]
#[schema(name = "open", collections = [Team, OpenIssue])]
struct Open;

#[derive(Schema)]
#[schema(name = "ruled", collections = [Team, Member, Issue])]
struct Ruled;

/// Prints the port and the tokens of all users, and serves. There are as many users as other teams.
pub async fn serve(folder: &str, others: usize) -> Result<()> {
    let anonymous = vec![
        Statement::for_any()
            .allowing(&parse_action_name("Server.Connect")?)
            .allowing(&parse_action_name("Server.Authenticate")?),
        Statement::for_resource(database_resource_name("open"))
            .allowing(&parse_action_name("Database")?),
    ];
    let schematic = Ruled::schematic()?;
    let users = ["ruled", "crowded"].map(|name| statements(&schematic, name, Audience::Users));
    let configuration = ServerConfiguration::new(folder)
        .default_permissions(Permissions::from(anonymous))
        .authenticated_permissions(Permissions::from(users.concat()));
    let server = Server::open(
        configuration
            .with_schema::<Open>()?
            .with_schema::<Ruled>()?,
    )
    .await?;
    let (mut users, mut tokens) = (Vec::new(), Vec::new());
    for number in 0..others {
        let user = server.create_user(&format!("user{number}")).await?;
        let token = AuthenticationToken::create_async(
            IdentityReference::user(user)?,
            &server.admin().await,
        )
        .await?;
        tokens.push(
            AuthenticationToken::to_text(token.header.id, &token.contents.token)
                .as_str()
                .to_owned(),
        );
        users.push((user, (number / USERS_PER_TEAM) as u64));
    }
    for (user, _) in users.iter().take(USERS_PER_TEAM) {
        server
            .set_user_password(*user, "correct horse".into())
            .await?;
    }
    OpenIssue::load(0, &server.create_database::<Open>("open", false).await?).await?;
    for (name, last) in [("ruled", 0), ("crowded", others as u64)] {
        let database = server.create_database::<Ruled>(name, false).await?;
        Issue::load(last, &database).await?;
        let members = users
            .iter()
            .filter(|(_, team)| *team <= last)
            .map(|&(user, team)| Member {
                user,
                team: Ref::new(team),
            });
        Member::push_all_async(members.collect::<Vec<_>>(), &database).await?;
        database.compact().await?;
    }
    let port = TcpListener::bind("127.0.0.1:0")?.local_addr()?.port();
    println!("{}", serde_json::to_string(&(port, tokens))?);
    Ok(server
        .listen_for_tcp_on(("127.0.0.1", port), server.http())
        .await?)
}
