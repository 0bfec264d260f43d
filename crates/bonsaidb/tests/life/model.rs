//! The plain model: the values of all tickets, and what each release can make of them. It uses no description of a type.

use std::collections::{BTreeMap, BTreeSet};

use serde_json::{Value as Json, json};

use super::calls::{Answer, Call, Edit, PAGE_LENGTH, STATUSES};
use super::users::{Comment, Document};

// The first release with each change.
pub const COLOR: usize = 1;
pub const WAITING: usize = 2;
pub const PHONE: usize = 3;
pub const PUBLIC_ID: usize = 4;
pub const EXPIRY: usize = 5;
pub const CENTS: usize = 6;
pub const STEPS: usize = 7;

/// The times of expiry that tickets get, in seconds since 1970.
pub const PAST: u64 = 1_000;
pub const FUTURE: u64 = 10_000_000_000;

/// The values of a ticket, whichever release wrote them.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Ticket {
    pub code: String,
    pub title: String,
    pub status: String,
    pub priority: String,
    pub cents: u64,
    pub minutes: u64,
    pub team: u64,
    pub user: u64,
    pub votes: Json,
    /// The text and the author of each.
    pub notes: Vec<(String, Option<String>)>,
    /// The variant of the address.
    pub place: String,
    pub city: String,
    pub floor: Option<u64>,
    pub phone: Option<u64>,
    pub color: Option<String>,
    /// `None` until the database has stored one.
    pub public_id: Option<String>,
    pub until: Option<u64>,
    pub label: Option<String>,
    pub rank: u64,
}

/// The form in which a ticket is stored. The database is free to choose it, so the model observes it.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Form {
    pub revision: u32,
    /// The size of the id and the contents.
    pub bytes: u64,
    pub is_in_cents: bool,
    pub has_tel: bool,
    pub has_phone: bool,
}

#[derive(Clone, Debug, Default)]
pub struct Model {
    pub tickets: BTreeMap<u64, (Ticket, Form)>,
    /// The tickets that have expired. A release without expiry sees those that were not deleted in time.
    pub expired: BTreeMap<u64, Ticket>,
    pub comments: BTreeMap<u64, Comment>,
    /// The stored bytes of each document, which the model observes.
    pub sizes: BTreeMap<Document, u64>,
    pub payers: BTreeMap<Document, u64>,
    pub has_run_steps: bool,
    /// The last release that has had the database.
    pub newest_server: usize,
    /// All that have had it.
    pub servers: BTreeSet<usize>,
    /// Those of them that have inserted a ticket since the last migration.
    pub writers: BTreeSet<usize>,
}

/// The status and the id of a ticket.
pub type Position = (String, u64);

/// Returns the key by which a release orders a position.
fn sort_key((status, id): &Position, release: usize) -> (Option<usize>, u64) {
    let first = ["Open", "Done", "Spam", "Waiting"];
    let order = if release >= WAITING { STATUSES } else { first };
    (order.iter().position(|one| one == status), *id)
}

/// Returns the cents in a release's unit of prices.
pub const fn unit(release: usize) -> u64 {
    if release >= CENTS { 1 } else { 100 }
}

pub fn note_as_seen_by((text, author): &(String, Option<String>), release: usize) -> Json {
    if release >= COLOR {
        json!({ "text": text, "author": author })
    } else {
        json!({ "text": text })
    }
}

impl Ticket {
    /// Takes the values that JSON has, and keeps the others.
    pub fn assign(&mut self, json: &Json, unit: u64) {
        let text = |value: &Json| value.as_str().unwrap().to_owned();
        for (name, value) in json.as_object().unwrap() {
            match &**name {
                "code" => self.code = text(value),
                "title" => self.title = text(value),
                "status" => self.status = text(value),
                "priority" => self.priority = text(value),
                "spent" => self.minutes = value.as_u64().unwrap(),
                "price" => self.cents = value.as_u64().unwrap() * unit,
                "team" => self.team = value.as_u64().unwrap(),
                "user" => self.user = value.as_u64().unwrap(),
                "votes" => self.votes = value.clone(),
                "notes" => {
                    let notes = value.as_array().unwrap().iter();
                    self.notes = notes.map(|note| self.note(note)).collect();
                }
                "address" => self.assign(value, unit),
                "Home" | "Office" => {
                    if std::mem::replace(&mut self.place, name.clone()) != *name {
                        self.floor = None;
                    }
                    self.assign(value, unit);
                }
                "city" => self.city = text(value),
                "floor" => self.floor = value.as_u64(),
                "tel" | "phone" => self.phone = value.as_u64(),
                "color" => self.color = value.as_str().map(str::to_owned),
                "public_id" => self.public_id = Some(text(value)),
                "until" => self.until = value["secs_since_epoch"].as_u64(),
                "label" => self.label = value.as_str().map(str::to_owned),
                "rank" => self.rank = value.as_u64().unwrap(),
                _ => panic!("no release has `{name}`"),
            }
        }
    }

    /// Reads a note. Without the field, it has the author of the equal one.
    fn note(&self, json: &Json) -> (String, Option<String>) {
        let text = json["text"].as_str().unwrap();
        let equal = self.notes.iter().find(|(one, _)| one == text);
        let author = match json.get("author") {
            Some(author) => author.as_str().map(str::to_owned),
            None => equal.and_then(|(_, author)| author.clone()),
        };
        (text.to_owned(), author)
    }

    fn edit(&mut self, edit: &Edit) {
        match edit {
            Edit::Title(title) => self.title.clone_from(title),
            _ if self.notes.is_empty() => {}
            Edit::RewordNote(text) => self.notes[0].0.clone_from(text),
            Edit::RemoveNote => _ = self.notes.remove(0),
        }
    }

    fn priority(&self, release: usize) -> &str {
        match &*self.priority {
            "Low" if release >= WAITING => "Normal",
            priority => priority,
        }
    }

    /// Returns the JSON of a release's struct.
    pub fn as_seen_by(&self, release: usize) -> Json {
        let notes = self.notes.iter().map(|note| note_as_seen_by(note, release));
        let mut json = json!({
            "code": self.code, "title": self.title, "status": self.status, "team": self.team,
            "priority": self.priority(release), "price": self.cents / unit(release),
            "spent": self.minutes, "votes": self.votes, "notes": notes.collect::<Vec<_>>(),
            "user": self.user,
        });
        json["address"][&self.place]["city"] = json!(self.city);
        json[if release >= PHONE { "phone" } else { "tel" }] = json!(self.phone);
        if release >= COLOR {
            json["address"][&self.place]["floor"] = json!(self.floor);
        }
        let time = |seconds| json!({ "secs_since_epoch": seconds, "nanos_since_epoch": 0 });
        for (releases, name, value) in [
            (COLOR..EXPIRY, "color", json!(self.color)),
            (PUBLIC_ID..usize::MAX, "public_id", json!(self.public_id)),
            (EXPIRY..usize::MAX, "until", json!(self.until.map(time))),
            (EXPIRY..usize::MAX, "label", json!(self.label)),
            (STEPS..usize::MAX, "rank", json!(self.rank)),
        ] {
            if releases.contains(&release) {
                json[name] = value;
            }
        }
        json
    }

    /// Whether the types of a release can hold its values.
    pub fn fits(&self, release: usize) -> bool {
        release >= WAITING || (self.status != "Waiting" && self.cents / 100 <= u32::MAX.into())
    }

    pub fn position(&self, id: u64) -> Position {
        (self.status.clone(), id)
    }
}

impl Model {
    /// Whether a release can read a ticket with all the values that it knows.
    pub fn is_readable(&self, id: u64, release: usize) -> bool {
        self.tickets.get(&id).is_none_or(|(ticket, form)| {
            ticket.fits(release)
                && (release >= CENTS || !form.is_in_cents)
                && (release >= PHONE || !form.has_phone)
        })
    }

    pub fn are_all_readable(&self, release: usize) -> bool {
        self.tickets.keys().all(|id| self.is_readable(*id, release))
    }

    /// Returns the ids of the tickets that pass a test.
    pub fn ids(&self, test: impl Fn(&Ticket) -> bool) -> Vec<u64> {
        let some = self.tickets.iter().filter(|(_, (ticket, _))| test(ticket));
        some.map(|(id, _)| *id).collect()
    }

    /// Lists the comments whose ticket passes a test.
    fn comments_on(&self, test: impl Fn(&Ticket) -> bool) -> Answer {
        let (tickets, all) = (self.ids(test), self.comments.iter());
        let some = all.filter(|(_, one)| tickets.contains(&one.ticket));
        Answer::Ids(some.map(|(id, _)| *id).collect())
    }

    pub fn ticket(&mut self, id: u64) -> &mut Ticket {
        &mut self.tickets.entry(id).or_default().0
    }

    fn delete(&mut self, test: impl Fn(&Ticket) -> bool) -> Answer {
        let before = self.tickets.len();
        self.tickets.retain(|_, (ticket, _)| !test(ticket));
        Answer::Number((before - self.tickets.len()) as u64)
    }

    /// Executes the call of a release, and returns the right answer. A page begins behind `after`, and has no token.
    pub fn apply(&mut self, call: &Call, caller: usize, after: Option<&Position>) -> Answer {
        let cents = |price: &u32| u64::from(*price) * unit(caller);
        match call {
            Call::Get(id) | Call::GetOrInsert(id, ..) => {
                let ticket = self.tickets.get(id);
                return Answer::Ticket(ticket.map(|(ticket, _)| ticket.as_seen_by(caller)));
            }
            Call::Insert(id, json)
            | Call::Push(id, json)
            | Call::UpsertNew(id, json, _)
            | Call::InsertMissing(id, json, _) => {
                self.ticket(*id).assign(json, unit(caller));
                self.writers.extend(self.servers.get(&caller));
            }
            Call::Overwrite(id, json) => self.ticket(*id).assign(json, unit(caller)),
            Call::Upsert(id, json, _) => {
                self.ticket(*id).assign(json, unit(caller));
                return Answer::Number(*id);
            }
            Call::Update(id, edit)
            | Call::UpdateInTransaction(id, edit)
            | Call::UpdateInClosure(id, edit) => self.ticket(*id).edit(edit),
            Call::Delete(id) | Call::DeleteById(id) => _ = self.tickets.remove(id),
            Call::SetTitle(id, title) => self.ticket(*id).title.clone_from(title),
            Call::AddNote(id, note) => {
                let note = self.ticket(*id).note(note);
                self.ticket(*id).notes.push(note);
            }
            Call::SetPhone(id, number) => self.ticket(*id).phone = Some((*number).into()),
            Call::Raise(status, by) | Call::RaiseInClosure(status, by) => {
                let ids = self.ids(|ticket| ticket.status == *status);
                for id in &ids {
                    self.ticket(*id).cents += cents(by);
                }
                return Answer::Number(ids.len() as u64);
            }
            Call::DeleteByKey(status) => return self.delete(|ticket| ticket.status == *status),
            Call::DeleteDearerThan(limit) => return self.delete(|one| one.cents > cents(limit)),
            Call::ReplaceTeam(team) => _ = self.delete(|ticket| ticket.team == *team),
            Call::FindByCode(code) => return Answer::Ids(self.ids(|one| one.code == *code)),
            Call::FindByPhone(number) => {
                return Answer::Ids(self.ids(|one| one.phone == Some((*number).into())));
            }
            Call::FindOpen(least) => {
                let mut ids = self.ids(|one| one.status == "Open" && one.cents >= cents(least));
                ids.sort_by_key(|id| self.tickets[id].0.cents);
                return Answer::Ids(ids);
            }
            Call::FindNormal => {
                return Answer::Ids(self.ids(|one| one.priority(caller) == "Normal"));
            }
            Call::Search(word) => return Answer::Ids(self.ids(|one| one.title.contains(word))),
            Call::SumPrices => {
                let prices = self.tickets.values().map(|(ticket, _)| ticket.cents);
                return Answer::Number(prices.sum::<u64>() / unit(caller));
            }
            Call::Page(_) => {
                let all = self.tickets.iter().map(|(id, (one, _))| one.position(*id));
                let keys = all.map(|position| sort_key(&position, caller));
                let after = after.map(|position| sort_key(position, caller));
                let mut rest: Vec<_> = keys.filter(|key| Some(*key) > after).collect();
                rest.sort_unstable();
                rest.truncate(PAGE_LENGTH as usize);
                return Answer::Page(rest.into_iter().map(|(_, id)| id).collect(), None);
            }
            Call::Migrate => self.writers.clear(),
            Call::Comment(id, comment) => _ = self.comments.insert(*id, *comment),
            Call::DeleteComment(id) => _ = self.comments.remove(id),
            Call::ListComments => return Answer::Ids(self.comments.keys().copied().collect()),
            Call::CommentsByStatus(status) => return self.comments_on(|one| one.status == *status),
            Call::CommentsByPhone(number) => {
                return self.comments_on(|one| one.phone == Some((*number).into()));
            }
            Call::CommentsDearerThan(limit) => {
                return self.comments_on(|one| one.cents > cents(limit));
            }
            Call::FindByTeam(team) => return Answer::Ids(self.ids(|one| one.team == *team)),
            Call::FindCommented => {
                let mut ids = self.ids(|_| true);
                ids.retain(|id| self.comments.values().any(|one| one.ticket == *id));
                return Answer::Ids(ids);
            }
        }
        Answer::Done
    }

    /// Returns why the database may refuse a call, after which the tickets would be `next`.
    pub fn reason_to_refuse(
        &self,
        call: &Call,
        (caller, server): (usize, usize),
        next: &Self,
    ) -> Option<&'static str> {
        let differ_in = |change| (caller >= change) != (server >= change);
        // After a rollback, the stored tickets may have a change that neither program has.
        let lacks =
            |change| caller.min(server) < change && caller.max(self.newest_server) >= change;
        let is_whole = call.edit().is_some()
            || matches!(
                call,
                Call::Get(_) | Call::Insert(..) | Call::Overwrite(..) | Call::Delete(_)
            );
        let is_readable = match call.id() {
            Some(id) => self.is_readable(id, caller),
            None => self.are_all_readable(caller),
        };
        // A field update by id returns the ticket, with the server's names.
        let names_phone = matches!(call, Call::SetPhone(..) | Call::FindByPhone(_))
            || (caller < server && matches!(call, Call::SetTitle(..) | Call::AddNote(..)));
        // An older server would miss the values of the renamed field.
        let writes_phone = caller > server
            && (is_whole || matches!(call, Call::RaiseInClosure(..) | Call::Upsert(..)))
            && !matches!(call, Call::Get(_) | Call::Delete(_));
        let needs_status_key = matches!(
            call,
            Call::DeleteByKey(_)
                | Call::FindNormal
                | Call::Page(_)
                | Call::Raise("Waiting", _)
                | Call::RaiseInClosure("Waiting", _)
        );
        let first_note = call
            .id()
            .and_then(|id| self.tickets.get(&id)?.0.notes.first());
        let loses_author = caller < COLOR
            && matches!(call.edit(), Some(Edit::RewordNote(_)))
            && first_note.is_some_and(|(_, author)| author.is_some());
        let fits = |(ticket, _): &(Ticket, Form)| ticket.fits(server);
        let unfilled = self.ids(|ticket| ticket.public_id.is_none());
        let reads_unfilled = match call {
            Call::Insert(..) | Call::Overwrite(..) | Call::Upsert(..) => false,
            Call::RaiseInClosure(..) | Call::Search(_) | Call::Page(_) => !unfilled.is_empty(),
            _ => call.id().is_some_and(|id| unfilled.contains(&id)),
        };
        let reasons = [
            (
                caller >= PUBLIC_ID && reads_unfilled,
                "the server cannot store a generated default",
            ),
            (!is_readable, "the caller cannot read a ticket"),
            (
                !self.are_all_readable(server),
                "the server cannot read a ticket",
            ),
            (
                !next.tickets.values().all(fits),
                "the server cannot hold a value",
            ),
            (
                differ_in(CENTS) && (!is_whole || caller > server),
                "the versions differ",
            ),
            (
                lacks(PHONE) && (names_phone || writes_phone),
                "the field has another name",
            ),
            (lacks(WAITING) && needs_status_key, "the variants differ"),
            (
                differ_in(STEPS) && matches!(call, Call::ReplaceTeam(_)),
                "the teams are renamed",
            ),
            (
                caller != server && matches!(call, Call::Migrate),
                "it is not the server's type",
            ),
            (loses_author, "a changed element has an unknown field"),
            (
                caller >= COLOR && server < COLOR && matches!(call, Call::AddNote(..)),
                "the server lacks a field of the constant",
            ),
            (
                caller > server && matches!(call, Call::GetOrInsert(..)),
                "the server could not insert the ticket",
            ),
            (next.has_duplicate(), "a code is taken"),
        ];
        let mut reasons = reasons.into_iter().filter(|(holds, _)| *holds);
        reasons.next().map(|(_, reason)| reason)
    }

    pub fn has_duplicate(&self) -> bool {
        let mut tickets = self.tickets.values();
        tickets.any(|(ticket, _)| self.ids(|other| other.code == ticket.code).len() > 1)
    }

    /// Whether a release may be refused at its first start, because it would take `label` for a new name of its `color`.
    pub fn may_refuse_start(&self, release: usize) -> bool {
        (COLOR..EXPIRY).contains(&release)
            && self.servers.contains(&EXPIRY)
            && !self.servers.contains(&release)
    }

    /// Compares the stored tickets with the model, and takes their forms.
    pub fn check(&mut self, stored: BTreeMap<u64, (Ticket, Form)>, caller: usize, server: usize) {
        if server >= EXPIRY {
            for id in self.ids(|ticket| ticket.until == Some(PAST)) {
                self.expired.insert(id, self.tickets.remove(&id).unwrap().0);
            }
        } else {
            for (id, ticket) in std::mem::take(&mut self.expired) {
                if let Some((found, _)) = stored.get(&id) {
                    let (color, public_id) = (found.color.clone(), found.public_id.clone());
                    *self.ticket(id) = Ticket {
                        priority: found.priority.clone(),
                        color,
                        public_id,
                        ..ticket
                    };
                }
            }
        }
        assert_eq!(
            stored.keys().collect::<Vec<_>>(),
            self.tickets.keys().collect::<Vec<_>>()
        );
        for (id, (found, form)) in &stored {
            let expected = self.ticket(*id);
            let newer = caller.max(server);
            if newer >= EXPIRY && found.color.is_none() {
                expected.color = None;
            }
            if expected.priority(newer) == found.priority(newer) {
                expected.priority.clone_from(&found.priority);
            }
            if expected.public_id.is_none() {
                expected.public_id.clone_from(&found.public_id);
            }
            assert_eq!(found, expected, "ticket {id}");
            assert!(
                !(form.has_tel && form.has_phone),
                "ticket {id} has both names"
            );
        }
        if stored.is_empty() {
            self.writers.clear();
        }
        self.comments
            .retain(|_, one| stored.contains_key(&one.ticket));
        self.tickets = stored;
    }
}
