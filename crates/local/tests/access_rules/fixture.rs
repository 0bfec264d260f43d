//! A tracker with two teams: Ann owns team 1, of which Bob is a guest, and Eve owns team 2. Each has the issue with its number.

use std::cell::Cell;
use std::fmt::Debug;
use std::sync::Arc;

use bonsaidb_core::access::{Audience, Write, statements};
use bonsaidb_core::connection::{
    Connection, Identity, Session, SessionAuthentication, StorageConnection,
};
use bonsaidb_core::document::CollectionDocument;
use bonsaidb_core::find::Findable;
use bonsaidb_core::key::Key;
use bonsaidb_core::permissions::Permissions;
use bonsaidb_core::schema::{Collection, Ref, Schema, SerializedCollection};
use bonsaidb_core::transaction::Operation;
use bonsaidb_core::{Error, Result};
use bonsaidb_local::config::{Builder, StorageConfiguration};
use bonsaidb_local::{Database, StorageNonBlocking};
use serde::{Deserialize, Serialize};

pub const ANN: u64 = 1;
pub const BOB: u64 = 2;
pub const EVE: u64 = 3;

thread_local! {
    /// Runs once, within the next validation of an issue.
    pub static DURING_VALIDATION: Cell<Option<Box<dyn FnOnce()>>> = Cell::default();
}

#[derive(Clone, Copy, Debug, PartialEq, Serialize, Deserialize, Key)]
pub enum Role {
    Owner,
    Guest,
}

#[derive(Clone, Debug, Default, Serialize, Deserialize, Collection)]
#[collection(name = "teams", validate = Self::validate)]
#[access(scope = id, members = Member, read = member, create = users, delete = Role::Owner)]
pub struct Team {
    pub comments: u32,
}

impl Team {
    fn validate(&mut self, _: Option<&Self>, write: &mut Write<'_>) -> Result<()> {
        self.comments = 0;
        write.push(&member(write.user_id()?, write.id::<Self>()?, Role::Owner))
    }
}

#[derive(Clone, Debug, Serialize, Deserialize, Collection)]
#[collection(name = "members")]
#[membership(user, team, role)]
#[access(
    scope = team,
    members = Member,
    read = member,
    write = Role::Owner,
    delete = Role::Owner | user(user)
)]
pub struct Member {
    pub user: u64,
    #[references(on_delete = cascade)]
    pub team: Ref<Team>,
    pub role: Role,
}

/// Its team is no foreign key.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, Collection)]
#[collection(name = "issues", validate = Self::validate, validate_delete = Self::on_delete)]
#[access(
    scope = team,
    members = Member,
    read = member,
    create = member,
    write = user(author) | Role::Owner
)]
#[index(title, unique)]
#[index(team, author)]
pub struct Issue {
    pub team: u64,
    pub title: String,
    pub author: u64,
    pub assignee: Option<u64>,
}

impl Issue {
    fn validate(&mut self, old: Option<&Self>, write: &mut Write<'_>) -> Result<()> {
        if let Some(hook) = DURING_VALIDATION.take() {
            hook();
        }
        assert_ne!(self.title, "panic");
        if self.title.is_empty() {
            return Err(Error::refused("title", "must not be empty"));
        }
        if let Some(user) = self.assignee
            && write
                .membership::<Member>(user, &Ref::new(self.team))?
                .is_none()
        {
            return Err(Error::refused("assignee", "is no member"));
        }
        self.author = old.map_or(write.user_id()?, |old| old.author);
        Ok(())
    }

    fn on_delete(&self, _: &mut Write<'_>) -> Result<()> {
        self.assignee.map_or(Ok(()), |_| {
            Err(Error::refused("assignee", "still works on it"))
        })
    }
}

#[derive(Clone, Debug, Serialize, Deserialize, Collection)]
#[collection(name = "comments", validate = Self::validate)]
#[access(scope = team, members = Member, read = member, create = member)]
pub struct Comment {
    pub team: u64,
    #[references]
    pub issue: Ref<Issue>,
}

impl Comment {
    fn validate(&mut self, _: Option<&Self>, write: &mut Write<'_>) -> Result<()> {
        write.apply(Operation::update_fields::<Team>(&self.team, |team| {
            team.comments.increment(1)
        })?)
    }
}

#[derive(Clone, Debug, Serialize, Deserialize, Collection)]
#[collection(name = "stars")]
#[access(scope = user, read = owner, write = owner)]
pub struct Star {
    pub user: u64,
    #[references(on_delete = cascade)]
    pub issue: Ref<Issue>,
}

#[derive(Schema)]
#[schema(name = "tracker", collections = [Team, Member, Issue, Comment, Star])]
pub struct Tracker;

/// Returns the unrestricted database, and those of Ann, Bob and Eve.
pub fn open() -> [Database; 4] {
    open_with(StorageConfiguration::default())
}

pub fn open_with(configuration: StorageConfiguration) -> [Database; 4] {
    let db = Database::open::<Tracker>(configuration.memory_only()).unwrap();
    let permissions = Permissions::from(statements(db.schematic(), "default", Audience::Users));
    let [ann, bob, eve] = [ANN, BOB, EVE].map(|user| session(&db, user, permissions.clone()));
    for (id, owner) in [(1, &ann), (2, &eve)] {
        Team::default().insert_into(&id, owner).unwrap();
        issue(id, &format!("first of {id}"))
            .insert_into(&id, owner)
            .unwrap();
    }
    member(BOB, 1, Role::Guest).push_into(&ann).unwrap();
    [db, ann, bob, eve]
}

pub fn session(db: &Database, id: u64, permissions: Permissions) -> Database {
    session_of::<Tracker>(db, id, permissions)
}

pub fn session_of<S: Schema>(db: &Database, id: u64, permissions: Permissions) -> Database {
    let authentication = SessionAuthentication::Identity(Arc::new(Identity::User {
        id,
        username: id.to_string(),
    }));
    let storage = db.storage().assume_session(Session {
        id: None,
        authentication,
        permissions,
    });
    storage.unwrap().database::<S>("default").unwrap()
}

pub const fn member(user: u64, team: u64, role: Role) -> Member {
    Member {
        user,
        team: Ref::new(team),
        role,
    }
}

pub fn issue(team: u64, title: &str) -> Issue {
    Issue {
        team,
        title: title.to_owned(),
        ..Issue::default()
    }
}

pub fn stored(db: &Database, id: u64) -> CollectionDocument<Issue> {
    Issue::get(&id, db).unwrap().unwrap()
}

pub fn remove(db: &Database, user: u64) {
    assert_eq!(
        Member::find(db)
            .filter(|m| m.user.eq(user))
            .delete()
            .unwrap(),
        1
    );
}

/// Asserts that a call fails, with this text in the debug form of its error.
#[track_caller]
pub fn fails<T: Debug, E: Debug>(result: Result<T, E>, text: &str) {
    let error = format!("{:?}", result.unwrap_err());
    assert!(error.contains(text), "{error}");
}
