//! One seeded history: its steps, and their comparison with the model.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};

use bonsaidb::client::{BlockingClient, BlockingRemoteDatabase};
use bonsaidb::core::Error;
use bonsaidb::core::connection::IdentityReference;
use bonsaidb::core::find::LiveQuery;
use bonsaidb::prelude::*;
use bonsaidb_testkit::disk::Random;

use super::calls::{Answer, Call, Edit};
use super::model::{CENTS, COLOR, EXPIRY, Model, PHONE, PUBLIC_ID, Position};
use super::releases::RELEASES;
use super::site::{Layout, Machine, Site, TIMEOUT, eventually};
use super::users::{DOCUMENTS_MAX, Document, USERS, reason_to_refuse_user};

/// The steps of a short history.
pub const SHORT: usize = 24;

/// Runs a history, and returns the kinds of events in it. Those of even seeds are encrypted.
pub fn run(layout: Layout, seed: u64, steps: usize) -> BTreeSet<String> {
    let folder = tempfile::tempdir().unwrap();
    let machine = Machine::new(folder.path(), layout, seed.is_multiple_of(2), seed);
    // Each release has one client, which reconnects after each restart.
    let url = format!("bonsaidb+unix://{}/socket", folder.path().display());
    let clients = RELEASES
        .each_ref()
        .map(|release| (release.connect)(&BlockingClient::new(url.parse().unwrap()).unwrap()));
    let mut history = History {
        random: Random::new(seed),
        folder: folder.path(),
        machine,
        site: None,
        followers: Vec::new(),
        user: None,
        clients: &clients,
        model: Model::default(),
        newest: 0,
        last_id: 0,
        page: None,
        backup: None,
        watch: None,
        events: BTreeSet::new(),
    };
    history.start(0, None);
    history.site().create_users();
    for step in 0..steps {
        history.newest = step * RELEASES.len() / steps;
        if step == steps / 2 {
            history.update_and_roll_back();
        }
        history.step();
        history.check_watch();
    }
    // The end would double the time of the short history of a cluster.
    if layout == Layout::Cluster && steps == SHORT {
        history.check_encryption();
    } else {
        history.finish();
    }
    history.stop();
    history.events
}

pub struct History<'a> {
    pub random: Random,
    pub folder: &'a Path,
    pub machine: Machine,
    pub site: Option<Site>,
    pub followers: Vec<(Machine, Site)>,
    /// The end user who makes the present call, or `None` for an operator.
    pub user: Option<u64>,
    clients: &'a [BlockingRemoteDatabase],
    pub model: Model,
    /// The last release that exists so far.
    pub newest: usize,
    pub last_id: u64,
    pub page: Option<Page>,
    pub backup: Option<(PathBuf, Model)>,
    watch: Option<Watch<'a>>,
    events: BTreeSet<String>,
}

/// The way of a call to the database.
#[derive(Clone, Copy, Debug)]
pub enum Route {
    Embedded,
    /// From the client of a release.
    Client(usize),
    /// From another opening of the folder by a release, or else from its client.
    Guest(usize),
    /// From within the follower with this index.
    Follower(usize),
}

/// The end of the last page.
pub struct Page {
    pub token: String,
    position: Position,
    /// Whether the server has had another release or another history since, or the nodes had two releases.
    pub may_be_refused: bool,
}

struct Watch<'a> {
    release: usize,
    query: LiveQuery<'a, Vec<u64>>,
    last: Option<Vec<u64>>,
}

impl History<'_> {
    pub fn site(&self) -> &Site {
        self.site.as_ref().unwrap()
    }

    /// Returns the site and its followers.
    pub fn sites(&self) -> impl Iterator<Item = &Site> {
        self.site
            .iter()
            .chain(self.followers.iter().map(|(_, site)| site))
    }

    pub fn record(&mut self, event: impl Into<String>) {
        self.events.insert(event.into());
    }

    fn step(&mut self) {
        let release = self.release();
        match self.below(100) {
            0..5 => self.deploy_any(),
            5 => self.interrupt(),
            6 => self.back_up(),
            7 => self.restore(),
            8 => self.export_and_import(),
            9..11 => self.execute(Route::Embedded, Call::Migrate),
            11 if self.machine.is_encrypted => self.rotate_key(),
            11..35 => self.call(Route::Embedded),
            35..55 if self.machine.layout == Layout::Cluster => self.call(Route::Follower(0)),
            35..80 if self.machine.layout == Layout::Shared => self.call(Route::Guest(release)),
            _ => self.call(Route::Client(release)),
        }
    }

    pub fn check(&mut self, caller: usize) {
        let (stored, server) = (self.site().stored_tickets(), self.site().release);
        self.model.check(stored, caller, server);
        for (id, (ticket, _)) in &self.model.tickets {
            let is_filled = server >= PUBLIC_ID && self.model.is_readable(*id, server);
            assert!(
                !is_filled || ticket.public_id.is_some(),
                "ticket {id} is not filled"
            );
        }
        self.check_usage();
    }

    /// Compares the comments and the usage on each node. The deletion of an expired ticket takes a moment.
    fn check_usage(&mut self) {
        for site in self.sites() {
            eventually(self.model.comments.clone(), || site.stored_comments());
        }
        let mut expired = self.model.expired.keys();
        if expired.any(|id| self.model.payers.contains_key(&Document::Ticket(*id))) {
            self.record("a refund by expiry");
        }
        self.model.charge(self.user, self.site().comment_sizes());
        for user in USERS {
            let usage = self.model.usage(user);
            assert!(usage[1] <= DOCUMENTS_MAX, "user {user} has {usage:?}");
            for site in self.sites() {
                eventually(usage, || site.db.usage_of(user).unwrap());
            }
        }
    }

    fn export_and_import(&mut self) {
        println!("export and import");
        let (Site { release, db, .. }, file) = (self.site(), self.folder.join("export.db"));
        match (RELEASES[*release].export_and_import)(db, &file) {
            Ok(imported) => {
                let tickets = self.model.tickets.iter();
                let expected = tickets.map(|(id, (ticket, _))| (*id, ticket.as_seen_by(*release)));
                assert_eq!(imported, expected.collect::<Vec<_>>());
                self.events.insert("export".to_owned());
            }
            Err(error) => assert!(!self.model.are_all_readable(*release), "{error}"),
        }
    }

    fn release_of(&self, route: Route) -> usize {
        match route {
            Route::Embedded => self.site().release,
            Route::Client(release) | Route::Guest(release) => release,
            Route::Follower(index) => self.followers[index].1.release,
        }
    }

    /// Makes any call, as an operator or as an end user.
    pub fn call(&mut self, route: Route) {
        self.user = self.random.chance(45).then(|| self.pick(&USERS));
        let call = self.generate(self.release_of(route));
        self.execute(route, call);
        self.user = None;
    }

    fn send(&mut self, route: Route, call: &Call) -> Result<Answer, Error> {
        let program = &RELEASES[self.release_of(route)];
        let user = self.user.map(|id| IdentityReference::user(id).unwrap());
        let mut db = match route {
            Route::Embedded => self.site().db.clone(),
            Route::Follower(index) => self.followers[index].1.db.clone(),
            Route::Guest(release) => match self.guest(release) {
                Some(guest) => guest,
                None => return self.send(Route::Client(release), call),
            },
            Route::Client(release) => {
                let mut db = self.clients[release].clone();
                if let Some(user) = user {
                    db = (program.connect)(&db.storage().assume_identity(user).unwrap());
                }
                return (program.call_remote)(&db, call);
            }
        };
        if let Some(user) = user {
            db = (program.handle)(&db.storage().assume_identity(user).unwrap())?;
        }
        let answer = (program.call_embedded)(&db, call)?;
        if self.release_of(route) != self.site().release {
            self.record("a guest or follower of another release");
        }
        Ok(answer)
    }

    /// Makes a call, and compares its answer and its effect with the model.
    pub fn execute(&mut self, route: Route, call: Call) {
        let (caller, server, user) = (self.release_of(route), self.site().release, self.user);
        println!("{route:?} of {caller} on {server} as {user:?}: {call:?}");
        let answer = self.send(route, &call);
        let sent = call.clone();
        let call = match call {
            Call::UpsertNew(id, json, _) | Call::InsertMissing(id, json, _) => Call::Push(id, json),
            other => other,
        };
        let (call, answer) = match (call, answer) {
            (Call::Push(_, json), Ok(Answer::Number(id))) => {
                assert!(!self.model.tickets.contains_key(&id), "{id} is taken");
                self.last_id = self.last_id.max(id);
                (Call::Insert(id, json), Ok(Answer::Done))
            }
            (Call::Push(id, json), answer) => (Call::Insert(id, json), answer),
            (Call::DeleteById(id), answer) => (Call::Delete(id), answer),
            other => other,
        };
        let page = self.page.take_if(|_| matches!(call, Call::Page(_)));
        let (before, mut next) = (self.model.clone(), self.model.clone());
        let after = page.as_ref().map(|page| &page.position);
        let mut expected = next.apply_as(user, &call, caller, after);
        let is_allowed = user.is_none_or(|user| before.allows((user, caller), &call, &next));
        match answer {
            Ok(answer) => {
                assert!(is_allowed, "the rules forbid it");
                assert!(!next.has_duplicate(), "a code is stored twice");
                self.model = next;
                self.check(caller);
                if let Call::SetTitle(id, _) = call {
                    expected = self.model.apply(&Call::Get(id), caller, None);
                }
                self.compare(answer.clone(), &expected);
                self.record_success((&call, &expected), caller, &before);
                self.check_forms((&call, &answer), (caller, server), &before);
                if matches!(call, Call::Migrate) {
                    self.drop_alias();
                }
            }
            Err(error) => {
                let reason = if !is_allowed {
                    Some("the rules forbid it")
                } else if self.awaits_fill(&error) {
                    Some("a follower waits for the fill")
                } else if matches!(error, Error::QuotaExceeded(_)) {
                    let is_full = before.may_exceed_limit(user.unwrap(), &call, &next);
                    is_full.then_some("the user is at the limit")
                } else {
                    self.reason_to_refuse((&sent, &call), caller, &next)
                };
                self.events.extend(reason.map(str::to_owned));
                let is_old_token = page.is_some_and(|page| page.may_be_refused);
                println!("  refused ({reason:?}): {error}");
                assert!(reason.is_some() || is_old_token, "{error}");
                assert_eq!(
                    self.site().stored_tickets(),
                    before.tickets,
                    "after {error}"
                );
                self.check_usage();
            }
        }
    }

    /// Returns why any node may refuse a call, or the leader may refuse it from that node.
    /// It takes the call as it was sent, and as the model has it.
    pub fn reason_to_refuse(
        &self,
        (sent, call): (&Call, &Call),
        caller: usize,
        next: &Model,
    ) -> Option<&'static str> {
        let parts = sent.parts();
        let nodes = self.sites().map(|site| (caller, site.release));
        let forwarded = self
            .sites()
            .skip(1)
            .map(|site| (site.release, self.site().release));
        let mut pairs = nodes.chain(forwarded.filter(|(node, leader)| node != leader));
        pairs.find_map(|pair| {
            let mut calls = std::iter::once(call).chain(&parts);
            let reason = calls.find_map(|call| self.model.reason_to_refuse(call, pair, next));
            reason.or_else(|| self.user.and(reason_to_refuse_user(sent, pair)))
        })
    }

    fn record_success(&mut self, (call, answer): (&Call, &Answer), caller: usize, before: &Model) {
        let name = call.name();
        if caller != self.site().release {
            self.record(format!("{name} by another release"));
        }
        if matches!(answer, Answer::Ids(ids) if !ids.is_empty()) {
            self.record(format!("{name} finds some"));
        }
        if matches!(call, Call::ReplaceTeam(_)) && self.model.payers != before.payers {
            self.record("a refund by a cascade");
        }
        let Some(user) = self.user else { return };
        self.record(format!("{name} by a user"));
        if let Answer::Ids(ids) = answer {
            if *answer != before.clone().apply(call, caller, None) {
                self.record("a hidden document");
            }
            let is_foreign = |id| before.comments[id].author != user;
            if matches!(call, Call::ListComments) && ids.iter().any(is_foreign) {
                self.record("a grant of a parent");
            }
        }
        if matches!(call, Call::Comment(_, new) if before.tickets[&new.ticket].0.user != user) {
            self.record("a public grant");
        }
    }

    fn compare(&mut self, mut answer: Answer, expected: &Answer) {
        match (&mut answer, expected) {
            (Answer::Page(ids, token), _) => {
                let position = ids.last().map(|id| self.model.tickets[id].0.position(*id));
                let end = token.take().zip(position);
                self.page = end.map(|(token, position)| Page {
                    token,
                    position,
                    may_be_refused: self.sites().any(|site| site.release != self.site().release),
                });
            }
            (Answer::Migrated(_), Answer::Done) => return,
            _ => {}
        }
        assert_eq!(answer, *expected);
    }

    /// Checks what a successful call has rewritten.
    fn check_forms(
        &self,
        (call, answer): (&Call, &Answer),
        (caller, server): (usize, usize),
        before: &Model,
    ) {
        for (id, (ticket, form)) in &self.model.tickets {
            match (call, answer, before.tickets.get(id)) {
                (
                    Call::SetTitle(..) | Call::UpdateInClosure(_, Edit::Title(_)),
                    _,
                    Some((former, former_form)),
                ) if former == ticket && former_form.is_in_cents == (caller >= CENTS) => {
                    assert_eq!(
                        form, former_form,
                        "ticket {id} was written without a change"
                    );
                }
                (_, Answer::Migrated(kept), _)
                    if caller == server && before.is_readable(*id, server) =>
                {
                    assert_eq!(form.is_in_cents, server >= CENTS, "ticket {id}");
                    assert_eq!(form.has_phone, server >= PHONE, "ticket {id}");
                    let may_stay = server < EXPIRY && (server >= COLOR || kept.contains("color"));
                    assert!(ticket.color.is_none() || may_stay, "ticket {id}");
                }
                _ => {}
            }
        }
    }

    /// Waits until the live query has the open tickets. After a refusal, another release starts one.
    fn check_watch(&mut self) {
        let (release, server) = (self.release(), self.site().release);
        let mut watch = self.watch.take().unwrap_or_else(|| Watch {
            release,
            query: (RELEASES[release].watch)(&self.clients[release]),
            last: None,
        });
        let expected = self.model.ids(|ticket| ticket.status == "Open");
        while watch.last.as_ref() != Some(&expected) {
            match watch.query.next_timeout(TIMEOUT) {
                Ok(None) => panic!("the live query has {:?}, not {expected:?}", watch.last),
                Ok(ids) => watch.last = ids,
                Err(error) => {
                    let (call, releases) = (&Call::FindOpen(0), (watch.release, server));
                    let reason = self.reason_to_refuse((call, call), watch.release, &self.model);
                    return assert!(reason.is_some(), "the live query of {releases:?}: {error}");
                }
            }
        }
        self.watch = Some(watch);
    }
}
