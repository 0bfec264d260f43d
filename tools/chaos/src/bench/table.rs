//! The result table of the cluster benchmark: the samples of all rounds, printed as Markdown.

use std::collections::HashMap;

use super::System::{self, Etcd, Leader, Quorum, Single};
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

    pub fn print(&self) {
        print!("| per second (p50 / p99 in ms) | clients | one node | quorum | one leader | etcd ");
        println!("| quorum / one node | one leader / one node | quorum / etcd |");
        println!("|---|{}", "--:|".repeat(8));
        for (workload, clients) in Workload::rows() {
            let median = |system| self.median(system, workload, clients);
            let figures = [Single, Quorum, Leader, Etcd].map(|system| figures(median(system)));
            let ratios = [(Quorum, Single), (Leader, Single), (Quorum, Etcd)]
                .map(|(above, below)| ratio(median(above), median(below)));
            let (figures, ratios) = (figures.join(" | "), ratios.join(" | "));
            println!(
                "| {} | {clients} | {figures} | {ratios} |",
                workload.title()
            );
        }
        println!("\n| 10 databases / 1 database, 16 clients | one node | quorum | one leader |");
        println!("|---|--:|--:|--:|");
        for (ten, one) in [
            (Workload::Spread, Workload::Write),
            (Workload::SpreadInProcess, Workload::WriteInProcess),
        ] {
            let ratios = [Single, Quorum, Leader]
                .map(|system| ratio(self.median(system, ten, 16), self.median(system, one, 16)));
            println!("| {} | {} |", one.title(), ratios.join(" | "));
        }
    }

    fn median(&self, system: System, workload: Workload, clients: usize) -> Option<Sample> {
        Some(Sample::median(self.0.get(&(system, workload, clients))?))
    }
}

fn figures(sample: Option<Sample>) -> String {
    sample.map_or_else(String::new, |sample| {
        let (p50, p99) = (sample.p50_ms, sample.p99_ms);
        format!("{:.0} ({p50:.2} / {p99:.1})", sample.per_second)
    })
}

fn ratio(above: Option<Sample>, below: Option<Sample>) -> String {
    above.zip(below).map_or_else(String::new, |(above, below)| {
        format!("{:.2}", above.per_second / below.per_second)
    })
}
