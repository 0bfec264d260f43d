//! The cluster catalog: the settings, node labels and replica placements that the replicated system database `_admin`
//! stores, and their encoding.

use std::collections::{BTreeMap, HashMap};
use std::io;
use std::ops::Bound::Unbounded;
use std::sync::atomic::AtomicBool;

use bonsaidb_core::admin::ADMIN_DATABASE_NAME;
use bonsaidb_core::serialization;
use bonsaidb_local::Storage;
use bonsaidb_store::{Direction, Read, Scope};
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
pub(crate) const TABLE: &str = "cluster";
const MODE: &[u8] = b"mode";
const LEASE: &[u8] = b"lease";
const SETTINGS: &[u8] = b"settings";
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
    pub ids: HashMap<String, u64>,
    /// The bootstrap configuration of each group. Databases that predate the cluster have none.
    pub origins: BTreeMap<u64, BootstrapConfig>,
    /// Deleted databases that still have a row.
    pub orphans: Vec<u64>,
    /// Whether all running groups agree with this catalog. A lease requires that, but does not wait for file
    /// operations.
    pub is_applied: AtomicBool,
}

impl Catalog {
    /// Reads the local replica of `_admin`, in time linear in the number of databases.
    pub fn read(storage: &Storage) -> Result<Self> {
        let admin = storage.store().database(ADMIN_DATABASE_NAME)?;
        let (foreign_writes, snapshot) = (admin.foreign_writes(), admin.snapshot()?);
        let mut catalog = Self {
            index: snapshot.index().as_u64(),
            foreign_writes,
            ..Self::default()
        };
        let (layout, mut placements) = (&mut catalog.layout, BTreeMap::new());
        if let Some(table) = snapshot.find_table(TABLE, Scope::Replicated) {
            for row in snapshot.range(table, (Unbounded, Unbounded), Direction::Ascending)? {
                let (key, value) = row?;
                match (&key[..], key.split_last_chunk()) {
                    (MODE, _) => layout.mode = decode(&value)?,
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
                    _ => {} // Written by a later version.
                }
            }
        }
        for (id, entry) in storage.catalog_entries()? {
            let mut placement = placements.remove(&id);
            if !entry.origin.is_empty() {
                let (origin, first) =
                    postcard::take_from_bytes(&entry.origin).map_err(io::Error::other)?;
                if placement.is_none() && !first.is_empty() {
                    placement = Some(from_row(first)?);
                }
                catalog.origins.insert(id, origin);
            }
            let (name, placement) = (entry.name, placement.unwrap_or_default());
            catalog.ids.insert(name.clone(), id);
            layout
                .databases
                .insert(id, DatabaseRecord { name, placement });
        }
        catalog.orphans = placements.into_keys().collect();
        Ok(catalog)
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
    Node(NodeId, Option<NodeRecord>),
    Placement(u64, Option<Placement>),
}

impl Row {
    pub fn encode(&self) -> io::Result<(Vec<u8>, Option<Vec<u8>>)> {
        let key = |prefix, id: &u64| [prefix, &id.to_be_bytes()[..]].concat();
        let (key, value) = match self {
            Self::Mode(mode) => (MODE.to_vec(), Some(encode(mode))),
            Self::Settings(settings) => (SETTINGS.to_vec(), Some(to_row(settings))),
            Self::Lease(lease) => (LEASE.to_vec(), Some(to_row(lease))),
            Self::Node(id, record) => (key(NODE, id), record.as_ref().map(to_row)),
            Self::Placement(id, placement) => (key(PLACEMENT, id), placement.as_ref().map(to_row)),
        };
        Ok((key, value.transpose()?))
    }
}

/// Encodes with field names, so that later versions can add fields.
fn to_row(value: &impl Serialize) -> io::Result<Vec<u8>> {
    serialization::to_vec(value).map_err(io::Error::other)
}

fn from_row<T: DeserializeOwned>(row: &[u8]) -> io::Result<T> {
    serialization::from_slice(row).map_err(io::Error::other)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::PlacementPolicy;

    /// Fields have defaults, so a changed name would silently reset all stored policies.
    #[test]
    fn a_stored_placement_keeps_its_policy() {
        #[derive(Serialize)]
        struct Stored {
            wish: PlacementPolicy,
        }
        let wish = PlacementPolicy::default().with_replicas(3);
        let row = to_row(&Stored { wish: wish.clone() }).unwrap();
        assert_eq!(from_row::<Placement>(&row).unwrap().policy, wish);
    }
}
