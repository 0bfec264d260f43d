//! Tests that `docs/guide/settings.md` has every setting, and its true default.
//!
//! The structs are not exhaustive, so their fields and methods are read from the source.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use bonsaidb::core::permissions::{Permissions, Statement};
use bonsaidb::local::config::{ArgonParams, KeyValuePersistence};
use bonsaidb::server::cluster::Settings;
use bonsaidb::server::{
    BonsaiListenConfig, LETS_ENCRYPT_PRODUCTION_DIRECTORY, ServerConfiguration,
};

const PAGE: &str = include_str!("../../../docs/guide/settings.md");
/// The structs with settings. Those in their fields are found through them.
const STRUCTS: [&str; 4] = [
    "StorageConfiguration",
    "ServerConfiguration",
    "BonsaiListenConfig",
    "Settings",
];
/// The first lines of the items with their methods.
const SETTERS: [&str; 5] = [
    "pub trait Builder",
    "impl StorageConfiguration",
    "impl<B: Backend> ServerConfiguration",
    "impl BonsaiListenConfig",
    "impl Http",
];
const SOURCE: &str = concat!(
    include_str!("../../../crates/local/src/config/mod.rs"),
    include_str!("../../../crates/local/src/config/argon.rs"),
    include_str!("../../../crates/local/src/config/builder.rs"),
    include_str!("../../../crates/server/src/configuration.rs"),
    include_str!("../../../crates/server/src/acme/mod.rs"),
    include_str!("../../../crates/server/src/listen/mod.rs"),
    include_str!("../../../crates/http/src/service/settings.rs"),
    include_str!("../../../crates/cluster/src/placement/settings.rs"),
);

/// Returns the lines of the item that begins with `start`, without attributes and hidden members.
fn members(start: &str) -> Vec<&'static str> {
    let is_start = |line: &str| {
        line.strip_prefix(start)
            .is_some_and(|rest| rest.starts_with([' ', '<', ':']))
    };
    let lines = SOURCE.lines().skip_while(|line| !is_start(line)).skip(1);
    let (mut members, mut is_hidden) = (Vec::new(), false);
    for line in lines.take_while(|line| *line != "}").map(str::trim) {
        is_hidden |= line.starts_with("#[doc(hidden)]");
        if !line.starts_with(['#', '/']) && !std::mem::take(&mut is_hidden) {
            members.push(line);
        }
    }
    members
}

/// Returns the paths of the public fields of a struct, or nothing for another type.
fn fields(name: &str) -> Vec<String> {
    let mut paths = Vec::new();
    let members = members(&format!("pub struct {name}")).into_iter();
    for (field, kind) in members.filter_map(|line| line.strip_prefix("pub ")?.split_once(':')) {
        let kind = kind.trim_matches([' ', ',']);
        match &fields(kind)[..] {
            _ if STRUCTS.contains(&kind) => {}
            [] => paths.push(field.to_owned()),
            inner => paths.extend(inner.iter().map(|inner| format!("{field}.{inner}"))),
        }
    }
    paths
}

/// Returns the default of each setting on the page, without the explanation after a colon.
fn documented() -> BTreeMap<&'static str, &'static str> {
    let row = |line: &'static str| {
        let (name, rest) = line.strip_prefix("| `")?.split_once("` | ")?;
        Some((
            name,
            rest.split(" | ")
                .next()?
                .split(": ")
                .next()?
                .trim_matches('`'),
        ))
    };
    PAGE.lines().filter_map(row).collect()
}

fn switch(is_on: bool) -> &'static str {
    if is_on { "on" } else { "off" }
}

fn option<T>(value: Option<T>) -> &'static str {
    value.map_or("none", |_| "some")
}

fn permissions(value: impl Into<Permissions>) -> &'static str {
    option(Vec::<Statement>::from(value.into()).first())
}

fn number(value: u64) -> String {
    match value {
        ..1_000 => value.to_string(),
        _ => format!("{},{:03}", number(value / 1_000), value % 1_000),
    }
}

fn bytes(value: u64) -> String {
    match value.trailing_zeros() {
        30.. => format!("{} GiB", value >> 30),
        20.. => format!("{} MiB", value >> 20),
        _ => number(value),
    }
}

fn time(value: Duration) -> String {
    match value.as_secs() {
        ..60 => format!("{} s", value.as_secs_f64()),
        _ => format!("{} min", value.as_secs_f64() / 60.0),
    }
}

/// Returns the page's words for a value, if it is the one that they mean.
fn words(text: &'static str, are_true: bool) -> &'static str {
    if are_true { text } else { "another value" }
}

/// Lists fields, each with its value as the page would write it.
macro_rules! shown {
    ($of:expr; $($first:ident $(.$second:ident)?: $show:expr,)*) => {
        vec![$((
            concat!(stringify!($first) $(, ".", stringify!($second))?),
            show($of.$first $(.$second)?, $show)
        ),)*]
    };
}

fn show<T, S: ToString>(value: T, show: impl FnOnce(T) -> S) -> String {
    show(value).to_string()
}

fn defaults() -> Vec<(&'static str, String)> {
    let cores = std::thread::available_parallelism().unwrap().get();
    let (server, cluster) = (<ServerConfiguration>::default(), Settings::default());
    let files = if cfg!(target_vendor = "apple") {
        64
    } else {
        256
    };
    let immediate = format!("{:?}", KeyValuePersistence::immediate());
    let storage = shown! { server.storage;
        path: option,
        memory_only: switch,
        read_only: switch,
        shared: switch,
        defer_steps: switch,
        lock_wait: time,
        unique_id: option,
        accept_missing_log: switch,
        memory_bytes: |size| bytes(size as u64),
        memtable_bytes: option,
        subscriber_bytes: |size| bytes(size as u64),
        open_databases_max: |count| words("256 (64 on macOS and iOS)", count == files),
        workers.worker_count: |count| words("2 per core", count == 2 * cores),
        workers.parallelization: |count| words("1 per core", count == cores),
        views.check_integrity_on_open: switch,
        default_compression: option,
        key_value_persistence: |policy| words("immediate", format!("{policy:?}") == immediate),
        log_segment_bytes: option,
        transactions_kept: number,
        transactions_kept_bytes: bytes,
        transactions_recent: time,
        transactions_recent_bytes: bytes,
        keep_history: |keep| words("as before, and at first off", keep.is_none()),
        default_encryption_key: option,
        vault_key_storage: option,
        check_key_permissions: switch,
        authenticated_permissions: permissions,
        scan_budget: number,
        argon.algorithm: |algorithm| format!("{algorithm:?}"),
        argon.params: |params| match params {
            ArgonParams::Timed(timed) => format!(
                "{}, {} lanes",
                time(timed.minimum_duration),
                timed.lanes
            ),
            other => format!("{other:?}"),
        },
        argon.hashers: |count| words("1 per 4 cores", count as usize == cores.div_ceil(4)),
    };
    let server = shown! { server;
        server_name: |name| name,
        default_permissions: permissions,
        request_workers: |count| count,
        client_simultaneous_request_limit: |count| count,
        acme.contact_email: option,
        acme.directory: |url| words("Let's Encrypt", url == LETS_ENCRYPT_PRODUCTION_DIRECTORY),
        backend: |backend| format!("{backend:?}"),
    };
    let listener = shown! { BonsaiListenConfig::default();
        address: |address| address,
        reuse_address: switch,
    };
    let cluster = shown! { cluster;
        replicas: |replicas| format!("{replicas:?}").to_lowercase(),
        spread_by: |label| label,
        maintenance: option,
        replace_after: |delay| delay.map(time).unwrap_or_default(),
        copy_bytes_per_second: number,
        election_timeout: time,
        failover_after: option,
    };
    [storage, server, listener, cluster].concat()
}

#[test]
fn each_field_has_a_row() {
    let fields = STRUCTS
        .into_iter()
        .flat_map(fields)
        .collect::<BTreeSet<_>>();
    let rows = documented().into_keys().map(str::to_owned).collect();
    let differences = fields.symmetric_difference(&rows).collect::<Vec<_>>();
    assert!(
        differences.is_empty(),
        "only in the code, or only on the page: {differences:?}"
    );
}

#[test]
fn each_method_is_named() {
    for start in SETTERS {
        let public = if start.starts_with("impl") {
            "pub "
        } else {
            ""
        };
        let method = |line: &'static str| {
            let rest = line.strip_prefix(public)?.trim_start_matches("const ");
            rest.strip_prefix("fn ")?.split(['(', '<']).next()
        };
        let methods = members(start)
            .into_iter()
            .filter_map(method)
            .collect::<Vec<_>>();
        assert!(!methods.is_empty(), "`{start}` has moved");
        for name in methods.into_iter().filter(|name| *name != "storage_mut") {
            assert!(
                PAGE.contains(&format!("`{name}`")),
                "the page lacks `{name}`"
            );
        }
    }
}

#[test]
fn each_default_is_true() {
    let mut rows = documented();
    for (name, default) in defaults() {
        assert_eq!(rows.remove(name), Some(&*default), "{name}");
    }
    assert!(rows.is_empty(), "`defaults` lacks {rows:?}");
}
