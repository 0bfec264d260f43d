//! One seeded history: its steps, and their comparison with the model.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use std::time::Duration;

use bonsaidb::client::{BlockingClient, BlockingRemoteDatabase};
use bonsaidb::core::Error;
use bonsaidb::core::find::LiveQuery;
use bonsaidb::core::uuid::Uuid;
use bonsaidb::prelude::*;
use bonsaidb_testkit::disk::{Faults, FaultyFolder, Random};
use serde_json::{Value as Json, json};

use super::calls::{Answer, Call, STATUSES, WORDS};
use super::model::{
    CENTS, EXPIRY, FUTURE, Model, PAST, PHONE, PUBLIC_ID, Position, STEPS, Ticket, WAITING, unit,
};
use super::releases::{RELEASES, TEAMS, expired_default, forgotten_alias};
use super::site::{Site, configuration};

/// The longest wait for a result of a live query that must come.
const WATCH_TIMEOUT: Duration = Duration::from_secs(60);

/// Runs a history, and returns the kinds of calls that have succeeded in it.
pub fn run(seed: u64, steps: usize) -> BTreeSet<String> {
    let (folder, disk) = (tempfile::tempdir().unwrap(), FaultyFolder::new(seed));
    let site = Site::start(0, folder.path(), &disk, None).unwrap();
    // Each release has one client, which reconnects after each restart.
    let url = format!("bonsaidb+unix://{}/socket", folder.path().display());
    let clients = RELEASES
        .each_ref()
        .map(|release| (release.connect)(&BlockingClient::new(url.parse().unwrap()).unwrap()));
    let mut history = History {
        random: Random::new(seed),
        folder: folder.path(),
        disk,
        site: Some(site),
        clients: &clients,
        model: Model::default(),
        newest: 0,
        last_id: 0,
        page: None,
        backup: None,
        watch: None,
        succeeded: BTreeSet::new(),
    };
    for step in 0..steps {
        history.newest = step * RELEASES.len() / steps;
        history.step();
        history.check_watch();
    }
    history.site.take().unwrap().stop();
    history.succeeded
}

struct History<'a> {
    random: Random,
    folder: &'a Path,
    disk: FaultyFolder,
    site: Option<Site>,
    clients: &'a [BlockingRemoteDatabase],
    model: Model,
    /// The last release that exists so far.
    newest: usize,
    last_id: u64,
    page: Option<Page>,
    backup: Option<(PathBuf, Model)>,
    watch: Option<Watch<'a>>,
    succeeded: BTreeSet<String>,
}

/// The end of the last page.
struct Page {
    token: String,
    position: Position,
    /// Whether the server has had another release or another history since.
    may_be_refused: bool,
}

struct Watch<'a> {
    release: usize,
    query: LiveQuery<'a, Vec<u64>>,
    last: Option<Vec<u64>>,
}

impl History<'_> {
    fn site(&self) -> &Site {
        self.site.as_ref().unwrap()
    }

    fn pick<T: Copy>(&mut self, all: &[T]) -> T {
        all[self.random.below(all.len())]
    }

    fn below(&mut self, end: u32) -> u32 {
        self.random.below(end as usize).try_into().unwrap()
    }

    /// Picks a release, mostly a recent one.
    fn release(&mut self) -> usize {
        let back = self.pick(&[0, 0, 0, 1, 1, 2, 3, 7]);
        self.newest.saturating_sub(back)
    }

    fn step(&mut self) {
        match self.below(100) {
            0..8 => self.deploy(),
            8..10 => self.deploy_mistake(),
            10..12 => self.back_up(),
            12..14 => self.restore(),
            14..16 => self.export_and_import(),
            16..50 => self.call(None),
            _ => {
                let release = self.release();
                self.call(Some(release));
            }
        }
    }

    fn check(&mut self, caller: usize) {
        let (stored, server) = (self.site().stored_tickets(), self.site().release);
        self.model
            .check(stored, server, caller.max(server) >= EXPIRY);
        for (id, (ticket, _)) in &self.model.tickets {
            let is_filled = server >= PUBLIC_ID && self.model.is_readable(*id, server);
            assert!(
                !is_filled || ticket.public_id.is_some(),
                "ticket {id} is not filled"
            );
        }
    }

    /// Ends the server by a shutdown, a kill or a power loss.
    fn stop(&mut self) {
        match self.below(3) {
            0 => {}
            1 => self.disk = self.disk.kill(),
            _ => self.disk = self.disk.restart(self.random.number()),
        }
        self.site.take().unwrap().stop();
    }

    fn start(&mut self, release: usize, backup: Option<&Path>) {
        let started = Site::start(release, self.folder, &self.disk, backup);
        self.site = Some(if self.model.has_run_steps && release < STEPS {
            let refusal = started.err().expect("it names a renamed collection");
            assert!(refusal.to_string().contains("groups"), "{refusal}");
            Site::start(STEPS, self.folder, &self.disk, None).unwrap()
        } else {
            started.unwrap()
        });
        self.model.newest_server = self.model.newest_server.max(release);
        if release >= STEPS && !std::mem::replace(&mut self.model.has_run_steps, true) {
            self.model
                .tickets
                .values_mut()
                .for_each(|(ticket, _)| ticket.rank += 1);
        }
        self.check(release);
    }

    /// Upgrades, rolls back or restarts. The first attempt may lose power, in a fill or a step too.
    fn deploy(&mut self) {
        let (before, release) = (self.site().release, self.release());
        println!("deploy {release}");
        self.stop();
        if self.random.chance(40) {
            let power_off_at_sync = Some(self.below(12).into());
            self.disk.set_faults(Faults {
                power_off_at_sync,
                ..Faults::default()
            });
            let options = (RELEASES[release].configure)(configuration(self.folder, &self.disk));
            let _ = Storage::open(options).map(|storage| (RELEASES[release].open)(&storage));
            self.disk = self.disk.restart(self.random.number());
        }
        self.start(release, None);
        if let Some(page) = &mut self.page {
            page.may_be_refused |= release != before;
        }
    }

    /// Tries a release that would lose values.
    fn deploy_mistake(&mut self) {
        let forms = || self.model.tickets.values().map(|(_, form)| form);
        let (has_tel, has_euros) = (forms().any(|f| f.has_tel), forms().any(|f| !f.is_in_cents));
        let release = self.site().release;
        self.stop();
        let open = |configure: fn(_) -> _, open: fn(&Storage) -> Result<Database, Error>| {
            let storage = Storage::open(configure(configuration(self.folder, &self.disk)));
            open(&storage.unwrap()).map(drop).unwrap_err().to_string()
        };
        println!("deploy mistakes");
        if has_tel {
            let refusal = open(forgotten_alias::configure, forgotten_alias::open);
            assert!(refusal.contains("alias = \"tel\""), "{refusal}");
        }
        if has_euros {
            let refusal = open(expired_default::configure, expired_default::open);
            assert!(refusal.contains("last_seen"), "{refusal}");
        }
        self.start(release, None);
    }

    fn back_up(&mut self) {
        println!("back up");
        let location = self.folder.join(format!("backup-{}", self.random.number()));
        self.site().storage.backup(&location).unwrap();
        self.backup = Some((location, self.model.clone()));
    }

    /// Restores the last backup on a new disk, with any release that knows its collections.
    fn restore(&mut self) {
        let Some((location, model)) = self.backup.clone() else {
            return;
        };
        let release = if model.has_run_steps {
            STEPS
        } else {
            self.release()
        };
        println!("restore with {release}");
        self.stop();
        (self.model, self.disk) = (model, FaultyFolder::new(self.random.number()));
        self.start(release, Some(&location));
        if let Some(page) = &mut self.page {
            page.may_be_refused = true;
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
                self.succeeded.insert("export".to_owned());
            }
            Err(error) => assert!(!self.model.are_all_readable(*release), "{error}"),
        }
    }

    /// Makes a call by the client of a release, or else within the server.
    fn call(&mut self, client: Option<usize>) {
        let server = self.site().release;
        let caller = client.unwrap_or(server);
        let call = self.generate(caller);
        println!("{client:?} on {server}: {call:?}");
        let answer = match client {
            Some(release) => (RELEASES[release].call_remote)(&self.clients[release], &call),
            None => (RELEASES[server].call_embedded)(&self.site().db, &call),
        };
        let page = self.page.take_if(|_| matches!(call, Call::Page(_)));
        let (before, mut next) = (self.model.clone(), self.model.clone());
        let expected = next.apply(&call, caller, page.as_ref().map(|page| page.position));
        match answer {
            Ok(answer) => {
                assert!(!next.has_duplicate(), "a code is stored twice");
                self.model = next;
                self.compare(answer.clone(), &expected);
                let by = if caller == server {
                    "the same"
                } else {
                    "another"
                };
                self.succeeded
                    .insert(format!("{} by {by} release", call.name()));
                self.check(caller);
                self.check_forms((&call, &answer), (caller, server), &before);
            }
            Err(error) => {
                let reason = before.reason_to_refuse(&call, (caller, server), &next);
                let is_old_token = page.is_some_and(|page| page.may_be_refused);
                println!("  refused ({reason:?}): {error}");
                assert!(reason.is_some() || is_old_token, "{error}");
                assert_eq!(
                    self.site().stored_tickets(),
                    before.tickets,
                    "after {error}"
                );
            }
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
                    may_be_refused: false,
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
                    Call::SetTitle(..) | Call::UpdateInClosure(..),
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
                    // A type with `color` that is recorded after its removal counts as a new use of the name.
                    let is_listed = kept.contains("color");
                    assert!(
                        server < EXPIRY || ticket.color.is_none() || is_listed,
                        "ticket {id}"
                    );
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
            match watch.query.next_timeout(WATCH_TIMEOUT) {
                Ok(None) => panic!("the live query has {:?}, not {expected:?}", watch.last),
                Ok(ids) => watch.last = ids,
                Err(error) => {
                    let (model, releases) = (&self.model, (watch.release, server));
                    let reason = model.reason_to_refuse(&Call::FindOpen(0), releases, model);
                    return assert!(reason.is_some(), "the live query of {releases:?}: {error}");
                }
            }
        }
        self.watch = Some(watch);
    }

    fn generate(&mut self, caller: usize) -> Call {
        let ids = self.model.ids(|_| true);
        if ids.len() < 4 || self.random.chance(18) {
            self.last_id += 1;
            return Call::Insert(self.last_id, self.ticket(self.last_id, caller));
        }
        let id = self.pick(&ids);
        let (ticket, status) = (self.model.tickets[&id].0.clone(), self.status(caller));
        let title = if self.random.chance(35) {
            ticket.title
        } else {
            self.title()
        };
        let euro = u32::try_from(100 / unit(caller)).unwrap();
        match self.below(30) {
            0..3 => Call::Get(id),
            3..5 => Call::Overwrite(id, self.ticket(id, caller)),
            5..8 => Call::Update(id, title),
            8..10 => Call::UpdateInClosure(id, title),
            10..13 => Call::SetTitle(id, title),
            13 | 14 => Call::SetPhone(id, self.below(3)),
            15 => Call::Raise(status, euro),
            16 => Call::RaiseInClosure(status, euro),
            17 => Call::DeleteByKey(status),
            18 => Call::DeleteDearerThan(80 * euro),
            19 => Call::ReplaceTeam(ticket.team),
            20 => Call::FindByCode(ticket.code),
            21 | 22 => Call::FindByPhone(self.below(3)),
            23 => Call::FindOpen(self.below(60) * euro),
            24 => Call::Search(self.pick(&WORDS)),
            25 => Call::SumPrices,
            26..29 => Call::Page(self.page.as_ref().map(|page| page.token.clone())),
            _ => Call::Migrate,
        }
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

    /// Returns new values for a ticket. A few have the code of another, have expired, or need the wider price.
    fn ticket(&mut self, id: u64, release: usize) -> Json {
        let is_dear = release >= WAITING && self.random.chance(3);
        let taken = self
            .model
            .tickets
            .values()
            .find(|(one, _)| one.until.is_none());
        let taken = taken.map(|(ticket, _)| ticket.code.clone());
        let ticket = Ticket {
            code: taken
                .filter(|_| self.random.chance(8))
                .unwrap_or_else(|| format!("T{id}")),
            title: self.title(),
            status: self.status(release).to_owned(),
            cents: 100
                * if is_dear {
                    1 << 33
                } else {
                    self.below(100).into()
                },
            team: 1 + self.random.number() % TEAMS,
            votes: (0..self.below(6))
                .map(|n| (format!("user {n}"), json!(n)))
                .collect(),
            city: self.pick(&["Bern", "Oslo"]).to_owned(),
            floor: Some(self.below(9).into()),
            phone: Some(self.below(3).into()),
            color: Some(self.pick(&["red", "blue"]).to_owned()),
            public_id: Some(Uuid::from_u128(self.random.number().into()).to_string()),
            until: self.pick(&[None, None, None, Some(FUTURE), Some(FUTURE), Some(PAST)]),
            rank: 0,
        };
        ticket.as_seen_by(release)
    }
}
