//! How a node joins a cluster.
//!
//! ```text
//! new node -- invitation, its address --> any node -- who it is --> leader: a member of `_admin`
//!          <-- members and epoch --------
//! ```

use std::io;
use std::sync::Arc;
use std::time::{Duration, Instant};

use aws_lc_rs::constant_time::verify_slices_are_equal;
use bonsaidb_core::admin::User;
use bonsaidb_core::boxed;
use bonsaidb_core::connection::StorageConnection;
use bonsaidb_core::schema::SerializedCollection;
use bonsaidb_local::Storage;
use serde::{Deserialize, Serialize};
use tokio::time::{sleep, timeout};

use super::members::Change;
use crate::epoch::Lineage;
use crate::mesh::{Purpose, Stream, decode, encode};
use crate::node::file::{Members, NodeFile, Transition};
use crate::node::{LOOK, Node, Shared, random};
use crate::{Error, Invitation, Member, NodeId, lock};

/// For how long an invitation holds.
const INVITED: Duration = Duration::from_secs(60 * 60);
/// How many are kept.
const INVITATIONS_MAX: usize = 100;
/// For how long the leader may take to reach a new node.
const REACHED: Duration = Duration::from_secs(30);

#[derive(Serialize, Deserialize)]
struct Application {
    secret: [u8; 16],
    node: NodeId,
    address: String,
}

#[derive(Serialize, Deserialize)]
enum Admission {
    Admitted(Members, Lineage),
    NotInvited,
    AddressTaken(NodeId),
    Refused(String),
}

impl Node {
    /// Invites a node, which [joins](Self::join) within an hour, while this one runs.
    ///
    /// # Errors
    ///
    /// [`Error::Io`] without random numbers.
    pub fn invite(&self) -> Result<Invitation, Error> {
        let (secret, certificate) = (random()?, lock(&self.shared.file).identity.certificate());
        let mut invitations = lock(&self.shared.invitations);
        if invitations.len() >= INVITATIONS_MAX {
            invitations.remove(0);
        }
        invitations.push((secret, Instant::now()));
        Ok(Invitation {
            certificate,
            secret,
        })
    }

    /// Joins the cluster of the node at `address` with a new storage. Others reach this node at `own_address`. Returns when the users and the
    /// list of databases are here; what is in the databases follows. After a crash from there on, [`open`](Self::open) goes on.
    ///
    /// # Errors
    ///
    /// [`Error::NotEmpty`] if the storage is not new, [`Error::IsMember`], [`Error::UsedInvitation`], [`Error::Refused`], and [`Error::Io`] if
    /// the node cannot be reached.
    #[boxed]
    pub async fn join(
        storage: &Storage,
        own_address: &str,
        address: &str,
        invitation: &Invitation,
    ) -> Result<Self, Error> {
        let node = Self::listen(storage, NodeFile::new(storage, own_address).await?)?;
        let host = Member {
            address: address.to_owned(),
            certificate: invitation.certificate,
        };
        if let Err(error) = node
            .run(|shared| shared.join(host, invitation.secret))
            .await
        {
            node.stop().await; // The port is free for the next attempt.
            return Err(error);
        }
        Ok(node)
    }

    /// Waits until this node has a copy of every database that it is to have.
    ///
    /// # Errors
    ///
    /// [`Error::NoLeader`] if no leader is reached for long, [`Error::Refused`] if a database cannot be written.
    #[boxed]
    pub async fn wait_for_data(&self) -> Result<(), Error> {
        let (shared, mut heard) = (&self.shared, Instant::now());
        loop {
            if let Some(name) = lock(&shared.failed).first() {
                return Err(Error::Refused(format!(
                    "this node cannot write database `{name}`"
                )));
            }
            for running in shared.running() {
                if let Some(error) = &*lock(&running.copy_error) {
                    let name = &running.database;
                    return Err(Error::Refused(format!(
                        "the copy of database `{name}` cannot be written: {error}. `serve` tries again"
                    )));
                }
            }
            if shared.holds_lease() {
                let known = shared.known();
                let mut wanted = known
                    .ids
                    .values()
                    .filter(|id| known.is_for(**id, shared.id));
                if wanted.all(|id| {
                    shared
                        .group(*id)
                        .is_ok_and(|running| shared.holds(&running))
                }) {
                    return Ok(());
                }
                heard = Instant::now();
            } else if heard.elapsed() > REACHED {
                return Err(Error::NoLeader);
            }
            sleep(LOOK).await;
        }
    }
}

impl Shared {
    async fn join(self: Arc<Self>, host: Member, secret: [u8; 16]) -> Result<(), Error> {
        self.blocking(Self::check_is_new).await?;
        let address = lock(&self.file).state.address.clone();
        let application = encode(&Application {
            secret,
            node: self.id,
            address: address.clone(),
        })?;
        self.common.mesh.set_members([(0, host.clone())].into());
        let answer = self
            .common
            .mesh
            .call(0, Purpose::Join, &application)
            .await
            .map_err(|error| {
                let text = format!(
                    "the node that made the invitation does not answer at {} (UDP): {error}. Give address and token as `cluster add` has printed them",
                    host.address
                );
                io::Error::new(error.kind(), text)
            })?;
        let (members, lineage) = match answer {
            Admission::Admitted(members, lineage) => (members, lineage),
            Admission::NotInvited => return Err(Error::UsedInvitation),
            Admission::AddressTaken(node) => return Err(Error::AddressTaken { address, node }),
            Admission::Refused(text) => return Err(Error::Refused(text)),
        };
        self.update_file(|state| {
            (state.members, state.lineage) = (members, lineage);
            state.transition = Some(Transition::Join);
        })?;
        Arc::clone(&self).start().await?;
        let admin = self.admin()?;
        timeout(REACHED, self.confirm(&admin, Instant::now())).await.map_err(|_| {
            Error::Refused(format!(
                "the leader does not reach this node at {address} (UDP): open that port and `serve`, or `cluster remove {:016x}` and join with a new folder",
                self.id
            ))
        })?
    }

    /// Fails if the storage has something that would be replaced.
    fn check_is_new(&self) -> Result<(), Error> {
        let users = User::all(&self.storage.admin())
            .count()
            .map_err(bonsaidb_local::Error::from)?;
        if users > 0 || !self.storage.listed()?.is_empty() {
            return Err(Error::NotEmpty);
        }
        Ok(())
    }

    /// Takes in a node that has an invitation.
    pub(in crate::node) async fn take_in(
        &self,
        certificate: [u8; 32],
        mut stream: Stream,
    ) -> Result<(), Error> {
        let application = decode::<Application>(&stream.read_short().await?.unwrap_or_default())?;
        let admission = self.admit(certificate, application).await;
        Ok(stream.write(&encode(&admission)?).await?)
    }

    async fn admit(&self, certificate: [u8; 32], application: Application) -> Admission {
        let Application {
            secret,
            node,
            address,
        } = application;
        let Some(invitation) = self.take_invitation(&secret) else {
            return Admission::NotInvited;
        };
        if let Some((other, _)) = self
            .members()
            .into_iter()
            .find(|(_, one)| one.address == address)
        {
            lock(&self.invitations).push(invitation);
            return Admission::AddressTaken(other);
        }
        if let Err(error) = self
            .request(&Change::Admit(
                node,
                Member {
                    address,
                    certificate,
                },
            ))
            .await
        {
            lock(&self.invitations).push(invitation);
            return Admission::Refused(error.to_string());
        }
        self.renew_lease().await;
        self.note_members().await;
        let state = lock(&self.file).state.clone();
        Admission::Admitted(state.members, state.lineage)
    }

    fn take_invitation(&self, secret: &[u8; 16]) -> Option<([u8; 16], Instant)> {
        let mut invitations = lock(&self.invitations);
        invitations.retain(|(_, made)| made.elapsed() < INVITED);
        let place = invitations
            .iter()
            .position(|(one, _)| verify_slices_are_equal(one, secret).is_ok())?;
        Some(invitations.remove(place))
    }
}
