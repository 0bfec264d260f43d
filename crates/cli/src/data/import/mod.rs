//! The `import` command: its arguments, its connection to the import pipeline, and its messages.

#[cfg(feature = "sqlite")]
mod sqlite;

use std::fs::File;
use std::io::{self, Read};
use std::ops::ControlFlow;
use std::path::{Path, PathBuf};

use anyhow::{Context, Result};
use bonsaidb_http::Problem;
use bonsaidb_http::internal::gateway::{Method, NDJSON, Request};
use bonsaidb_transfer::import::{self, Csv, ExtendedJson, JsonLines, Report, Source};
use bonsaidb_transfer::internal::remote::MEDIA_TYPE;
use bonsaidb_transfer::{self as transfer, Error};
use clap::{Args, ValueEnum};
use indicatif::HumanCount;
use tokio::sync::{mpsc, oneshot};

use super::progress::Progress;
use crate::failure::{ApiError, USAGE, failure};
use crate::target::{Target, collect_body};

/// Adds a document for each line or row.
#[derive(Args, Clone, Debug)]
#[allow(clippy::struct_excessive_bools)] // They are flags.
pub(super) struct Import {
    /// The collection
    #[arg(required_unless_present = "sqlite")]
    collection: Option<String>,
    /// The file; defaults to standard input. In JSON, each line is {"id": 42, "doc": {...}}, as `list` and `export` print, or a
    /// document whose field "id" or "_id" becomes its id. A JSON array of documents also works
    file: Option<PathBuf>,
    /// Read the tables of a SQLite file, each into the collection of its name
    #[arg(
        long,
        value_name = "FILE",
        conflicts_with_all = ["collection", "mongodb", "csv", "delimiter", "columns", "from_line"],
        conflicts_with_all = ["null", "escapes"]
    )]
    sqlite: Option<PathBuf>,
    /// A table or view of the SQLite file; defaults to all tables
    #[arg(long, value_name = "TABLE[=COLLECTION]", conflicts_with = "collection")]
    table: Vec<String>,
    /// Read the Extended JSON of `mongoexport`
    #[arg(long, conflicts_with = "csv")]
    mongodb: bool,
    /// Read CSV; the default for files that end in .csv or .tsv
    #[arg(long)]
    csv: bool,
    /// The character between the cells of CSV, or `tab`
    #[arg(long, value_parser = parse_delimiter, value_name = "CHARACTER")]
    delimiter: Option<u8>,
    /// The columns of CSV that has no header
    #[arg(long, value_delimiter = ',', value_name = "NAMES")]
    columns: Vec<String>,
    /// The unquoted cell of CSV that means NULL, such as \N or NA; defaults to an empty one
    #[arg(long, value_name = "MARKER", allow_hyphen_values = true)]
    null: Option<String>,
    /// Whether tab-separated rows are in PostgreSQL's text format, with \N for NULL and \n for a line break
    #[arg(long, value_name = "BOOL")]
    escapes: Option<bool>,
    /// The unit of numbers that are times or durations: s, ms, us, ns or julian
    #[arg(long, value_parser = parse_unit, value_name = "[COLUMN=]UNIT")]
    unit: Vec<(String, import::Unit)>,
    /// The time zone of times without an offset, such as UTC, +01:00 or Europe/Oslo
    #[arg(long, allow_hyphen_values = true)]
    zone: Option<String>,
    /// Keep a column of free-form documents as text, even if it looks like numbers
    #[arg(long, value_name = "COLUMN")]
    text: Vec<String>,
    /// The column with the ids, or several for a composite id
    #[arg(
        long,
        value_delimiter = ',',
        value_name = "COLUMNS",
        conflicts_with = "renumber"
    )]
    id: Vec<String>,
    /// Store a column in a field of another name
    #[arg(long, value_parser = parse_rename, value_name = "COLUMN=FIELD")]
    rename: Vec<(String, String)>,
    /// Leave out a column, or a field of JSON documents
    #[arg(long, value_name = "COLUMN")]
    ignore: Vec<String>,
    /// The action for documents that already exist
    #[arg(long, value_enum, default_value_t)]
    existing: Existing,
    /// Assign new ids. This is refused for a collection that others refer to
    #[arg(long)]
    renumber: bool,
    /// Store documents whose references have no target yet. Run `verify` after the last import
    #[arg(long)]
    skip_reference_checks: bool,
    /// Continue an interrupted import of the same input
    #[arg(long)]
    resume: bool,
    /// Begin again, although an import of this input is unfinished. Its documents stay
    #[arg(long, conflicts_with = "resume")]
    restart: bool,
    /// The name under which progress is recorded; defaults to the name of the file
    #[arg(long)]
    name: Option<String>,
    /// Leave out the rows before this line
    #[arg(long, default_value_t = 1, value_name = "LINE")]
    from_line: u64,
    /// Whether a later table of the SQLite file has targets of the references
    #[arg(skip)]
    precedes_targets: bool,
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

fn parse_delimiter(text: &str) -> Result<u8, &'static str> {
    match text.as_bytes() {
        b"tab" | b"\\t" => Ok(b'\t'),
        [byte] => Ok(*byte),
        _ => Err("expected one ASCII character, or `tab`"),
    }
}

fn parse_rename(text: &str) -> Result<(String, String), &'static str> {
    let (column, field) = text.rsplit_once('=').ok_or("expected COLUMN=FIELD")?;
    Ok((column.to_owned(), field.to_owned()))
}

fn parse_unit(text: &str) -> transfer::Result<(String, import::Unit)> {
    let (column, unit) = text.rsplit_once('=').unwrap_or(("*", text));
    Ok((column.to_owned(), unit.parse()?))
}

impl Import {
    pub async fn execute(self, target: &Target, database: &str) -> Result<()> {
        let collection = match &self.sqlite {
            #[cfg(feature = "sqlite")]
            Some(path) => return self.run_sqlite(target, database, path).await,
            #[cfg(not(feature = "sqlite"))]
            Some(_) => return Err(crate::failure::no_sqlite()),
            None => self.collection.as_deref().unwrap_or_default(),
        };
        let path = self.file.as_deref().filter(|path| path.as_os_str() != "-");
        let ends_in = |wanted| {
            path.and_then(Path::extension)
                .is_some_and(|found| found.eq_ignore_ascii_case(wanted))
        };
        let has_tabs = ends_in("tsv") || self.escapes == Some(true);
        let is_csv = self.csv || ends_in("csv") || has_tabs;
        if !is_csv && (self.delimiter.is_some() || !self.columns.is_empty() || self.null.is_some())
        {
            return Err(failure(
                USAGE,
                "`--null`, `--delimiter` and `--columns` need `--csv`",
            ));
        }
        let delimiter = self
            .delimiter
            .unwrap_or(if has_tabs { b'\t' } else { b',' });
        let name = path
            .and_then(Path::file_name)
            .map_or("stdin".into(), |name| name.to_string_lossy().into_owned());
        let ((input, length), columns) = (open(path)?, self.columns.clone());
        let null = self.null.clone();
        self.run(target, database, collection, length, move || {
            let columns = columns.iter().map(String::as_str).collect::<Vec<_>>();
            Ok(if self.mongodb {
                Box::new(ExtendedJson::new(name, input))
            } else if is_csv {
                let csv = Csv::with_format(name, input, delimiter, &columns)?;
                Box::new(
                    null.iter()
                        .fold(self.escapes.into_iter().fold(csv, Csv::escapes), Csv::null),
                )
            } else {
                Box::new(JsonLines::new(name, input))
            })
        })
        .await
        .map(drop)
    }

    fn options(&self) -> import::Import {
        let mut options = import::Import::new()
            .first_row(self.from_line)
            .precedes_targets(self.precedes_targets)
            .existing(match self.existing {
                Existing::Fail => import::Existing::Fail,
                Existing::Skip => import::Existing::Skip,
                Existing::Replace => import::Existing::Replace,
            });
        for (is_set, set) in [
            (self.renumber, import::Import::renumber as fn(_) -> _),
            (
                self.skip_reference_checks,
                import::Import::skip_reference_checks,
            ),
            (self.resume, import::Import::resume),
            (self.restart, import::Import::restart),
        ] {
            if is_set {
                options = set(options);
            }
        }
        options = self.name.iter().fold(options, import::Import::name);
        options = self.id.iter().fold(options, import::Import::id);
        options = self.ignore.iter().fold(options, import::Import::ignore);
        options = self.text.iter().fold(options, import::Import::text);
        options = self.zone.iter().fold(options, import::Import::zone);
        options = self
            .unit
            .iter()
            .fold(options, |options, (path, unit)| options.unit(path, *unit));
        self.rename
            .iter()
            .fold(options, |options, (column, field)| {
                options.rename(column, field)
            })
    }

    /// Imports one source, and prints the result. `length` is its size, unless it knows that itself.
    async fn run(
        &self,
        target: &Target,
        database: &str,
        collection: &str,
        length: Option<u64>,
        open: impl FnOnce() -> transfer::Result<Box<dyn Source>> + Send + 'static,
    ) -> Result<Report> {
        let request = Request::new(Method::Post, ["db", database, "docs", collection]);
        let local = match target {
            Target::Local(storage) => {
                // An import of no lines gives the API's errors for a wrong name.
                target
                    .request(request.clone().with_header("content-type", NDJSON))
                    .await?;
                let database = storage.database_by_name(database).await?.into_blocking();
                // This handle would run no validators, and the API does.
                (!database.schematic().is_governed()).then_some(database)
            }
            Target::Remote { .. } => None,
        };
        let (options, collection) = (self.options(), collection.to_owned());
        let (sender, calls) = mpsc::channel(1);
        let importing = tokio::task::spawn_blocking(move || {
            let mut source = open()?;
            let mut progress = Progress::new(&collection, source.describe().size.or(length));
            let mut seen = Report::default();
            let mut observe = |report: &Report| {
                for warning in new_warnings(&seen, report) {
                    progress.warn(&warning);
                }
                seen = report.clone();
                progress.report(
                    report.stored + report.skipped + report.resumed,
                    report.progress,
                );
                ControlFlow::Continue(())
            };
            let result = match local {
                Some(database) => {
                    options.run_with_progress(&mut *source, &database, &collection, observe)
                }
                None => options.run_remote(&mut *source, &|call| send(&sender, call), &mut observe),
            };
            progress.end();
            result
        });
        let forwarded = forward(target, request, calls).await;
        importing
            .await?
            .inspect(print)
            .map_err(|error| explain(error, forwarded.err()))
    }
}

fn open(path: Option<&Path>) -> Result<(Box<dyn Read + Send>, Option<u64>)> {
    let Some(path) = path else {
        return Ok((Box::new(io::stdin()), None));
    };
    let file = File::open(path).with_context(|| format!("cannot read {}", path.display()))?;
    let length = file.metadata().ok().map(|metadata| metadata.len());
    Ok((Box::new(file), length.filter(|length| *length > 0)))
}

/// A call of the pipeline's threads, and the channel for its response.
type Call = (Vec<u8>, oneshot::Sender<Vec<u8>>);

fn send(calls: &mpsc::Sender<Call>, call: Vec<u8>) -> transfer::Result<Vec<u8>> {
    let (sender, response) = oneshot::channel();
    calls
        .blocking_send((call, sender))
        .map_err(|_| Error::Cancelled)?;
    response.blocking_recv().map_err(|_| Error::Cancelled)
}

/// Sends calls to the server until the import ends. A failure cancels the import.
async fn forward(target: &Target, request: Request, mut calls: mpsc::Receiver<Call>) -> Result<()> {
    let request = request.with_header("content-type", MEDIA_TYPE);
    while let Some((call, sender)) = calls.recv().await {
        let response = target.request(request.clone().with_body(call)).await?;
        let _ = sender.send(collect_body(response.body).await?);
    }
    Ok(())
}

fn print(report: &Report) {
    let counts = [
        (report.skipped, "were there"),
        (report.resumed, "were imported before"),
    ];
    let counts = counts.map(|(count, text)| {
        if count > 0 {
            format!(", {} {text}", HumanCount(count))
        } else {
            String::new()
        }
    });
    let subject = if report.stored == 1 {
        "document is"
    } else {
        "documents are"
    };
    eprintln!(
        "{} {subject} stored{}",
        HumanCount(report.stored),
        counts.concat()
    );
    print_warnings(report);
}

fn new_warnings(seen: &Report, report: &Report) -> Vec<String> {
    let names: Vec<_> = report
        .ignored
        .difference(&seen.ignored)
        .map(|name| format!("{name:?}"))
        .collect();
    let ignored = (!names.is_empty()).then(|| {
        let names = names.join(", ");
        format!(
            "these fields are left out, since the type of the collection does not have \
             them: {names}"
        )
    });
    report
        .warnings
        .difference(&seen.warnings)
        .cloned()
        .chain(ignored)
        .collect()
}

fn print_warnings(report: &Report) {
    if report.has_deferred_checks {
        eprintln!("note: some references have no target yet. The end of the import checks them");
    }
    for error in &report.index_errors {
        eprintln!("warning: {error}");
    }
}

/// Adds the stored part and the way to resume to an error. `failed_request` is the cause of a cancellation.
fn explain(error: Error, failed_request: Option<anyhow::Error>) -> anyhow::Error {
    let (cause, report) = match error {
        Error::Partial { cause, report } => (*cause, Some(report)),
        cause => (cause, None),
    };
    let is_stored = matches!(cause, Error::Dangling(_));
    let mut problem = match failed_request.map(anyhow::Error::downcast) {
        Some(Ok(ApiError(problem))) => problem,
        Some(Err(error)) => Problem::new(503, "unavailable", format!("{error:#}")),
        None => Problem {
            detail: cause.to_string(),
            ..cause.into()
        },
    };
    for option in ["delimiter", "existing", "renumber", "resume", "restart"] {
        problem.detail = problem
            .detail
            .replace(&format!("`{option}`"), &format!("`--{option}`"));
    }
    for (api, command) in [
        ("`rename` or `ignore`", "`--rename` or `--ignore`"),
        ("a `unit`", "a `--unit`"),
        ("another `unit`", "another `--unit`"),
        ("a `zone`", "a `--zone`"),
        ("the `zone`", "the `--zone`"),
        ("this `zone`", "this `--zone`"),
        ("set `null`", "set `--null`"),
        ("with `null`", "with `--null`"),
        ("Set `escapes`", "Set `--escapes`"),
        ("as `text`", "as `--text`"),
        ("with `ignore`", "with `--ignore`"),
        ("use `ignore`", "use `--ignore`"),
        ("its `name`", "its `--name`"),
        ("own `name`", "own `--name`"),
    ] {
        problem.detail = problem.detail.replace(api, command);
    }
    if let Some(report) = &report {
        print_warnings(report);
    }
    if is_stored {
        return ApiError(problem).into();
    }
    if problem.kind == "urn:bonsaidb:reference-not-found" {
        problem.detail += ". If its target comes later, pass `--skip-reference-checks`";
    }
    let doubt = if problem.status >= 500 {
        ", and perhaps one more batch"
    } else {
        ""
    };
    let advice = match report {
        Some(report) if report.is_resumable => format!(
            "{} documents are stored{doubt}. Continue with --resume",
            HumanCount(report.stored)
        ),
        Some(report) => format!(
            "{} documents are stored{doubt}. The rest begins at --from-line {}",
            HumanCount(report.stored),
            report.last_row + 1
        ),
        None if doubt.is_empty() => {
            "This run has stored no documents in this collection".to_owned()
        }
        None => "The first batch may be stored. Continue with --resume".to_owned(),
    };
    problem.detail = format!("{}\n{advice}", problem.detail);
    ApiError(problem).into()
}
