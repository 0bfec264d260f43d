//! The steps of a history on three nodes. The site of the history is the leader.

use std::mem::swap;

use bonsaidb::core::Error;
use bonsaidb::prelude::*;
use bonsaidb::server::cluster::{Mode, Node};
use bonsaidb_testkit::ports::free_address;

use super::history::{History, Route};
use super::model::{PUBLIC_ID, STEPS};
use super::releases::{DATABASE, RELEASES};
use super::site::{Site, eventually};

/// The calls after each stage of a rolling update.
const CALLS_PER_STAGE: usize = 5;

impl History<'_> {
    /// Adds two followers to a cluster of one.
    pub fn add_followers(&mut self) {
        for name in ["second", "third"] {
            let machine = self
                .machine
                .replacement(&self.folder.join(name), self.random.number());
            let (leader, address) = (self.site(), free_address().to_string());
            let storage = Storage::open((RELEASES[leader.release].configure)(
                machine.configuration(),
            ))
            .unwrap();
            let (host, invitation) = (leader.node().address(), leader.node().invite().unwrap());
            let node = leader
                .block_on(Node::join(&storage, &address, &host, &invitation))
                .unwrap();
            leader.block_on(node.wait_for_data()).unwrap();
            leader.block_on(node.stop());
            storage.close().unwrap();
            let site = Site::start(leader.release, &machine, None).unwrap();
            self.followers.push((machine, site));
        }
        self.lead();
    }

    /// Makes the site the leader of a healthy quorum.
    pub fn lead(&self) {
        let (site, node) = (self.site(), self.site().node());
        eventually(Ok(()), || {
            site.block_on(node.promote(node.id()))
                .map_err(|error| error.to_string())
        });
        eventually((None, Mode::Quorum, Some(node.id())), || {
            let status = site.block_on(node.status()).unwrap();
            let leader = status.leader_of(DATABASE).map(|(id, _)| id);
            (status.problem(), status.mode, leader)
        });
    }

    /// Whether an error is that of an updated follower, whose leader cannot store a generated default.
    pub fn awaits_fill(&self, error: &Error) -> bool {
        matches!(error, Error::Unavailable(reason) if reason.contains("public_id"))
            && self.site().release < PUBLIC_ID
            && self.sites().any(|site| site.release >= PUBLIC_ID)
    }

    /// Updates one node after the other, and the leader last. The program is in use meanwhile, unless a collection is renamed.
    pub fn roll(&mut self, release: usize) {
        let before = self.site().release;
        let is_paused = before < STEPS && release >= STEPS;
        for stage in 0..4 {
            println!("stage {stage} from {before} to {release}");
            if stage == 2 {
                let (machine, site) = &mut self.followers[0];
                swap(machine, &mut self.machine);
                swap(site, self.site.as_mut().unwrap());
            } else {
                let (mut machine, site) = self.followers.remove(0);
                machine.stop(site, &mut self.random);
                let site = Site::start(release, &machine, None).unwrap();
                self.followers.push((machine, site));
            }
            self.lead();
            if stage < 3 && !is_paused {
                self.check_start();
                for _ in 0..CALLS_PER_STAGE {
                    let (follower, client) = (self.random.below(2), self.pick(&[before, release]));
                    let route = self.pick(&[
                        Route::Embedded,
                        Route::Follower(follower),
                        Route::Client(client),
                    ]);
                    self.call(route);
                }
            }
        }
        if is_paused {
            let names = || (RELEASES[release].team_names)(&self.site().db);
            eventually(true, || {
                names().is_ok_and(|all| all.last().unwrap().ends_with('!'))
            });
        }
    }
}
