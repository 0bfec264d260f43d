//! Forced failover: one node founds a new [epoch](crate::epoch) from what it has, and the others adopt it when they hear of it.
//! It takes over `_admin` and the databases that follow that. The others are kept, and those without a quorum get a
//! [failover of their own](generation).
//!
//! The epoch is written to the file of the node first, with the [`Transition`] that is left to do. No group runs until that is done.

mod aside;
mod generation;

use std::collections::BTreeMap;
use std::io::{BufWriter, Write};
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use bonsaidb_core::admin::ADMIN_DATABASE_NAME;
use bonsaidb_core::boxed;
use bonsaidb_store::{Replica, write_secret};
use tokio::time::{sleep, timeout};

use super::databases::Turn;
use super::file::Transition;
use super::membership::members::Change;
use super::{ADMIN_GROUP, LOOK, Node, Shared};
use crate::epoch::{Fork, Lineage};
use crate::placement::Placement;
use crate::raft::{forget_vote, found, term_of};
use crate::{Error, Status, lock};

/// For how long a leader may take to answer, an election included.
const ANSWERED: Duration = Duration::from_secs(3);
/// The file with the transactions that the new epoch lacks.
const LOST_WRITES: &str = "lost-writes.jsonl";

impl Node {
    /// Returns what there is to know before [`take_over`](Self::take_over): how far each node is, or was when it was last heard.
    ///
    /// # Errors
    ///
    /// Those of [`take_over`](Self::take_over).
    #[boxed]
    pub async fn check_take_over(&self) -> Result<Status, Error> {
        self.run(|shared| async move { shared.check_take_over().await })
            .await
    }

    /// Has this node lead with what it has, since the leader or the quorum is gone. Acknowledged writes that it lacks are lost to the cluster.
    /// A node that has some sets them aside in its folder `_lost` when it is back, and becomes a replica.
    ///
    /// A database with nodes or a leader of its own is left alone while it has a quorum. Otherwise it goes on from its
    /// [newest replica](Status::newest_of). If the cluster has a leader, that is all that happens.
    ///
    /// # Errors
    ///
    /// [`Error::LeaderIsThere`], [`Error::Refused`] if this node has no copy yet, and those of writing.
    #[boxed]
    pub async fn take_over(&self) -> Result<(), Error> {
        self.run(Shared::take_over).await
    }
}

impl Shared {
    async fn check_take_over(&self) -> Result<Status, Error> {
        // However far behind this node is.
        let admin = self.admin()?;
        let answered = async {
            while self.read_index(&admin).await.is_err() {
                sleep(LOOK).await;
            }
        };
        let has_leader = timeout(ANSWERED, answered).await.is_ok();
        let mut status = self.survey().await;
        status.leader = has_leader.then(|| admin.group.leader().unwrap_or(self.id));
        if has_leader {
            let is_needed = status.databases().any(|name| !status.has_quorum(name));
            return if is_needed {
                Ok(status)
            } else {
                Err(Error::LeaderIsThere)
            };
        }
        if self.admin()?.group.applied()? == 0 || !lock(&self.failed).is_empty() {
            let text = "this node has no copy of the data, or cannot write it: promote another one";
            return Err(Error::Refused(text.to_owned()));
        }
        Ok(status)
    }

    async fn take_over(self: Arc<Self>) -> Result<(), Error> {
        let lineage = lock(&self.file).state.lineage.clone();
        let status = self.check_take_over().await?;
        if status.leader.is_none() {
            let mut listing = self.listing.lock().await;
            if self.peers.newest_lineage().id().max(self.epoch()) > lineage.id() {
                return Err(Error::LeaderIsThere);
            }
            self.enter_epoch(lineage.next(self.id), Transition::Found, &mut listing)
                .await?;
        }
        let stuck = status.databases().filter(|name| !status.has_quorum(name));
        let stuck = stuck.map(str::to_owned).collect::<Vec<_>>();
        self.request(&Change::FailOver(stuck)).await?;
        // Not for other steps, which may take long or never end.
        let is_led = |status: Status| {
            status
                .databases()
                .all(|name| status.leader_of(name).is_some() || !status.has_quorum(name))
        };
        let elected = async {
            while !is_led(self.survey().await) {
                sleep(LOOK).await;
            }
        };
        let _ = timeout(ANSWERED, elected).await; // Those that sleep elect one when they are needed.
        Ok(())
    }

    /// Adopts a higher epoch that another node has told of, if there is one.
    pub(super) async fn adopt_epoch(&self, listing: &mut Turn) -> Result<(), Error> {
        if lock(&self.file).state.transition.is_some() {
            self.blocking(Self::finish_transition).await?;
        }
        let (own, newest) = (
            lock(&self.file).state.lineage.clone(),
            self.peers.newest_lineage(),
        );
        if newest.id() <= own.id() {
            return Ok(());
        }
        self.enter_epoch(newest, Transition::Adopt(own), listing)
            .await
    }

    async fn enter_epoch(
        &self,
        lineage: Lineage,
        transition: Transition,
        listing: &mut Turn,
    ) -> Result<(), Error> {
        let id = lineage.id();
        tracing::warn!(
            epoch = id.number,
            leader = format!("{:016x}", id.founder),
            "a failover was forced"
        );
        self.stop_groups(listing).await;
        self.blocking(|shared| {
            shared.update_file(|state| {
                (state.lineage, state.transition) = (lineage, Some(transition));
            })?;
            shared.finish_transition()
        })
        .await?;
        let _ = self.start_groups(listing).await; // A chore tries again.
        Ok(())
    }

    pub(super) fn finish_transition(&self) -> Result<(), Error> {
        let state = lock(&self.file).state.clone();
        match &state.transition {
            None => return Ok(()),
            Some(Transition::Join) => self.empty(ADMIN_DATABASE_NAME)?,
            Some(Transition::Found) => self.found_epoch(state.lineage)?,
            Some(Transition::Adopt(former)) => self.leave_epoch(former, &state.lineage)?,
        }
        self.update_file(|state| state.transition = None)
    }

    fn found_epoch(&self, mut lineage: Lineage) -> Result<(), Error> {
        let mut epoch = lineage.0.pop().ok_or(Error::Stopped)?;
        if epoch.forks.is_empty() {
            epoch.forks = self.forks(&lineage)?;
            lineage.0.push(epoch.clone());
            self.update_file(|state| state.lineage = lineage)?;
        }
        let founders = (self.members(), [self.id].into());
        let is_taken_over = |id: &u64| epoch.forks.get(id).is_some_and(|fork| !fork.is_kept());
        for (id, _, replica) in self
            .replicas()?
            .into_iter()
            .filter(|(id, ..)| is_taken_over(id))
        {
            found(
                &replica,
                id,
                self.epoch().first_term(),
                &founders,
                &self.common.own,
            )?;
        }
        Ok(())
    }

    fn forks(&self, former: &Lineage) -> Result<BTreeMap<u64, Fork>, Error> {
        self.apply_all(&self.common.store.replica(ADMIN_DATABASE_NAME)?)?;
        let known = self.read_layout()?;
        let kept = known.layout.databases.iter().map(|(id, one)| {
            let own = one
                .placement
                .failover
                .map_or(0, |failover| failover.first_term);
            (*id, Fork::kept(former.first_term(*id).max(own)))
        });
        let mut forks = kept.collect::<BTreeMap<_, _>>();
        for (id, _, replica) in self.replicas()? {
            let follows_admin = known.placement(id) == Some(&Placement::default())
                && replica.entries().last().index.as_u64() > 0;
            if id == ADMIN_GROUP || follows_admin {
                self.apply_all(&replica)?;
                let state = replica.snapshot()?.state();
                let (index, transaction) = (state.last.index.as_u64(), state.sequence.as_u64());
                forks.insert(
                    id,
                    Fork {
                        term: state.last.term,
                        index,
                        transaction,
                    },
                );
            }
        }
        Ok(forks)
    }

    /// Applies the whole log: any of its entries may have been acknowledged.
    pub(super) fn apply_all(&self, replica: &Replica) -> Result<(), Error> {
        replica.apply(replica.entries().last().index, &*self.common.own)?;
        Ok(replica.entries().sync()?)
    }

    /// Sets aside all databases that are not kept, unless the new epoch has all of their data.
    fn leave_epoch(&self, former: &Lineage, lineage: &Lineage) -> Result<(), Error> {
        let mut replicas = self.replicas()?;
        replicas.retain(|(id, _, replica)| !lineage.keeps(former, *id, term_of(replica)));
        if replicas
            .iter()
            .all(|(id, _, replica)| lineage.continues(former, *id, replica.entries().last()))
        {
            return Ok(());
        }
        let folder = self.aside_folder(&format!(
            "epoch-{}-{:016x}",
            former.id().number,
            former.id().founder
        ))?;
        // A database whose own failover the new epoch does not know of has nothing in common for sure.
        self.export_lost(&folder, &replicas, |id| {
            Some(lineage.common_transaction(former, id))
                .filter(|last| *last < u64::MAX)
                .unwrap_or(0)
        })?;
        for (id, name, _) in &replicas {
            self.set_aside(name, &folder)?;
            forget_vote(&self.common.store.replica(name)?, *id)?;
        }
        // The new epoch may give the same ids to other databases.
        let is_kept =
            |group| lineage.keeps(former, group, 0) && replicas.iter().all(|(id, ..)| *id != group);
        self.update_file(|state| state.retain_groups(is_kept))
    }

    /// Lists what the replicas have behind the last transaction that is `kept` of each group.
    pub(super) fn export_lost(
        &self,
        folder: &Path,
        replicas: &[(u64, String, Replica)],
        kept: impl Fn(u64) -> u64,
    ) -> Result<(), Error> {
        let path = folder.join(LOST_WRITES);
        if path.exists() {
            return Ok(());
        }
        write_secret(&path, |file| {
            let (mut file, mut transactions) = (BufWriter::new(file), 0);
            for (id, name, replica) in replicas {
                self.apply_all(replica)?;
                transactions += self.storage.export_after(name, kept(*id), &mut file)?;
            }
            tracing::warn!(transactions, path = %path.display(), "this node has writes that the cluster has lost");
            Ok(file.flush()?)
        })
    }
}
