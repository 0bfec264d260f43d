//! A writer for the Prometheus text exposition format, version 0.0.4.

use std::fmt::{Display, Write};

use bonsaidb_local::statistics::Durations;

/// The media type of the format.
pub(crate) const CONTENT_TYPE: &str = "text/plain; version=0.0.4; charset=utf-8";

/// The type of a metric.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Kind {
    /// A number that only increases, until a restart.
    Counter,
    /// A current value.
    Gauge,
    /// A distribution of durations.
    Histogram,
}

/// A metric that the server prints.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Metric {
    pub name: &'static str,
    pub kind: Kind,
    pub help: &'static str,
}

/// A label and its value.
pub(super) type Label<'a> = (&'static str, &'a str);

/// The output buffer.
#[derive(Debug, Default)]
pub(super) struct Exposition {
    text: String,
}

impl Exposition {
    /// Begins a metric. Its samples follow.
    pub fn begin(&mut self, metric: Metric) -> Samples<'_> {
        let Metric { name, kind, help } = metric;
        let kind = format!("{kind:?}").to_lowercase();
        self.write(format_args!("# HELP {name} {help}\n# TYPE {name} {kind}\n"));
        Samples {
            exposition: self,
            name,
        }
    }

    pub fn into_text(self) -> String {
        self.text
    }

    fn write(&mut self, text: std::fmt::Arguments<'_>) {
        let _ = self.text.write_fmt(text); // Writing to a string cannot fail.
    }

    fn sample(&mut self, (name, end): (&str, &str), labels: &[Label<'_>], value: impl Display) {
        self.write(format_args!("{name}{end}"));
        for (index, (label, text)) in labels.iter().enumerate() {
            let before = if index == 0 { '{' } else { ',' };
            let text = text.replace('\\', "\\\\").replace('"', "\\\"");
            let text = text.replace('\n', "\\n");
            self.write(format_args!("{before}{label}=\"{text}\""));
        }
        let after = if labels.is_empty() { "" } else { "}" };
        self.write(format_args!("{after} {value}\n"));
    }
}

/// The samples of one metric.
pub(super) struct Samples<'a> {
    exposition: &'a mut Exposition,
    name: &'static str,
}

impl Samples<'_> {
    pub fn add(&mut self, labels: &[Label<'_>], value: impl Display) {
        self.exposition.sample((self.name, ""), labels, value);
    }

    /// Adds a histogram: a sample for each bucket, the sum and the count.
    pub fn add_durations(&mut self, labels: &[Label<'_>], durations: &Durations) {
        let bounds = durations.up_to();
        let bounds = bounds.map(|(bound, count)| (bound.as_secs_f64().to_string(), count));
        for (bound, count) in bounds.chain([("+Inf".to_owned(), durations.count())]) {
            let with_bound = [labels, &[("le", &*bound)]].concat();
            let name = (self.name, "_bucket");
            self.exposition.sample(name, &with_bound, count);
        }
        let sum = durations.sum().as_secs_f64();
        self.exposition.sample((self.name, "_sum"), labels, sum);
        let count = durations.count();
        self.exposition.sample((self.name, "_count"), labels, count);
    }
}
