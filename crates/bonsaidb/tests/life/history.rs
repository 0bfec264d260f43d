//! One seeded history: its steps, and their comparison with the model.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use std::time::Duration;

use bonsaidb::client::{BlockingClient, BlockingRemoteDatabase};
use bonsaidb::core::find::LiveQuery;
use bonsaidb_testkit::disk::{FaultyFolder, Random};

use super::calls::{Answer, Call, Edit};
use super::model::{CENTS, COLOR, EXPIRY, Model, PHONE, PUBLIC_ID, Position};
use super::releases::RELEASES;
use super::site::Site;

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
        model: Model {
            servers: BTreeSet::from([0]),
            ..Model::default()
        },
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
    history.finish();
    history.succeeded
}

pub struct History<'a> {
    pub random: Random,
    pub folder: &'a Path,
    pub disk: FaultyFolder,
    pub site: Option<Site>,
    clients: &'a [BlockingRemoteDatabase],
    pub model: Model,
    /// The last release that exists so far.
    pub newest: usize,
    pub last_id: u64,
    pub page: Option<Page>,
    pub backup: Option<(PathBuf, Model)>,
    watch: Option<Watch<'a>>,
    succeeded: BTreeSet<String>,
}

/// The end of the last page.
pub struct Page {
    pub token: String,
    position: Position,
    /// Whether the server has had another release or another history since.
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

    fn step(&mut self) {
        match self.below(100) {
            0..5 => self.deploy_any(),
            5 => self.interrupt(),
            6 => self.back_up(),
            7 => self.restore(),
            8 => self.export_and_import(),
            9..11 => self.execute(None, Call::Migrate),
            11..35 => self.call(None),
            _ => {
                let release = self.release();
                self.call(Some(release));
            }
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

    fn call(&mut self, client: Option<usize>) {
        let call = self.generate(client.unwrap_or(self.site().release));
        self.execute(client, call);
    }

    /// Makes a call by the client of a release, or else within the server.
    pub fn execute(&mut self, client: Option<usize>, call: Call) {
        let server = self.site().release;
        let caller = client.unwrap_or(server);
        println!("{client:?} on {server}: {call:?}");
        let answer = match client {
            Some(release) => (RELEASES[release].call_remote)(&self.clients[release], &call),
            None => (RELEASES[server].call_embedded)(&self.site().db, &call),
        };
        let parts = call.parts();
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
        let mut expected = next.apply(&call, caller, page.as_ref().map(|page| &page.position));
        match answer {
            Ok(answer) => {
                assert!(!next.has_duplicate(), "a code is stored twice");
                self.model = next;
                self.check(caller);
                if let Call::SetTitle(id, _) = call {
                    expected = self.model.apply(&Call::Get(id), caller, None);
                }
                self.compare(answer.clone(), &expected);
                let by = if caller == server {
                    "the same"
                } else {
                    "another"
                };
                self.succeeded
                    .insert(format!("{} by {by} release", call.name()));
                self.check_forms((&call, &answer), (caller, server), &before);
                if matches!(call, Call::Migrate) {
                    self.drop_alias();
                }
            }
            Err(error) => {
                let mut calls = std::iter::once(&call).chain(&parts);
                let reason =
                    calls.find_map(|call| before.reason_to_refuse(call, (caller, server), &next));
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
}
