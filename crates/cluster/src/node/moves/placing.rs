//! The leader of `_admin` decides where databases are: when it is asked to, and when nodes come, go and die. It only stores its decisions;
//! the groups [carry them out](super::steering).

use std::collections::BTreeMap;
use std::sync::Arc;

use bonsaidb_core::boxed;
use bonsaidb_core::keyvalue::Timestamp;
use bonsaidb_local::replication::is_part_of;
use serde::{Deserialize, Serialize};

use super::layout::{Known, Origin, Row};
use crate::node::membership::members::{Change, refused};
use crate::node::{Node, Shared};
use crate::placement::{Health, Placement, Planner};
use crate::{Error, Labels, NodeId, Plan, Replicas, SelectNodes, Settings, Status, Wish, lock};

const COPY_BYTES_PER_SECOND_MIN: u64 = 1_000_000;

/// A change of the layout.
#[derive(Clone, Serialize, Deserialize)]
pub(in crate::node) enum Decision {
    Wish(String, Wish),
    Labels(NodeId, Labels),
    Settings(Settings),
    Apply(Plan),
    /// Whether a node is leaving.
    Leaving(NodeId, bool),
    /// A node leads all databases that it has.
    Leader(NodeId),
}

/// These return when the decision is stored. Databases move from then on, whichever nodes crash: [`settle`](Node::settle) waits for that.
impl Node {
    /// Says where a database is to be, with each of its shards; or one shard.
    ///
    /// # Errors
    ///
    /// [`Error::NoLeader`], and [`Error::Refused`] if there is no such database, or the nodes cannot meet the wish.
    #[boxed]
    pub async fn place(&self, database: &str, wish: Wish) -> Result<(), Error> {
        self.decide(Decision::Wish(database.to_owned(), wish)).await
    }

    /// Replaces the labels of a node.
    ///
    /// # Errors
    ///
    /// [`Error::NoLeader`], and [`Error::Refused`] if the node is unknown, or if a database would go down to fewer than three replicas.
    #[boxed]
    pub async fn set_labels(&self, node: NodeId, labels: Labels) -> Result<(), Error> {
        self.decide(Decision::Labels(node, labels)).await
    }

    /// Replaces the settings of the cluster, which [`Status::settings`] has.
    ///
    /// # Errors
    ///
    /// [`Error::NoLeader`], and [`Error::Refused`] for a value out of range.
    #[boxed]
    pub async fn configure(&self, settings: Settings) -> Result<(), Error> {
        self.decide(Decision::Settings(settings)).await
    }

    /// Returns the moves that would even out bytes and leaders. Nothing is changed.
    ///
    /// # Errors
    ///
    /// [`Error::NoLeader`].
    #[boxed]
    pub async fn plan_balance(&self) -> Result<Plan, Error> {
        self.run(|shared| async move {
            let status = shared.survey().await;
            status.leader.ok_or(Error::NoLeader)?;
            shared
                .blocking(move |shared| Ok(shared.planner(&shared.known(), &status).balance()))
                .await
        })
        .await
    }

    /// Begins the moves of a plan.
    ///
    /// # Errors
    ///
    /// [`Error::NoLeader`], and [`Error::Refused`] if the plan is out of date.
    #[boxed]
    pub async fn apply(&self, plan: Plan) -> Result<(), Error> {
        self.decide(Decision::Apply(plan)).await
    }

    /// Has a node stay that is [being removed](Self::begin_removal). What has moved already does not come back.
    ///
    /// # Errors
    ///
    /// [`Error::NoLeader`], and [`Error::Refused`] if it is gone.
    #[boxed]
    pub async fn cancel_removal(&self, node: NodeId) -> Result<(), Error> {
        self.decide(Decision::Leaving(node, false)).await
    }

    /// Has `selector` choose the nodes of databases that are created through this node, until it stops.
    pub fn set_selector(&self, selector: Arc<dyn SelectNodes>) {
        *lock(&self.shared.selector) = Some(selector);
    }

    async fn decide(&self, decision: Decision) -> Result<(), Error> {
        self.run(|shared| async move { shared.request(&Change::Decide(decision)).await })
            .await
    }
}

pub(in crate::node) fn rows(planner: &Planner) -> impl Iterator<Item = Row> {
    planner
        .changes()
        .map(|(id, placement)| Row::Placement(id, Some(placement.clone())))
}

impl Shared {
    pub(in crate::node) fn health(&self, node: NodeId, settings: &Settings) -> Health {
        match self
            .peers
            .missing_for(node, self.started)
            .filter(|_| node != self.id)
        {
            None => Health::Up,
            Some(time) if settings.replace_after.is_some_and(|limit| time > limit) => Health::Dead,
            Some(_) => Health::Missing,
        }
    }

    pub(in crate::node) fn planner(&self, known: &Known, status: &Status) -> Planner {
        let databases = known.layout.databases.iter();
        let bytes = databases.filter_map(|(id, listing)| {
            Some((
                *id,
                status
                    .bytes(&listing.name)
                    .filter(|_| status.has_quorum(&listing.name))?,
            ))
        });
        let health = |node| match self.health(node, &known.layout.settings) {
            Health::Up if status.failed_on(node).is_some() => Health::Failing,
            health => health,
        };
        Planner::new(
            known.layout.clone(),
            self.admin_group(),
            health,
            bytes.collect(),
        )
    }

    /// Chooses the nodes of each part of a new database.
    pub(in crate::node) fn place_new(
        &self,
        name: &str,
        parts: usize,
    ) -> Result<Vec<Placement>, Error> {
        let (known, admin, selector) = (
            self.known(),
            self.admin_group(),
            lock(&self.selector).clone(),
        );
        let layout = &known.layout;
        let wish =
            selector
                .filter(|_| !name.starts_with('_'))
                .map_or_else(Wish::default, |selector| {
                    let nodes = admin.nodes.iter().filter(|node| !layout.is_leaving(**node));
                    selector.select_nodes(
                        name,
                        &nodes
                            .map(|node| (*node, layout.labels(*node).clone()))
                            .collect::<BTreeMap<_, _>>(),
                    )
                });
        if wish == Wish::default() && layout.replicas(name, &wish) == Replicas::All {
            return Ok(vec![Placement::default(); parts]);
        }
        let mut planner = self.planner(&known, &self.status());
        planner.check(name, &wish).or_else(refused)?;
        Ok((0..parts)
            .map(|_| planner.choose_for_new(name, wish.clone()))
            .collect())
    }

    /// What goes on the list with a new database.
    pub(in crate::node) fn origin(
        &self,
        placement: &Placement,
        is_filled: bool,
        is_encrypted: bool,
    ) -> Result<Vec<u8>, Error> {
        let mut goal = self.known().layout.goal(placement, &self.admin_group());
        if goal.voters.is_empty() {
            return Err(Error::NoLeader);
        }
        // Only the node with the data can be the first leader.
        let source = is_filled.then_some(self.id);
        goal.voters.extend(source);
        let (mut members, _) = self.admin()?.group.members();
        members.retain(|node, _| goal.nodes.contains(node) || source == Some(*node));
        let origin = Origin {
            epoch: self.epoch(),
            founders: (members, goal.voters),
            source,
            is_encrypted,
        };
        Ok(origin.encode(placement)?)
    }

    /// Stores a decision and the placements that follow from it, on the leader.
    pub(in crate::node) async fn decide(&self, decision: Decision) -> Result<(), Error> {
        let status = self.survey().await;
        let known = self.known();
        let mut planner = self.planner(&known, &status);
        let row = take(decision, &known, &mut planner)?;
        planner.repair();
        self.write_layout(&known, rows(&planner).chain(row).collect())
            .await
    }

    /// Does what nobody asks for: it replaces nodes that are dead or leaving, and balances in maintenance hours.
    pub(in crate::node) async fn maintain_layout(&self) -> Result<(), Error> {
        let _changing = self.changing.lock().await;
        if !(self.admin()?.group.is_leading() && self.is_fit()) {
            return Ok(());
        }
        self.follow_list().await?;
        let (known, status) = (self.known(), self.status());
        self.finish_removal(&known, &status).await?;
        let (hours, known) = (known.layout.settings.maintenance, self.known());
        let mut planner = self.planner(&known, &status);
        let decided = self.blocking(move |_| {
            planner.repair();
            let is_calm = || {
                planner.changes().next().is_none()
                    && status.databases().all(|name| status.step(name).is_none())
            };
            // Round by round, so that few moves are left when the hours end.
            if hours.is_some_and(|hours| hours.contain(Timestamp::now().seconds)) && is_calm() {
                planner.balance();
                planner.keep_first_round();
            }
            Ok(rows(&planner).collect::<Vec<_>>())
        });
        let mut rows = decided.await?;
        if !rows.is_empty() {
            tracing::info!(count = rows.len(), "databases get other nodes or leaders");
        }
        rows.extend(known.orphans.iter().map(|id| Row::Placement(*id, None)));
        self.write_layout(&known, rows).await
    }
}

/// Changes the layout of a planner. Returns the row to store beside its placements.
fn take(decision: Decision, known: &Known, planner: &mut Planner) -> Result<Option<Row>, Error> {
    let id_of = |name: &str| match known.ids.get(name) {
        Some(id) => Ok(*id),
        None if known.id(name).is_some() => refused(format!(
            "database `{name}` is on every node, and has the mode of the cluster"
        )),
        None => refused(format!(
            "there is no database `{name}`: `cluster status` lists them"
        )),
    };
    match decision {
        Decision::Labels(node, _) | Decision::Leaving(node, _)
            if !planner.admin.nodes.contains(&node) =>
        {
            return Err(Error::UnknownNode(node));
        }
        Decision::Labels(node, labels) => {
            planner.set_labels(node, labels).or_else(refused)?;
            return Ok(Some(Row::Node(
                node,
                planner.layout.nodes.get(&node).cloned(),
            )));
        }
        Decision::Leaving(node, is_leaving) => {
            planner.set_leaving(node, is_leaving).or_else(refused)?;
            return Ok(Some(Row::Node(
                node,
                planner.layout.nodes.get(&node).cloned(),
            )));
        }
        Decision::Settings(settings) => {
            if settings.replicas == Replicas::Count(0)
                || settings.copy_bytes_per_second < COPY_BYTES_PER_SECOND_MIN
            {
                return refused(
                    "a database has one replica at least, and is copied with 1 MB a second at least",
                );
            }
            planner.layout.settings = settings.clone();
            return Ok(Some(Row::Settings(settings)));
        }
        Decision::Wish(name, wish) => {
            id_of(&name)?;
            for (id, _) in known
                .layout
                .databases
                .iter()
                .filter(|(_, one)| is_part_of(&one.name, &name))
            {
                planner.set_wish(*id, wish.clone()).or_else(refused)?;
            }
        }
        Decision::Apply(plan) => {
            for one in plan.moves {
                planner
                    .begin_move(id_of(&one.database)?, one)
                    .or_else(refused)?;
            }
            planner.fix_leaders();
        }
        Decision::Leader(node) => planner.prefer_leader(node),
    }
    Ok(None)
}
