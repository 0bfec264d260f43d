//! The result table of the cluster benchmark: the samples of all rounds, printed as Markdown.

use std::collections::HashMap;

use super::deployment::System::{self, Etcd, Leader, Quorum, Single};
use super::measure::Sample;
use super::workload::Workload;

#[derive(Default)]
pub struct Table(HashMap<(System, Workload, usize), Vec<Sample>>);

impl Table {
    pub fn add(&mut self, system: System, workload: Workload, clients: usize, sample: Sample) {
        self.0
            .entry((system, workload, clients))
            .or_default()
            .push(sample);
    }

    pub fn print(&self, systems: &[System], rows: &[(Workload, usize)]) {
        let mut pairs = vec![(Quorum, Single), (Leader, Single), (Quorum, Etcd)];
        pairs.retain(|(above, below)| systems.contains(above) && systems.contains(below));
        print!("| per second (p50 / p99 in ms; the servers' CPU per request) | clients |");
        for system in systems {
            print!(" {} |", system.title());
        }
        for (above, below) in &pairs {
            print!(" {} / {} |", above.title(), below.title());
        }
        println!("\n|---|{}", "--:|".repeat(1 + systems.len() + pairs.len()));
        for &(workload, clients) in rows {
            let median = |system| self.median(system, workload, clients);
            let figures = systems.iter().map(|system| median(*system).map(figures));
            let ratios = pairs.iter().map(|(above, below)| {
                Some(format!("{:.2}", ratio(median(*above), median(*below))?))
            });
            let cells = figures.chain(ratios).map(Option::unwrap_or_default);
            println!(
                "| {} | {clients} | {} |",
                workload.title(),
                cells.collect::<Vec<_>>().join(" | ")
            );
        }
        println!();
        self.print_against_etcd(rows);
        self.print_spread(systems, rows);
    }

    fn print_against_etcd(&self, rows: &[(Workload, usize)]) {
        let cells = rows.iter().filter_map(|&(workload, clients)| {
            let median = |system| self.median(system, workload, clients);
            Some((
                ratio(median(Quorum), median(Etcd))?,
                workload.title(),
                clients,
            ))
        });
        if let Some((worst, title, clients)) = cells.clone().min_by(|a, b| a.0.total_cmp(&b.0)) {
            let (product, count) = cells.fold((1.0, 0.0), |(product, count), cell| {
                (product * cell.0, count + 1.0)
            });
            let mean = f64::powf(product, 1.0 / count);
            println!("- quorum / etcd, geometric mean of {count} cells: {mean:.2}");
            println!("- quorum / etcd, worst cell: {worst:.2} ({title}, {clients} clients)");
        }
    }

    fn print_spread(&self, systems: &[System], rows: &[(Workload, usize)]) {
        for &(ten, clients) in rows {
            let one = match ten {
                Workload::Spread => Workload::Write,
                Workload::SpreadInProcess => Workload::WriteInProcess,
                _ => continue,
            };
            for &system in systems {
                let median = |workload| self.median(system, workload, clients);
                if let Some(ratio) = ratio(median(ten), median(one)) {
                    let (system, title) = (system.title(), one.title());
                    println!(
                        "- {system}, 10 databases / 1: {ratio:.2} ({title}, {clients} clients)"
                    );
                }
            }
        }
    }

    fn median(&self, system: System, workload: Workload, clients: usize) -> Option<Sample> {
        Some(Sample::median(self.0.get(&(system, workload, clients))?))
    }
}

fn figures(sample: Sample) -> String {
    let (p50, p99, cpu) = (sample.p50_ms, sample.p99_ms, sample.cpu_us);
    format!(
        "{:.0} ({p50:.2} / {p99:.1}; {cpu:.0} µs)",
        sample.per_second
    )
}

fn ratio(above: Option<Sample>, below: Option<Sample>) -> Option<f64> {
    Some(above?.per_second / below?.per_second)
}
