//! The measurements of the events benchmark over a growing size and over time, and their plots.
#![allow(clippy::cast_precision_loss)]

use std::path::Path;
use std::time::Duration;

use plotters::prelude::*;

use crate::Result;
use crate::event::Events;
use crate::rounds::{length, rate};
use crate::workloads::{Run, Scale};

const FIRST_SIZE: u64 = 100_000;
const COLORS: [RGBColor; 2] = [RGBColor(0x2f, 0x9e, 0x6e), RGBColor(0x6a, 0x78, 0x8c)];

/// The points of one database. Each has its position, and a value for each panel.
pub type Series = Vec<(f64, Vec<f64>)>;

/// The labels of a plot.
pub struct Plot {
    axis: &'static str,
    panels: &'static [&'static str],
}

pub const GROWTH: Plot = Plot {
    axis: "million events",
    panels: &[
        "a get, µs",
        "a page of ten, µs",
        "a commit of one event, µs",
        "bytes on disk for each event",
    ],
};

pub const RETENTION: Plot = Plot {
    axis: "minutes",
    panels: &[
        "megabytes on disk",
        "the slowest step of the minute, ms",
        "steps a second",
    ],
};

/// Loads events, and measures each time that their number has doubled.
pub fn growth<D: Events>(folder: &Path, scale: Scale) -> Result<Series> {
    let (mut run, mut series) = (Run::<D>::open(folder, scale)?, Series::new());
    while run.count() < scale.events {
        run.load((2 * run.count()).max(FIRST_SIZE).min(scale.events))?;
        let (count, bytes) = (run.count(), length(folder)?);
        let values = vec![
            1e6 / rate(scale.time, || run.get())?,
            1e6 / rate(scale.time, || run.page())?,
            1e6 / rate(scale.time, || run.insert(1).map(drop))?,
            bytes as f64 / count as f64,
        ];
        series.push((count as f64 / 1e6, values));
    }
    Ok(series)
}

/// Replaces the oldest events by new ones, and measures each minute.
pub fn retention<D: Events>(folder: &Path, scale: Scale, minutes: u32) -> Result<Series> {
    let mut run = Run::<D>::open(folder, scale)?;
    run.load(scale.events)?;
    run.age()?;
    let measure = |minute| {
        let [steps, slowest] = run.retain(Duration::from_secs(60))?;
        let megabytes = length(folder)? as f64 / 1e6;
        Ok((f64::from(minute), vec![megabytes, slowest, steps]))
    };
    (1..=minutes).map(measure).collect()
}

impl Plot {
    /// Writes an SVG file with a line for each database in each panel.
    pub fn draw(&self, path: &Path, databases: &[(&str, Series)]) -> Result {
        let rows = self.panels.len().div_ceil(2);
        let root = SVGBackend::new(path, (840, 260 * u32::try_from(rows)?)).into_drawing_area();
        root.fill(&WHITE)?;
        let points = || databases.iter().flat_map(|(_, series)| series);
        let right = points().map(|(x, _)| *x).fold(0., f64::max);
        let areas = root.split_evenly((rows, 2));
        for (panel, (title, area)) in self.panels.iter().zip(&areas).enumerate() {
            let top = points().map(|(_, values)| values[panel]).fold(0., f64::max);
            let mut chart = ChartBuilder::on(area)
                .caption(title, ("sans-serif", 17))
                .margin(12)
                .x_label_area_size(38)
                .y_label_area_size(44)
                .build_cartesian_2d(0.0..right, 0.0..top * 1.1)?;
            chart
                .configure_mesh()
                .max_light_lines(0)
                .label_style(("sans-serif", 14))
                .x_labels(6)
                .y_labels(6)
                .y_label_formatter(&|value| format!("{value:.0}"))
                .x_desc(self.axis)
                .draw()?;
            for ((name, series), color) in databases.iter().zip(COLORS) {
                let line = series.iter().map(|(x, values)| (*x, values[panel]));
                let style = color.stroke_width(2);
                chart
                    .draw_series(LineSeries::new(line, style))?
                    .label(*name)
                    .legend(move |(x, y)| PathElement::new([(x, y), (x + 20, y)], style));
            }
            if panel == 0 {
                chart
                    .configure_series_labels()
                    .position(SeriesLabelPosition::LowerRight)
                    .label_font(("sans-serif", 14))
                    .draw()?;
            }
        }
        Ok(root.present()?)
    }
}
