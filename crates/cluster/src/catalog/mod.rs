//! The cluster catalog: the settings, node labels and replica placements that the replicated system database `_admin`
//! stores, and their encoding.
//!
//! A node follows the list of databases by the transaction log of `_admin`, and successive catalogs share their maps. So
//! creating or deleting a database takes logarithmic time. A change of the layout has it read everything again.

use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::ops::Bound::Unbounded;
use std::sync::Arc;
use std::sync::atomic::AtomicBool;

use bonsaidb_core::admin::ADMIN_DATABASE_NAME;
use bonsaidb_core::serialization;
use bonsaidb_local::Storage;
use bonsaidb_local::internal::{CatalogEntry, Databases, StorageFiles, catalog_changes};
use bonsaidb_store::{Direction, Plan, Read, Scope, Snapshot};
use rpds::{RedBlackTreeMapSync, RedBlackTreeSetSync};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};

use crate::epoch::{EpochId, Lineage};
use crate::lease_duration::LeaseDuration;
use crate::member::GroupMembers;
use crate::mesh::{decode, encode};
use crate::placement::{DatabaseRecord, FailoverRecord, Layout, NodeRecord, Placement};
use crate::{Mode, NodeId, Result, Settings};

/// The group id of `_admin`. Other groups have the catalog ids of their databases.
pub(crate) const ADMIN_GROUP: u64 = u64::MAX;
const TABLE: &str = "cluster";
const MODE: &[u8] = b"mode";
const JOINED: &[u8] = b"joined";
const LEASE: &[u8] = b"lease";
const SETTINGS: &[u8] = b"settings";
/// The number of writes to the table.
const VERSION: &[u8] = b"version";
/// Key prefixes, each followed by a big-endian id.
const NODE: &[u8] = b"node/";
const PLACEMENT: &[u8] = b"placement/";

/// The layout as of one entry of `_admin`.
#[derive(Default)]
pub(crate) struct Catalog {
    pub index: u64,
    /// The count of writes by other leaders, which fences layout changes that were planned from this catalog.
    pub foreign_writes: u64,
    pub layout: Layout,
    pub ids: RedBlackTreeMapSync<String, u64>,
    /// The bootstrap configuration of each group. Databases that predate the cluster have none.
    pub origins: RedBlackTreeMapSync<u64, BootstrapConfig>,
    source: Source,
    /// Whether all running groups agree with this catalog. A lease requires that, but does not wait for file
    /// operations.
    pub is_applied: AtomicBool,
}

/// The state of `_admin` from which a catalog is updated.
#[derive(Clone, Default)]
struct Source {
    /// The last transaction. It is `None` if the next catalog has to be read as a whole.
    transaction: Option<u64>,
    table_version: Arc<[u8]>,
    /// The placements that have replaced the initial ones.
    placements: Arc<BTreeMap<u64, Placement>>,
    lowercase_names: RedBlackTreeSetSync<String>,
}

impl Catalog {
    /// Reads the local replica of `_admin`, in time linear in the number of databases.
    pub fn read(storage: &Storage) -> Result<Self> {
        Ok(Self::default().read_next(storage)?.0)
    }

    /// Returns the current catalog, and the databases that it has read: all that may differ from those of this one.
    pub fn read_next(&self, storage: &Storage) -> Result<(Self, BTreeSet<u64>)> {
        let admin = StorageFiles(storage)
            .store()
            .database(ADMIN_DATABASE_NAME)?;
        let (foreign_writes, snapshot) = (admin.foreign_writes(), admin.snapshot()?);
        let table_version = table_version(&snapshot)?.into();
        let changes = match self.source.transaction {
            // A damaged transaction log only costs time.
            Some(id) if table_version == self.source.table_version => {
                catalog_changes(&snapshot, id).unwrap_or(None)
            }
            _ => None,
        };
        let (mut next, mut ids, entries) = if let Some(changes) = changes {
            let ids = changes.keys().copied().collect();
            let entries = changes
                .into_iter()
                .filter_map(|(id, entry)| Some((id, entry?)));
            (self.without(&ids), ids, entries.collect())
        } else {
            let ids = self.layout.databases.keys().copied().collect();
            (
                Self::read_table(&snapshot)?,
                ids,
                Databases(storage).catalog_entries()?,
            )
        };
        (next.index, next.foreign_writes) = (snapshot.index().as_u64(), foreign_writes);
        next.source.transaction = Some(snapshot.sequence().as_u64());
        next.source.table_version = table_version;
        for (id, entry) in entries {
            next.insert(id, entry)?;
            ids.insert(id);
        }
        Ok((next, ids))
    }

    /// Reads the layout, without the databases.
    fn read_table(snapshot: &Snapshot) -> Result<Self> {
        let (mut catalog, mut placements) = (Self::default(), BTreeMap::new());
        let layout = &mut catalog.layout;
        for (key, value) in table_rows(snapshot)? {
            match (&key[..], key.split_last_chunk()) {
                (MODE, _) => layout.mode = decode(&value)?,
                (JOINED, _) => layout.joined = from_row(&value)?,
                (LEASE, _) => layout.lease = from_row(&value)?,
                (SETTINGS, _) => layout.settings = from_row(&value)?,
                (_, Some((NODE, id))) => {
                    _ = layout
                        .nodes
                        .insert(u64::from_be_bytes(*id), from_row(&value)?);
                }
                (_, Some((PLACEMENT, id))) => {
                    _ = placements.insert(u64::from_be_bytes(*id), from_row(&value)?);
                }
                _ => {} // `VERSION`, or a row of a later program.
            }
        }
        catalog.source.placements = placements.into();
        Ok(catalog)
    }

    fn without(&self, ids: &BTreeSet<u64>) -> Self {
        let mut rest = Self {
            layout: self.layout.clone(),
            ids: self.ids.clone(),
            origins: self.origins.clone(),
            source: self.source.clone(),
            ..Self::default()
        };
        for id in ids {
            if let Some(DatabaseRecord { name, .. }) = self.layout.databases.get(id) {
                rest.layout.databases.remove_mut(id);
                rest.origins.remove_mut(id);
                rest.ids.remove_mut(name);
                rest.source.lowercase_names.remove_mut(&name.to_lowercase());
            }
        }
        rest
    }

    fn insert(&mut self, id: u64, entry: CatalogEntry) -> Result<()> {
        let name = entry.name;
        if self.source.lowercase_names.contains(&name.to_lowercase()) {
            // Two nodes have created the name in different cases. This entry is hidden as long as the other one exists.
            self.source.transaction = None;
            return Ok(());
        }
        let mut placement = self.source.placements.get(&id).cloned();
        if !entry.origin.is_empty() {
            let (origin, first) =
                postcard::take_from_bytes(&entry.origin).map_err(io::Error::other)?;
            if placement.is_none() && !first.is_empty() {
                placement = Some(from_row(first)?);
            }
            self.origins.insert_mut(id, origin);
        }
        self.source.lowercase_names.insert_mut(name.to_lowercase());
        self.ids.insert_mut(name.clone(), id);
        let placement = placement.unwrap_or_default();
        self.layout
            .databases
            .insert_mut(id, DatabaseRecord { name, placement });
        Ok(())
    }

    /// Whether two catalogs differ only by created and deleted databases.
    pub fn has_rows_of(&self, other: &Self) -> bool {
        self.source.table_version == other.source.table_version
    }

    /// The deleted databases that still have a row.
    pub fn orphans(&self) -> impl Iterator<Item = u64> {
        let ids = self.source.placements.keys().copied();
        ids.filter(|id| self.placement(*id).is_none())
    }

    pub fn id(&self, database: &str) -> Option<u64> {
        let admin = (database == ADMIN_DATABASE_NAME).then_some(ADMIN_GROUP);
        admin.or_else(|| self.ids.get(database).copied())
    }

    pub fn placement(&self, id: u64) -> Option<&Placement> {
        Some(&self.layout.databases.get(&id)?.placement)
    }

    pub fn failover(&self, id: u64) -> Option<FailoverRecord> {
        self.placement(id)?.failover
    }

    /// The first term of a group's latest generation in the last epoch of `lineage`.
    pub fn first_term(&self, lineage: &Lineage, id: u64) -> u64 {
        let own = self.failover(id).map_or(0, |failover| failover.first_term);
        lineage.first_term(id).max(own)
    }

    /// Whether the placement assigns a replica to `node`.
    pub fn is_assigned(&self, id: u64, node: NodeId) -> bool {
        id == ADMIN_GROUP
            || !self.layout.is_leaving(node)
                && self
                    .placement(id)
                    .is_some_and(|placement| placement.includes(node))
    }
}

/// The bootstrap configuration of a group. The catalog stores it, followed by the initial placement.
#[derive(Clone, Serialize, Deserialize)]
pub(crate) struct BootstrapConfig {
    pub epoch: EpochId,
    pub initial_members: GroupMembers,
    /// The node with the initial data. Without one, the group starts empty on all initial members.
    pub source: Option<NodeId>,
    pub is_encrypted: bool,
}

impl BootstrapConfig {
    pub fn encode(&self, placement: &Placement) -> io::Result<Vec<u8>> {
        let mut bytes = encode(self)?;
        if *placement != Placement::default() {
            bytes.extend(to_row(placement)?);
        }
        Ok(bytes)
    }
}

pub(crate) enum Row {
    Mode(Option<Mode>),
    Settings(Settings),
    Lease(LeaseDuration),
    Joined(Vec<NodeId>),
    Node(NodeId, Option<NodeRecord>),
    Placement(u64, Option<Placement>),
}

impl Row {
    /// Adds rows to a transaction of `_admin`.
    pub fn write_all(rows: &[Self], plan: &mut Plan<'_>) -> Result<()> {
        let table = plan.table(TABLE, Scope::Replicated)?;
        for row in rows {
            match row.encode()? {
                (key, Some(value)) => plan.put(table, key, value),
                (key, None) => plan.delete(table, key),
            }
        }
        let version = plan
            .get(table, VERSION)?
            .map_or(Ok(0_u64), |row| decode(&row))?;
        plan.put(table, VERSION.to_vec(), encode(&(version + 1))?);
        Ok(())
    }

    fn encode(&self) -> io::Result<(Vec<u8>, Option<Vec<u8>>)> {
        let key = |prefix, id: &u64| [prefix, &id.to_be_bytes()[..]].concat();
        let (key, value) = match self {
            Self::Mode(mode) => (MODE.to_vec(), Some(encode(mode))),
            Self::Settings(settings) => (SETTINGS.to_vec(), Some(to_row(settings))),
            Self::Joined(nodes) => (JOINED.to_vec(), Some(to_row(nodes))),
            Self::Lease(lease) => (LEASE.to_vec(), Some(to_row(lease))),
            Self::Node(id, record) => (key(NODE, id), record.as_ref().map(to_row)),
            Self::Placement(id, placement) => (key(PLACEMENT, id), placement.as_ref().map(to_row)),
        };
        Ok((key, value.transpose()?))
    }
}

fn table_rows(snapshot: &Snapshot) -> Result<Vec<(Vec<u8>, Vec<u8>)>> {
    let Some(table) = snapshot.find_table(TABLE, Scope::Replicated) else {
        return Ok(Vec::new());
    };
    let rows = snapshot.range(table, (Unbounded, Unbounded), Direction::Ascending)?;
    Ok(rows.collect::<Result<_, _>>()?)
}

/// Returns bytes that change with each row.
fn table_version(snapshot: &Snapshot) -> Result<Vec<u8>> {
    Ok(bonsaidb_engine::tables::read_row(snapshot, TABLE, VERSION)?.unwrap_or_default())
}

/// Encodes with field names, so that later versions can add fields.
fn to_row(value: &impl Serialize) -> io::Result<Vec<u8>> {
    serialization::to_vec(value).map_err(io::Error::other)
}

fn from_row<T: DeserializeOwned>(row: &[u8]) -> io::Result<T> {
    serialization::from_slice(row).map_err(io::Error::other)
}

#[cfg(test)]
mod tests;
