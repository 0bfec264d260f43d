//! The figures of all rounds, printed as Markdown tables of medians. Less is better in every row.

use std::fmt;

use crate::engine::System;

pub struct Report {
    systems: Vec<System>,
    table: &'static str,
    rows: Vec<Row>,
}

struct Row {
    table: &'static str,
    name: String,
    samples: [Vec<f64>; System::ALL.len()],
}

impl Report {
    pub fn new(systems: &[System]) -> Self {
        Self {
            systems: systems.to_vec(),
            table: "",
            rows: Vec::new(),
        }
    }

    /// Chooses the table of the next figures.
    pub fn table(&mut self, title: &'static str) {
        eprintln!("measuring: {title}");
        self.table = title;
    }

    pub fn add(&mut self, name: &str, system: System, figure: f64) {
        eprintln!("  {name}: {} {}", system.name(), number(figure));
        let known = self
            .rows
            .iter()
            .position(|row| row.table == self.table && row.name == name);
        let index = known.unwrap_or_else(|| {
            self.rows.push(Row {
                table: self.table,
                name: name.to_owned(),
                samples: Default::default(),
            });
            self.rows.len() - 1
        });
        self.rows[index].samples[system as usize].push(figure);
    }
}

impl Row {
    fn median(&self, system: System) -> Option<f64> {
        let samples = &self.samples[system as usize];
        (!samples.is_empty()).then(|| quantile(samples, 0.5))
    }

    fn ratio(&self) -> Option<String> {
        let ratio = self.median(System::Fts5)? / self.median(System::Bonsai)?;
        let emphasis = if ratio < 1.0 { "**" } else { "" };
        Some(format!("{emphasis}{}{emphasis}", number(ratio)))
    }
}

impl fmt::Display for Report {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        for rows in self.rows.chunk_by(|a, b| a.table == b.table) {
            let mut systems = self.systems.clone();
            systems.retain(|system| rows[0].median(*system).is_some());
            let names = systems.iter().map(|system| system.name().to_owned());
            f.write_str(&header(
                rows[0].table,
                names.chain(["FTS5 / BonsaiDb".to_owned()]),
            ))?;
            for row in rows {
                let cells = systems.iter().map(|system| row.median(*system).map(number));
                f.write_str(&line(
                    &row.name,
                    cells.chain([row.ratio()]).map(Option::unwrap_or_default),
                ))?;
            }
        }
        Ok(())
    }
}

pub fn header(title: &str, columns: impl Iterator<Item = String> + Clone) -> String {
    format!(
        "\n{}|---|{}\n",
        line(title, columns.clone()),
        "--:|".repeat(columns.count())
    )
}

pub fn line(name: &str, cells: impl Iterator<Item = String>) -> String {
    format!("| {name} | {} |\n", cells.collect::<Vec<_>>().join(" | "))
}

/// The nearest-rank quantile, or NaN without samples.
pub fn quantile(samples: &[f64], share: f64) -> f64 {
    let mut sorted = samples.to_vec();
    sorted.sort_by(f64::total_cmp);
    let rank = share * samples.len() as f64;
    (1..)
        .zip(sorted)
        .find(|(position, _)| f64::from(*position) >= rank)
        .map_or(f64::NAN, |(_, sample)| sample)
}

/// Formats a figure with at most three significant digits.
pub fn number(figure: f64) -> String {
    match figure {
        ..10.0 => format!("{figure:.2}"),
        10.0..100.0 => format!("{figure:.1}"),
        _ => {
            let unit = 10_f64.powf(figure.log10().floor() - 2.0);
            let mut digits = format!("{:.0}", (figure / unit).round() * unit);
            for position in (1..digits.len().saturating_sub(2)).rev().step_by(3) {
                digits.insert(position, ',');
            }
            digits
        }
    }
}
