//! Checks of the data on running nodes after the load has stopped. Each returns a line for the summary.

use std::collections::{BTreeMap, BTreeSet, HashSet};
use std::sync::Arc;

use anyhow::{Context, Result, bail, ensure};
use bonsaidb::client::AsyncRemoteDatabase;
use bonsaidb::core::schema::{SerializedCollection, SerializedView};

use super::client::Client;
use super::history::{Call, History, Kind};
use super::load::connect;
use crate::cluster::{RETRY_TIMEOUT, Server};
use crate::schema::{Item, NewEagerSums, NewLazySums, Sums};

/// Reads every object once more, so that the history shows the loss of a last write too.
pub async fn read_all(servers: &[Server], history: &Arc<History>) -> Result<String> {
    let client = Client {
        pinned: None,
        database: connect(servers, "ws", RETRY_TIMEOUT).await?,
        history: Arc::clone(history),
    };
    let objects = history
        .events()
        .iter()
        .map(|event| event.object)
        .collect::<BTreeSet<_>>();
    for object in &objects {
        client.read(*object).await;
        if let Some(read) = history.events().last().filter(|read| read.is_unknown()) {
            bail!("a final read failed: {read:?}");
        }
    }
    Ok(format!("{} final reads", objects.len()))
}

pub async fn check_inserts(servers: &[Server], history: &History) -> Result<String> {
    let items = items(servers).await?;
    let distinct = items.iter().collect::<HashSet<_>>();
    let doubled = items.len() - distinct.len();
    let (mut acknowledged, mut lost) = (0, 0);
    for event in history.events().iter() {
        if let (Kind::Sum, Call::Add(amount)) = (event.object.kind, event.call)
            && event.is_acknowledged_write()
        {
            let key = event.object.key;
            acknowledged += 1;
            lost += usize::from(!distinct.contains(&Item { key, amount }));
        }
    }
    let summary = format!("{acknowledged} inserts acknowledged, {lost} lost, {doubled} doubled");
    ensure!(lost + doubled == 0, summary);
    Ok(summary)
}

pub async fn check_views(servers: &[Server]) -> Result<String> {
    let mut expected = BTreeMap::new();
    for item in items(servers).await? {
        *expected.entry(item.key).or_default() += item.amount;
    }
    for node in 0..servers.len() {
        let check = async {
            let database = connect(&servers[node..=node], "ws", RETRY_TIMEOUT).await?;
            check_view::<Sums>(&database, &expected).await?;
            if servers.iter().all(|server| server.release > 1) {
                check_view::<NewLazySums>(&database, &expected).await?;
                check_view::<NewEagerSums>(&database, &expected).await?;
            }
            anyhow::Ok(())
        };
        check
            .await
            .with_context(|| format!("views of node {node}"))?;
    }
    Ok("the views of every node match the documents".to_owned())
}

async fn check_view<V: SerializedView<Key = u64, Value = u64>>(
    database: &AsyncRemoteDatabase,
    expected: &BTreeMap<u64, u64>,
) -> Result<()> {
    let sums = V::entries_async(database).reduce_grouped().await?;
    let is_equal = sums.iter().map(|sum| (&sum.key, &sum.value)).eq(expected);
    let view = std::any::type_name::<V>();
    ensure!(is_equal, "{view} differs from the documents");
    Ok(())
}

async fn items(servers: &[Server]) -> Result<Vec<Item>> {
    let database = connect(servers, "ws", RETRY_TIMEOUT).await?;
    let items = Item::all_async(&database).await?;
    Ok(items.iter().map(|item| item.contents).collect())
}
