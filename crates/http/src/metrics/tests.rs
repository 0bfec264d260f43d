//! Tests of the Prometheus output: a strict parser checks its format, and the documentation must list every metric.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::path::Path;

use bonsaidb_local::Storage;
use bonsaidb_local::config::{Builder, StorageConfiguration};
use bonsaidb_local::internal::record_backup;
use bonsaidb_server::internal::Protocol;

use super::*;

/// A metric with its samples: their names, labels and values.
#[derive(Debug, Default)]
struct Parsed {
    kind: String,
    samples: BTreeMap<(String, Vec<(String, String)>), f64>,
}

fn is_name(text: &str) -> bool {
    let is_part = |byte: u8| byte.is_ascii_alphanumeric() || byte == b'_';
    !text.is_empty() && text.bytes().all(is_part) && !text.as_bytes()[0].is_ascii_digit()
}

/// Reads `name="value",..` up to the closing brace. Returns the remaining text.
fn parse_labels(mut text: &str) -> (Vec<(String, String)>, &str) {
    let mut labels = Vec::new();
    loop {
        let (name, rest) = text.split_once("=\"").expect("a label");
        assert!(is_name(name), "{name}");
        let (mut value, mut characters) = (String::new(), rest.chars());
        loop {
            match characters.next().expect("the end of a value") {
                '"' => break,
                '\\' => value.push(match characters.next() {
                    Some('n') => '\n',
                    Some(escaped @ ('\\' | '"')) => escaped,
                    other => panic!("{other:?} is escaped"),
                }),
                plain => value.push(plain),
            }
        }
        labels.push((name.to_owned(), value));
        text = characters.as_str();
        match text.split_at(1) {
            (",", rest) => text = rest,
            ("}", rest) => return (labels, rest),
            other => panic!("{other:?} behind a label"),
        }
    }
}

fn parse(text: &str) -> BTreeMap<String, Parsed> {
    let mut metrics = BTreeMap::<String, Parsed>::new();
    let mut current = String::new();
    assert!(text.ends_with('\n'));
    for line in text.lines() {
        if let Some(help) = line.strip_prefix("# HELP ") {
            let (name, help) = help.split_once(' ').unwrap();
            assert!(is_name(name) && !help.is_empty() && !help.contains('\\'));
            let earlier = metrics.insert(name.to_owned(), Parsed::default());
            assert!(earlier.is_none(), "{name} comes twice");
            name.clone_into(&mut current);
            continue;
        }
        let metric = metrics.get_mut(&current).expect("a metric begins");
        if let Some(kind) = line.strip_prefix("# TYPE ") {
            let (name, kind) = kind.split_once(' ').unwrap();
            assert!(name == current && metric.samples.is_empty());
            kind.clone_into(&mut metric.kind);
            continue;
        }
        let end = line.find(['{', ' ']).unwrap();
        let (name, rest) = line.split_at(end);
        let (labels, rest) = match rest.strip_prefix('{') {
            Some(labels) => parse_labels(labels),
            None => (Vec::new(), rest),
        };
        let value = rest.strip_prefix(' ').unwrap().parse::<f64>().unwrap();
        let end = name
            .strip_prefix(&*current)
            .expect("a sample of the metric");
        let ends: &[&str] = match &*metric.kind {
            "histogram" => &["_bucket", "_sum", "_count"],
            "counter" | "gauge" => &[""],
            other => panic!("{other} is no kind"),
        };
        assert!(ends.contains(&end), "{line}");
        let earlier = metric.samples.insert((end.to_owned(), labels), value);
        assert!(earlier.is_none(), "{line} comes twice");
    }
    metrics
}

/// Checks that the buckets of each series grow up to its count.
fn check_histogram(metric: &Parsed) {
    let mut series = BTreeMap::<_, Vec<(f64, f64)>>::new();
    for ((end, labels), value) in &metric.samples {
        if end == "_bucket" {
            let mut labels = labels.clone();
            let (label, bound) = labels.pop().unwrap();
            assert_eq!(label, "le");
            let bucket = (bound.parse::<f64>().unwrap(), *value);
            series.entry(labels).or_default().push(bucket);
        }
    }
    for (labels, mut buckets) in series {
        buckets.sort_by(|one, other| one.0.total_cmp(&other.0));
        assert!(buckets.is_sorted_by(|one, other| one.1 <= other.1));
        let last = buckets.last().unwrap();
        assert!(last.0.is_infinite());
        let count = metric.samples[&("_count".to_owned(), labels)];
        assert!((last.1 - count).abs() < f64::EPSILON);
    }
}

fn printed() -> BTreeMap<String, Parsed> {
    let folder = tempfile::tempdir().unwrap();
    let storage = Storage::open(StorageConfiguration::new(folder.path())).unwrap();
    record_backup(&storage, SystemTime::now());
    let metrics = Metrics::default();
    metrics.begin(Protocol::Http, "GET /db").end(Outcome::Ok);
    metrics.begin(Protocol::Quic, "\"\\\n").end(Outcome::Failed);
    let statistics = storage.statistics().unwrap();
    parse(&render(
        &metrics,
        &Mutex::default(),
        &statistics,
        Some(SystemTime::now()),
    ))
}

#[test]
fn the_output_is_valid_prometheus_text() {
    let metrics = printed();
    for metric in metrics.values().filter(|one| one.kind == "histogram") {
        check_histogram(metric);
    }
    for (name, metric) in &metrics {
        assert_eq!(name.ends_with("_total"), metric.kind == "counter", "{name}");
    }
    let requests = &metrics["bonsaidb_requests_total"].samples;
    let escaped = |labels: &[(String, String)]| labels.iter().any(|(_, value)| value == "\"\\\n");
    assert!(requests.keys().any(|(_, labels)| escaped(labels)));
    let commits = &metrics["bonsaidb_commits_total"].samples;
    let labels = vec![("database".to_owned(), "_admin".to_owned())];
    assert!(commits.contains_key(&(String::new(), labels)));
}

#[test]
fn every_metric_is_printed() {
    let printed = printed();
    let printed = printed.keys().map(|name| &**name).collect::<BTreeSet<_>>();
    let listed = ALL.iter().map(|metric| metric.name);
    assert_eq!(printed, listed.collect::<BTreeSet<_>>());
}

/// The metric names in a documentation file, without histogram suffixes.
fn named_in(file: &str) -> BTreeSet<String> {
    let docs = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../docs");
    let text = fs::read_to_string(docs.join(file)).unwrap();
    let is_part = |character: char| character.is_ascii_alphanumeric() || character == '_';
    let words = text.split(|character: char| !is_part(character));
    let names = words.filter(|word| word.starts_with("bonsaidb_"));
    let names = names.map(|name| {
        let ends = ["_bucket", "_sum", "_count"];
        let end = ends.iter().find_map(|end| name.strip_suffix(*end));
        end.unwrap_or(name).to_owned()
    });
    names.collect()
}

#[test]
fn the_documentation_has_all_metrics_and_no_others() {
    let listed = ALL.iter().map(|metric| metric.name.to_owned());
    let listed = listed.collect::<BTreeSet<_>>();
    assert_eq!(named_in("operations/running.md"), listed);
    assert_eq!(named_in("operations/grafana/bonsaidb.json"), listed);
}

#[cfg(feature = "cluster")]
#[test]
fn the_documentation_has_all_cluster_metrics() {
    let named = named_in("operations/cluster.md");
    for metric in cluster::ALL {
        assert!(named.contains(metric.name), "{}", metric.name);
    }
}
