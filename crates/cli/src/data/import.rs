//! The `import` command: stores the documents of a file in batches.

use std::collections::BTreeSet;
use std::fs::File;
use std::io::{self, IsTerminal, Read};
use std::path::PathBuf;
use std::thread;
use std::time::{Duration, Instant};

use anyhow::{Context, Result};
use bonsaidb_http::gateway::{Method, NDJSON, Request};
use clap::{Args, ValueEnum};
use indicatif::{HumanCount, ProgressBar, ProgressStyle};
use tokio::sync::mpsc;

use super::import_input;
use crate::failure::ApiError;
use crate::target::{Target, items};

/// The number of batches that are read ahead.
const READ_AHEAD: usize = 2;
/// The interval of progress lines without a terminal.
const REPORT_INTERVAL: Duration = Duration::from_secs(10);

/// Adds a document for each line.
#[derive(Args, Clone, Debug)]
pub(super) struct Import {
    /// The collection
    collection: String,
    /// The file; defaults to standard input. Each line is {"id": 42, "doc": {...}}, as `list` and `export` print, or a
    /// document whose field "id" or "_id" becomes its id. A JSON array of documents also works
    file: Option<PathBuf>,
    /// The action for documents that already exist
    #[arg(long, value_enum, default_value_t)]
    existing: Existing,
    /// Assign new ids. This breaks references to the old ones
    #[arg(long)]
    renumber: bool,
    /// Store documents whose references have no target yet. Run `verify` after the last import
    #[arg(long)]
    skip_reference_checks: bool,
    /// Begin with this line
    #[arg(long, default_value_t = 1, value_name = "LINE")]
    from_line: usize,
}

#[derive(ValueEnum, Clone, Copy, Debug, Default)]
enum Existing {
    /// Stop with an error
    #[default]
    Fail,
    /// Keep the existing document
    Skip,
    /// Overwrite it
    Replace,
}

impl Import {
    pub async fn execute(self, target: &Target, database: &str) -> Result<()> {
        let (input, length) = self.open()?;
        let (sender, mut batches) = mpsc::channel(READ_AHEAD);
        let from_line = self.from_line.max(1);
        let reading = thread::spawn(move || import_input::read(input, from_line, sender));
        let mut existing = match self.existing {
            Existing::Fail => "fail",
            Existing::Skip => "skip",
            Existing::Replace => "replace",
        };
        let request = Request::new(Method::Post, ["db", database, "docs", &self.collection]);

        let request = request.with_query("renumber", &self.renumber.to_string());
        let request = request.with_query(
            "skip_reference_checks",
            &self.skip_reference_checks.to_string(),
        );
        let request = request.with_header("content-type", NDJSON);
        let mut progress = Progress::new(&self.collection, length);
        let (mut stored, mut skipped, mut ignored) = (0, 0, BTreeSet::new());
        let mut has_assigned_ids = false;
        while let Some(batch) = batches.recv().await {
            let (first, lines, end) = (batch.first, batch.lines, batch.end);
            let batch = request
                .clone()
                .with_query("existing", existing)
                .with_body(batch.text);
            let response = target.request_json(batch).await.map_err(|error| {
                progress.end();
                at_line(error, first, lines, stored, has_assigned_ids)
            })?;
            // From here on, a document that exists may be an earlier line of this file.
            if response["numbered"].is_number() {
                (existing, has_assigned_ids) = ("fail", true);
            }
            stored += response["stored"].as_u64().unwrap_or_default();
            skipped += response["skipped"].as_u64().unwrap_or_default();
            ignored.extend(items(&response["ignored"]).map(ToString::to_string));
            progress.report(stored + skipped, end, first + lines - 1);
        }
        progress.end();
        let read = reading
            .join()
            .map_err(|_| anyhow::anyhow!("the reader has panicked"))?;
        read.with_context(|| format!("{} documents are stored", HumanCount(stored)))?;
        let stored = HumanCount(stored);
        match skipped {
            0 => eprintln!("{stored} documents are stored"),
            _ => eprintln!(
                "{stored} documents are stored, {} were there",
                HumanCount(skipped)
            ),
        }
        if !ignored.is_empty() {
            let names = Vec::from_iter(ignored).join(", ");
            eprintln!(
                "warning: these fields were left out, since the type of the collection does not have them: {names}"
            );
        }
        Ok(())
    }

    fn open(&self) -> Result<(Box<dyn Read + Send>, Option<u64>)> {
        let Some(path) = self.file.as_ref().filter(|path| path.as_os_str() != "-") else {
            return Ok((Box::new(io::stdin()), None));
        };
        let file = File::open(path).with_context(|| format!("cannot read {}", path.display()))?;
        let length = file.metadata().ok().map(|metadata| metadata.len());
        Ok((Box::new(file), length))
    }
}

/// Adds the line number to an error, and the way to resume.
fn at_line(
    error: anyhow::Error,
    first: usize,
    lines: usize,
    stored: u64,
    has_assigned_ids: bool,
) -> anyhow::Error {
    let stored = HumanCount(stored);
    let next = format!("{stored} documents are stored. Resume with --from-line {first}");
    match error.downcast::<ApiError>() {
        Ok(ApiError(mut problem)) => {
            let location = match problem.line {
                Some(line) => format!("line {}", first + line - 1),
                None => format!("from line {first} on"),
            };
            let mut detail = problem.detail.replace("`renumber`", "`--renumber`");
            if has_assigned_ids && problem.status == 409 {
                detail += ". An earlier line without an id may have been given this one, so nothing is skipped or replaced: put the lines with ids first";
            }
            problem.detail = format!("{location}: {detail}\n{next}");
            ApiError(problem).into()
        }
        Err(error) => {
            let last = first + lines - 1;
            error.context(format!(
                "{stored} documents are stored, and it is not known whether those of lines {first} to {last} are: check, and resume with --from-line {first} or {}",
                last + 1
            ))
        }
    }
}

/// A progress bar on a terminal, and periodic lines otherwise.
struct Progress {
    bar: Option<ProgressBar>,
    name: String,
    length: Option<u64>,
    begun: Instant,
    reported_at: Instant,
}

impl Progress {
    fn new(name: &str, length: Option<u64>) -> Self {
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

    fn report(&mut self, documents: u64, bytes: u64, line: usize) {
        let seconds = self.begun.elapsed().as_secs_f64().max(0.001);
        #[allow(
            clippy::cast_possible_truncation,
            clippy::cast_precision_loss,
            clippy::cast_sign_loss
        )]
        let speed = (documents as f64 / seconds) as u64;
        let (documents, speed) = (HumanCount(documents), HumanCount(speed));
        let text = format!("{documents} documents   {speed}/s");
        if let Some(bar) = &self.bar {
            bar.set_message(text);
            bar.set_position(bytes);
        } else if self.reported_at.elapsed() >= REPORT_INTERVAL {
            self.reported_at = Instant::now();
            let percent = self.length.map(|length| 100 * bytes / length.max(1));
            let percent = percent.map_or_else(String::new, |percent| format!("{percent} %   "));
            eprintln!("{}  {percent}line {line}   {text}", self.name);
        }
    }

    fn end(&self) {
        if let Some(bar) = &self.bar {
            bar.finish_and_clear();
        }
    }
}
