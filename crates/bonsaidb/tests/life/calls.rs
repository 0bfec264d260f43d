//! The calls of the program, and their answers, in terms that all releases share.

use std::collections::BTreeSet;

use serde_json::Value as Json;

use super::users::Comment;

/// The statuses of all releases, in the order of the latest.
pub const STATUSES: [&str; 4] = ["Done", "Spam", "Waiting", "Open"];
pub const WORDS: [&str; 3] = ["printer", "network", "invoice"];
pub const PAGE_LENGTH: u32 = 3;

/// A call. Tickets, statuses and prices are as the calling release has them.
#[derive(Clone, Debug)]
pub enum Call {
    Get(u64),
    Insert(u64, Json),
    /// Inserts under a new id. The one here stands for it until the database has answered.
    Push(u64, Json),
    Overwrite(u64, Json),
    /// Upserts by an id or a code that is free. The model takes it for a `Push`.
    UpsertNew(u64, Json, Way),
    /// The same, by a get-or-insert.
    InsertMissing(u64, Json, Way),
    /// Upserts the ticket with this id, which keeps its code, and returns the id.
    Upsert(u64, Json, Way),
    /// Gets a ticket, in place of an insert.
    GetOrInsert(u64, Json, Way),
    /// Reads a ticket, changes it, and writes it as a whole.
    Update(u64, Edit),
    UpdateInTransaction(u64, Edit),
    UpdateInClosure(u64, Edit),
    Delete(u64),
    /// Deletes without a read. The model takes it for a `Delete`.
    DeleteById(u64),
    /// Updates one field, and returns the ticket.
    SetTitle(u64, String),
    AddNote(u64, Json),
    SetPhone(u64, u32),
    /// Raises the price of the tickets with a status.
    Raise(&'static str, u32),
    RaiseInClosure(&'static str, u32),
    DeleteByKey(&'static str),
    DeleteDearerThan(u32),
    /// Deletes a team with its tickets, and inserts it again.
    ReplaceTeam(u64),
    FindByCode(String),
    FindByPhone(u32),
    /// Lists the open tickets from a price on, by the partial index.
    FindOpen(u32),
    /// Lists the tickets of normal priority, by the other partial index.
    FindNormal,
    Search(&'static str),
    SumPrices,
    /// Reads the page after a token, in the order of the statuses.
    Page(Option<String>),
    Migrate,
    Comment(u64, Comment),
    DeleteComment(u64),
    ListComments,
    /// Lists the comments on the tickets with a status. It and the next four follow a reference.
    CommentsByStatus(&'static str),
    CommentsByPhone(u32),
    CommentsDearerThan(u32),
    /// Lists the tickets of a team, by its name.
    FindByTeam(u64),
    FindCommented,
}

/// The form of an upsert or a get-or-insert.
#[derive(Clone, Copy, Debug)]
pub struct Way {
    pub is_by_code: bool,
    pub is_in_closure: bool,
}

/// A change of a ticket's struct.
#[derive(Clone, Debug)]
pub enum Edit {
    Title(String),
    /// Changes the text of the first note, if there is one.
    RewordNote(String),
    /// Removes the first note, if there is one.
    RemoveNote,
}

#[derive(Clone, Debug, PartialEq)]
pub enum Answer {
    Done,
    Ticket(Option<Json>),
    Number(u64),
    Ids(Vec<u64>),
    /// The unknown fields that a migration has kept.
    Migrated(BTreeSet<String>),
    Page(Vec<u64>, Option<String>),
}

impl Call {
    pub fn name(&self) -> String {
        let text = format!("{self:?}");
        text.split('(').next().unwrap().to_owned()
    }

    /// Returns the calls that an upsert, a get-or-insert or a path resembles. It may be refused for their reasons.
    pub fn parts(&self) -> Vec<Self> {
        let (id, way, replaces) = match *self {
            Self::Upsert(id, _, way) | Self::UpsertNew(id, _, way) => (id, way, true),
            Self::GetOrInsert(id, _, way) | Self::InsertMissing(id, _, way) => (id, way, false),
            Self::CommentsByPhone(number) => return vec![Self::FindByPhone(number)],
            Self::CommentsByStatus(status) => return vec![Self::Raise(status, 0)],
            Self::FindByTeam(team) => return vec![Self::ReplaceTeam(team)],
            _ => return Vec::new(),
        };
        let parts = [
            way.is_by_code.then_some(Self::Upsert(id, Json::Null, way)),
            (!replaces).then_some(Self::GetOrInsert(id, Json::Null, way)),
            (way.is_in_closure).then_some(Self::UpdateInClosure(id, Edit::RemoveNote)),
            (way.is_in_closure && way.is_by_code).then_some(Self::RaiseInClosure("Open", 0)),
        ];
        parts.into_iter().flatten().collect()
    }

    pub const fn edit(&self) -> Option<&Edit> {
        match self {
            Self::Update(_, edit)
            | Self::UpdateInTransaction(_, edit)
            | Self::UpdateInClosure(_, edit) => Some(edit),
            _ => None,
        }
    }

    /// Returns the ticket of a call that concerns only one.
    pub const fn id(&self) -> Option<u64> {
        match self {
            Self::Get(id)
            | Self::Insert(id, _)
            | Self::Overwrite(id, _)
            | Self::Upsert(id, ..)
            | Self::GetOrInsert(id, ..)
            | Self::Update(id, _)
            | Self::UpdateInTransaction(id, _)
            | Self::UpdateInClosure(id, _)
            | Self::Delete(id)
            | Self::AddNote(id, _)
            | Self::SetTitle(id, _)
            | Self::SetPhone(id, _) => Some(*id),
            _ => None,
        }
    }
}
