//! How a node joins a cluster.
//!
//! ```text
//! new node -- invitation, who it is --> any node -- who it is --> leader: a member of `_admin`
//!          <-- who all others are ----
//! ```

use std::io;
use std::time::{Duration, Instant};

use aws_lc_rs::constant_time::verify_slices_are_equal;
use bonsaidb_core::admin::{ADMIN_DATABASE_NAME, User};
use bonsaidb_core::connection::StorageConnection;
use bonsaidb_core::schema::SerializedCollection;
use bonsaidb_local::{Storage, StorageNonBlocking};
use bonsaidb_store::CopiedState;
use serde::{Deserialize, Serialize};
use tokio::task::spawn_blocking;
use tokio::time::{sleep, timeout};

use super::asking::{Question, Reply};
use super::file::NodeFile;
use super::{LOOK, Node, Shared};
use crate::member::MemberList;
use crate::mesh::{Mesh, Purpose, Stream, decode, encode};
use crate::{Error, Invitation, Member, NodeId};

/// For how long an invitation holds.
const INVITED: Duration = Duration::from_secs(60 * 60);
/// How many are kept.
const INVITATIONS_MAX: usize = 100;
/// For how long joining may take until the first data is there.
const JOINED: Duration = Duration::from_secs(60);

#[derive(Serialize, Deserialize)]
struct Application {
    secret: [u8; 16],
    node: NodeId,
    address: String,
}

impl Node {
    /// Invites a node, which [joins](Self::join) within an hour.
    ///
    /// # Errors
    ///
    /// [`Error::Io`] without random numbers.
    pub fn invite(&self) -> Result<Invitation, Error> {
        let mut secret = [0; 16];
        aws_lc_rs::rand::fill(&mut secret).map_err(|_| io::Error::other("no random numbers"))?;
        let mut invitations = self.shared.invitations();
        if invitations.len() >= INVITATIONS_MAX {
            invitations.remove(0);
        }
        invitations.push((secret, Instant::now()));
        Ok(Invitation {
            certificate: self.shared.file().identity.certificate(),
            secret,
        })
    }

    /// Joins the cluster of the node at `address` with a new storage. Others reach this node at `own_address`. Returns when the users and the
    /// list of databases are here; what is in the databases follows.
    ///
    /// # Errors
    ///
    /// [`Error::NotEmpty`] if the storage is not new, [`Error::IsMember`], [`Error::UsedInvitation`], and [`Error::Io`] if the node cannot be
    /// reached.
    pub async fn join(
        storage: &Storage,
        own_address: &str,
        address: &str,
        invitation: &Invitation,
    ) -> Result<Self, Error> {
        let of = storage.clone();
        let is_new = spawn_blocking(move || is_new(&of));
        if !is_new.await.map_err(io::Error::other)?? {
            return Err(Error::NotEmpty);
        }
        let mut file = NodeFile::create(storage.path(), own_address, MemberList::new())?;
        let joined = apply(&mut file, address, invitation).await;
        if let Err(error) = joined {
            NodeFile::remove(storage.path())?;
            return Err(error);
        }
        file.write(storage.path())?;
        // What a new storage has in `_admin` gives way to what the cluster has there.
        let store = storage.store().clone();
        let emptied = spawn_blocking(move || {
            store.replicate(ADMIN_DATABASE_NAME, None)?;
            let empty = store.receive(ADMIN_DATABASE_NAME, CopiedState::default())?;
            store.install(empty)
        });
        emptied.await.map_err(io::Error::other)??;
        let node = Self::start(storage, file).await?;
        let begin = Instant::now();
        while !node.shared.is_admitted() {
            if begin.elapsed() > JOINED {
                return Err(Error::NoLeader);
            }
            sleep(LOOK).await;
        }
        Ok(node)
    }
}

/// The other node has said nothing more.
fn ended() -> io::Error {
    io::ErrorKind::UnexpectedEof.into()
}

/// Whether a storage has nothing that would be replaced.
fn is_new(storage: &Storage) -> Result<bool, Error> {
    let databases = storage.list_databases();
    let databases = databases.map_err(bonsaidb_local::Error::from)?.len();
    let users = User::all(&storage.admin()).count();
    let users = users.map_err(bonsaidb_local::Error::from)?;
    Ok(databases == 1 && users == 0)
}

/// Asks a node to be taken in, and notes who the others are.
async fn apply(file: &mut NodeFile, address: &str, invitation: &Invitation) -> Result<(), Error> {
    let mesh = Mesh::connect_only(&file.identity)?;
    let host = Member {
        address: address.to_owned(),
        certificate: invitation.certificate,
    };
    mesh.set_members(MemberList::from([(0, host)]));
    let asked = async {
        let mut stream = mesh.open(0, Purpose::Join).await?;
        let application = Application {
            secret: invitation.secret,
            node: file.identity.node_id(),
            address: file.address.clone(),
        };
        stream.write(&encode(&application)?).await?;
        stream.read().await
    };
    let answer = timeout(JOINED, asked).await.map_err(io::Error::from);
    let answer = answer.and_then(|answer| answer).map_err(|error| {
        let text = format!("no node of the cluster answers at {address}: {error}");
        io::Error::new(error.kind(), text)
    })?;
    let answer = answer.ok_or(Error::UsedInvitation)?;
    file.known = decode::<Option<MemberList>>(&answer)?.ok_or(Error::NoLeader)?;
    Ok(())
}

impl Shared {
    fn invitations(&self) -> std::sync::MutexGuard<'_, Vec<([u8; 16], Instant)>> {
        let invitations = self.invitations.lock();
        invitations.unwrap_or_else(std::sync::PoisonError::into_inner)
    }

    /// Whether this node is a member, by what it has of `_admin`.
    fn is_admitted(&self) -> bool {
        let admin = self.admin();
        admin.is_some_and(|admin| {
            let has_data = admin.applied().is_ok_and(|applied| applied > 0);
            has_data && admin.members().0.contains_key(&self.common.node)
        })
    }

    /// Takes in a node that has an invitation. One without hears nothing.
    pub(super) async fn take_in(
        &self,
        certificate: [u8; 32],
        mut stream: Stream,
    ) -> Result<(), Error> {
        let application = stream.read_short().await?.ok_or_else(ended)?;
        let application = decode::<Application>(&application)?;
        let is_invited = {
            let mut invitations = self.invitations();
            invitations.retain(|(_, made)| made.elapsed() < INVITED);
            let is_the_one =
                |secret: &[u8; 16]| verify_slices_are_equal(secret, &application.secret).is_ok();
            let place = invitations
                .iter()
                .position(|(secret, _)| is_the_one(secret));
            place.map(|place| invitations.remove(place)).is_some()
        };
        if !is_invited {
            return Ok(());
        }
        let member = Member {
            address: application.address,
            certificate,
        };
        let admitted = self.have_admitted(application.node, member).await;
        stream.write(&encode(&admitted.ok())?).await?;
        stream.finish().await;
        Ok(())
    }

    /// Has the leader admit a node. Returns who is a member then.
    async fn have_admitted(&self, node: NodeId, member: Member) -> Result<MemberList, Error> {
        let begin = Instant::now();
        let question = Question::Admit(node, member);
        loop {
            match self.ask_leader(&question).await {
                Ok(Reply::Members(members)) => return Ok(members),
                _ if begin.elapsed() > JOINED / 2 => return Err(Error::NoLeader),
                _ => sleep(LOOK).await,
            }
        }
    }
}
