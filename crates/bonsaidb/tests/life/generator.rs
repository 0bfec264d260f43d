//! The random choices of a history: releases, calls and values.

use bonsaidb::core::uuid::Uuid;
use serde_json::{Value as Json, json};

use super::calls::{Call, Edit, STATUSES, WORDS, Way};
use super::history::History;
use super::model::{EXPIRY, FUTURE, PAST, Ticket, WAITING, note_as_seen_by, unit};
use super::releases::BUSY_TEAMS;
use super::users::{Comment, USERS};

/// The number of tickets from which inserts are rare. Each step reads all of them.
const TICKETS_TARGET: usize = 12;

impl History<'_> {
    pub fn pick<T: Copy>(&mut self, all: &[T]) -> T {
        all[self.random.below(all.len())]
    }

    pub fn below(&mut self, end: u32) -> u32 {
        self.random.below(end as usize).try_into().unwrap()
    }

    /// Picks a release, mostly a recent one.
    pub fn release(&mut self) -> usize {
        let back = self.pick(&[0, 0, 0, 1, 1, 2, 3, 7]);
        self.newest.saturating_sub(back)
    }

    pub fn generate(&mut self, caller: usize) -> Call {
        let ids = self.model.ids(|_| true);
        let percent = if ids.len() < TICKETS_TARGET { 25 } else { 4 };
        if ids.len() < 4 || self.random.chance(percent) {
            return self.insert(caller);
        }
        let own = self.model.ids(|ticket| Some(ticket.user) == self.user);
        let is_own = !own.is_empty() && self.random.chance(50);
        let id = self.pick(if is_own { &own } else { &ids });
        let comments: Vec<_> = self.model.comments.keys().copied().collect();
        let (ticket, status) = (self.model.tickets[&id].0.clone(), self.status(caller));
        let title = if self.random.chance(35) {
            ticket.title
        } else {
            self.title()
        };
        let edit = match self.below(4) {
            0 => Edit::RemoveNote,
            1 => Edit::RewordNote(self.note().0),
            _ => Edit::Title(title.clone()),
        };
        let euro = u32::try_from(100 / unit(caller)).unwrap();
        match self.below(67) {
            0..3 => Call::Get(id),
            3..7 => Call::Overwrite(id, self.ticket(id, caller)),
            7..10 => Call::Update(id, edit),
            10..12 => Call::UpdateInTransaction(id, edit),
            12..16 => Call::UpdateInClosure(id, edit),
            16..20 => Call::SetTitle(id, title),
            20 | 21 => Call::AddNote(id, note_as_seen_by(&self.note(), caller)),
            22 | 23 => Call::SetPhone(id, self.below(3)),
            24 => Call::Raise(status, euro),
            25 => Call::RaiseInClosure(status, euro),
            26 => Call::Delete(id),
            27 => Call::DeleteByKey(status),
            28 => Call::DeleteDearerThan(80 * euro),
            29 => Call::ReplaceTeam(ticket.team),
            30 => Call::FindByCode(ticket.code),
            31 => Call::FindByPhone(self.below(3)),
            32 => Call::FindOpen(self.below(60) * euro),
            33 => Call::FindNormal,
            34 => Call::Search(self.pick(&WORDS)),
            35 => Call::SumPrices,
            36..39 => self.next_page(),
            39..44 => Call::Upsert(id, self.ticket_with_code(id, caller), self.way()),
            44..47 => Call::GetOrInsert(id, self.ticket_with_code(id, caller), self.way()),
            47 => Call::DeleteById(id),
            48 => Call::Migrate,
            49 | 50 => Call::ListComments,
            51 | 52 => Call::CommentsByStatus(status),
            53 => Call::CommentsByPhone(self.below(3)),
            54 => Call::CommentsDearerThan(40 * euro),
            55 => Call::FindByTeam(ticket.team),
            56 => Call::FindCommented,
            57..60 if !comments.is_empty() => Call::DeleteComment(self.pick(&comments)),
            _ => self.comment(id),
        }
    }

    fn comment(&mut self, ticket: u64) -> Call {
        self.last_id += 1;
        let author = self.author();
        Call::Comment(self.last_id, Comment { ticket, author })
    }

    /// Picks the user that a document names. A few are forged.
    fn author(&mut self) -> u64 {
        let any = self.pick(&USERS);
        self.user.filter(|_| self.random.chance(80)).unwrap_or(any)
    }

    fn way(&mut self) -> Way {
        Way {
            is_by_code: self.random.chance(50),
            is_in_closure: self.random.chance(50),
        }
    }

    /// Returns new values for a ticket, with the code that it has.
    fn ticket_with_code(&mut self, id: u64, release: usize) -> Json {
        let mut json = self.ticket(id, release);
        let stored = &self.model.tickets[&id].0;
        json["code"] = json!(stored.code);
        // An expired ticket may share the code of a hidden one, so it would be inserted.
        if release >= EXPIRY && self.user.is_some_and(|user| !stored.is_visible_to(user)) {
            json["until"] = Json::Null;
        }
        json
    }

    pub fn insert(&mut self, caller: usize) -> Call {
        self.last_id += 1;
        let (mut ticket, way) = (self.ticket(self.last_id, caller), self.way());
        let kind = self.below(10);
        if (2..6).contains(&kind) && way.is_by_code {
            ticket["code"] = json!(format!("N{}", self.random.number()));
        }
        match kind {
            0 | 1 => Call::Push(self.last_id, ticket),
            2 | 3 => Call::UpsertNew(self.last_id, ticket, way),
            4 | 5 => Call::InsertMissing(self.last_id, ticket, way),
            _ => Call::Insert(self.last_id, ticket),
        }
    }

    pub fn next_page(&self) -> Call {
        Call::Page(self.page.as_ref().map(|page| page.token.clone()))
    }

    fn status(&mut self, release: usize) -> &'static str {
        match self.pick(&STATUSES) {
            "Waiting" if release < WAITING || self.random.chance(60) => "Open",
            status => status,
        }
    }

    fn title(&mut self) -> String {
        format!("{} {}", self.pick(&WORDS), self.below(1_000))
    }

    fn note(&mut self) -> (String, Option<String>) {
        let author = self.pick(&[None, Some("Ana"), Some("Ben"), Some("Cem")]);
        (self.random.number().to_string(), author.map(str::to_owned))
    }

    /// Returns new values for a ticket. A few have the code of another, have expired, or need the wider price. Its notes only
    /// change their order.
    fn ticket(&mut self, id: u64, release: usize) -> Json {
        let is_dear = release >= WAITING && self.random.chance(3);
        let mut tickets = self.model.tickets.values();
        let taken = tickets.find(|(one, _)| one.until.is_none());
        let taken = taken.map(|(ticket, _)| ticket.code.clone());
        let notes = match self.model.tickets.get(&id) {
            Some((former, _)) => former.notes.iter().rev().cloned().collect(),
            None => (0..self.below(4)).map(|_| self.note()).collect(),
        };
        let euros = if is_dear {
            1 << 33
        } else {
            u64::from(self.below(100))
        };
        let mut ticket = Ticket {
            code: taken
                .filter(|_| self.random.chance(8))
                .unwrap_or_else(|| format!("T{}", self.random.number())),
            title: self.title(),
            status: self.status(release).to_owned(),
            priority: self.pick(&["Low", "Normal", "High"]).to_owned(),
            cents: 100 * euros,
            minutes: self.below(500).into(),
            team: 1 + self.random.number() % BUSY_TEAMS,
            user: self.author(),
            votes: (0..self.below(6))
                .map(|n| (format!("user {n}"), json!(n)))
                .collect(),
            notes,
            place: self.pick(&["Home", "Office"]).to_owned(),
            city: self.pick(&["Bern", "Oslo"]).to_owned(),
            floor: Some(self.below(9).into()),
            phone: Some(self.below(3).into()),
            color: Some(self.pick(&["red", "blue"]).to_owned()),
            public_id: Some(Uuid::from_u128(self.random.number().into()).to_string()),
            until: self.pick(&[None, None, None, Some(FUTURE), Some(FUTURE), Some(PAST)]),
            label: Some(self.pick(&["bug", "wish"]).to_owned()),
            rank: 0,
        };
        // An expired ticket may share a code, and a release without expiry would see both.
        if release >= EXPIRY && ticket.until == Some(PAST) {
            ticket.code = format!("expired {id}");
        }
        ticket.as_seen_by(release)
    }
}
