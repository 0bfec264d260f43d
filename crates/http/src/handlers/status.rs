//! The `/status` route: statistics of the storage and the server, for operators.

use std::time::SystemTime;

use bonsaidb_core::Error;
use bonsaidb_core::key::KeyEncoding;
use bonsaidb_core::key::time::TimestampAsNanoseconds;
use bonsaidb_local::statistics::{DatabaseStatistics, Writing};
use bonsaidb_maintenance::inspect::key_json;
use serde_json::{Value, json};

use super::{Query, RequestContext, Response, Result};

/// Returns the status of the storage and its server.
pub async fn show(context: RequestContext<'_>, _: &mut Query) -> Result<Response> {
    let statistics = context.storage.statistics().await?;
    let hidden = context.access.hidden;
    let databases = statistics.databases.iter();
    let databases = databases.filter(|database| !hidden.contains(&&*database.name));
    let file_bytes = statistics.databases.iter().map(|one| one.file_bytes);
    let memtable_bytes = statistics.databases.iter().map(|one| one.memtable_bytes);
    let mut status = json!({
        "version": env!("CARGO_PKG_VERSION"),
        "writing": match statistics.health.writing {
            Writing::Possible => "possible",
            Writing::ReadOnly => "read-only",
            Writing::DiskFull => "disk-full",
            _ => "failed",
        },
        "disk": {
            "free_bytes": statistics.health.disk_free_bytes,
            "file_bytes": file_bytes.sum::<u64>(),
            "log_bytes": statistics.log_bytes,
        },
        "memtable_bytes": memtable_bytes.sum::<u64>(),
        "commits": {
            "count": statistics.commits.count(),
            "seconds": statistics.commits.sum().as_secs_f64(),
        },
        "messages_lost": statistics.messages_lost,
        "last_backup": statistics.last_backup.map(rfc3339).transpose()?,
        "databases": databases.map(describe).collect::<Vec<_>>(),
    });
    if let (Some(server), Value::Object(status)) = (context.access.status, &mut status) {
        status.extend(server.status()?);
    }
    Ok(Response::json(200, &status)?)
}

fn describe(database: &DatabaseStatistics) -> Value {
    let views = database.views.iter().map(|view| {
        json!({
            "name": view.name.to_string(),
            "behind": view.behind_documents,
            "errors": view.errors,
        })
    });
    json!({
        "name": database.name,
        "bytes": database.file_bytes,
        "commits": database.commits,
        "conflicts": database.conflicts,
        "failed": database.has_failed,
        "views": views.collect::<Vec<_>>(),
    })
}

/// Formats a time as an RFC 3339 string.
///
/// # Errors
///
/// Fails if the time is out of range.
pub fn rfc3339(time: SystemTime) -> Result<Value> {
    let time = TimestampAsNanoseconds::try_from(time).map_err(Error::from)?;
    let bytes = time.as_ord_bytes();
    let bytes = bytes.map_err(Error::internal)?;
    let layout = TimestampAsNanoseconds::layout();
    Ok(key_json(Some(&layout), &bytes))
}
