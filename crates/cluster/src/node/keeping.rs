//! What a node does all the time: it runs the groups of the databases that are listed, and leads them where it should.

use std::io;
use std::sync::atomic::Ordering;
use std::sync::{Arc, Weak};
use std::time::{Duration, Instant};

use bonsaidb_core::admin::ADMIN_DATABASE_NAME;
use tokio::task::spawn_blocking;
use tokio::time::sleep;

use super::{ADMIN_GROUP, LOOK, Running, Shared, delete_replica};
use crate::Error;
use crate::member::voters;

/// How often it is looked for entries that are not needed any more.
const GIVE_UP: Duration = Duration::from_secs(1);

/// Keeps the groups as they should be, until the node is gone.
pub(super) async fn keep(shared: Weak<Shared>) {
    // The list was looked at when `_admin` had this state.
    let mut seen = None;
    let mut given_up = Instant::now();
    loop {
        let Some(shared) = shared.upgrade() else {
            return;
        };
        shared.keep_members();
        let admin = shared.admin();
        let applied = admin.and_then(|admin| admin.applied().ok());
        if applied != seen {
            match shared.follow_list().await {
                Ok(()) => seen = applied,
                Err(error) => tracing::debug!(%error, "the list of databases"),
            }
        }
        shared.change_members().await;
        if given_up.elapsed() > GIVE_UP {
            given_up = Instant::now();
            let running = shared.groups().clone();
            for Running { group, .. } in running.into_values() {
                if let Err(error) = group.give_up().await {
                    tracing::debug!(%error, "entries stay");
                }
            }
        }
        drop(shared);
        sleep(LOOK).await;
    }
}

impl Shared {
    /// Starts the groups of new databases, and stops those of databases that were deleted.
    async fn follow_list(self: &Arc<Self>) -> Result<(), Error> {
        let shared = Arc::clone(self);
        let listed = spawn_blocking(move || shared.listed());
        let listed = listed.await.map_err(io::Error::other)??;
        let running = self.groups().clone();
        for (id, Running { database, group }) in running {
            if id == ADMIN_GROUP || listed.contains_key(&id) {
                continue;
            }
            self.groups().remove(&id);
            group.stop().await;
            let storage = self.storage.clone();
            let deleted = spawn_blocking(move || {
                // There may be another one of the name already.
                delete_replica(&storage, &database, |group| group == id)
            });
            deleted.await.map_err(io::Error::other)??;
        }
        for (id, name) in listed {
            if self.groups().contains_key(&id) || name == ADMIN_DATABASE_NAME {
                continue;
            }
            let store = self.common.store.clone();
            let database = name.clone();
            // The one who creates a database founds its group before it answers. So this node has it as a replica, or nothing of it yet.
            let is_founding = spawn_blocking(move || {
                let is_here = store.database_exists(&database)?;
                if is_here && store.replica(&database).is_err() {
                    return Ok(true);
                }
                store.replicate(&database, None).map(|()| false)
            });
            if !is_founding.await.map_err(io::Error::other)?? {
                self.start_group(id, &name).await?;
            }
        }
        Ok(())
    }

    /// Has the groups that this node leads have the right members, and hands over those that another one is to lead.
    async fn change_members(&self) {
        let Some(admin) = self.admin() else {
            return;
        };
        let (members, present) = admin.members();
        let leads = admin.is_leading();
        self.leads.store(leads, Ordering::Release);
        if leads {
            let wanted = voters(&members, &present, self.common.node);
            if wanted != present {
                admin.change(members.clone(), wanted);
            }
        }
        let leader = admin.leader();
        let running = self.groups().clone();
        for (id, Running { group, .. }) in running {
            if id == ADMIN_GROUP || !group.is_leading() {
                continue;
            }
            let (has, votes) = group.members();
            if (&has, &votes) != (&members, &present) {
                group.change(members.clone(), present.clone());
            } else if let Some(leader) = leader
                && leader != self.common.node
                && votes.contains(&leader)
            {
                let _ = group.hand_over(leader).await; // It is tried again.
            }
        }
    }
}
