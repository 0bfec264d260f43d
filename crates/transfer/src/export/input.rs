//! The input of an export: the envelopes of a dump, or their rows, with progress reports and a record of unreadable documents.

use std::collections::BTreeSet;
use std::fs::File;
use std::io::{BufRead, BufReader, BufWriter, Seek, Write};
use std::ops::ControlFlow;
use std::path::Path;

use super::error::{ExportError, Result, writing};
use crate::dump::envelope::Envelope;
use crate::dump::manifest::Outline;
use crate::dump::reader::{DumpReader, Line};
use crate::relational::column_type::Datum;
use crate::relational::inference::Inference;
use crate::relational::table::{Record, Table};

/// The number of documents between two progress reports.
const REPORT_INTERVAL: u64 = 256;
const NAMED_UNREADABLE_MAX: usize = 20;

/// The state of one collection's export. SQLite and CSV read all of its documents before they write one.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct Progress {
    /// The name of the collection.
    pub collection: String,
    /// The number of documents read.
    pub read: u64,
    /// The number of documents written.
    pub written: u64,
    /// The [fields that are left out](super::Exported::ignored), once all documents are read.
    pub ignored: BTreeSet<String>,
}

pub type Callback<'a> = Box<dyn FnMut(&Progress) -> ControlFlow<()> + Send + 'a>;

pub struct Input<'a> {
    reader: DumpReader<'a>,
    pub callback: Callback<'a>,
    pub progress: Progress,

    /// The number of unreadable documents in all collections so far.
    pub unreadable: u64,
    first_unreadable: Vec<String>,
}

/// The envelopes of a collection in a file without a name, and the table that holds them.
pub struct Spool<'a> {
    pub table: Table,
    file: File,
    folder: &'a Path,
    outline: &'a Outline,
}

impl<'a> Input<'a> {
    pub fn new(reader: DumpReader<'a>) -> Self {
        Self {
            reader,
            callback: Box::new(|_| ControlFlow::Continue(())),
            progress: Progress::default(),

            unreadable: 0,
            first_unreadable: Vec::new(),
        }
    }

    /// Passes each line of the next collection to `visit`, which returns whether it has written the line to the output.
    pub fn each_line(
        &mut self,
        outline: &Outline,
        mut visit: impl FnMut(&[u8], Envelope<'_>) -> Result<bool>,
    ) -> Result<()> {
        self.progress = Progress {
            collection: outline.name.clone(),
            ..Progress::default()
        };
        self.progress.ignored = loop {
            let line = match self.reader.read()? {
                Line::Envelope(line) => line,
                Line::End(trailer) => break trailer.ignored,
            };
            let envelope = Envelope::parse(line)?;
            let is_written = visit(line, envelope)?;
            if let Some((id, error)) = envelope.id.zip(envelope.error) {
                self.unreadable += 1;
                self.first_unreadable.push(format!(
                    "{} {}: {}",
                    outline.name,
                    id.as_str(),
                    error.to_value()?
                ));
                self.first_unreadable.truncate(NAMED_UNREADABLE_MAX);
                continue;
            }
            self.progress.read += 1;
            self.progress.written += u64::from(is_written);
            if self.progress.read.is_multiple_of(REPORT_INTERVAL) {
                self.report()?;
            }
        };
        self.report()
    }

    /// Copies the next collection to `folder`, and infers its table.
    pub fn spool<'s>(
        &mut self,
        outline: &'s Outline,
        folder: &'s Path,
        stores_definition: bool,
    ) -> Result<Spool<'s>> {
        let file = tempfile::tempfile_in(folder).map_err(writing(folder))?;
        let (mut writer, mut inference) = (BufWriter::new(&file), Inference::new(outline));
        self.each_line(outline, |line, envelope| {
            if envelope.error.is_none() {
                inference.add(&Record::new(envelope, outline)?);
                writer.write_all(line).map_err(writing(folder))?;
            }
            Ok(false)
        })?;
        writer.rewind().map_err(writing(folder))?;
        drop(writer);
        Ok(Spool {
            table: inference.table(stores_definition),
            file,
            folder,
            outline,
        })
    }

    pub fn each_row(
        &mut self,
        spool: &Spool<'_>,
        mut write: impl FnMut(Vec<Datum>) -> Result<()>,
    ) -> Result<()> {
        for line in BufReader::new(&spool.file).split(b'\n') {
            let line = line.map_err(writing(spool.folder))?;
            write(
                spool
                    .table
                    .row(&Record::new(Envelope::parse(&line)?, spool.outline)?),
            )?;
            self.progress.written += 1;
            if self.progress.written.is_multiple_of(REPORT_INTERVAL) {
                self.report()?;
            }
        }
        self.report()
    }

    /// Fails if a document was unreadable.
    pub fn finish(self) -> Result<()> {
        match self.unreadable {
            0 => Ok(()),
            count => Err(ExportError::Unreadable {
                count,
                first: self.first_unreadable,
            }),
        }
    }

    fn report(&mut self) -> Result<()> {
        (self.callback)(&self.progress)
            .continue_value()
            .ok_or(ExportError::Cancelled)
    }
}
