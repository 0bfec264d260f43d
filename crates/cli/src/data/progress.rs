//! The progress display of imports and exports.

use std::io::{self, IsTerminal};
use std::time::{Duration, Instant};

use indicatif::{HumanCount, ProgressBar, ProgressStyle};

/// The interval of progress lines without a terminal.
const REPORT_INTERVAL: Duration = Duration::from_secs(10);

/// A progress bar on a terminal, and periodic lines otherwise.
pub(super) struct Progress {
    bar: Option<ProgressBar>,
    name: String,
    length: Option<u64>,
    begun: Instant,
    reported_at: Instant,
}

impl Progress {
    pub fn new(name: &str, length: Option<u64>) -> Self {
        let bar = io::stderr().is_terminal().then(|| {
            let bar = length.map_or_else(ProgressBar::new_spinner, ProgressBar::new);
            let template = match length {
                Some(_) => "{prefix}  {bar:14}  {percent:>3} %   {msg}   {eta} left",
                None => "{prefix}  {msg}",
            };
            if let Ok(style) = ProgressStyle::with_template(template) {
                bar.set_style(style.progress_chars("##-"));
            }
            bar.set_prefix(name.to_owned());
            bar
        });
        let now = Instant::now();
        Self {
            bar,
            name: name.to_owned(),
            length,
            begun: now,
            reported_at: now,
        }
    }

    pub fn report(&mut self, documents: u64, bytes: u64) {
        let seconds = self.begun.elapsed().as_secs_f64().max(0.001);
        #[allow(
            clippy::cast_possible_truncation,
            clippy::cast_precision_loss,
            clippy::cast_sign_loss
        )]
        let speed = (documents as f64 / seconds) as u64;
        let (documents, speed) = (HumanCount(documents), HumanCount(speed));
        self.show(format!("{documents} documents   {speed}/s"), bytes);
    }

    pub fn show(&mut self, text: String, bytes: u64) {
        if let Some(bar) = &self.bar {
            bar.set_message(text);
            bar.set_position(bytes);
        } else if self.reported_at.elapsed() >= REPORT_INTERVAL {
            self.reported_at = Instant::now();
            let percent = self.length.map(|length| 100 * bytes / length.max(1));
            let percent = percent.map_or_else(String::new, |percent| format!("{percent} %   "));
            eprintln!("{}  {percent}{text}", self.name);
        }
    }

    pub fn warn(&self, text: &str) {
        let print = || eprintln!("warning: {text}");
        self.bar
            .as_ref()
            .map_or_else(print, |bar| bar.suspend(print));
    }

    pub fn end(&self) {
        if let Some(bar) = &self.bar {
            bar.finish_and_clear();
        }
    }
}
