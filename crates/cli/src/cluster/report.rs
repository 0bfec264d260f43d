//! Text reports of the `cluster` commands: status tables, balance plans and failover warnings.

use std::collections::{BTreeMap, BTreeSet};

use bonsaidb_server::cluster::{Labels, NodeId, Plan, Replicas, Settings, Status};

const NARROW_KEYS: &str = "Ids jump after a failover. A collection whose key has less than 32 \
                           bits, or a `next_value` that does not add one, then refuses documents \
                           without an id.";

/// Lines up columns.
fn table<const N: usize>(headers: [&str; N], rows: impl Iterator<Item = [String; N]>) -> String {
    let rows = std::iter::once(headers.map(str::to_owned))
        .chain(rows)
        .collect::<Vec<_>>();
    let widths: [usize; N] =
        std::array::from_fn(|column| rows.iter().map(|row| row[column].len()).max().unwrap_or(0));
    let lines = rows.iter().map(|row| {
        let cells = row
            .iter()
            .zip(widths)
            .map(|(cell, width)| format!("{cell:width$}"));
        cells.collect::<Vec<_>>().join("  ").trim_end().to_owned()
    });
    lines.collect::<Vec<_>>().join("\n")
}

fn or_dash(value: Option<impl ToString>) -> String {
    value.map_or_else(|| "-".to_owned(), |value| value.to_string())
}

fn list(items: impl Iterator<Item = String>, separator: &str) -> String {
    or_dash(Some(items.collect::<Vec<_>>().join(separator)).filter(|text| !text.is_empty()))
}

fn ids<'a>(nodes: impl IntoIterator<Item = &'a NodeId>) -> String {
    list(nodes.into_iter().map(|id| format!("{id:016x}")), ",")
}

pub(super) fn labels(labels: &Labels) -> String {
    list(
        labels.iter().map(|(name, value)| format!("{name}={value}")),
        ",",
    )
}

fn size(bytes: u64) -> String {
    let (tenths, unit) = if bytes < 1_000_000_000 {
        (bytes.div_ceil(100_000), "MB")
    } else {
        (bytes / 100_000_000, "GB")
    };
    format!("{}.{} {unit}", tenths / 10, tenths % 10)
}

fn time(seconds: u64) -> String {
    let units = [(86_400, 'd'), (3_600, 'h'), (60, 'm')];
    let (length, unit) = units
        .into_iter()
        .find(|(length, _)| seconds >= *length && seconds.is_multiple_of(*length))
        .unwrap_or((1, 's'));
    format!("{}{unit}", seconds / length)
}

pub(super) fn settings(settings: &Settings) -> String {
    let or_never = |text: Option<String>| text.unwrap_or_else(|| "never".to_owned());
    let maintenance = settings.maintenance.map(|hours| format!("{hours} UTC"));
    let replace_after = settings.replace_after.map(|after| time(after.as_secs()));
    let failover_after = settings.failover_after.map(|after| time(after.as_secs()));
    let megabytes = settings.copy_bytes_per_second / 1_000_000;
    let rows = [
        ("--replicas", settings.replicas.to_string()),
        ("--spread-by", settings.spread_by.clone()),
        ("--maintenance", or_never(maintenance)),
        ("--replace-after", or_never(replace_after)),
        ("--copy-rate", format!("{megabytes} MB a second")),
        (
            "--election-timeout",
            format!("{} ms", settings.election_timeout.as_millis()),
        ),
        ("--failover-after", or_never(failover_after)),
    ];
    let rows = rows.map(|(name, value)| [name.to_owned(), value]);
    table(["SETTING", "VALUE"], rows.into_iter())
}

pub(super) fn failover_warning() -> String {
    format!(
        "\nAn automatic failover loses the writes that the new leader lacks. During a partition \
         both sides may take writes, and those of the old leader are lost.\n{NARROW_KEYS}"
    )
}

pub(super) fn plan(plan: &Plan, status: &Status) -> String {
    let change = |before: String, after: String| {
        if before == after {
            before
        } else {
            format!("{before} -> {after}")
        }
    };
    let loads = plan
        .before
        .iter()
        .zip(plan.after.values())
        .map(|((id, before), after)| {
            [
                ids([id]),
                change(size(before.bytes), size(after.bytes)),
                change(before.replicas.to_string(), after.replicas.to_string()),
                change(before.leaders.to_string(), after.leaders.to_string()),
            ]
        });
    let mut loads = table(["NODE", "SIZE", "DATABASES", "LEADER OF"], loads)
        + "\nEach database counts as 1 MB at least.";
    if status.settings.replicas == Replicas::All && status.nodes.len() > 3 {
        loads += "\n\nDatabases are on every node by default: `cluster set --replicas 3` \
                  distributes them.";
    }
    if plan.moves.is_empty() {
        return format!("{loads}\n\nNo move would make this more even.");
    }
    let mut received = BTreeMap::<NodeId, u64>::new();
    let (listed, leader_only): (Vec<_>, Vec<_>) = plan
        .moves
        .iter()
        .partition(|one| one.from.nodes != one.to.nodes || plan.moves.len() <= 20);
    let moves = listed.iter().map(|one| {
        let from = &one.from.nodes - &one.to.nodes;
        let to = &one.to.nodes - &one.from.nodes;
        for node in &to {
            *received.entry(*node).or_default() += one.bytes;
        }
        let leader = one.to.leader.filter(|_| one.to.leader != one.from.leader);
        [
            one.database.clone(),
            size(one.bytes),
            ids(&from),
            ids(&to),
            ids(&leader),
        ]
    });
    let moves = table(["DATABASE", "SIZE", "FROM", "TO", "NEW LEADER"], moves);
    let moves = match (listed.len(), leader_only.len()) {
        (_, 0) => moves,
        (0, count) => format!("{count} databases get another leader."),
        (_, count) => format!("{moves}\n{count} more get another leader."),
    };
    let cost = received
        .values()
        .max()
        .map_or("Nothing is copied.".to_owned(), |most| {
            let seconds = most.div_ceil(status.settings.copy_bytes_per_second.max(1));
            let rounded = seconds.next_multiple_of(if seconds > 120 { 60 } else { 1 });
            format!(
                "Up to {} are copied, which takes about {} at the copy rate.",
                size(received.values().sum()),
                time(rounded)
            )
        });
    format!("{moves}\n\n{loads}\n\n{cost}")
}

pub(super) fn databases(status: &Status) -> String {
    let rows = status.placements.iter().map(|(name, one)| {
        let leader = status
            .leader
            .and(status.leader_of(name))
            .filter(|_| status.has_quorum(name));
        let replica = leader
            .or(status.newest_of(name))
            .map(|(_, replica)| replica);
        let stuck = match status.newest_of(name) {
            None => Some("no node with a replica responds"),
            _ if !status.has_quorum(name) => Some("no quorum"),
            _ if one.unmet.is_some() => Some("too few nodes for its policy"),
            _ => (!status.is_placed(name)).then_some("waiting for a missing node"),
        };
        [
            name.clone(),
            or_dash(leader.map(|(id, _)| ids([&id]))),
            or_dash(replica.map(|replica| replica.voters.len())),
            or_dash(replica.map(|replica| replica.applied)),
            or_dash(leader.and(status.database_lag(name))),
            or_dash(status.bytes(name).map(size)),
            if one.goal.nodes.len() == status.nodes.len() {
                "all".to_owned()
            } else {
                ids(&one.goal.nodes)
            },
            list(one.policy.to_string().split(' ').map(str::to_owned), ","),
            or_dash(status.step(name).as_deref().or(stuck)),
        ]
    });
    table(
        [
            "DATABASE", "LEADER", "VOTERS", "ENTRIES", "LAG", "SIZE", "NODES", "POLICY", "STEP",
        ],
        rows,
    )
}

pub(super) fn status(status: &Status) -> String {
    let nodes = status.nodes.iter().map(|(id, node)| {
        let version = Some(&node.version).filter(|version| !version.is_empty());
        let load = node.load();
        [
            ids([id]),
            node.address.clone(),
            or_dash(version),
            match (status.protocol(*id), node.protocol) {
                (Some(used), Some(all)) if all.min < all.max => format!("{used} (of {all})"),
                (_, all) => or_dash(all),
            },
            or_dash(status.lag(*id)),
            size(load.bytes),
            load.replicas.to_string(),
            labels(&node.labels),
            status.state(*id),
        ]
    });
    let own = status.nodes.get(&status.node);
    let mut parts = vec![
        format!(
            "Mode {}, epoch {}. Round trip up to {} ms, election timeout {} ms.",
            status.mode,
            status.epoch,
            status.round_trip().as_micros().div_ceil(1_000),
            or_dash(own.map(|own| own.election_timeout.as_millis()))
        ),
        table(
            [
                "NODE",
                "ADDRESS",
                "VERSION",
                "PROTOCOL",
                "LAG",
                "SIZE",
                "DATABASES",
                "LABELS",
                "STATE",
            ],
            nodes,
        ),
        databases(status),
    ];
    if status.voters.len() == 2 && !status.is_changing {
        parts.push(
            "Two nodes vote, so writes need both: add a third one, or choose `cluster mode leader \
             --force`."
                .to_owned(),
        );
    }
    if let Some(after) = status.settings.failover_after {
        parts.push(format!(
            "Leader mode fails over automatically after {}.",
            time(after.as_secs())
        ));
    }
    parts.extend(status.pending_failovers());
    parts.extend(zone_warning(status));
    for (id, node) in &status.nodes {
        let folders = node.quarantined.iter().map(|folder| folder.display());
        parts.extend(folders.map(|folder| {
            format!("Node {id:016x} has quarantined data in {folder}: inspect it, then delete it.")
        }));
    }
    parts.join("\n\n")
}

/// Warns of quorums that depend on one zone, since setting labels moves no replica.
fn zone_warning(status: &Status) -> Option<String> {
    let label = &status.settings.spread_by;
    let nodes = status.nodes.iter();
    let zones = nodes.filter_map(|(id, node)| Some((*id, node.labels.get(label)?.as_str())));
    let (zones, databases) = (zones.collect(), status.placements.iter());
    let mut exposed = databases.filter(|(_, one)| depends_on_one_zone(&one.goal.voters, &zones));
    let (first, _) = exposed.next()?;
    let more = match exposed.count() {
        0 => String::new(),
        count => format!(" and {count} more"),
    };
    Some(format!(
        "The loss of one {label} would stop database `{first}`{more}: see `cluster balance`."
    ))
}

/// Whether a quorum depends on one zone, although there are enough voters and zones to survive the loss of any one.
fn depends_on_one_zone(voters: &BTreeSet<NodeId>, zones: &BTreeMap<NodeId, &str>) -> bool {
    let all = zones.values().collect::<BTreeSet<_>>();
    let voters_in = |zone| {
        voters
            .iter()
            .filter(|id| zones.get(id) == Some(zone))
            .count()
    };
    voters.len() >= 3
        && all.len() >= 3
        && all
            .into_iter()
            .any(|zone| 2 * voters_in(zone) >= voters.len())
}

/// Formats the possible data loss of a forced failover to this node.
pub(super) fn data_loss(status: &Status) -> String {
    let sources = status
        .databases()
        .filter_map(|name| Some((name, status.source_of(name)?)))
        .collect::<BTreeMap<_, _>>();
    let mut notes = Vec::new();
    let rows = status
        .nodes
        .iter()
        .filter(|(id, _)| **id != status.node)
        .map(|(id, node)| {
            let ahead = node.replicas.iter().filter_map(|(name, replica)| {
                let more = replica
                    .last
                    .saturating_sub(status.replica(*sources.get(name.as_str())?, name)?.last);
                (more > 0).then(|| format!("{more} of {name}"))
            });
            let ahead = ahead.collect::<Vec<_>>().join(", ");
            if node.is_up && !ahead.is_empty() {
                notes.push(format!(
                    "Node {id:016x} is running and has newer data than this one: it is the better \
                     one to promote."
                ));
            }
            let known = if ahead.is_empty() { "none" } else { &ahead };
            let (last_seen, ahead) = match node.heartbeat_age {
                _ if node.is_up => ("now".to_owned(), known.to_owned()),
                Some(time) => (
                    format!("{} s ago", time.as_secs()),
                    format!("{known} then; its later writes are unknown"),
                ),
                None => (
                    "not since this node started".to_owned(),
                    "not known".to_owned(),
                ),
            };
            [format!("{id:016x}"), node.address.clone(), last_seen, ahead]
        });
    let others = table(
        ["NODE", "ADDRESS", "HEARD", "ENTRIES THAT WILL BE LOST"],
        rows,
    );
    for (name, source) in sources
        .iter()
        .filter(|(_, source)| status.leader.is_some() || **source != status.node)
    {
        notes.push(format!(
            "Database `{name}` has no quorum, and will continue from node {source:016x}."
        ));
    }
    notes.extend(unreachable(status));
    notes.push(NARROW_KEYS.to_owned());
    notes.push(
        "Writes that the new leader lacks will be lost, also acknowledged ones. A node that has \
         some keeps them in its folder _lost.\nIf the old leader is only partitioned, clients \
         that reach no other node can write there until it learns of the failover. Those writes \
         are lost too."
            .to_owned(),
    );
    format!("{others}\n\n{}\n", notes.join("\n"))
}

fn unreachable(status: &Status) -> impl Iterator<Item = String> {
    let names = status
        .databases()
        .filter(|name| status.newest_of(name).is_none());
    names.map(|name| {
        format!(
            "No reachable node has database `{name}`. It stays unavailable until one is back, or \
             you delete it."
        )
    })
}

pub(super) fn after_failover(status: &Status) -> String {
    let leader = if status.leader == Some(status.node) {
        "This node leads"
    } else {
        "The cluster continues"
    };
    let done = format!(
        "{leader}, in epoch {}. The others follow when they are back; `cluster remove` those that \
         are lost.",
        status.epoch
    );
    list([done].into_iter().chain(unreachable(status)), "\n")
}

pub(super) fn initialized((address, is_local): (String, bool)) -> String {
    let mut text = format!(
        "This server is a cluster of one now. Others reach it at {address}: `cluster add` says \
         how."
    );
    if !is_local {
        text += "\nThat is not an address of this machine. If it is a mistake, run `cluster init` \
                 again with the right one.";
    }
    text
}

/// Formats the join command, and warns if a voter will not learn of the new node.
pub(super) fn invitation((address, token, status): (String, String, Status)) -> String {
    let mut nodes = status.nodes.iter();
    let missing = nodes.find(|(id, node)| !node.is_up && status.voters.contains(*id));
    let warning = missing.map_or_else(String::new, |(id, _)| {
        format!(
            "\n\nWarning: node {id:016x} is missing. It will refuse the new node until it learns \
             of the change from an existing member. Start it or `cluster remove` it before you \
             remove any other node."
        )
    });
    format!(
        "On the other machine, with a new folder:\n\n  cluster join {address} {token}\n  \
         serve{warning}"
    )
}

#[cfg(test)]
mod tests {
    use super::depends_on_one_zone;

    #[test]
    fn a_quorum_in_one_zone_is_reported_if_there_are_three() {
        let mut zones = [(1, "a"), (2, "a"), (3, "b"), (4, "c")].into();
        assert!(depends_on_one_zone(&[1, 2, 3].into(), &zones));
        assert!(depends_on_one_zone(&[1, 2, 3, 4].into(), &zones));
        assert!(!depends_on_one_zone(&[1, 3, 4].into(), &zones));
        assert!(!depends_on_one_zone(&[1].into(), &zones));
        zones.remove(&4);
        assert!(!depends_on_one_zone(&[1, 2, 3].into(), &zones));
    }
}
