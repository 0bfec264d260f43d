//! An issue tracker for teams, whose page uses only the built-in JSON API. See `README.md`.

use bonsaidb::app::{App, SignUp, embed};
use bonsaidb::core::{Error, Result, access::Write};
use bonsaidb::{files::Attachments, prelude::*};
use chrono::{DateTime, Utc};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

#[derive(Debug, Serialize, Deserialize, JsonSchema, Collection)]
#[collection(name = "profiles", validate = check_profile)]
#[access(read = users)]
#[index(name, unique)]
struct Profile {
    name: String,
}

fn check_profile(profile: &mut Profile, _: Option<&Profile>, write: &mut Write<'_>) -> Result<()> {
    if !write.is_operator() && write.username() != Some(&profile.name) {
        return Err(Error::refused("name", "must be the name of the account"));
    }
    Ok(())
}

#[derive(Debug, Serialize, Deserialize, JsonSchema, Collection)]
#[collection(name = "teams", id = uuid_v7, validate = add_founder)]
#[access(scope = id, members = Member, read = member, create = users, write = Role::Owner)]
struct Team {
    name: String,
}

fn add_founder(_: &mut Team, old: Option<&Team>, write: &mut Write<'_>) -> Result<()> {
    if old.is_some() || write.is_operator() {
        return Ok(());
    }
    let (user, role) = (Ref::new(write.user_id()?), Role::Owner);
    let team = Ref::new(write.id::<Team>()?);
    write.push(&Member { user, team, role })
}

#[derive(Debug, Serialize, Deserialize, JsonSchema, Collection)]
#[collection(name = "members", id = uuid_v7)]
#[membership(user, team, role)]
#[access(
    scope = team,
    members = Member,
    read = member,
    write = Role::Owner,
    delete = Role::Owner | user(user)
)]
#[index(team, user, unique)]
struct Member {
    #[references(on_delete = cascade)]
    user: Ref<Profile>,
    #[references(on_delete = cascade)]
    team: Ref<Team>,
    role: Role,
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, JsonSchema, Key)]
enum Role {
    Member,
    Owner,
}

#[derive(Debug, Serialize, Deserialize, JsonSchema, Collection)]
#[collection(name = "issues", id = uuid_v7, validate = check_issue)]
#[access(scope = team, members = Member, read = member, write = member, delete = Role::Owner)]
#[index(team, status, created)]
#[search(title ^ 3, body, within = team, language = english)]
struct Issue {
    title: String,
    body: String,
    status: Status,
    #[references(on_delete = cascade)]
    team: Ref<Team>,
    #[references(on_delete = clear)]
    author: Option<Ref<Profile>>,
    #[serde(default = "Utc::now")]
    created: DateTime<Utc>,
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, JsonSchema, Key)]
enum Status {
    Open,
    Started,
    Closed,
}

fn check_issue(issue: &mut Issue, old: Option<&Issue>, write: &mut Write<'_>) -> Result<()> {
    if issue.title.trim().is_empty() || issue.title.chars().count() > 200 {
        return Err(Error::refused("title", "must have 1 to 200 characters"));
    } else if issue.body.len() > 64 * 1024 {
        return Err(Error::refused("body", "must have at most 64 KiB"));
    }
    if !write.is_operator() {
        issue.author = old.map_or(write.user().map(Ref::new), |old| old.author);
        issue.created = old.map_or(Utc::now(), |old| old.created);
    }
    Ok(())
}

#[derive(Debug, Serialize, Deserialize, JsonSchema, Collection)]
#[collection(name = "comments", id = uuid_v7)]
#[access(
    scope = team,
    members = Member,
    read = member,
    write = user(author),
    delete = user(author) | Role::Owner
)]
#[index(team, issue)]
struct Comment {
    text: String,
    #[references(on_delete = cascade)]
    issue: Ref<Issue>,
    #[references(on_delete = cascade)]
    team: Ref<Team>,
    #[references(on_delete = cascade)]
    author: Ref<Profile>,
}

#[derive(Schema)]
#[schema(
    name = "tracker",
    collections = [Issue, Comment, Team, Member, Profile],
    include = [Attachments<Issue>]
)]
struct Tracker;

fn main() -> std::process::ExitCode {
    App::<Tracker>::new("tracker")
        .sign_up(SignUp::with_profile::<Profile>())
        .static_files(embed!("page"))
        .run()
}
