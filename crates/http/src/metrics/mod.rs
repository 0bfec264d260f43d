//! The catalog of a server's metrics, and their rendering for Prometheus.

#[cfg(feature = "cluster")]
pub mod cluster;
mod exposition;
mod labels;
mod status;

use std::sync::Mutex;
use std::time::{SystemTime, UNIX_EPOCH};

use bonsaidb_local::statistics::{Logins, Statistics, Writing};
use bonsaidb_server::internal::{HOSTED, Metrics, Outcome, lock};

pub(crate) use self::exposition::CONTENT_TYPE;
use self::exposition::{Exposition, Kind, Metric};
use self::labels::DatabaseMetrics;
pub(crate) use self::labels::Labels;

macro_rules! metrics {
    ($($constant:ident $kind:ident $name:literal $help:literal;)*) => {
        $(const $constant: Metric = Metric {
            name: concat!("bonsaidb_", $name),
            kind: Kind::$kind,
            help: $help,
        };)*

        /// All metrics.
        #[cfg(test)]
        pub(crate) const ALL: &[Metric] = &[$($constant),*];
    };
}

#[cfg(feature = "cluster")]
use metrics;

metrics! {
    REQUESTS Counter "requests_total" "Completed requests, by result";
    REQUEST_DURATION Histogram "request_duration_seconds" "The duration of requests";
    CONNECTIONS Gauge "connections" "Connections of clients";
    LOGINS Counter "logins_total" "Logins with a password or a token";
    COMMITS Counter "commits_total" "Transactions that were committed";
    COMMIT_DURATION Histogram "commit_duration_seconds"
        "The duration of commits, from planning to durability";
    LOG_SYNCS Counter "log_syncs_total" "Syncs of the WAL";
    LOG_SYNC_DURATION Histogram "log_sync_duration_seconds" "The duration of WAL syncs";
    CONFLICTS Counter "conflicts_total"
        "Transactions that failed with a conflict, or were planned again because of others";
    WRITABLE Gauge "writable" "Whether the storage accepts writes: 1 or 0";
    FILE_BYTES Gauge "file_bytes" "The size of a database file";
    LOG_BYTES Gauge "log_bytes" "The size of the WAL";
    MEMTABLE_BYTES Gauge "memtable_bytes" "The size of all memtables";
    DISK_FREE_BYTES Gauge "disk_free_bytes" "Free disk space";
    VIEW_LAG Gauge "view_behind_documents"
        "Documents that the index of a view does not have yet, up to 100000";
    VIEW_ERRORS Counter "view_errors_total"
        "Documents that a view could not read or map, each time";
    MESSAGES_LOST Counter "messages_lost_total" "Pub/sub messages dropped for slow subscribers";
    LAST_BACKUP Gauge "backup_last_success_timestamp_seconds"
        "The time of the last complete backup";
    CERTIFICATE_EXPIRY Gauge "certificate_expiry_timestamp_seconds"
        "The expiration time of the certificate";
    BUILD_INFO Gauge "build_info" "The version of the server; always 1";
}

/// Returns all metrics in the format of Prometheus.
pub fn render(
    metrics: &Metrics,
    labels: &Mutex<Labels>,
    statistics: &Statistics,
    certificate_expiry: Option<SystemTime>,
) -> String {
    let mut text = Exposition::default();
    let version = [("version", env!("CARGO_PKG_VERSION"))];
    text.begin(BUILD_INFO).add(&version, 1);
    write_requests(metrics, &mut text);
    write_storage(&mut text, statistics);
    let databases = statistics.databases.iter();
    let databases = databases.filter(|database| database.name != HOSTED);
    let databases = databases.map(DatabaseMetrics::from).collect();
    write_databases(&mut text, &lock(labels).assign(databases));
    for (metric, time) in [
        (LAST_BACKUP, statistics.last_backup),
        (CERTIFICATE_EXPIRY, certificate_expiry),
    ] {
        if let Some(since) = time.and_then(|time| time.duration_since(UNIX_EPOCH).ok()) {
            text.begin(metric).add(&[], since.as_secs());
        }
    }
    text.into_text()
}

fn write_requests(metrics: &Metrics, text: &mut Exposition) {
    let requests = metrics.requests();
    let mut samples = text.begin(REQUESTS);
    for (&(protocol, operation), series) in &requests {
        // Include zeros: `rate` misses the first increment of a new series.
        for (outcome, count) in Outcome::ALL.into_iter().zip(series.results()) {
            let labels = [
                ("transport", protocol.label()),
                ("operation", operation),
                ("result", outcome.label()),
            ];
            samples.add(&labels, count);
        }
    }
    let mut samples = text.begin(REQUEST_DURATION);
    for (&(protocol, operation), series) in &requests {
        let labels = [("transport", protocol.label()), ("operation", operation)];
        samples.add_durations(&labels, &series.durations.read());
    }
    let mut samples = text.begin(CONNECTIONS);
    for (protocol, count) in metrics.connections() {
        samples.add(&[("transport", protocol.label())], count);
    }
}

/// Returns the counts of logins by their labels.
fn labelled(logins: Logins) -> [(&'static str, u64); 3] {
    [
        (Outcome::Ok, logins.ok),
        (Outcome::Refused, logins.refused),
        (Outcome::Failed, logins.failed),
    ]
    .map(|(outcome, count)| (outcome.label(), count))
}

fn write_storage(text: &mut Exposition, statistics: &Statistics) {
    let mut samples = text.begin(LOGINS);
    for (result, count) in labelled(statistics.logins) {
        samples.add(&[("result", result)], count);
    }
    let durations = &statistics.commits;
    text.begin(COMMIT_DURATION).add_durations(&[], durations);
    let syncs = &statistics.log_syncs;
    text.begin(LOG_SYNCS).add(&[], syncs.count());
    text.begin(LOG_SYNC_DURATION).add_durations(&[], syncs);
    let databases = &statistics.databases;
    let has_failed = databases.iter().any(|database| database.has_failed);
    let is_writable = statistics.health.writing == Writing::Possible && !has_failed;
    text.begin(WRITABLE).add(&[], u8::from(is_writable));
    text.begin(LOG_BYTES).add(&[], statistics.log_bytes);
    let memtables = databases.iter().map(|database| database.memtable_bytes);
    text.begin(MEMTABLE_BYTES).add(&[], memtables.sum::<u64>());
    if let Some(free) = statistics.health.disk_free_bytes {
        text.begin(DISK_FREE_BYTES).add(&[], free);
    }
    text.begin(MESSAGES_LOST).add(&[], statistics.messages_lost);
}

type Count = fn(&DatabaseMetrics) -> u64;

fn write_databases(text: &mut Exposition, databases: &[DatabaseMetrics]) {
    let per_database: [(Metric, Count); 3] = [
        (COMMITS, |database| database.commits),
        (CONFLICTS, |database| database.conflicts),
        (FILE_BYTES, |database| database.file_bytes),
    ];
    for (metric, count) in per_database {
        let mut samples = text.begin(metric);
        for database in databases {
            samples.add(&[("database", &*database.database)], count(database));
        }
    }
    for (index, metric) in [VIEW_LAG, VIEW_ERRORS].into_iter().enumerate() {
        let mut samples = text.begin(metric);
        for database in databases {
            for (name, view) in &database.views {
                let labels = [("database", &*database.database), ("view", &**name)];
                samples.add(&labels, [view.lag_documents, view.errors][index]);
            }
        }
    }
}

#[cfg(test)]
mod tests;
