//! Forced failover of single databases, while the cluster has a leader. `_admin` says which node each goes on from, in a new
//! [generation](crate::epoch::generation), and each node follows when it starts the group.
//!
//! Invariants:
//! 1. Generations exchange no messages. A leader of the old one takes no writes, since it has no lease without the decision.
//! 2. A node keeps its log only if that is a prefix of the founder's. Otherwise it sets the database aside.

use bonsaidb_core::admin::ADMIN_DATABASE_NAME;
use tokio::time::sleep;

use crate::epoch::{Fork, next_generation};
use crate::node::membership::members::refused;
use crate::node::moves::layout::Known;
use crate::node::moves::placing::rows;
use crate::node::requests::Ask;
use crate::node::{LOOK, Shared};
use crate::placement::Failover;
use crate::raft::{found, term_of};
use crate::{Error, NodeId};

impl Shared {
    /// Decides it, on the leader of `_admin`.
    pub(in crate::node) async fn fail_over(&self, databases: &[String]) -> Result<(), Error> {
        // A node that is starting its groups does not show all its replicas yet.
        let status = loop {
            let was_any_starting = self.peers.is_any_starting(self.epoch());
            let status = self.survey().await;
            if !was_any_starting && !self.peers.is_any_starting(self.epoch()) {
                break status;
            }
            sleep(LOOK).await;
        };
        let known = self.known();
        let mut planner = self.planner(&known, &status);
        for name in databases.iter().filter(|name| !status.has_quorum(name)) {
            let Some((&id, (source, _))) = known.ids.get(name).zip(status.newest_of(name)) else {
                continue;
            };
            let Some(first_term) =
                next_generation(self.first_term(&known, id).max(self.epoch().first_term()))
            else {
                return refused(format!(
                    "database `{name}` has had 255 forced failovers: restore it from a backup"
                ));
            };
            let failover = Failover {
                first_term,
                source,
                fork: self.fork_on(source, id).await,
            };
            planner.change(id, |placement| {
                (placement.failover, placement.leader) = (Some(failover), Some(source));
            });
        }
        self.write_layout(&known, rows(&planner).collect()).await
    }

    async fn fork_on(&self, node: NodeId, id: u64) -> Fork {
        loop {
            match if node == self.id {
                self.fork(id)
            } else {
                self.ask(node, &Ask::Fork(id)).await
            } {
                Ok(fork) => return fork,
                Err(_) => sleep(LOOK).await,
            }
        }
    }

    pub(in crate::node) fn fork(&self, id: u64) -> Result<Fork, Error> {
        let replica = self.group(id)?.group.replica();
        let (transaction, last) = (
            replica.snapshot()?.state().sequence.as_u64(),
            replica.entries().last(),
        );
        Ok(Fork {
            term: last.term,
            index: last.index.as_u64(),
            transaction,
        })
    }

    /// Brings a replica whose group does not run into the present generation. It can be repeated after a crash.
    pub(in crate::node) fn enter_generation(
        &self,
        known: &Known,
        id: u64,
        name: &str,
    ) -> Result<(), Error> {
        let replica = self.common.store.replica(name)?;
        let is_due = |failover: &Failover| {
            failover.first_term == self.first_term(known, id)
                && term_of(&replica) < failover.first_term
        };
        let Some(Failover {
            first_term,
            source,
            fork,
        }) = known
            .placement(id)
            .and_then(|placement| placement.failover)
            .filter(is_due)
        else {
            return Ok(());
        };
        // A crash must not take this node back to the old one.
        self.common.store.database(ADMIN_DATABASE_NAME)?.flush()?;
        let last = replica.entries().last();
        // After an epoch that did not know of a later failover, the source may have set its data aside.
        if source == self.id && last.index.as_u64() > 0 {
            tracing::warn!(db.namespace = name, "a failover to this node was forced");
            let mut members = self.members();
            members.retain(|node, _| *node == source);
            self.apply_all(&replica)?;
            found(
                &replica,
                id,
                first_term,
                &(members, [source].into()),
                &self.common.own,
            )?;
        } else if last.index.as_u64() > 0 && !fork.has(last) {
            let folder = self.aside_folder(&format!("failover-{id}-{first_term:x}"))?;
            self.export_lost(&folder, &[(id, name.to_owned(), replica)], |_| {
                fork.transaction
            })?;
            self.set_aside(name, &folder)?;
        }
        Ok(())
    }
}
