//! The handling of replica files after a forced failover of the cluster or of one database: a replica either continues
//! in the new history, or has diverged and is quarantined.
//!
//! The failover starts a new epoch, or a new [generation](crate::epoch::generation) of one database. The catalog names
//! the source of a generation, and each node enters it when it starts the group.
//!
//! Invariants:
//! 1. Generations exchange no messages. A leader of the old one takes no writes, since it has no lease without the decision.
//! 2. A node keeps its log only if that is a prefix of the source's. Otherwise it quarantines the database.

use std::collections::BTreeMap;

use bonsaidb_core::admin::ADMIN_DATABASE_NAME;
use bonsaidb_local::internal::apply_remote_entry;
use bonsaidb_store::Replica;

use super::ReplicaFiles;
use crate::catalog::{ADMIN_GROUP, Catalog};
use crate::epoch::{Epoch, Fork, Lineage};
use crate::node_file::Transition;
use crate::placement::{FailoverRecord, Placement};
use crate::raft::{bootstrap, clear_vote, term_of};
use crate::{Error, Result};

impl ReplicaFiles {
    pub fn finish_transition(&self) -> Result<()> {
        let state = self.node.file().state.clone();
        match &state.transition {
            None => return Ok(()),
            Some(Transition::Join) => self.reset(ADMIN_DATABASE_NAME)?,
            Some(Transition::Bootstrap) => self.bootstrap_epoch(state.lineage)?,
            Some(Transition::Adopt(former)) => self.leave_epoch(former, &state.lineage)?,
        }
        self.node.update_file(|state| state.transition = None)
    }

    fn bootstrap_epoch(&self, mut lineage: Lineage) -> Result<()> {
        let mut epoch = lineage.0.pop().ok_or(Error::Stopped)?;
        // Each fork is stored before its log is applied, which would hide the commit index from a second attempt.
        let store = |epoch: &Epoch| {
            self.node.update_file(|state| {
                state.lineage.0 = lineage.0.iter().chain([epoch]).cloned().collect();
            })
        };
        let admin = self.node.store().replica(ADMIN_DATABASE_NAME)?;
        if epoch.forks.is_empty() {
            epoch.forks.insert(ADMIN_GROUP, Fork::of(&admin)?);
            store(&epoch)?;
        }
        if epoch.forks.len() == 1 {
            Self::apply_all(&admin)?;
            let catalog = Catalog::read(&self.node.storage)?;
            if lineage.first_id().source != self.node.id {
                let earlier = catalog
                    .layout
                    .joined
                    .iter()
                    .take_while(|node| **node != self.node.id);
                epoch.source_number = u32::try_from(1 + earlier.count()).unwrap_or(u32::MAX);
            }
            epoch.forks.extend(self.database_forks(&catalog, &lineage)?);
            store(&epoch)?;
        }
        let initial_members = (self.node.members(), [self.node.id].into());
        for (id, _, replica) in self.replicas()? {
            if epoch.forks.get(&id).is_some_and(|fork| !fork.is_unforked()) {
                Self::apply_all(&replica)?;
                let term = epoch.id.first_term();
                bootstrap(&replica, id, term, &initial_members)?;
            }
        }
        Ok(())
    }

    fn database_forks(&self, catalog: &Catalog, former: &Lineage) -> Result<BTreeMap<u64, Fork>> {
        let ids = catalog.layout.databases.keys();
        let unforked = ids.map(|&id| (id, Fork::unforked(catalog.first_term(former, id))));
        let mut forks = unforked.collect::<BTreeMap<_, _>>();
        for (id, _, replica) in self.replicas()? {
            let follows_admin = catalog.placement(id) == Some(&Placement::default())
                && replica.entries().last().index.as_u64() > 0;
            if follows_admin {
                forks.insert(id, Fork::of(&replica)?);
            }
        }
        Ok(forks)
    }

    /// Applies the whole log: any of its entries may have been acknowledged.
    pub fn apply_all(replica: &Replica) -> Result<()> {
        replica.apply(replica.entries().last().index, &apply_remote_entry)?;
        Ok(replica.entries().sync()?)
    }

    /// Whether the last epoch of `lineage` is sure to have all data of this node.
    pub fn is_contained_in(&self, lineage: &Lineage) -> Result<bool> {
        let own = self.node.file().state.lineage.clone();
        let mut replicas = self.replicas()?.into_iter();
        Ok(
            replicas
                .all(|(id, _, replica)| lineage.extends_log(&own, id, replica.entries().last())),
        )
    }

    /// Quarantines all databases that do not continue unchanged, unless the new epoch has all their data.
    fn leave_epoch(&self, former: &Lineage, lineage: &Lineage) -> Result<()> {
        let mut replicas = self.replicas()?;
        replicas.retain(|(id, _, replica)| !lineage.is_unaffected(former, *id, term_of(replica)));
        if replicas
            .iter()
            .all(|(id, _, replica)| lineage.extends_log(former, *id, replica.entries().last()))
        {
            return Ok(());
        }
        let folder = self.quarantine_folder(&format!(
            "epoch-{}-{:016x}",
            former.id().number,
            former.id().source
        ))?;
        // If the new epoch missed a database's own failover, no transaction is known to be common.
        self.export_lost(&folder, &replicas, |id| {
            Some(lineage.common_transaction(former, id))
                .filter(|last| *last < u64::MAX)
                .unwrap_or(0)
        })?;
        for (id, name, _) in &replicas {
            self.quarantine(name, &folder)?;
            clear_vote(&self.node.store().replica(name)?, *id)?;
        }
        // The new epoch may give the same ids to other databases.
        let is_unforked = |group| {
            lineage.is_unaffected(former, group, 0) && replicas.iter().all(|(id, ..)| *id != group)
        };
        self.node
            .update_file(|state| state.retain_groups(is_unforked))
    }

    /// Moves a stopped replica into the current generation. It is idempotent.
    pub fn enter_generation(&self, catalog: &Catalog, id: u64, name: &str) -> Result<()> {
        let replica = self.node.store().replica(name)?;
        let is_pending = |failover: &FailoverRecord| {
            failover.first_term == self.node.first_term(catalog, id)
                && term_of(&replica) < failover.first_term
        };
        let Some(failover) = catalog.failover(id).filter(is_pending) else {
            return Ok(());
        };
        let (first_term, source, fork) = (failover.first_term, failover.source, failover.fork);
        // A crash must not revert this node to the old generation.
        self.node.store().database(ADMIN_DATABASE_NAME)?.flush()?;
        let last = replica.entries().last();
        // After an epoch that missed a later failover, the source may have quarantined its data.
        if source == self.node.id && last.index.as_u64() > 0 {
            tracing::warn!(db.namespace = name, "a failover to this node was forced");
            let mut members = self.node.members();
            members.retain(|node, _| *node == source);
            Self::apply_all(&replica)?;
            let initial_members = (members, [source].into());
            bootstrap(&replica, id, first_term, &initial_members)?;
        } else if last.index.as_u64() > 0 && !fork.contains(last) {
            let folder = self.quarantine_folder(&format!("failover-{id}-{first_term:x}"))?;
            self.export_lost(&folder, &[(id, name.to_owned(), replica)], |_| {
                fork.transaction
            })?;
            self.quarantine(name, &folder)?;
        }
        Ok(())
    }
}
