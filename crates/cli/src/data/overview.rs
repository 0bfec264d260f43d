//! The `info`, `ping` and `verify` commands: the list of databases with their sizes, a liveness check, and the
//! integrity check.

use std::time::{Duration, Instant};

use anyhow::Result;
use bonsaidb_core::admin::ADMIN_DATABASE_NAME;
use indicatif::HumanBytes;
use serde_json::Value;

use crate::failure::{ApiError, DAMAGED, FORBIDDEN, NOT_FOUND, failure};
use crate::output::Output;
use crate::target::{Target, get, items};

/// The name of a collection's full-text index.
pub(super) const SEARCH_INDEX: &str = "_search";

/// Returns the database names, except for the admin database.
pub(crate) async fn database_names(target: &Target) -> Result<Vec<String>> {
    let databases = target.request_json(get(["db"])).await?;
    let names = items(&databases).filter_map(|database| database["name"].as_str());
    let names = names.filter(|name| *name != ADMIN_DATABASE_NAME);
    Ok(names.map(str::to_owned).collect())
}

/// Returns the selected database, or else the only one.
pub(crate) async fn database(target: &Target, selected: Option<String>) -> Result<String> {
    if let Some(name) = selected {
        return Ok(name);
    }
    let names = match database_names(target).await {
        Err(error)
            if matches!(
                error.downcast_ref(),
                Some(ApiError(problem)) if problem.status == 403
            ) =>
        {
            let text = "this user may not list databases: name one by `--database`";
            return Err(failure(FORBIDDEN, text));
        }
        names => names?,
    };
    match names.as_slice() {
        [only] => Ok(only.clone()),
        [] => Err(failure(NOT_FOUND, "there is no database yet")),
        names => anyhow::bail!(
            "there are several databases: choose one by `--database`: {}",
            names.join(", ")
        ),
    }
}

/// Retries until the server sends any response.
pub(super) async fn ping(target: &Target, wait: Duration) -> Result<()> {
    let begun = Instant::now();
    // An error response also proves that the server is up.
    while let Err(error) = target.request(get(["db"])).await
        && !error.is::<ApiError>()
    {
        if begun.elapsed() >= wait {
            return Err(error);
        }
        tokio::time::sleep(Duration::from_millis(200)).await;
    }
    Ok(())
}

pub(super) async fn verify(
    target: &Target,
    selected: Option<String>,
    output: &Output,
) -> Result<()> {
    if let Some(selected) = &selected {
        target.request(get(["db", selected])).await?; // Check that it exists.
    }
    let problems = target.request_json(get(["problems"])).await?;
    let mut problems = problems.as_array().cloned().unwrap_or_default();
    problems.retain(|problem| selected.iter().all(|name| problem["database"] == **name));
    for problem in &problems {
        output.print(problem);
    }
    let found = match problems.len() {
        0 => return Ok(()),
        1 => "there is a problem".to_owned(),
        count => format!("there are {count} problems"),
    };
    let text = format!("{found}: see docs/operations/damage.md");
    Err(failure(DAMAGED, text))
}

pub(super) async fn info(target: &Target, selected: Option<String>, output: &Output) -> Result<()> {
    let names = database_names(target).await?;
    if let Some(selected) = &selected
        && !names.contains(selected)
    {
        return Err(failure(
            NOT_FOUND,
            format!("there is no database `{selected}`"),
        ));
    }
    for name in selected.map_or(names, |name| vec![name]) {
        let database = target.request_json(get(["db", &name])).await?;
        if output.is_machine_readable {
            output.print(&database);
            continue;
        }
        let schema = database["schema"].as_str().unwrap_or_default();
        let size = database["bytes"].as_u64();
        let size = size.map_or_else(String::new, |bytes| HumanBytes(bytes).to_string());
        output.line(&format!("{name}  {schema}  {size}"));
        for collection in items(&database["collections"]) {
            let text = |name: &str| match &collection[name] {
                Value::String(text) => text.clone(),
                other => other.to_string(),
            };
            output.line(&format!(
                "  {:<24} {:>12} {}, by {}",
                text("name"),
                text("documents"),
                if collection["documents"] == 1 {
                    "document"
                } else {
                    "documents"
                },
                text("id")
            ));
            for view in items(&collection["views"]) {
                let text = |name: &str| view[name].as_str().unwrap_or_default().to_owned();
                let kind = format!("{} view by {}", text("policy"), text("key"));
                output.line(&index_line(&text("name"), &kind, view));
            }
            if let Some(search) = collection.get("search") {
                let fields = items(&search["fields"]).filter_map(|field| field["name"].as_str());
                let kind = format!(
                    "full-text index of ({})",
                    fields.collect::<Vec<_>>().join(", ")
                );
                output.line(&index_line(SEARCH_INDEX, &kind, search));
            }
        }
    }
    Ok(())
}

fn index_line(name: &str, kind: &str, index: &Value) -> String {
    let lag = match index["behind"].as_u64() {
        None | Some(0) => String::new(),
        Some(lag) => format!(", {lag} documents behind"),
    };
    let size = index["bytes"]
        .as_u64()
        .map_or_else(String::new, |bytes| format!(", {}", HumanBytes(bytes)));
    format!("    {name:<22} {kind}{size}{lag}")
}
