//! A node: the databases of a storage, replicated.
//!
//! Invariants:
//! 1. The groups that run are those of the databases on the list in `_admin`, and of `_admin` itself.
//! 2. The members of each group become those of `_admin`, one step at a time, and its leader the one of `_admin`.

mod asking;
mod file;
mod joining;
mod keeping;
mod taking_over;

use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::net::{Ipv6Addr, SocketAddr};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

use bonsaidb_core::admin::{self, ADMIN_DATABASE_NAME};
use bonsaidb_core::connection::StorageConnection;
use bonsaidb_core::schema::SerializedCollection;
use bonsaidb_local::{Storage, StorageNonBlocking, note_entry};
use serde::{Deserialize, Serialize};
use tokio::runtime::Handle;
use tokio::task::{JoinHandle, spawn_blocking};
use tokio::time::{sleep, timeout};

use self::file::NodeFile;
pub use self::file::is_node;
use crate::group::{self, Group};
use crate::member::MemberList;
use crate::mesh::{Mesh, Purpose, Stream};
use crate::raft::{Members, Writer, claim, encode_members, group_of};
use crate::{Error, Member, NodeId};

/// The group of `_admin`. The others have the ids of their databases on the list, which begin behind it.
const ADMIN_GROUP: u64 = u64::MAX;

/// A node of a cluster, which replicates all databases of a storage. It stops when it is dropped; [`stop`](Self::stop) waits for that.
#[derive(Debug)]
pub struct Node {
    shared: Arc<Shared>,
    tasks: [JoinHandle<()>; 2],
}

struct Shared {
    storage: Storage,
    /// Where others reach this node.
    address: String,
    file: Mutex<NodeFile>,
    common: group::Shared,
    groups: Mutex<BTreeMap<u64, Running>>,
    /// Whether this node leads `_admin`, and so is to lead all groups.
    leads: AtomicBool,
    /// Held while a group is started.
    starting: tokio::sync::Mutex<()>,
    /// The secrets of invitations, and when each was made.
    invitations: Mutex<Vec<([u8; 16], Instant)>>,
    runtime: Handle,
}

#[derive(Clone)]
struct Running {
    database: String,
    group: Arc<Group>,
}

/// How a node sees the cluster.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Status {
    /// The node that was asked.
    pub node: NodeId,
    /// The node that takes all writes, if one is known.
    pub leader: Option<NodeId>,
    /// All nodes.
    pub members: BTreeMap<NodeId, Member>,
    /// Those that vote: writes are on the disks of most of them when they are answered.
    pub voters: BTreeSet<NodeId>,
    /// For how long nothing was heard of each other node, if this one leads.
    pub silent: BTreeMap<NodeId, Duration>,
    /// What this node has of each database.
    pub replicas: Vec<ReplicaStatus>,
}

/// What a node has of a database.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct ReplicaStatus {
    /// The database.
    pub database: String,
    /// The node that takes its writes.
    pub leader: Option<NodeId>,
    /// The last write that is applied here.
    pub applied: u64,
    /// How far each node has its entries on disk, if this node leads.
    pub replicated: BTreeMap<NodeId, u64>,
}

impl Node {
    /// Makes a cluster of a storage that is in use. Others reach this node at `address`, a host and a port; it listens at that port of every
    /// address.
    ///
    /// # Errors
    ///
    /// [`Error::IsMember`], and those of writing.
    pub async fn found(storage: &Storage, address: &str) -> Result<Self, Error> {
        let file = NodeFile::create(storage.path(), address, MemberList::new())?;
        let me = (file.identity.node_id(), file.member());
        let founders = Members::new(vec![[me.0].into()], BTreeMap::from([me]));
        let founders = encode_members(&founders.map_err(io::Error::other)?)?;
        let of = storage.clone();
        let founded = spawn_blocking(move || {
            for database in of.list_databases().map_err(bonsaidb_local::Error::from)? {
                of.store().replicate(&database.name, Some(&founders))?;
            }
            Ok::<_, Error>(())
        });
        founded.await.map_err(io::Error::other)??;
        Self::start(storage, file).await
    }

    /// Goes on with a storage that is part of a cluster. Returns `None` if it is not.
    ///
    /// # Errors
    ///
    /// Those of reading, and [`Error::Io`] if the port is taken.
    pub async fn open(storage: &Storage) -> Result<Option<Self>, Error> {
        match NodeFile::read(storage.path())? {
            Some(file) => Self::start(storage, file).await.map(Some),
            None => Ok(None),
        }
    }

    async fn start(storage: &Storage, file: NodeFile) -> Result<Self, Error> {
        let port = file.address.rsplit_once(':');
        let port = port.and_then(|(_, port)| port.parse::<u16>().ok());
        let port = port.ok_or_else(|| io::Error::other("the address has no port"))?;
        let listen = SocketAddr::from((Ipv6Addr::UNSPECIFIED, port));
        let mesh = Arc::new(Mesh::listen(&file.identity, listen)?);
        mesh.set_members(file.known.clone());
        mesh.set_removed(file.removed.clone());
        if is_removed(&mesh, &file).await {
            return Err(Error::Removed);
        }
        let common = group::Shared {
            node: file.identity.node_id(),
            store: storage.store().clone(),
            mesh: Arc::clone(&mesh),
            writer: Writer::start()?,
            own: Arc::new(note_entry),
        };
        let shared = Arc::new(Shared {
            storage: storage.clone(),
            address: file.address.clone(),
            file: Mutex::new(file),
            common,
            groups: Mutex::default(),
            leads: AtomicBool::new(false),
            starting: tokio::sync::Mutex::default(),
            invitations: Mutex::default(),
            runtime: Handle::current(),
        });
        shared.start_group(ADMIN_GROUP, ADMIN_DATABASE_NAME).await?;
        shared.keep_members();
        let finishing = Arc::clone(&shared);
        let finished = spawn_blocking(move || finishing.finish_founding());
        finished.await.map_err(io::Error::other)??;
        let weak = Arc::downgrade(&shared);
        storage.on_listed(move |name, id| match weak.upgrade() {
            Some(shared) => shared.found_group(name, id),
            None => Ok(()),
        });
        let answering = Arc::downgrade(&shared);
        let serve = mesh.serve(move |certificate, purpose, stream| {
            if let Some(shared) = answering.upgrade() {
                tokio::spawn(async move {
                    let answered = shared.answer(certificate, purpose, stream).await;
                    if let Err(error) = answered {
                        tracing::debug!(%error, ?purpose, "another node got no answer");
                    }
                });
            }
        });
        let keep = keeping::keep(Arc::downgrade(&shared));
        Ok(Self {
            shared,
            tasks: [tokio::spawn(serve), tokio::spawn(keep)],
        })
    }

    /// Where others reach this node.
    pub fn address(&self) -> &str {
        &self.shared.address
    }

    /// The id of this node.
    pub fn id(&self) -> NodeId {
        self.shared.common.node
    }

    /// Whether this node takes writes.
    pub fn is_leading(&self) -> bool {
        let admin = self.shared.admin();
        let leads = self.shared.leads.load(Ordering::Acquire);
        leads && admin.is_some_and(|admin| admin.is_leading())
    }

    /// Waits until this node takes writes.
    ///
    /// # Errors
    ///
    /// [`Error::Failed`] if a database cannot be written any more: open the storage again. [`Error::Removed`].
    pub async fn wait_for_lead(&self) -> Result<(), Error> {
        while !self.is_leading() {
            if self.shared.common.mesh.is_removed() {
                return Err(Error::Removed);
            }
            if self.has_failed() {
                return Err(Error::Failed);
            }
            sleep(LOOK).await;
        }
        Ok(())
    }

    /// Waits until another node is to take writes, or this one cannot: a database cannot be written, or most voters have not been heard for
    /// a while.
    pub async fn wait_for_loss(&self) {
        let mut sure = Instant::now();
        while sure.elapsed() < LOOK * 4 && !self.has_failed() {
            let admin = self.shared.admin();
            let is_sure = admin.is_some_and(|admin| {
                admin.leader() == Some(self.id()) && admin.hears_most(CUT_OFF)
            });
            if is_sure {
                sure = Instant::now();
            }
            sleep(LOOK).await;
        }
    }

    fn has_failed(&self) -> bool {
        let groups = self.shared.groups();
        self.shared.common.mesh.is_removed()
            || groups.values().any(|running| running.group.is_over())
    }

    /// Waits until this node has something of all databases on the list.
    ///
    /// # Errors
    ///
    /// Those of reading the list.
    pub async fn wait_for_data(&self) -> Result<(), Error> {
        loop {
            let shared = Arc::clone(&self.shared);
            let listed = spawn_blocking(move || shared.listed());
            let listed = listed.await.map_err(io::Error::other)??;
            let groups = self.shared.groups().clone();
            let has_data = |id: &u64| {
                let group = groups.get(id).map(|running| &running.group);
                group.is_some_and(|group| !group.members().0.is_empty())
            };
            if listed.keys().all(has_data) {
                return Ok(());
            }
            sleep(LOOK).await;
        }
    }

    /// Stops taking part. The storage stays open, and takes no writes.
    pub async fn stop(&self) {
        self.end_tasks();
        let groups = std::mem::take(&mut *self.shared.groups());
        for running in groups.into_values() {
            running.group.stop().await;
        }
        self.shared.common.mesh.close();
        self.shared.common.mesh.wait_closed().await;
    }

    fn end_tasks(&self) {
        for task in &self.tasks {
            task.abort();
        }
    }
}

impl Drop for Node {
    fn drop(&mut self) {
        self.end_tasks();
        self.shared.common.mesh.close();
    }
}

impl Shared {
    fn groups(&self) -> MutexGuard<'_, BTreeMap<u64, Running>> {
        self.groups.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn admin(&self) -> Option<Arc<Group>> {
        let groups = self.groups();
        groups
            .get(&ADMIN_GROUP)
            .map(|admin| Arc::clone(&admin.group))
    }

    /// How this node sees the cluster.
    fn status(&self) -> Result<Status, Error> {
        let groups = self.groups().clone();
        let admin = groups.get(&ADMIN_GROUP);
        let members = self.members();
        let replicas = groups.values().map(|running| {
            let mut replicated = running.group.replicated();
            replicated.retain(|node, _| members.contains_key(node));
            Ok(ReplicaStatus {
                database: running.database.clone(),
                leader: running.group.leader(),
                applied: running.group.applied()?,
                replicated,
            })
        });
        Ok(Status {
            node: self.common.node,
            leader: admin.and_then(|admin| admin.group.leader()),
            members: members.clone(),
            voters: admin.map_or_else(BTreeSet::new, |admin| admin.group.members().1),
            silent: admin.map_or_else(BTreeMap::new, |admin| admin.group.silent()),
            replicas: replicas.collect::<Result<_, Error>>()?,
        })
    }

    /// The members of the cluster, as far as this node knows.
    fn members(&self) -> MemberList {
        let members = self.admin().map(|admin| admin.members().0);
        members
            .filter(|members| !members.is_empty())
            .unwrap_or_else(|| self.file().known.clone())
    }

    fn file(&self) -> MutexGuard<'_, NodeFile> {
        self.file.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Takes note of who is a member.
    fn keep_members(&self) {
        let members = self.members();
        let mut file = self.file();
        if file.note_members(&members) {
            if let Err(error) = file.write(self.storage.path()) {
                tracing::warn!(%error, "the members of the cluster are not noted");
            }
            self.common.mesh.set_removed(file.removed.clone());
        }
        self.common.mesh.set_members(members);
    }

    async fn start_group(&self, id: u64, database: &str) -> Result<(), Error> {
        let _starting = self.starting.lock().await;
        if self.groups().contains_key(&id) {
            return Ok(());
        }
        let (storage, name) = (self.storage.clone(), database.to_owned());
        let claimed = spawn_blocking(move || {
            let store = storage.store();
            if !claim(&store.replica(&name)?, id)? {
                // The cluster has deleted it, and another one has the name by now.
                delete_replica(&storage, &name, |group| group != id)?;
                store.replicate(&name, None)?;
                claim(&store.replica(&name)?, id)?;
            }
            Ok::<_, Error>(())
        });
        claimed.await.map_err(io::Error::other)??;
        let group = Group::start(&self.common, id, database, 0).await?;
        let running = Running {
            database: database.to_owned(),
            group: Arc::new(group),
        };
        self.groups().insert(id, running);
        Ok(())
    }

    /// Has a new database replicated that was created here. Returns when it takes writes.
    fn found_group(self: &Arc<Self>, name: &str, id: u64) -> Result<(), bonsaidb_local::Error> {
        let failed = |error: Error| bonsaidb_core::Error::other("cluster", error.to_string());
        let founders = self.admin().map(|admin| admin.encoded_members());
        let founders = founders.transpose().map_err(|error| failed(error.into()))?;
        self.common.store.replicate(name, founders.as_deref())?;
        let (shared, name) = (Arc::clone(self), name.to_owned());
        let (sender, started) = std::sync::mpsc::channel();
        // This thread may belong to a runtime, and may not wait by one.
        self.runtime.spawn(async move {
            let _ = sender.send(shared.start_group(id, &name).await);
        });
        let started = started.recv().unwrap_or(Err(Error::NoLeader));
        started.map_err(|error| failed(error).into())
    }

    /// Has databases replicated that were listed when the process ended, and had no group yet.
    fn finish_founding(&self) -> Result<(), Error> {
        let Some(admin) = self.admin().filter(|admin| !admin.members().0.is_empty()) else {
            return Ok(());
        };
        let store = &self.common.store;
        for name in self.listed()?.into_values() {
            if store.database_exists(&name)? {
                store.replicate(&name, Some(&admin.encoded_members()?))?;
            }
        }
        Ok(())
    }

    /// Answers another node.
    async fn answer(
        &self,
        certificate: [u8; 32],
        purpose: Purpose,
        stream: Stream,
    ) -> Result<(), Error> {
        let members = self.members();
        let is_member = members.values().any(|one| one.certificate == certificate);
        match purpose {
            Purpose::Join => self.take_in(certificate, stream).await,
            _ if !is_member => Err(io::Error::from(io::ErrorKind::PermissionDenied).into()),
            Purpose::Ask => self.answer_question(stream).await,
            Purpose::Group(id) | Purpose::Copy(id) => {
                let group = self
                    .groups()
                    .get(&id)
                    .map(|running| Arc::clone(&running.group));
                match group {
                    Some(group) => Ok(group.answer(purpose, stream).await?),
                    None => Ok(()), // It will be there soon, or was deleted.
                }
            }
        }
    }

    /// The databases on the list, with their ids.
    fn listed(&self) -> Result<BTreeMap<u64, String>, Error> {
        let listed = admin::Database::all(&self.storage.admin()).query();
        let listed = listed.map_err(bonsaidb_local::Error::from)?;
        let listed = listed.into_iter();
        Ok(listed
            .map(|database| (database.header.id, database.contents.name))
            .collect())
    }
}

/// Asks the others whether this node is still a member: one may have taken over because this one was gone. It does not wait long for them.
async fn is_removed(mesh: &Mesh, file: &NodeFile) -> bool {
    let own = file.identity.node_id();
    for node in file.known.keys().filter(|node| **node != own) {
        let asked = async {
            let mut stream = mesh.open(*node, Purpose::Ask).await?;
            stream
                .write(&crate::mesh::encode(&asking::Question::Status)?)
                .await?;
            stream.read().await
        };
        let _ = timeout(ASKED, asked).await; // How the connection ends says it.
    }
    mesh.is_removed()
}

/// Deletes what this node has of a database, if it belongs to such a group.
fn delete_replica(
    storage: &Storage,
    name: &str,
    is_of: impl FnOnce(u64) -> bool,
) -> Result<(), Error> {
    let is_the_one = || {
        let replica = storage.store().replica(name).ok();
        let group = replica.and_then(|replica| group_of(&replica));
        Ok(group.is_some_and(is_of))
    };
    Ok(storage.delete_replica(name, is_the_one)?)
}

impl std::fmt::Debug for Shared {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Node")
            .field("id", &self.common.node)
            .field("address", &self.address)
            .finish_non_exhaustive()
    }
}

/// For how long another node may take to say whether this one is a member.
const ASKED: Duration = Duration::from_millis(500);
/// For how long a node may lead that hears nothing from most others.
const CUT_OFF: Duration = Duration::from_secs(3);
/// How often a node looks whether there is something to do.
const LOOK: Duration = Duration::from_millis(50);
