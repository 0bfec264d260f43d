//! Offline consistency checks of the replicas' files after a fault test. Each returns a line for the summary.

use std::collections::BTreeMap;
use std::fs;
use std::ops::Bound::Unbounded;

use anyhow::{Context, Result, bail, ensure};
use bonsaidb::local::Storage;
use bonsaidb::local::config::{Builder, StorageConfiguration};
use bonsaidb::local::internal::StorageFiles;
use bonsaidb_store::{Direction, Read, Scope, Snapshot, TableId};

use crate::cluster::Server;
use crate::schema;

/// Compares the replicated tables of all databases with those of the first node, row by row.
pub fn compare(servers: &[Server]) -> Result<String> {
    let storages = servers.iter().map(open).collect::<Result<Vec<_>>>()?;
    let first = snapshots(&storages[0])?;
    let mut rows = 0;
    for (node, storage) in storages.iter().enumerate().skip(1) {
        let other = snapshots(storage)?;
        ensure!(
            first.keys().eq(other.keys()),
            "nodes 0 and {node} have different databases"
        );
        rows = 0;
        for (left, right) in first.values().zip(other.values()) {
            rows += compare_database(left, right)
                .with_context(|| format!("{left:?} of node 0, {right:?} of node {node}"))?;
        }
    }
    ensure!(rows > 0, "the replicas are empty");
    Ok(format!("{rows} rows are equal on {} nodes", servers.len()))
}

pub fn verify(servers: &[Server]) -> Result<String> {
    for (node, server) in servers.iter().enumerate() {
        let problems = open(server)?.verify()?;
        ensure!(problems.is_empty(), "node {node} is damaged: {problems:?}");
    }
    Ok("`verify` finds no problem".to_owned())
}

pub fn check_logs(servers: &[Server]) -> Result<String> {
    for (node, server) in servers.iter().enumerate() {
        let log = fs::read_to_string(server.log())?;
        if let Some(line) = log.lines().find(|line| line.contains("panicked")) {
            bail!("node {node}: {line}");
        }
    }
    Ok("no server has panicked".to_owned())
}

fn open(server: &Server) -> Result<Storage> {
    let mut configuration =
        schema::configure(StorageConfiguration::new(&server.folder), server.release)?;
    configuration.read_only = true;
    Ok(Storage::open(configuration)?)
}

fn snapshots(storage: &Storage) -> Result<BTreeMap<String, Snapshot>> {
    let store = StorageFiles(storage).store();
    let snapshot = |name: String| Ok((name.clone(), store.database(&name)?.snapshot()?));
    store.databases()?.into_iter().map(snapshot).collect()
}

/// Returns the number of rows.
fn compare_database(left: &Snapshot, right: &Snapshot) -> Result<u64> {
    ensure!(tables(left).eq(tables(right)), "the tables differ");
    let mut count = 0;
    for (name, table) in tables(left) {
        let mut others = right.range(table, (Unbounded, Unbounded), Direction::Ascending)?;
        for row in left.range(table, (Unbounded, Unbounded), Direction::Ascending)? {
            let (key, value) = row?;
            let other = others.next().transpose()?;
            let is_equal = other.is_some_and(|other| other.0 == key && *other.1 == *value);
            ensure!(is_equal, "table {name} differs at key {key:02x?}");
            count += 1;
        }
        ensure!(others.next().is_none(), "table {name} differs at its end");
    }
    Ok(count)
}

fn tables(snapshot: &Snapshot) -> impl Iterator<Item = (&str, TableId)> {
    snapshot
        .tables()
        .filter(|(_, table)| table.scope() == Scope::Replicated)
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use bonsaidb_store::{Error, MemoryFolder, Options, Store};

    use super::*;

    fn replica(rows: &[(u8, u8)]) -> Snapshot {
        let store = Store::open(Arc::new(MemoryFolder::new()), Options::default()).unwrap();
        let database = store.database("test").unwrap();
        let table = database.table("rows").unwrap();
        let written = database.transact(|plan| {
            for (key, value) in rows {
                plan.put(table, vec![*key], vec![*value]);
            }
            Ok::<_, Error>(())
        });
        written.unwrap();
        database.snapshot().unwrap()
    }

    #[test]
    fn changed_missing_and_extra_rows_are_found() {
        let compare = |rows| compare_database(&replica(&[(1, 1)]), &replica(rows)).ok();
        assert_eq!(compare(&[(1, 1)]), Some(1));
        assert_eq!(compare(&[(1, 2)]), None);
        assert_eq!(compare(&[(2, 1)]), None);
        assert_eq!(compare(&[]), None);
        assert_eq!(compare(&[(1, 1), (2, 1)]), None);
    }
}
