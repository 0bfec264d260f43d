//! The model of end users: what the access rules let each read and write, and what each pays for.

use std::collections::{BTreeMap, BTreeSet};

use bonsaidb::local::internal::END_USER_IDS;
use serde::{Deserialize, Serialize};

use super::calls::{Answer, Call};
use super::model::{CENTS, COLOR, EXPIRY, Model, PHONE, PUBLIC_ID, Position, STEPS, Ticket};

pub const USERS: [u64; 2] = [END_USER_IDS.start, END_USER_IDS.start + 1];
/// The limit of each user, for tickets and comments together.
pub const DOCUMENTS_MAX: u64 = 5;

#[derive(Clone, Copy, Debug, PartialEq, Serialize, Deserialize)]
pub struct Comment {
    pub ticket: u64,
    pub author: u64,
}

/// A document that a user can pay for.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Document {
    Ticket(u64),
    Comment(u64),
}

/// Returns why a server may refuse the call of a user, whose tickets pass through the server's type.
pub fn reason_to_refuse_user(
    call: &Call,
    (caller, server): (usize, usize),
) -> Option<&'static str> {
    let is_upsert = matches!(
        call,
        Call::Upsert(..) | Call::UpsertNew(..) | Call::InsertMissing(..)
    );
    let is_whole = is_upsert
        || call.edit().is_some()
        || matches!(
            call,
            Call::Insert(..) | Call::Push(..) | Call::Overwrite(..) | Call::RaiseInClosure(..)
        );
    let lacks = |change| server < change && caller >= change;
    if is_whole && [COLOR, PUBLIC_ID, EXPIRY, STEPS].into_iter().any(lacks) {
        Some("the server cannot check a field")
    } else if is_upsert && caller < PHONE && server >= PHONE {
        Some("the answer has the server's names")
    } else if is_upsert && caller < CENTS && server >= CENTS {
        Some("the answer has the server's version")
    } else {
        None
    }
}

impl Ticket {
    pub fn is_visible_to(&self, user: u64) -> bool {
        self.user == user || self.status == "Open"
    }
}

impl Model {
    /// Removes the documents that a user does not see, and returns them.
    fn hide(&mut self, user: u64) -> Self {
        let mut hidden = self.clone();
        self.tickets.retain(|_, (one, _)| one.is_visible_to(user));
        self.comments
            .retain(|_, one| one.author == user || self.tickets.contains_key(&one.ticket));
        hidden
            .tickets
            .retain(|id, _| !self.tickets.contains_key(id));
        hidden
            .comments
            .retain(|id, _| !self.comments.contains_key(id));
        hidden
    }

    /// Executes a call on the documents that a user sees, or on all for an operator.
    pub fn apply_as(
        &mut self,
        user: Option<u64>,
        call: &Call,
        caller: usize,
        after: Option<&Position>,
    ) -> Answer {
        let mut hidden = user.map(|user| self.hide(user)).unwrap_or_default();
        let answer = self.apply(call, caller, after);
        self.tickets.append(&mut hidden.tickets);
        self.comments.append(&mut hidden.comments);
        answer
    }

    /// Whether the rules allow the call of a user with a release, after which the documents would be `next`.
    pub fn allows(&self, (user, caller): (u64, usize), call: &Call, next: &Self) -> bool {
        let owns = |id: &u64| {
            let both = [self, next].map(|model| model.tickets.get(id));
            both.iter().flatten().all(|(one, _)| one.user == user)
        };
        let sees = |id| self.tickets[id].0.is_visible_to(user);
        let converts = |id| caller >= CENTS && !self.tickets[id].1.is_in_cents;
        match call {
            Call::Get(_) => true,
            Call::GetOrInsert(id, ..) => sees(id),
            // A closure writes only what it has changed, or converted from an earlier version.
            Call::UpdateInClosure(id, _) if self.tickets == next.tickets && !converts(id) => {
                sees(id)
            }
            Call::Comment(_, comment) => comment.author == user && sees(&comment.ticket),
            Call::DeleteComment(id) => {
                self.comments[id].author == user || owns(&self.comments[id].ticket)
            }
            // The last two name indexes that have the tickets of all users.
            Call::ReplaceTeam(_) | Call::Migrate | Call::DeleteByKey(_) | Call::FindNormal => false,
            _ => self.targets(call, next).iter().all(owns),
        }
    }

    /// Returns the tickets that a call names or changes.
    fn targets(&self, call: &Call, next: &Self) -> Vec<u64> {
        let ids = self.tickets.keys().copied();
        let changed = ids.filter(|id| self.tickets.get(id) != next.tickets.get(id));
        changed.chain(call.id()).collect()
    }

    /// Whether a call exceeds the limit of a user, if each document that it writes grows.
    pub fn may_exceed_limit(&self, user: u64, call: &Call, next: &Self) -> bool {
        let is_unpaid = |id: &u64| {
            next.tickets.contains_key(id) && self.payers.get(&Document::Ticket(*id)) != Some(&user)
        };
        let unpaid: BTreeSet<_> = self
            .targets(call, next)
            .into_iter()
            .filter(is_unpaid)
            .collect();
        let added = unpaid.len() + usize::from(matches!(call, Call::Comment(..)));
        self.usage(user)[1] + added as u64 > DOCUMENTS_MAX
    }

    /// Takes the sizes of the comments. The user who has just written pays for the documents that are new or larger.
    pub fn charge(&mut self, user: Option<u64>, mut sizes: BTreeMap<Document, u64>) {
        for (id, (_, form)) in &self.tickets {
            sizes.insert(Document::Ticket(*id), form.bytes);
        }
        self.payers.retain(|one, _| sizes.contains_key(one));
        if let Some(user) = user {
            let grown = sizes
                .keys()
                .filter(|one| sizes.get(one) > self.sizes.get(one));
            self.payers.extend(grown.map(|one| (*one, user)));
        }
        self.sizes = sizes;
    }

    /// Returns the bytes and the documents that a user pays for.
    pub fn usage(&self, user: u64) -> [u64; 2] {
        let own = self.payers.iter().filter(|(_, payer)| **payer == user);
        own.fold([0, 0], |[bytes, count], (one, _)| {
            [bytes + self.sizes[one], count + 1]
        })
    }
}
