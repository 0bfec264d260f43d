//! The placement controller, which assigns replicas to nodes on request and when nodes join, leave or fail. It runs on
//! the leader of `_admin` and only stores decisions; each node's [reconciler](super::reconciler) executes them.

use std::sync::{Arc, Mutex};
use std::time::Duration;

use bonsaidb_core::admin::ADMIN_DATABASE_NAME;
use bonsaidb_local::internal::is_part_of;

use tokio::time::sleep;

use super::monitor::Monitor;
use crate::catalog::{BootstrapConfig, Catalog, Row};
use crate::epoch::{Fork, next_generation};
use crate::error::refused;
use crate::lease::Leases;
use crate::local_node::LocalNode;
use crate::peers::PeerTable;
use crate::placement::{FailoverRecord, Health, Nodes, Placement, Planner};
use crate::protocol::{LayoutChange, PeerRequest};
use crate::registry::GroupRegistry;
use crate::tasks::{Offload, POLL_INTERVAL};
use crate::{Error, NodeId, PlacementPolicy, Plan, Replicas, Result, SelectNodes, Status, lock};

const COPY_BYTES_PER_SECOND_MIN: u64 = 1_000_000;
/// The greatest age of the loads by which a new database is placed.
const LOADS_AGE_MAX: Duration = Duration::from_secs(1);

/// Plans placements and stores them.
#[derive(bonsaidb_core::internal::Inject)]
pub(crate) struct Placer {
    node: Arc<LocalNode>,
    peers: Arc<PeerTable>,
    groups: Arc<GroupRegistry>,
    leases: Arc<Leases>,
    monitor: Arc<Monitor>,
    selector: Mutex<Option<Arc<dyn SelectNodes>>>,
    recent: Mutex<Option<RecentPlanner>>,
}

/// The planner of the last new databases. Building one visits all N databases, so it places up to N / 8 more.
struct RecentPlanner {
    planner: Planner,
    catalog: Arc<Catalog>,
    eligible: Nodes,
    built_at: tokio::time::Instant,
    uses_left: usize,
}

impl Placer {
    pub async fn plan_balance(self: &Arc<Self>) -> Result<Plan> {
        let status = self.monitor.refresh_status().await;
        status.leader.ok_or(Error::NoLeader)?;
        self.offload(move |this| Ok(this.planner(&this.groups.catalog(), &status).balance()))
            .await
    }

    fn planner(&self, catalog: &Catalog, status: &Status) -> Planner {
        let databases = catalog.layout.databases.iter();
        let bytes = databases.filter_map(|(id, listing)| {
            let bytes = status.bytes(&listing.name)?;
            status.has_quorum(&listing.name).then_some((*id, bytes))
        });
        let health = |node| match self.monitor.health(node, &catalog.layout.settings) {
            Health::Up if status.failed_on(node).is_some() => Health::Failing,
            health => health,
        };
        Planner::new(
            catalog.layout.clone(),
            self.groups.admin_group(),
            health,
            bytes.collect(),
        )
    }

    /// Returns the policy that a restored database gets in this cluster, or the reason why there is none.
    pub fn adapt(&self, name: &str, policy: &PlacementPolicy) -> Result<PlacementPolicy, String> {
        let layout = self.groups.catalog().layout.clone();
        Planner::new(layout, self.groups.admin_group(), |_| Health::Up, [].into())
            .adapt(name, policy.clone())
    }

    /// Chooses the nodes for each shard of a new database. A restored policy takes the place of the selector.
    pub fn place_new(
        &self,
        name: &str,
        shards: usize,
        restored: Option<PlacementPolicy>,
    ) -> Result<Vec<Placement>> {
        let catalog = self.groups.catalog();
        let layout = &catalog.layout;
        let selector = lock(&self.selector).clone().filter(|_| restored.is_none());
        let mut policy = restored.unwrap_or_default();
        if let Some(selector) = selector.filter(|_| !name.starts_with('_')) {
            let nodes = layout.staying(&self.groups.admin_group().nodes).into_iter();
            let nodes = nodes.map(|node| (node, layout.labels(node).clone()));
            policy = selector.select_nodes(name, &nodes.collect());
        }
        if policy == PlacementPolicy::default() && layout.replicas(name, &policy) == Replicas::All {
            return Ok(vec![Placement::default(); shards]);
        }
        let (mut recent, eligible) = (lock(&self.recent), self.peers.eligible());
        recent.take_if(|recent| {
            recent.uses_left == 0
                || recent.built_at.elapsed() > LOADS_AGE_MAX
                || !recent.catalog.has_rows_of(&catalog)
                || recent.eligible != eligible
                || recent.planner.admin != self.groups.admin_group()
        });
        let recent = recent.get_or_insert_with(|| RecentPlanner {
            planner: self.planner(&catalog, &self.monitor.status()),
            catalog: Arc::clone(&catalog),
            eligible,
            built_at: tokio::time::Instant::now(),
            uses_left: 1 + layout.databases.size() / 8,
        });
        recent.uses_left -= 1;
        recent.planner.check(name, &policy).or_else(refused)?;
        Ok(recent.planner.choose_for_new(name, policy, shards))
    }

    /// Encodes the [`BootstrapConfig`] of a new database.
    pub fn origin(
        &self,
        placement: &Placement,
        has_data: bool,
        is_encrypted: bool,
    ) -> Result<Vec<u8>> {
        let mut goal = self
            .groups
            .catalog()
            .layout
            .goal(placement, &self.groups.admin_group());
        if goal.voters.is_empty() {
            return Err(Error::NoLeader);
        }
        // Only the node with the data can be the first leader.
        let source = has_data.then_some(self.node.id);
        goal.voters.extend(source);
        let (mut members, _) = self.groups.admin()?.group.members();
        members.retain(|node, _| goal.nodes.contains(node) || source == Some(*node));
        let origin = BootstrapConfig {
            epoch: self.node.epoch(),
            initial_members: (members, goal.voters),
            source,
            is_encrypted,
        };
        Ok(origin.encode(placement)?)
    }

    /// Stores a layout change and the placements that follow from it, on the leader.
    pub async fn change_layout(self: &Arc<Self>, change: LayoutChange) -> Result<()> {
        let status = self.monitor.refresh_status().await;
        let catalog = self.groups.catalog();
        let mut planner = self.planner(&catalog, &status);
        let row = apply_layout_change(change, &catalog, &mut planner)?;
        planner.repair();
        self.write_layout(&catalog, rows(&planner).chain(row).collect())
            .await
    }

    /// Replaces dead and leaving nodes, and balances in maintenance hours. The caller holds the change lock.
    pub async fn repair(self: &Arc<Self>, status: Status) -> Result<()> {
        let catalog = self.groups.catalog();
        let hours = catalog.layout.settings.maintenance;
        let mut planner = self.planner(&catalog, &status);
        let rows = self.offload(move |_| {
            planner.repair();
            let is_stable = || {
                planner.changes().next().is_none()
                    && status.databases().all(|name| status.step(name).is_none())
            };
            // One round at a time, so that few moves outlast the maintenance window.
            if hours.is_some_and(|hours| hours.contains(crate::now().seconds)) && is_stable() {
                planner.balance();
                planner.keep_first_round();
            }
            Ok(rows(&planner).collect::<Vec<_>>())
        });
        let mut rows = rows.await?;
        if !rows.is_empty() {
            tracing::info!(
                count = rows.len(),
                "reassigning database replicas or leaders"
            );
        }
        rows.extend(catalog.orphans().map(|id| Row::Placement(id, None)));
        self.write_layout(&catalog, rows).await
    }

    pub fn set_selector(&self, selector: Arc<dyn SelectNodes>) {
        *lock(&self.selector) = Some(selector);
    }

    /// Starts a new generation for each of these databases that has no quorum.
    pub async fn fail_over(self: &Arc<Self>, databases: &[String]) -> Result<()> {
        // A node that is starting its groups does not show all its replicas yet.
        let status = loop {
            let was_any_starting = self.peers.is_any_starting(self.node.epoch());
            let status = self.monitor.refresh_status().await;
            if !was_any_starting && !self.peers.is_any_starting(self.node.epoch()) {
                break status;
            }
            sleep(POLL_INTERVAL).await;
        };
        let catalog = self.groups.catalog();
        let mut planner = self.planner(&catalog, &status);
        for name in databases.iter().filter(|name| !status.has_quorum(name)) {
            let Some((&id, (source, _))) = catalog.ids.get(name).zip(status.newest_of(name)) else {
                continue;
            };
            let Some(first_term) = next_generation(
                self.node
                    .first_term(&catalog, id)
                    .max(self.node.epoch().first_term()),
            ) else {
                return refused(format!(
                    "database `{name}` has had 255 forced failovers: restore it from a backup"
                ));
            };
            let failover = FailoverRecord {
                first_term,
                source,
                fork: self.fork_on(source, id).await,
            };
            planner.change(id, |placement| {
                (placement.failover, placement.leader) = (Some(failover), Some(source));
            });
        }
        self.write_layout(&catalog, rows(&planner).collect()).await
    }

    async fn fork_on(&self, node: NodeId, id: u64) -> Fork {
        loop {
            match if node == self.node.id {
                self.groups.fork(id)
            } else {
                self.node.call(node, &PeerRequest::Fork(id)).await
            } {
                Ok(fork) => return fork,
                Err(_) => sleep(POLL_INTERVAL).await,
            }
        }
    }

    /// Commits rows that were planned from `catalog`, unless another leader has written since. The caller holds the
    /// change lock.
    pub async fn write_layout(self: &Arc<Self>, catalog: &Catalog, rows: Vec<Row>) -> Result<()> {
        if rows.is_empty() {
            return Ok(());
        }
        let foreign_writes = catalog.foreign_writes;
        let written = self.offload(move |this| {
            let admin = this.node.store().database(ADMIN_DATABASE_NAME)?;
            admin.transact(|plan| {
                if admin.foreign_writes() != foreign_writes {
                    return Err(Error::NoLeader);
                }
                Row::write_all(&rows, plan)
            })
        });
        written.await.map_err(|_| Error::NoLeader)?;
        self.leases.await_admin_applied().await
    }

    /// Adapts the duration of leases to the measured round trip. The caller holds the change lock.
    pub async fn adapt_leases(self: &Arc<Self>) -> Result<()> {
        let catalog = self.groups.catalog();
        let row = self.leases.next_duration(&catalog).map(Row::Lease);
        self.write_layout(&catalog, Vec::from_iter(row)).await
    }
}

pub(crate) fn rows(planner: &Planner) -> impl Iterator<Item = Row> {
    planner
        .changes()
        .map(|(id, placement)| Row::Placement(id, Some(placement.clone())))
}

/// Changes the layout of a planner. Returns the row to store beside its placements.
fn apply_layout_change(
    change: LayoutChange,
    catalog: &Catalog,
    planner: &mut Planner,
) -> Result<Option<Row>> {
    let id_of = |name: &str| match catalog.ids.get(name) {
        Some(id) => Ok(*id),
        None if catalog.id(name).is_some() => refused(format!(
            "database `{name}` is on every node, and has the mode of the cluster"
        )),
        None => refused(format!(
            "there is no database `{name}`: `cluster status` lists them"
        )),
    };
    let node_row =
        |planner: &Planner, node| Row::Node(node, planner.layout.nodes.get(&node).cloned());
    match change {
        LayoutChange::Labels(node, _) | LayoutChange::Leaving(node, _)
            if !planner.admin.nodes.contains(&node) =>
        {
            return Err(Error::UnknownNode(node));
        }
        LayoutChange::Labels(node, labels) => {
            planner.set_labels(node, labels).or_else(refused)?;
            return Ok(Some(node_row(planner, node)));
        }
        LayoutChange::Leaving(node, is_leaving) => {
            planner.set_leaving(node, is_leaving).or_else(refused)?;
            return Ok(Some(node_row(planner, node)));
        }
        LayoutChange::Settings(settings) => {
            if settings.replicas == Replicas::Count(0)
                || settings.copy_bytes_per_second < COPY_BYTES_PER_SECOND_MIN
            {
                return refused(
                    "a database needs at least one replica, and the copy rate must be at least 1 \
                     MB per second",
                );
            }
            if !(500..=60_000).contains(&settings.election_timeout.as_millis()) {
                return refused("the election timeout must be from 500 ms to 60 s");
            }
            if settings
                .failover_after
                .is_some_and(|time| time.as_secs() == 0)
            {
                return refused("the time before an automatic failover must be at least 1 s");
            }
            planner.layout.settings = settings.clone();
            return Ok(Some(Row::Settings(settings)));
        }
        LayoutChange::Policy(name, policy) => {
            id_of(&name)?;
            for (id, database) in &catalog.layout.databases {
                if is_part_of(&database.name, &name) {
                    planner.set_policy(*id, policy.clone()).or_else(refused)?;
                }
            }
        }
        LayoutChange::Apply(plan) => {
            for one in plan.moves {
                planner
                    .begin_move(id_of(&one.database)?, one)
                    .or_else(refused)?;
            }
            planner.pin_leaders();
        }
        LayoutChange::Leader(node) => planner.prefer_leader(node),
    }
    Ok(None)
}
