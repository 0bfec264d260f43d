//! The state of a cluster, for people.

use crate::cluster::Status;

/// Lines up columns.
fn table<const N: usize>(heads: [&str; N], rows: impl Iterator<Item = [String; N]>) -> String {
    let rows = std::iter::once(heads.map(str::to_owned))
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

pub(super) fn status(status: &Status) -> String {
    let nodes = status.nodes.iter().map(|(id, node)| {
        let version = Some(&node.version).filter(|version| !version.is_empty());
        [
            format!("{id:016x}"),
            node.address.clone(),
            or_dash(version),
            or_dash(status.lag(*id)),
            status.state(*id),
        ]
    });
    let databases = status.databases().map(|name| {
        let leader = status.leader.and(status.leader_of(name));
        let replica = leader
            .map(|(_, replica)| replica)
            .or(status.replica(status.node, name));
        [
            name.to_owned(),
            or_dash(leader.map(|(id, _)| format!("{id:016x}"))),
            or_dash(replica.map(|replica| replica.voters.len())),
            or_dash(replica.map(|replica| replica.applied)),
            or_dash(leader.and_then(|(_, replica)| replica.lag.values().max())),
            or_dash(status.step(name)),
        ]
    });
    let mut parts = vec![
        format!("Mode {}, epoch {}.", status.mode, status.epoch),
        table(["NODE", "ADDRESS", "VERSION", "LAG", "STATE"], nodes),
        table(
            ["DATABASE", "LEADER", "VOTERS", "ENTRIES", "LAG", "STEP"],
            databases,
        ),
    ];
    if status.voters.len() == 2 && !status.is_changing {
        parts.push("Two nodes vote, so writes need both: add a third one, or choose `cluster mode leader --force`.".to_owned());
    }
    for (id, node) in &status.nodes {
        let folders = node.set_aside.iter().map(|folder| folder.display());
        parts.extend(folders.map(|folder| {
            format!("Node {id:016x} has set data aside in {folder}: look at it, then delete it.")
        }));
    }
    parts.join("\n\n")
}

/// What a forced failover to the node that was asked may lose.
pub(super) fn loss(status: &Status) -> String {
    let last = |node, database| {
        status
            .replica(node, database)
            .map_or(0, |replica| replica.last)
    };
    let mut notes = Vec::new();
    let rows = status.nodes.iter().filter(|(id, _)| **id != status.node).map(|(id, node)| {
        let ahead = node.replicas.iter().filter_map(|(name, replica)| {
            let more = replica.last.saturating_sub(last(status.node, name));
            (more > 0).then(|| format!("{more} of {name}"))
        });
        let ahead = ahead.collect::<Vec<_>>().join(", ");
        if node.is_up && !ahead.is_empty() {
            notes.push(format!("Node {id:016x} runs and has more than this one: it is the better one to promote."));
        }
        let known = if ahead.is_empty() { "none" } else { &ahead };
        let (heard, ahead) = match node.silent_for {
            _ if node.is_up => ("now".to_owned(), known.to_owned()),
            Some(time) => (format!("{} s ago", time.as_secs()), format!("{known} then; what it took later is not known")),
            None => ("not since this node started".to_owned(), "not known".to_owned()),
        };
        [format!("{id:016x}"), node.address.clone(), heard, ahead]
    });
    let others = table(
        ["NODE", "ADDRESS", "HEARD", "ENTRIES THAT THIS NODE LACKS"],
        rows,
    );
    let empty = status
        .databases()
        .filter(|name| last(status.node, name) == 0);
    notes.extend(
        empty.map(|name| format!("This node has NO COPY of database `{name}`: it will be empty.")),
    );
    notes.push(
        "Writes that this node lacks will be lost, also acknowledged ones. A node that has some keeps them in its folder _lost.\n\
         If the old leader is only cut off, clients that reach no other node can write there until it hears of this. That is lost too."
            .to_owned(),
    );
    format!("{others}\n\n{}\n", notes.join("\n"))
}
