//! The `reindex` command: brings all indexes of a database up to date, so that no request has to wait for one.

use std::pin::pin;
use std::time::{Duration, Instant};

use anyhow::Result;
use bonsaidb_core::{Error, networking};
use indicatif::{HumanBytes, HumanCount};
use serde_json::{Value, json};
use tokio::time::timeout;

use super::overview::SEARCH_INDEX;
use crate::output::Output;
use crate::target::{Target, collect_body, get, items};

const PROGRESS_INTERVAL: Duration = Duration::from_secs(5);

/// The names of a collection and of one of its indexes, and the description of that index.
type Index = (String, String, Value);

async fn indexes(target: &Target, database: &str) -> Result<Vec<Index>> {
    let described = target
        .request_json(get(["db", database]).with_query("brief", "true"))
        .await?;
    let name = |named: &Value| named["name"].as_str().unwrap_or_default().to_owned();
    let mut indexes = Vec::new();
    for collection in items(&described["collections"]) {
        let views = items(&collection["views"]);
        indexes.extend(views.map(|view| (name(collection), name(view), view.clone())));
        if let Some(search) = collection.get("search") {
            indexes.push((name(collection), SEARCH_INDEX.to_owned(), search.clone()));
        }
    }
    Ok(indexes)
}

/// Waits until an index and its stored reductions are up to date.
async fn update(target: &Target, database: &str, collection: &str, index: &str) -> Result<()> {
    let request = match index {
        SEARCH_INDEX => get(["db", database, "docs", collection]).with_query("search", "reindex"),
        view => get(["db", database, "views", collection, view]),
    };
    let response = loop {
        match target
            .request(request.clone().with_query("limit", "1"))
            .await
        {
            // The build continues on the server.
            Err(error)
                if matches!(
                    error.downcast_ref(),
                    Some(Error::Networking(networking::Error::RequestTimeout))
                ) => {}
            response => break response?,
        }
    };
    collect_body(response.body).await?;
    if index != SEARCH_INDEX {
        // It is refused for a view without a reduce function.
        let _ = target.request(request.with_query("reduce", "true")).await;
    }
    Ok(())
}

/// Updates all indexes of a database. A failure of one does not stop the others.
pub(super) async fn reindex(target: &Target, database: &str, output: &Output) -> Result<()> {
    let mut failure = None;
    for (index, (collection, view, _)) in indexes(target, database).await?.into_iter().enumerate() {
        let statistic = |indexes: Vec<Index>, name: &str| indexes.get(index)?.2[name].as_u64();
        let begun = Instant::now();
        let mut update = pin!(update(target, database, &collection, &view));
        let outcome = loop {
            if let Ok(outcome) = timeout(PROGRESS_INTERVAL, &mut update).await {
                break outcome;
            }
            let lag = statistic(indexes(target, database).await?, "behind");
            let lag = lag.map_or_else(String::new, |lag| {
                format!(", {} documents behind", HumanCount(lag))
            });
            eprintln!(
                "{collection}/{view}: building for {} s{lag}",
                begun.elapsed().as_secs()
            );
        };
        if let Err(error) = outcome {
            if let Some(earlier) = failure.replace(error) {
                eprintln!("error: {}", crate::failure::format_error(&earlier));
            }
            continue;
        }
        let seconds = begun.elapsed().as_secs_f64();
        let bytes = statistic(indexes(target, database).await?, "bytes");
        if output.is_machine_readable {
            output.print(&json!({
                "collection": collection,
                "view": view,
                "bytes": bytes,
                "seconds": seconds
            }));
        } else {
            let size = bytes.map_or_else(String::new, |bytes| format!(", {}", HumanBytes(bytes)));
            output.line(&format!(
                "{collection}/{view}: up to date after {seconds:.1} s{size}"
            ));
        }
    }
    failure.map_or(Ok(()), Err)
}
