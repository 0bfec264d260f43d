//! The collections of the test. All have `title` and `votes`, so that one generator of queries serves them.

use std::collections::BTreeSet;
use std::sync::Mutex;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::SystemTime;

use bonsaidb::core::Error;
use bonsaidb::core::access::Write;
use bonsaidb::core::schema::CollectionName;
use bonsaidb::prelude::*;
use serde::{Deserialize, Serialize};

#[derive(Debug, Schema)]
#[schema(name = "whole", collections = [Team, Member, Issue, Comment, Profile, Notice])]
pub struct Whole;

/// Shards have no foreign keys and no unique indexes.
#[derive(Debug, Schema)]
#[schema(name = "sharded", collections = [Team, Member, Issue, Profile, Notice])]
pub struct Sharded;

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, Key)]
pub enum Role {
    Guest,
    Editor,
    Owner,
}

#[derive(Debug, Serialize, Deserialize, Collection)]
#[collection(name = "teams")]
#[access(scope = id, members = Member, read = member, write = Role::Owner)]
#[index(votes)]
pub struct Team {
    pub title: String,
    pub votes: u64,
}

#[derive(Debug, Serialize, Deserialize, Collection)]
#[collection(name = "members")]
#[membership(user, team, role)]
#[access(
    scope = team,
    members = Member,
    read = member,
    write = Role::Owner,
    delete = Role::Owner | user(user)
)]
#[index(votes, title)]
#[search(title)]
pub struct Member {
    pub user: u64,
    pub team: u64,
    pub role: Role,
    pub title: String,
    pub votes: u64,
}

#[derive(Debug, Serialize, Deserialize, Collection)]
#[collection(name = "issues")]
#[allow(clippy::duplicated_attributes, clippy::struct_field_names)] // Indexes and collections share fields.
#[access(
    scope = team,
    members = Member,
    read = member,
    write = Role::Editor | Role::Owner,
    delete = Role::Owner | user(user)
)]
#[index(votes)]
#[index(team, votes, reduce = sum(votes))]
#[index(team, title)]
#[index(user, team)]
#[search(title, within = team)]
pub struct Issue {
    pub team: u64,
    pub user: u64,
    pub title: String,
    pub votes: u64,
    #[references(unchecked)]
    pub issue: Option<Ref<Issue>>,
    #[expires]
    pub until: Option<SystemTime>,
    pub seal: Seal,
}

#[derive(Debug, Serialize, Deserialize, Collection)]
#[collection(name = "comments", validate = Self::validate)]
#[access(scope = team, members = Member, read = member, write = member)]
#[index(team, votes, unique)]
pub struct Comment {
    #[references(on_delete = cascade)]
    pub team: Ref<Team>,
    #[references(on_delete = cascade)]
    pub issue: Ref<Issue>,
    pub title: String,
    pub votes: u64,
}

impl Comment {
    /// Quotes the issue whose id is the number of votes, which may be hidden.
    fn validate(&mut self, _: Option<&Self>, write: &mut Write<'_>) -> Result<(), Error> {
        if !write.is_operator()
            && let Some(issue) = write.get::<Issue>(&self.votes)?
        {
            self.title = issue.contents.title;
        }
        Ok(())
    }
}

#[derive(Debug, Serialize, Deserialize, Collection)]
#[collection(name = "profiles")]
#[access(scope = id, read = owner, write = owner)]
pub struct Profile {
    pub title: String,
    pub votes: u64,
}

#[derive(Debug, Serialize, Deserialize, Collection)]
#[collection(name = "notices")]
#[access(read = anyone)]
pub struct Notice {
    #[references(unchecked)]
    pub issue: Option<Ref<Issue>>,
    pub title: String,
    pub votes: u64,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Kind {
    Team,
    Member,
    Issue,
    Profile,
    Notice,
    Comment,
}

impl Kind {
    pub const ALL: [Self; 6] = [
        Self::Team,
        Self::Member,
        Self::Issue,
        Self::Profile,
        Self::Notice,
        Self::Comment,
    ];

    pub fn name(self) -> CollectionName {
        match self {
            Self::Team => Team::collection_name(),
            Self::Member => Member::collection_name(),
            Self::Issue => Issue::collection_name(),
            Self::Profile => Profile::collection_name(),
            Self::Notice => Notice::collection_name(),
            Self::Comment => Comment::collection_name(),
        }
    }

    pub const fn scope(self) -> &'static str {
        match self {
            Self::Team | Self::Profile | Self::Notice => "$id",
            Self::Member | Self::Issue | Self::Comment => "team",
        }
    }
}

/// A field that can make a stored document unreadable, as a careless change of its type would.
#[derive(Clone, Copy, Debug, Default, Serialize, Deserialize)]
#[serde(try_from = "u64", into = "u64")]
pub struct Seal(u64);

static BROKEN: Mutex<BTreeSet<u64>> = Mutex::new(BTreeSet::new());

impl Seal {
    pub fn unique() -> Self {
        static NEXT: AtomicU64 = AtomicU64::new(1);
        Self(NEXT.fetch_add(1, Ordering::Relaxed))
    }

    pub fn make_unreadable(self) {
        BROKEN.lock().unwrap().insert(self.0);
    }
}

impl TryFrom<u64> for Seal {
    type Error = &'static str;

    fn try_from(number: u64) -> Result<Self, Self::Error> {
        let is_intact = !BROKEN.lock().unwrap().contains(&number);
        is_intact
            .then_some(Self(number))
            .ok_or("the seal is broken")
    }
}

impl From<Seal> for u64 {
    fn from(seal: Seal) -> Self {
        seal.0
    }
}
