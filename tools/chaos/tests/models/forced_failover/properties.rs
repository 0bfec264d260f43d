//! The properties that the model of forced failover checks.

use stateright::Property;

use super::node::Node;
use super::protocol::{Protocol, State};

pub const ONE_LEADER: &str = "an epoch has at most one leader";
pub const PROMOTED_LEADS: &str = "the promoted node leads its epoch";
pub const PREFIXES: &str = "the committed logs of an epoch are prefixes of each other";
pub const NO_SILENT_LOSS: &str = "every acknowledged write is in a log or a lost-writes file";
pub const REPORTED: &str = "with all in one epoch, what the leader lacks is in a lost-writes file";
pub const FENCED: &str = "a client never writes to a lower epoch";

pub fn all() -> Vec<Property<Protocol>> {
    vec![
        Property::always(ONE_LEADER, |protocol: &Protocol, state| {
            peers(state).all(|(a, b)| !(protocol.leads(state, a) && protocol.leads(state, b)))
        }),
        Property::always(PROMOTED_LEADS, |protocol: &Protocol, state| {
            running(state)
                .all(|(id, node)| node.epoch().promoted != id || protocol.leads(state, id))
        }),
        Property::always(PREFIXES, |_, state: &State| {
            peers(state).all(|(a, b)| {
                let (a, b) = (state.nodes[a].committed(), state.nodes[b].committed());
                a.starts_with(b) || b.starts_with(a)
            })
        }),
        Property::always(NO_SILENT_LOSS, |_, state: &State| {
            is_complete(state, union(state, Node::writes) | lost(state))
        }),
        Property::always(REPORTED, |_, state: &State| {
            common_leader(state).is_none_or(|node| is_complete(state, node.writes() | lost(state)))
        }),
        Property::always(FENCED, |_, state: &State| !state.client_went_back),
        Property::sometimes("all agree again after a loss", |_, state: &State| {
            common_leader(state).is_some_and(|leader| {
                !is_complete(state, leader.writes())
                    && state.nodes.iter().all(|node| node.log == leader.log)
            })
        }),
    ]
}

fn running(state: &State) -> impl Iterator<Item = (usize, &Node)> {
    state
        .nodes
        .iter()
        .enumerate()
        .filter(|(_, node)| node.pending.is_none())
}

/// All pairs of running nodes with the same epoch.
fn peers(state: &State) -> impl Iterator<Item = (usize, usize)> {
    running(state).flat_map(move |(a, node)| {
        let peers = running(state).filter(move |(b, peer)| a < *b && peer.epoch() == node.epoch());
        peers.map(move |(b, _)| (a, b))
    })
}

/// The leader, if all nodes run in one epoch.
fn common_leader(state: &State) -> Option<&Node> {
    let epoch = state.nodes[0].epoch();
    let agrees = |node: &Node| node.pending.is_none() && node.epoch() == epoch;
    state
        .nodes
        .iter()
        .all(agrees)
        .then(|| &state.nodes[epoch.promoted])
}

fn union(state: &State, writes: fn(&Node) -> u8) -> u8 {
    state.nodes.iter().fold(0, |all, node| all | writes(node))
}

fn lost(state: &State) -> u8 {
    union(state, |node| node.lost)
}

fn is_complete(state: &State, writes: u8) -> bool {
    writes.count_ones() == u32::from(state.writes)
}
