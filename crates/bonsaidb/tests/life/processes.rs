//! The steps of a history on a shared folder: guests of any release, takeovers, and the kill of an owner.

use std::path::Path;
use std::time::Duration;
use std::{fs, thread};

use bonsaidb::core::Error;
use bonsaidb::prelude::*;

use super::calls::{Answer, Call};
use super::history::History;
use super::model::{CENTS, EXPIRY, PUBLIC_ID, STEPS, WAITING};
use super::releases::RELEASES;
use super::site::{Layout, Machine};
use crate::shared::child::{Process, hold};

/// The file that tells a child its release, and whether it encrypts.
const ARGUMENTS: &str = "arguments.json";

/// Owns the folder in a child process, until that is killed.
pub fn own_folder() {
    let (release, is_encrypted) = serde_json::from_slice(&fs::read(ARGUMENTS).unwrap()).unwrap();
    let machine = Machine::new(Path::new("."), Layout::Shared, is_encrypted, 0);
    hold(machine.open(release).unwrap()).unwrap();
}

impl History<'_> {
    /// Opens the folder beside the server, unless it is not shared or the owner refuses this release.
    pub fn guest(&self, release: usize) -> Option<Database> {
        if self.machine.layout != Layout::Shared {
            return None;
        }
        let owner = self.site().release;
        let lacks = |change| owner < change && release >= change;
        let differ_in = |change| (owner >= change) != (release >= change);
        // The rules are compared with the key of `Open`, which changes with the order of the statuses.
        let may_refuse = [PUBLIC_ID, EXPIRY, CENTS].into_iter().any(lacks)
            || differ_in(STEPS)
            || differ_in(WAITING);
        let opened = self.machine.open(release);
        opened
            .inspect_err(|error| assert!(may_refuse, "{release} beside {owner}: {error}"))
            .ok()
    }

    /// Kills an owner around the call of its guest, which takes over.
    pub fn kill_owner(&mut self, call: &Call) -> Result<Answer, Error> {
        let release = self.site().release;
        self.site.take().unwrap().stop();
        let arguments = serde_json::to_vec(&(release, self.machine.is_encrypted)).unwrap();
        fs::write(self.machine.folder.join(ARGUMENTS), arguments).unwrap();
        let owner = Process::start(&self.machine.folder);
        let guest = self.machine.open(release).unwrap();
        let delay = Duration::from_micros(self.below(8_000).into());
        let answer = thread::scope(|scope| {
            let caller = scope.spawn(|| (RELEASES[release].call_embedded)(&guest, call));
            thread::sleep(delay);
            drop(owner);
            caller.join().unwrap()
        });
        (RELEASES[release].team_names)(&guest).unwrap(); // It takes over now at the latest.
        answer
    }
}
