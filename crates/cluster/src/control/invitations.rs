//! Invitations: the single-use secrets with which new nodes join the cluster.
//!
//! ```text
//! new node -- invitation, its address --> any node -- its identity --> leader: a member of `_admin`
//!          <-- members and epoch --------
//! ```

use std::sync::{Arc, Mutex};
use std::time::Duration;

use aws_lc_rs::constant_time::verify_slices_are_equal;
use tokio::time::Instant;

use super::gossip::Gossip;
use super::membership::Membership;
use crate::lease::Leases;
use crate::local_node::LocalNode;
use crate::protocol::{Change, JoinRequest, JoinResponse};
use crate::{Invitation, Member, Result, lock, random};

const INVITATION_TTL: Duration = Duration::from_secs(60 * 60);
const INVITATIONS_MAX: usize = 100;

/// The open invitations of this node.
#[derive(bonsaidb_core::internal::Inject)]
pub(crate) struct Invitations {
    node: Arc<LocalNode>,
    leases: Arc<Leases>,
    gossip: Arc<Gossip>,
    membership: Arc<Membership>,
    /// The unused secrets, each with its creation time.
    secrets: Mutex<Vec<([u8; 16], Instant)>>,
}

impl Invitations {
    pub fn invite(&self) -> Result<Invitation> {
        let (secret, certificate) = (random()?, self.node.file().identity.certificate());
        let mut invitations = lock(&self.secrets);
        if invitations.len() >= INVITATIONS_MAX {
            invitations.remove(0);
        }
        invitations.push((secret, Instant::now()));
        Ok(Invitation {
            certificate,
            secret,
        })
    }

    /// Adds a node that presents a valid invitation.
    pub async fn admit(&self, certificate: [u8; 32], request: JoinRequest) -> JoinResponse {
        let Some(invitation) = self.take_invitation(&request.secret) else {
            return JoinResponse::NotInvited;
        };
        let member = Member {
            address: request.address,
            certificate,
        };
        let mut members = self.node.members().into_iter();
        let refusal =
            if let Some((other, _)) = members.find(|(_, one)| one.address == member.address) {
                Some(JoinResponse::AddressTaken(other))
            } else {
                let change = Change::Admit(request.node, member);
                let error = self.membership.request(&change).await.err();
                error.map(|error| JoinResponse::Refused(error.to_string()))
            };
        if let Some(refusal) = refusal {
            lock(&self.secrets).push(invitation);
            return refusal;
        }
        self.leases.renew_lease().await;
        self.gossip.update_members().await;
        let state = self.node.file().state.clone();
        JoinResponse::Admitted(state.members, state.lineage)
    }

    fn take_invitation(&self, secret: &[u8; 16]) -> Option<([u8; 16], Instant)> {
        let mut invitations = lock(&self.secrets);
        invitations.retain(|(_, created_at)| created_at.elapsed() < INVITATION_TTL);
        let index = invitations
            .iter()
            .position(|(one, _)| verify_slices_are_equal(one, secret).is_ok())?;
        Some(invitations.remove(index))
    }
}
