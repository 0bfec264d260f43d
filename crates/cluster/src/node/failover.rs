//! Forced failover: one node founds a new [epoch](crate::epoch) from what it has, and the others adopt it when they hear of it.
//!
//! The epoch is written to the file of the node first, with the [`Transition`] that is left to do. No group runs until that is done.

use std::collections::BTreeMap;
use std::io::{BufWriter, Write};
use std::sync::Arc;
use std::time::Duration;

use bonsaidb_core::admin::ADMIN_DATABASE_NAME;
use bonsaidb_store::Replica;
use futures_util::future::join_all;
use tokio::time::{sleep, timeout};

use super::file::{Transition, write_whole};
use super::{LOOK, Node, Shared};
use crate::epoch::{Fork, Lineage};
use crate::raft::{forget_vote, found};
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
    pub async fn check_take_over(&self) -> Result<Status, Error> {
        self.run(|shared| async move { shared.check_take_over().await })
            .await
    }

    /// Has this node lead with what it has, since the leader or the quorum is gone. Acknowledged writes that it lacks are lost to the cluster.
    /// A node that has some sets them aside in its folder `_lost` when it is back, and becomes a replica.
    ///
    /// # Errors
    ///
    /// [`Error::LeaderIsThere`], [`Error::Refused`] if this node has no copy yet, and those of writing.
    pub async fn take_over(&self) -> Result<(), Error> {
        self.run(Shared::take_over).await?;
        self.run(Shared::settle).await
    }
}

impl Shared {
    async fn check_take_over(&self) -> Result<Status, Error> {
        // However far behind this node is.
        let answered = self.running().into_iter().map(|running| async move {
            while self.read_index(&running).await.is_err() {
                sleep(LOOK).await;
            }
        });
        if timeout(ANSWERED, join_all(answered)).await.is_ok() {
            return Err(Error::LeaderIsThere);
        }
        if self.admin()?.group.applied()? == 0 || !lock(&self.failed).is_empty() {
            let text = "this node has no copy of the data, or cannot write it: promote another one";
            return Err(Error::Refused(text.to_owned()));
        }
        Ok(self.survey().await)
    }

    async fn take_over(self: Arc<Self>) -> Result<(), Error> {
        let lineage = lock(&self.file).state.lineage.clone();
        self.check_take_over().await?;
        let mut listing = self.listing.lock().await;
        if self.peers.newest_lineage().id().max(self.epoch()) > lineage.id() {
            return Err(Error::LeaderIsThere);
        }
        self.enter_epoch(lineage.next(self.id), Transition::Found, &mut listing)
            .await
    }

    /// Adopts a higher epoch that another node has told of, if there is one.
    pub(super) async fn adopt_epoch(&self, listing: &mut Option<u64>) -> Result<(), Error> {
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
        listing: &mut Option<u64>,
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
        self.start_groups(listing).await;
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
        if let Some(epoch) = lineage.0.last_mut().filter(|epoch| epoch.forks.is_empty()) {
            epoch.forks = self.forks()?;
            self.update_file(|state| state.lineage = lineage)?;
        }
        let founders = (self.members(), [self.id].into());
        for (id, _, replica) in self.replicas()? {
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

    fn forks(&self) -> Result<BTreeMap<u64, Fork>, Error> {
        self.apply_all(&self.common.store.replica(ADMIN_DATABASE_NAME)?)?;
        for (id, listed) in self.storage.listed()? {
            self.make_replica(id, &listed.name, &listed.origin)?;
        }
        let forks = self.replicas()?.into_iter().map(|(id, _, replica)| {
            self.apply_all(&replica)?;
            let state = replica.copy()?.state();
            let (index, transaction) = (state.last.index.as_u64(), state.sequence.as_u64());
            Ok((
                id,
                Fork {
                    term: state.last.term,
                    index,
                    transaction,
                },
            ))
        });
        forks.collect()
    }

    /// Applies the whole log: any of its entries may have been acknowledged.
    fn apply_all(&self, replica: &Replica) -> Result<(), Error> {
        replica.apply(replica.entries().last().index, &*self.common.own)?;
        Ok(replica.entries().sync()?)
    }

    /// Sets all data aside, unless the new epoch has all of it.
    fn leave_epoch(&self, former: &Lineage, lineage: &Lineage) -> Result<(), Error> {
        let replicas = self.replicas()?;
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
        let path = folder.join(LOST_WRITES);
        if !path.exists() {
            write_whole(&path, |file| {
                let (mut file, mut transactions) = (BufWriter::new(file), 0);
                for (id, name, replica) in &replicas {
                    self.apply_all(replica)?;
                    transactions += self.storage.export_after(
                        name,
                        lineage.common_transaction(former, *id),
                        &mut file,
                    )?;
                }
                tracing::warn!(transactions, path = %path.display(), "this node has writes that the cluster has lost");
                Ok::<_, Error>(file.flush()?)
            })?;
        }
        for (id, name, replica) in replicas {
            forget_vote(&replica, id)?;
            self.set_aside(&name, &folder)?;
        }
        // The new epoch may give the same ids to other databases.
        self.update_file(|state| state.groups.clear())
    }
}
