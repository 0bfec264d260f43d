//! The printing of JSON API responses: once, or again on each change with `--watch`.

use anyhow::Result;
use bonsaidb_http::gateway::{Body, Request};

use crate::failure::failure;
use crate::output::Output;
use crate::target::{Target, collect_body, get};

/// The error for watching a storage that this process has locked.
pub(super) fn cannot_watch() -> anyhow::Error {
    let text = "while this command has the folder open, nothing else can change it: start `serve` first, then repeat this command";
    failure(1, text)
}

/// Prints a response, and again whenever the collection `watched` changes.
pub(super) async fn show(
    target: &Target,
    database: &str,
    watched: Option<&str>,
    request: Request,
    output: &Output,
) -> Result<()> {
    match watched {
        Some(_) if target.is_local() => Err(cannot_watch()),
        Some(collection) => watch(target, database, collection, &request, output).await,
        None => lines(target, request, output).await,
    }
}

/// Streams a response to the output.
pub(super) async fn lines(target: &Target, request: Request, output: &Output) -> Result<()> {
    let response = target.request(request).await?;
    let mut chunks = match response.body {
        Body::Whole(body) => {
            output.print_lines(&body);
            return Ok(());
        }
        Body::Stream(chunks) => chunks,
    };
    // A chunk may end within a line.
    let mut rest = Vec::new();
    while let Some(chunk) = chunks.next().await? {
        rest.extend_from_slice(&chunk);
        if let Some(end) = rest.iter().rposition(|byte| *byte == b'\n') {
            let next = rest.split_off(end + 1);
            output.print_lines(&rest);
            rest = next;
        }
        if output.is_closed() {
            return Ok(());
        }
    }
    output.print_lines(&rest);
    Ok(())
}

/// Repeats `request` after each change of the collection, and prints the responses that differ.
async fn watch(
    target: &Target,
    database: &str,
    collection: &str,
    request: &Request,
    output: &Output,
) -> Result<()> {
    // Subscribe first, so that no change is missed.
    let follow = get(["db", database, "events"]).with_query("changes", collection);
    let Body::Stream(mut changes) = target.request(follow).await?.body else {
        return Ok(());
    };
    let mut last = None;
    while !output.is_closed() {
        let response = collect_body(target.request(request.clone()).await?.body).await?;
        if last.as_ref() != Some(&response) {
            if last.is_some() {
                output.line("");
            }
            output.print_lines(&response);
            last = Some(response);
        }
        if changes.next().await?.is_none() {
            break;
        }
    }
    Ok(())
}
