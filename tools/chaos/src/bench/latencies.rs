//! A table of latencies, printed as Markdown.

use std::time::Duration;

pub fn print_head() {
    println!("\n| | requests | p50 in ms | p99 in ms | max in ms |\n|---|--:|--:|--:|--:|");
}

pub fn print_row(title: &str, mut latencies: Vec<Duration>) {
    latencies.sort_unstable();
    let count = latencies.len();
    let [p50, p99, max] = [50, 99, 100].map(|rank| {
        let latency = latencies.get(count * rank / 100).or(latencies.last());
        latency.map_or(f64::NAN, |latency| latency.as_secs_f64() * 1e3)
    });
    println!("| {title} | {count} | {p50:.2} | {p99:.2} | {max:.1} |");
}
