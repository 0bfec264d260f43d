//! Which groups run on a node. It takes part in those that it founds and those whose leader calls it, until it [leaves](super::moves::leaving) them
//! or they are off the list.

use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Instant;

use bonsaidb_core::admin::ADMIN_DATABASE_NAME;
use bonsaidb_store::EntryId;
use tokio::time::sleep;

use super::running::Running;
use super::{ADMIN_GROUP, LOOK, Shared};
use crate::epoch::{channel, generation};
use crate::group::Group;
use crate::{Error, lock};

/// Shows that the caller holds `listing`, and may start and stop groups.
#[derive(Default)]
pub(super) struct Turn {
    /// Whether the log already says that the layout cannot be read.
    is_reported: bool,
}

/// In place of an index: the groups follow no list yet.
pub(super) const NOT_FOLLOWED: u64 = u64::MAX;

fn group_on(channel: u64) -> u64 {
    let low = u64::from(u32::MAX);
    if channel & low == low {
        ADMIN_GROUP
    } else {
        channel & low
    }
}

impl Shared {
    /// All groups, `_admin` last.
    pub(super) fn running(&self) -> Vec<Arc<Running>> {
        lock(&self.groups).values().cloned().collect()
    }

    pub(super) fn group(&self, id: u64) -> Result<Arc<Running>, Error> {
        lock(&self.groups).get(&id).cloned().ok_or(Error::NoLeader)
    }

    pub(super) fn admin(&self) -> Result<Arc<Running>, Error> {
        self.group(ADMIN_GROUP)
    }

    pub(super) fn named(&self, database: &str) -> Option<Arc<Running>> {
        self.group(self.known().id(database)?).ok()
    }

    /// Brings the groups in line with the list, if that may have changed.
    pub(super) async fn follow_list(&self) -> Result<(), Error> {
        if self.followed.load(Ordering::Acquire) != self.admin()?.group.applied()? {
            let this = self.this.upgrade().ok_or(Error::Stopped)?;
            // In a task, so that a caller who gives up leaves no group half started.
            tokio::spawn(async move { this.start_groups(&mut *this.listing.lock().await).await })
                .await??;
        }
        Ok(())
    }

    /// The same for a lease. If work on files takes long, it is enough that the layout as of `index` is in force.
    pub(super) async fn await_layout(&self, index: u64) -> Result<(), Error> {
        let in_force = async {
            loop {
                sleep(LOOK * 2).await;
                let known = self.known();
                if known.is_in_force.load(Ordering::Acquire)
                    && (known.index >= index
                        || self.blocking(Self::read_layout).await?.layout == known.layout)
                {
                    return Ok::<_, Error>(());
                }
            }
        };
        tokio::select! {
            biased;
            followed = self.follow_list() => followed,
            result = in_force => result,
        }
    }

    /// Starts the groups that are new or have failed, and removes those of deleted databases. What fails is tried again by the next call.
    /// It returns an error only if the layout cannot be read.
    pub(super) async fn start_groups(&self, turn: &mut Turn) -> Result<(), Error> {
        self.start_group(ADMIN_GROUP, turn).await;
        if let Err(error) = self.read_list(turn).await {
            // A new node has nothing to read yet.
            if self.admin()?.has_copy(self.id) && !std::mem::replace(&mut turn.is_reported, true) {
                tracing::error!(%error, "this node cannot read the list of databases, and takes no writes until it can");
            }
            return Err(error);
        }
        turn.is_reported = false;
        let (known, first_origin) = (self.known(), self.first_origin());
        for &id in known.layout.databases.keys() {
            let is_founder = self.is_founder(known.origins.get(&id).unwrap_or(&first_origin));
            let takes_part = {
                let state = &lock(&self.file).state;
                state.groups.contains(&id) || is_founder && !state.was_in(id)
            };
            // A founder that has failed is tried again as well.
            if takes_part || lock(&self.failed).contains(&known.layout.databases[&id].name) {
                self.start_group(id, turn).await;
            }
        }
        known.is_in_force.store(true, Ordering::Release);
        self.followed.store(known.index, Ordering::Release);
        Ok(())
    }

    async fn read_list(&self, _: &mut Turn) -> Result<(), Error> {
        if self.followed.load(Ordering::Acquire) == self.admin()?.group.applied()? {
            return Ok(());
        }
        let known = Arc::new(self.blocking(Self::read_layout).await?);
        let former = std::mem::replace(&mut *lock(&self.known), Arc::clone(&known));
        self.common
            .throttle
            .set_rate(known.layout.settings.copy_bytes_per_second);
        // A node without a lease starts all its groups first: others trust the roster of a node that has one.
        let mut is_in_force = self.holds_lease();
        for &id in known
            .layout
            .databases
            .keys()
            .filter(|id| self.first_term(&former, **id) != self.first_term(&known, **id))
        {
            self.routes.forget(id); // Its indexes count anew.
            is_in_force = false; // The old generation still runs.
        }
        let mut deleted = Vec::from_iter(&former.layout.databases);
        deleted.retain(|(id, _)| known.placement(**id).is_none());
        for &(&id, listing) in &deleted {
            self.stop_group(id).await;
            self.routes.forget(id);
            lock(&self.failed).remove(&listing.name);
            // Its files must not pass for those of the next database of this name.
            is_in_force &= !known.ids.contains_key(&listing.name);
        }
        known.is_in_force.store(is_in_force, Ordering::Release);
        for (&id, listing) in deleted {
            let name = listing.name.clone();
            if let Err(error) = self.blocking(move |shared| shared.delete(id, &name)).await {
                tracing::warn!(db.namespace = listing.name, %error, "the files of a deleted database stay");
            }
        }
        Ok(())
    }

    pub(super) async fn stop_groups(&self, _: &mut Turn) {
        self.followed.store(NOT_FOLLOWED, Ordering::Release);
        let groups = std::mem::take(&mut *lock(&self.groups));
        for running in groups.into_values() {
            running.group.stop().await;
        }
        *lock(&self.known) = Arc::default();
        self.routes.clear();
    }

    pub(super) async fn stop_group(&self, id: u64) {
        let running = lock(&self.groups).remove(&id);
        if let Some(running) = running {
            running.group.stop().await;
        }
    }

    /// The group that another node calls. It is started if this node is to have a replica.
    pub(super) async fn called(&self, on: u64) -> Result<Arc<Running>, Error> {
        let id = group_on(on);
        let is_wanted = || self.group(id).is_err() && self.known().is_for(id, self.id);
        // While the node starts, thousands of calls would wait here.
        if self.followed.load(Ordering::Acquire) != NOT_FOLLOWED && is_wanted() {
            let mut turn = self.listing.lock().await;
            if is_wanted() {
                self.start_group(id, &mut turn).await;
            }
        }
        self.on_channel(on)
    }

    /// What this node calls a group by.
    pub(super) fn channel(&self, id: u64) -> u64 {
        channel(id, self.first_term(&self.known(), id))
    }

    /// The group that another node calls, if it runs here in the same generation.
    pub(super) fn on_channel(&self, on: u64) -> Result<Arc<Running>, Error> {
        Some(self.group(group_on(on))?)
            .filter(|running| channel(running.id, running.floor.term) == on)
            .ok_or(Error::NoLeader)
    }

    pub(super) async fn start_group(&self, id: u64, _: &mut Turn) {
        let known = self.known();
        let database = match known.layout.databases.get(&id) {
            _ if self.is_stopped() || lock(&self.file).state.transition.is_some() => return,
            Some(listing) => &listing.name,
            None if id == ADMIN_GROUP => ADMIN_DATABASE_NAME,
            None => return,
        };
        let left_at = lock(&self.file).state.left.get(&id).copied();
        let (term, index) = left_at
            .unwrap_or_default()
            .max((self.first_term(&known, id), 0));
        if let Ok(running) = self.group(id) {
            if !running.group.is_over() && generation(running.floor.term) == generation(term) {
                return;
            }
            if let Some(error) = running.group.failure()
                && !lock(&self.failed).contains(database)
            {
                tracing::warn!(db.namespace = database, %error, "replication has failed, and is started again");
            }
            running.group.stop().await;
        }
        match self
            .run_group(
                id,
                database,
                EntryId {
                    term,
                    index: index.into(),
                },
            )
            .await
        {
            Ok(running) => {
                lock(&self.groups).insert(id, Arc::new(running));
                lock(&self.failed).remove(database);
            }
            Err(error) => {
                if lock(&self.failed).insert(database.to_owned()) {
                    tracing::error!(db.namespace = database, %error, "this node cannot replicate the database");
                }
            }
        }
    }

    async fn run_group(&self, id: u64, database: &str, floor: EntryId) -> Result<Running, Error> {
        let name = database.to_owned();
        self.blocking(move |shared| {
            let known = shared.known();
            shared.make_replica(&known, id, &name)?;
            if !lock(&shared.file).state.groups.contains(&id) {
                shared.update_file(|state| _ = state.groups.insert(id))?;
            }
            shared.enter_generation(&known, id, &name)
        })
        .await?;
        let group = Group::start(&self.common, id, database, floor, id != ADMIN_GROUP).await?;
        if group.voters().iter().eq([&self.id]) {
            group.campaign().await; // Instead of waiting for a timer.
        }
        let (barrier, copy_error) = Default::default();
        Ok(Running {
            id,
            database: database.to_owned(),
            epoch: self.epoch(),
            floor,
            started: Instant::now(),
            is_new: group.progress().1 == EntryId::default(),
            group,
            barrier,
            forwarded_reads: tokio::sync::Semaphore::new(super::FORWARDED_MAX / 8),
            copy_error,
        })
    }
}
