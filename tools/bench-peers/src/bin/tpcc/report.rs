//! The Markdown table of the results.

use std::collections::BTreeMap;

/// The engine that the others are divided by.
const BASELINE: &str = "sqlite";

/// The values of one figure: for each engine, one from each round.
type Rounds = BTreeMap<String, Vec<f64>>;

/// The figures by name, in the order of their first measurement.
#[derive(Default)]
pub struct Report(Vec<(String, Rounds)>);

impl Report {
    pub fn record(&mut self, figure: String, engine: &str, value: f64) {
        let index = self.0.iter().position(|(name, _)| *name == figure);
        let index = index.unwrap_or_else(|| {
            self.0.push((figure, Rounds::new()));
            self.0.len() - 1
        });
        let values = self.0[index].1.entry(engine.to_owned()).or_default();
        values.push(value);
    }

    pub fn print(&self, engines: &[String]) {
        if self.0.is_empty() {
            return;
        }
        println!(
            "| times SQLite (the figure itself) | {} |",
            engines.join(" | ")
        );
        println!("|---|{}", "--:|".repeat(engines.len()));
        for (figure, rounds) in &self.0 {
            let cells = engines.iter().map(|engine| cell(rounds, engine));
            println!("| {figure} | {} |", cells.collect::<Vec<_>>().join(" | "));
        }
        println!(
            "\nEach cell is a median of the rounds, and each ratio is to SQLite in the same round. \
             The workload is derived from TPC-C. This is no audited result, and is not comparable \
             to published ones."
        );
    }
}

fn cell(rounds: &Rounds, engine: &str) -> String {
    let Some(values) = rounds.get(engine) else {
        return String::new();
    };
    let value = rounded(median(values.clone()));
    match rounds.get(BASELINE) {
        Some(baseline) if engine != BASELINE => {
            let ratios = values.iter().zip(baseline).map(|(own, base)| own / base);
            format!("{} ({value})", rounded(median(ratios.collect())))
        }
        _ => format!("({value})"),
    }
}

/// Returns the median of at least one value.
fn median(mut values: Vec<f64>) -> f64 {
    values.sort_by(f64::total_cmp);
    f64::midpoint(values[(values.len() - 1) / 2], values[values.len() / 2])
}

/// Formats about three significant digits.
fn rounded(value: f64) -> String {
    let decimals = [100.0, 10.0, 1.0]
        .iter()
        .filter(|&&limit| value < limit)
        .count();
    format!("{value:.decimals$}")
}
