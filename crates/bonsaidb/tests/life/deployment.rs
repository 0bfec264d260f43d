//! The steps of a history that start a server: upgrades, rollbacks, mistaken releases, restores and power losses.

use std::path::Path;
use std::sync::atomic::Ordering;

use bonsaidb::core::Error;
use bonsaidb::prelude::*;
use bonsaidb_testkit::disk::{Faults, FaultyFolder};

use super::calls::{Call, WORDS};
use super::history::History;
use super::model::{CENTS, EXPIRY, PHONE, PUBLIC_ID, STEPS};
use super::releases::{
    BUSY_TEAMS, RELEASES, STEP_FAILS, TEAMS, expired_default, forgotten_alias, other_unit,
};
use super::site::{Site, configuration};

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
    /// Ends the server by a shutdown, a kill or a power loss.
    fn stop(&mut self) {
        match self.below(3) {
            0 => {}
            1 => self.disk = self.disk.kill(),
            _ => self.disk = self.disk.restart(self.random.number()),
        }
        self.site.take().unwrap().stop();
    }

    /// Opens the database without a server, and closes it.
    fn open(&self, (configure, open): Opening, disk: &FaultyFolder) -> Result<(), Error> {
        let options = configure(configuration(&self.folder.join("trial"), disk));
        open(&Storage::open(options)?).map(drop)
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
        let names = (RELEASES[release].team_names)(&self.site().db);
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
            self.execute(None, call);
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

    /// A mistaken release may come first. The first attempt may fail in a step, or lose power, in a fill or a step too.
    fn deploy(&mut self, release: usize) {
        let before = self.site().release;
        self.execute(None, self.next_page());
        println!("deploy {release}");
        self.stop();
        if self.random.chance(40) {
            let mistake = self.pick(&MISTAKES);
            self.try_mistake(mistake, &self.disk);
        }
        let opening = (RELEASES[release].configure, RELEASES[release].open);
        if release >= STEPS && !self.model.has_run_steps && self.random.chance(60) {
            STEP_FAILS.store(true, Ordering::Relaxed);
            let opened = self.open(opening, &self.disk);
            STEP_FAILS.store(false, Ordering::Relaxed);
            assert!(matches!(opened, Err(Error::StepFailed(_))), "{opened:?}");
        }
        if self.random.chance(30) {
            self.lose_power_within(12);
            let _ = self.open(opening, &self.disk);
            self.disk = self.disk.restart(self.random.number());
        }
        self.start(release, None);
        if let Some(page) = &mut self.page {
            page.may_be_refused |= release != before;
        }
        self.visit();
        // A copy shows that an upgrade can be undone, unless it renames.
        if before < release && release < STEPS {
            let former = (RELEASES[before].configure, RELEASES[before].open);
            self.open(former, &self.disk.fork()).unwrap();
        }
    }

    fn lose_power_within(&mut self, syncs: u32) {
        let power_off_at_sync = Some(self.below(syncs).into());
        self.disk.set_faults(Faults {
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
        if (PHONE..EXPIRY).contains(&server) && self.model.are_all_readable(server) {
            println!("drop the alias");
            self.open(WITHOUT_ALIAS, &self.disk.fork()).unwrap();
        }
    }

    /// Loses power during a write of many tickets.
    pub fn interrupt(&mut self) {
        let release = self.site().release;
        let call = if self.random.chance(40) {
            Call::Migrate
        } else {
            Call::Raise("Open", if release >= CENTS { 100 } else { 1 })
        };
        println!("lose power in {call:?}");
        self.lose_power_within(2);
        let answer = (RELEASES[release].call_embedded)(&self.site().db, &call);
        self.disk = self.disk.restart(self.random.number());
        self.site.take().unwrap().stop();
        self.site = Some(Site::start(release, self.folder, &self.disk, None).unwrap());
        if answer.is_ok() || self.site().stored_tickets() != self.model.tickets {
            self.model.apply(&call, release, None);
        }
        self.model.writers.clear();
        self.check(release);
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
        (self.model, self.disk) = (model, FaultyFolder::new(self.random.number()));
        self.start(release, Some(&location));
        self.try_mistake(MISTAKES[0], &self.disk.fork());
        if let Some(page) = &mut self.page {
            page.may_be_refused = true;
        }
        self.visit();
    }

    /// Ends with what is rare by chance: the last release, a restore after its steps, and a cascade in its renamed collection.
    pub fn finish(&mut self) {
        if !self.model.has_run_steps {
            self.deploy(STEPS);
        }
        self.back_up();
        self.restore();
        self.execute(None, Call::ReplaceTeam(1));
        self.site.take().unwrap().stop();
    }
}
