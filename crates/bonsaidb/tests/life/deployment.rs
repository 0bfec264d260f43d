//! The steps of a history that start a server: upgrades, rollbacks, mistaken releases, restores and power losses.

use std::path::Path;

use bonsaidb::core::Error;
use bonsaidb::prelude::*;
use bonsaidb_testkit::disk::{Faults, FaultyFolder};

use super::calls::{Call, WORDS};
use super::history::{History, Route};
use super::model::{CENTS, EXPIRY, PAST, PHONE, PUBLIC_ID, STEPS};
use super::releases::{
    BUSY_TEAMS, RELEASES, STEP_FAILS, TEAMS, expired_default, forgotten_alias, other_unit,
};
use super::site::{Layout, Machine, Site};
use super::users::{Comment, DOCUMENTS_MAX, USERS};

/// The functions by which a release opens its database.
type Opening = (
    fn(StorageConfiguration) -> StorageConfiguration,
    fn(&Storage) -> Result<Database, Error>,
);

const WITHOUT_ALIAS: Opening = (forgotten_alias::configure, forgotten_alias::open);

/// The mistaken releases. Each has the first release whose tickets it would not harm, and a part of its refusal.
const MISTAKES: [(Opening, usize, &str); 3] = [
    (WITHOUT_ALIAS, PHONE, "alias = \"tel\""),
    (
        (expired_default::configure, expired_default::open),
        CENTS,
        "last_seen",
    ),
    ((other_unit::configure, other_unit::open), CENTS, "was_with"),
];

impl History<'_> {
    /// Ends all servers.
    pub fn stop(&mut self) {
        for (_, follower) in self.followers.drain(..) {
            follower.stop();
        }
        self.machine
            .stop(self.site.take().unwrap(), &mut self.random);
    }

    /// Opens the database without a server, and closes it.
    fn open(&self, (configure, open): Opening, disk: &FaultyFolder) -> Result<(), Error> {
        let trial = Machine {
            folder: self.folder.join("trial"),
            disk: disk.clone(),
            ..self.machine
        };
        let options = configure(trial.configuration());
        open(&Storage::open(options)?).map(drop)
    }

    pub fn start(&mut self, release: usize, backup: Option<&Path>) {
        let started = Site::start(release, &self.machine, backup);
        self.site = Some(if self.model.has_run_steps && release < STEPS {
            let refusal = started.err().expect("it names a renamed collection");
            assert!(refusal.to_string().contains("groups"), "{refusal}");
            Site::start(STEPS, &self.machine, None).unwrap()
        } else {
            started.unwrap()
        });
        if self.machine.layout == Layout::Cluster {
            self.add_followers();
        }
        self.check_start();
    }

    /// Checks the effects of a release that has begun to serve or to lead.
    pub fn check_start(&mut self) {
        let (release, model) = (self.site().release, &mut self.model);
        model.newest_server = model.newest_server.max(release);
        model.servers.insert(release);
        if release >= PUBLIC_ID {
            model.writers.clear(); // A fill is a migration.
        }
        if release >= STEPS && !std::mem::replace(&mut model.has_run_steps, true) {
            for (ticket, _) in model.tickets.values_mut() {
                ticket.rank += 1;
            }
        }
        self.check(release);
        let names = (RELEASES[release].team_names)(&self.site().db).unwrap();
        let mark = if release >= STEPS { "!" } else { "" };
        let idle: Vec<_> = (BUSY_TEAMS..TEAMS).map(|n| format!("{n}{mark}")).collect();
        assert!(names.ends_with(&idle), "{names:?}");
    }

    /// Lets a new server continue the page of the former one, read its indexes, and write.
    fn visit(&mut self) {
        for call in [
            self.next_page(),
            Call::FindOpen(0),
            Call::FindNormal,
            Call::FindByPhone(self.below(3)),
            Call::Search(self.pick(&WORDS)),
            self.insert(self.site().release),
        ] {
            self.execute(Route::Embedded, call);
        }
    }

    /// Upgrades, rolls back or restarts. Some rollbacks are undone at once.
    pub fn deploy_any(&mut self) {
        let (before, release) = (self.site().release, self.release());
        if self.model.may_refuse_start(release) {
            return;
        }
        self.deploy(release);
        if self.site().release < before && self.random.chance(40) {
            self.deploy(before);
        }
    }

    /// Has what a short history could miss by chance.
    pub fn update_and_roll_back(&mut self) {
        let before = self.site().release;
        self.deploy(self.newest);
        if self.machine.is_encrypted {
            self.rotate_key();
        }
        self.interrupt();
        self.deploy(before);
    }

    fn deploy(&mut self, release: usize) {
        let before = self.site().release;
        self.execute(Route::Embedded, self.next_page());
        println!("deploy {release}");
        if let Some(page) = &mut self.page {
            page.may_be_refused |= release != before;
        }
        match self.machine.layout {
            Layout::Server => {
                self.stop();
                self.fail_to_start(release);
                self.start(release, None);
            }
            Layout::Shared => {
                let guest = self.guest(release);
                self.stop();
                if let Some(guest) = guest {
                    (RELEASES[release].team_names)(&guest).unwrap();
                    self.record("a takeover");
                }
                self.start(release, None);
            }
            Layout::Cluster => {
                self.roll(if self.model.has_run_steps {
                    STEPS
                } else {
                    release
                });
                self.check_start();
            }
        }
        if self.site().release < before {
            self.record("a rollback");
        }
        self.visit();
        // A copy shows that an upgrade can be undone, unless it renames.
        if before < release
            && release < STEPS
            && let Some(copy) = self.copy()
        {
            let former = (RELEASES[before].configure, RELEASES[before].open);
            self.open(former, &copy).unwrap();
        }
    }

    /// Copies the disk of a single server, for a trial.
    fn copy(&self) -> Option<FaultyFolder> {
        (self.machine.layout == Layout::Server).then(|| self.machine.disk.fork())
    }

    /// A mistaken release may come first. The first attempt may fail in a step, or lose power, in a fill or a step too.
    fn fail_to_start(&mut self, release: usize) {
        if self.random.chance(40) {
            let mistake = self.pick(&MISTAKES);
            self.try_mistake(mistake, &self.machine.disk);
        }
        let opening = (RELEASES[release].configure, RELEASES[release].open);
        if release >= STEPS && !self.model.has_run_steps && self.random.chance(60) {
            STEP_FAILS.set(true);
            let opened = self.open(opening, &self.machine.disk);
            STEP_FAILS.set(false);
            assert!(matches!(opened, Err(Error::StepFailed(_))), "{opened:?}");
        }
        if self.random.chance(30) {
            self.lose_power_within(12);
            let _ = self.open(opening, &self.machine.disk);
            self.machine.disk = self.machine.disk.restart(self.random.number());
        }
    }

    fn lose_power_within(&mut self, syncs: u32) {
        let power_off_at_sync = Some(self.below(syncs).into());
        self.machine.disk.set_faults(Faults {
            power_off_at_sync,
            ..Faults::default()
        });
    }

    /// Tries a release, if it would lose values.
    fn try_mistake(&self, (opening, end, remedy): (Opening, usize, &str), disk: &FaultyFolder) {
        if !self.model.has_run_steps && self.model.writers.iter().any(|one| *one < end) {
            println!("deploy a mistake: {remedy}");
            let refusal = self.open(opening, disk).expect_err(remedy).to_string();
            assert!(refusal.contains(remedy), "{refusal}");
        }
    }

    /// Checks on a copy that a release without the alias opens after a migration that has stored the new name.
    pub fn drop_alias(&self) {
        let server = self.site().release;
        if (PHONE..EXPIRY).contains(&server)
            && self.model.are_all_readable(server)
            && let Some(copy) = self.copy()
        {
            println!("drop the alias");
            self.open(WITHOUT_ALIAS, &copy).unwrap();
        }
    }

    /// Loses power, or kills the owner of a shared folder, during a write of many tickets.
    pub fn interrupt(&mut self) {
        let release = self.site().release;
        let call = if self.random.chance(40) {
            Call::Migrate
        } else {
            Call::Raise("Open", if release >= CENTS { 100 } else { 1 })
        };
        println!("interrupt {call:?}");
        let answer = if self.machine.layout == Layout::Shared {
            let reason = self.reason_to_refuse((&call, &call), release, &self.model);
            self.kill_owner(&call)
                .inspect_err(|error| assert!(reason.is_some(), "{error}"))
        } else {
            self.lose_power_within(2);
            let answer = (RELEASES[release].call_embedded)(&self.site().db, &call);
            self.machine.disk = self.machine.disk.restart(self.random.number());
            self.site.take().unwrap().stop();
            answer
        };
        self.site = Some(Site::start(release, &self.machine, None).unwrap());
        if self.machine.layout == Layout::Cluster {
            self.lead();
        }
        if answer.is_ok() || self.site().stored_tickets() != self.model.tickets {
            self.model.apply(&call, release, None);
        }
        self.model.writers.clear();
        self.check(release);
        self.record_usage("a kill");
    }

    fn record_usage(&mut self, event: &str) {
        if !self.model.payers.is_empty() {
            self.record(format!("usage after {event}"));
        }
    }

    pub fn rotate_key(&mut self) {
        println!("rotate the master key");
        self.site().storage.change_master_key().unwrap();
        self.record("a new key");
    }

    /// Checks that the files reveal a new title unless they are encrypted.
    pub fn check_encryption(&mut self) {
        let (ids, title) = (self.model.ids(|_| true), "QZJXKWVYGHBM");
        let Some(id) = ids.first() else { return };
        self.execute(Route::Embedded, Call::SetTitle(*id, title.to_owned()));
        let followers = self.followers.iter().map(|(machine, _)| machine);
        for machine in followers.chain([&self.machine]) {
            assert_eq!(machine.reveals(title), !machine.is_encrypted);
        }
        if self.machine.is_encrypted {
            self.record("encrypted files");
        }
    }

    pub fn back_up(&mut self) {
        // Without a ticket, a restore would bring none of their types.
        if self.model.tickets.is_empty() {
            return;
        }
        println!("back up");
        let location = self.folder.join(format!("backup-{}", self.random.number()));
        self.site().storage.backup(&location).unwrap();
        self.backup = Some((location, self.model.clone()));
    }

    /// Restores the last backup on a new disk, with any release that knows its collections.
    pub fn restore(&mut self) {
        if self.backup.is_none() {
            self.back_up();
        }
        let Some((location, model)) = self.backup.clone() else {
            return;
        };
        let mut release = self.release();
        if model.has_run_steps || model.may_refuse_start(release) {
            release = model.newest_server;
        }
        println!("restore with {release}");
        self.stop();
        self.machine = self.machine.replacement(self.folder, self.random.number());
        self.model = model;
        self.start(release, Some(&location));
        if let Some(copy) = self.copy() {
            self.try_mistake(MISTAKES[0], &copy);
        }
        self.record_usage("a restore");
        if let Some(page) = &mut self.page {
            page.may_be_refused = true;
        }
        self.visit();
    }

    /// Ends with what is rare by chance: the last release, a restore after its steps, cascades in its renamed collection,
    /// and the expiry of a ticket whose user is at the limit.
    pub fn finish(&mut self) {
        if !self.model.has_run_steps {
            self.deploy(STEPS);
        }
        self.back_up();
        self.restore();
        self.check_encryption();
        for team in 1..=BUSY_TEAMS {
            self.execute(Route::Embedded, Call::ReplaceTeam(team));
        }
        self.user = Some(USERS[0]);
        while self.model.tickets.is_empty() {
            let call = self.insert(STEPS);
            self.execute(Route::Embedded, call);
        }
        let (id, author) = (self.model.ids(|_| true)[0], USERS[0]);
        for number in 1..=DOCUMENTS_MAX {
            self.execute(
                Route::Client(STEPS),
                Call::Comment(number, Comment { ticket: id, author }),
            );
        }
        let mut ticket = self.model.ticket(id).clone();
        ticket.until = Some(PAST);
        self.execute(
            Route::Embedded,
            Call::Overwrite(id, ticket.as_seen_by(STEPS)),
        );
    }
}
