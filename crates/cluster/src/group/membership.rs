//! The reconfiguration of a Raft group: stepwise changes of members, voters and leader. Any leader can resume them
//! after a crash.

use std::collections::BTreeSet;
use std::io;
use std::sync::atomic::Ordering;
use std::time::Duration;

use bonsaidb_core::internal::boxed;
use bonsaidb_store::EntryId;
use openraft::ChangeMembers;
use openraft::async_runtime::WatchReceiver;

use super::Group;
use crate::member::MemberList;
use crate::{NodeId, raft};

/// The most entries that a node may lack when it becomes a voter or the leader.
const LAG_MAX: u64 = 1_000;
const ACK_AGE_MAX: Duration = Duration::from_millis(750);

impl Group {
    /// The responsive nodes that have caught up. Only the leader knows them.
    pub fn caught_up(&self) -> BTreeSet<NodeId> {
        let (ack_ages, applied) = (self.ack_ages(), self.progress().0.index.as_u64());
        // The age counts from the send time, and one empty append is in flight at a time.
        let age_max = ACK_AGE_MAX + self.leadership.timing.delay() * 3;
        let ready = self.match_indexes().into_iter().filter(|(node, matched)| {
            *matched > 0
                && matched + LAG_MAX >= applied
                && ack_ages.get(node).is_some_and(|age| *age < age_max)
        });
        ready
            .map(|(node, _)| node)
            .chain([*self.raft.node_id()])
            .collect()
    }

    pub fn voters(&self) -> BTreeSet<NodeId> {
        self.raft.voter_ids().collect()
    }

    /// Whether the committed configuration includes `node`.
    pub fn is_member(&self, node: NodeId) -> bool {
        let metrics = self.raft.server_metrics();
        let stored = &metrics.borrow_watched().committed_membership_config;
        stored.membership().get_node(&node).is_some()
    }

    /// The committed members, and the id of their entry.
    pub fn committed_members(&self) -> (EntryId, MemberList) {
        let metrics = self.raft.server_metrics();
        let stored = &metrics.borrow_watched().committed_membership_config;
        let members = raft::member_list(stored.membership());
        (raft::entry_id(stored.log_id().as_ref()), members)
    }

    /// Takes the next step towards these members and voters, if it is safe now. Returns whether the group has them already.
    #[boxed]
    pub async fn step(&self, members: &MemberList, voters: &BTreeSet<NodeId>) -> io::Result<bool> {
        let (nodes, current) = self.members();
        let change = if let Some(next) = self.voter_sets().into_iter().nth(1) {
            ChangeMembers::ReplaceAllVoters(next)
        } else if members
            .iter()
            .any(|(node, member)| nodes.get(node) != Some(member))
        {
            // This is safe because certificates are pinned: a new address cannot lead to another node.
            ChangeMembers::SetNodes(members.clone())
        } else if *voters != current {
            let ready = self.caught_up();
            let has_quorum = 2 * voters.intersection(&ready).count() > voters.len();
            if !has_quorum || !voters.difference(&current).all(|node| ready.contains(node)) {
                return Ok(false);
            }
            ChangeMembers::ReplaceAllVoters(voters.clone())
        } else if nodes.len() > members.len() {
            let removed = nodes.into_keys().filter(|node| !members.contains_key(node));
            ChangeMembers::RemoveNodes(removed.collect())
        } else {
            return Ok(true);
        };
        self.touch();
        let changed = self.raft.change_membership(change, true).await;
        changed.map(|_| false).map_err(io::Error::other)
    }

    /// Takes all steps, while this node leads.
    #[cfg(test)]
    #[boxed]
    pub async fn set_members(
        &self,
        members: MemberList,
        voters: BTreeSet<NodeId>,
    ) -> io::Result<()> {
        while !self.step(&members, &voters).await? {
            tokio::time::sleep(Duration::from_millis(10)).await;
        }
        Ok(())
    }

    /// Whether a change of members is not applied yet.
    pub fn is_changing(&self) -> bool {
        let stored = self
            .raft
            .server_metrics()
            .borrow_watched()
            .membership_config
            .clone();
        stored.membership().get_joint_config().len() > 1
            || raft::entry_id(stored.log_id().as_ref()) > self.progress().0
    }

    /// The voters; in a joint configuration the old ones and the new ones.
    pub fn voter_sets(&self) -> Vec<BTreeSet<NodeId>> {
        let metrics = self.raft.server_metrics();
        let stored = &metrics.borrow_watched().membership_config;
        stored.membership().get_joint_config().clone()
    }

    /// Takes the next step of a switchover: `next` becomes a member, a voter, and then the leader.
    #[boxed]
    pub async fn switch_over_to(&self, next: NodeId, others: &MemberList) -> io::Result<()> {
        let (mut members, mut voters) = self.members();
        members.extend(others.get(&next).map(|member| (next, member.clone())));
        voters.insert(next);
        if self.step(&members, &voters).await? && self.caught_up().contains(&next) {
            self.transfer_leadership(next).await?;
        }
        Ok(())
    }

    /// Transfers the leadership to another voter.
    #[boxed]
    pub async fn transfer_leadership(&self, to: NodeId) -> io::Result<()> {
        self.touch();
        let server = self.leadership.server();
        let transferred = self.raft.trigger().transfer_leader(to).await;
        if server.current_leader == Some(server.id) {
            // openraft accepts no more writes in this term. If the transfer fails, the silence causes an election.
            self.leadership
                .transferred_term
                .store(server.vote.leader_id.term, Ordering::Release);
            self.leadership.interrupted.notify_one();
        }
        transferred.map_err(io::Error::other)
    }
}
