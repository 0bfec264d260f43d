//! The `export` command: writes collections as JSON lines, CSV or a SQLite file.

use std::ops::ControlFlow;
use std::path::PathBuf;
use std::{io, iter};

use anyhow::{Result, bail};
use bonsaidb_http::internal::gateway::Body;
use bonsaidb_transfer::export::{self, ExportError, TextFormat};
use clap::Args;
use indicatif::HumanCount;
use tokio::runtime::Handle;

use super::progress::Progress;
use crate::failure::{CONFLICT, DAMAGED, USAGE, failure};
use crate::target::{Target, get};

/// Writes collections to files.
#[derive(Args, Clone, Debug)]
pub(super) struct Export {
    /// The collections; defaults to all. Without `--to` or `--sqlite`, a single one is printed
    collections: Vec<String>,
    /// The folder, in which each collection gets a file
    #[arg(long, value_name = "FOLDER", group = "output")]
    to: Option<PathBuf>,
    /// Write a SQLite file, with a table for each collection
    #[arg(long, value_name = "FILE", group = "output")]
    sqlite: Option<PathBuf>,
    /// Write CSV instead of JSON lines
    #[arg(long, conflicts_with = "sqlite")]
    csv: bool,
    /// Replace existing files
    #[arg(long, requires = "output")]
    overwrite: bool,
}

impl Export {
    pub async fn execute(self, target: &Target, database: &str) -> Result<()> {
        let mut request = get(["db", database, "export"]);
        for collection in &self.collections {
            request = request.with_query("collections", collection);
        }
        let Body::Stream(mut body) = target.request(request).await?.body else {
            bail!("the response is not a stream");
        };
        let runtime = Handle::current();
        let chunks = iter::from_fn(move || runtime.block_on(body.next()).transpose());
        tokio::task::spawn_blocking(move || {
            self.write(export::Export::from_dump(chunks).map_err(with_status)?)
        })
        .await?
    }

    fn write(&self, export: export::Export<'_>) -> Result<()> {
        if !export.is_one_snapshot() {
            eprintln!(
                "warning: each collection and shard has its own snapshot, so a transaction at \
                 this moment may be exported in part"
            );
        }
        let format = if self.csv {
            TextFormat::Csv
        } else {
            TextFormat::JsonLines
        };
        let has_files = self.sqlite.is_some() || self.to.is_some();
        let export = with_progress(export.overwrite(self.overwrite), has_files);
        let exported = match (&self.sqlite, &self.to) {
            #[cfg(feature = "sqlite")]
            (Some(file), _) => export.write_sqlite(file),
            #[cfg(not(feature = "sqlite"))]
            (Some(_), _) => return Err(crate::failure::no_sqlite()),
            (None, Some(folder)) => export.write_folder(format, folder),
            (None, None) => {
                return match export.write_stream(format, io::stdout()) {
                    Err(ExportError::Write { cause, .. })
                        if cause.kind() == io::ErrorKind::BrokenPipe =>
                    {
                        Ok(())
                    }
                    written => written.map(drop).map_err(with_status),
                };
            }
        };
        for one in exported.map_err(with_status)? {
            let name = self.to.clone().unwrap_or_default().join(&one.name);
            eprintln!(
                "{}  {} documents",
                name.display(),
                HumanCount(one.documents)
            );
        }
        if self.collections.is_empty() {
            eprintln!(
                "note: an export omits the key-value store. `kv list` reads it, and a backup \
                 keeps it"
            );
        }
        Ok(())
    }
}

/// Warns of lost fields at once, since a later collection may fail.
fn with_progress(export: export::Export<'_>, shows_counts: bool) -> export::Export<'_> {
    let (mut progress, mut warned) = (Progress::new("export", None), None);
    export.on_progress(move |now| {
        if !now.ignored.is_empty() && warned.as_ref() != Some(&now.collection) {
            warned = Some(now.collection.clone());
            progress.warn(&format!(
                "the type of `{}` lacks the stored fields {:?}, so they were left out. The \
                 plain `bonsaidb` binary exports them from the folder",
                now.collection,
                Vec::from_iter(&now.ignored)
            ));
        }
        if !shows_counts {
            return ControlFlow::Continue(());
        }
        progress.show(
            format!(
                "{}   {} read   {} written",
                now.collection,
                HumanCount(now.read),
                HumanCount(now.written)
            ),
            0,
        );
        ControlFlow::Continue(())
    })
}

/// Gives an error its exit status.
fn with_status(error: ExportError) -> anyhow::Error {
    match error {
        ExportError::Database(error) => error.into(),
        ExportError::Exists(_) => failure(CONFLICT, error.to_string()),
        ExportError::NotOneCollection(count) => failure(
            USAGE,
            format!(
                "there are {count} collections: name one, or specify an output folder with `--to`"
            ),
        ),
        ExportError::Unreadable { .. } => failure(
            DAMAGED,
            format!(
                "{error}\nIf a newer program wrote them, export with that one, or with the plain \
                 `bonsaidb` binary. For damage, see docs/operations/damage.md"
            ),
        ),
        _ => error.into(),
    }
}
