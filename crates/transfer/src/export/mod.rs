//! Export of a database's documents to SQLite, CSV or JSON lines: see [`Export`].

mod csv;
mod error;
mod input;
mod output_file;
#[cfg(feature = "sqlite")]
mod sqlite;

use std::collections::BTreeSet;
use std::env;
use std::io::{BufWriter, Write};
use std::ops::ControlFlow;
use std::path::Path;

use bonsaidb_core::connection::HasSchema;
use bonsaidb_core::internal::request::Service;
use bonsaidb_core::schema::CollectionName;

pub use self::error::ExportError;
use self::error::{Result, writing};
use self::input::Input;
pub use self::input::Progress;
use self::output_file::{OutputFile, check_vacant, create_folder};
pub use crate::dump::Dump;
use crate::dump::manifest::{Manifest, Outline};
use crate::dump::reader::DumpReader;

use crate::relational::names::Names;

/// An export of documents. It omits the key-value store, indexes and revisions.
///
/// It blocks the calling thread, but no writer. Memory holds a page of each collection. SQLite and CSV also need a temporary
/// file beside the output, with the JSON of one collection at a time. Nothing that it writes is encrypted.
///
/// All collections come from one snapshot. The exceptions are shards, a session without the permission `GetLastId`, and
/// commits that leave no gap for two seconds.
///
/// An export of all collections fails if the schema lacks some. A session learns of those only with the permission
/// `ListAvailableSchemas`. An expired target of a reference is included until it is deleted.
///
/// A file has the name of its collection. Characters that some system forbids become `_`, and names that differ only in
/// case get a number. On Unix, only its owner may read it. A killed export leaves a file `export-*.part`, which you can
/// delete.
#[must_use]
pub struct Export<'a> {
    manifest: Manifest,
    input: Input<'a>,
    overwrites: bool,
}

/// A format with one file for each collection.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum TextFormat {
    /// A header, and a record for each document.
    Csv,
    /// A line `{"id": 42, "rev": .., "doc": {..}, "version": 1}` for each document.
    JsonLines,
}

/// A collection that was exported.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Exported {
    /// The name of the collection, without the authority `private`.
    pub collection: String,
    /// The name of its table or file, or `-` for a stream.
    pub name: String,
    /// The number of documents.
    pub documents: u64,
    /// The paths of up to 20 stored fields that the collection's type lacks, and that were left out. Show them to the user.
    pub ignored: BTreeSet<String>,
}

impl<'a> Export<'a> {
    /// Takes a snapshot of all collections of a blocking database handle, embedded or remote.
    ///
    /// # Errors
    ///
    /// [`ExportError::Database`], such as without the permission to list a collection.
    pub fn new(database: &(impl Service + HasSchema)) -> Result<Self> {
        Self::of_collections(database, &[])
    }

    /// Takes a snapshot of these collections. An empty list means all.
    ///
    /// # Errors
    ///
    /// Those of [`new`](Self::new).
    pub fn of_collections(
        database: &(impl Service + HasSchema),
        collections: &[CollectionName],
    ) -> Result<Self> {
        Self::from_dump(Dump::new(database, collections)?)
    }

    /// Reads a [`Dump`], such as the response to `GET /db/{database}/export`. Its chunks may end anywhere.
    ///
    /// # Errors
    ///
    /// [`ExportError::Database`] if its first line is invalid.
    pub fn from_dump(
        chunks: impl Iterator<Item = bonsaidb_core::Result<Vec<u8>>> + Send + 'a,
    ) -> Result<Self> {
        let (manifest, reader) = DumpReader::new(chunks)?;
        Ok(Self {
            manifest,
            input: Input::new(reader),
            overwrites: false,
        })
    }

    /// Returns whether all documents are known to come from one state of the database.
    ///
    /// Otherwise each collection, and each shard, has its own snapshot. That happens with shards, without the permission
    /// `GetLastId`, or if for two seconds the commits leave no gap in which to open all collections.
    pub const fn is_one_snapshot(&self) -> bool {
        self.manifest.one_snapshot
    }

    /// Sets whether existing files are replaced, each atomically. By default they are an error.
    pub const fn overwrite(mut self, overwrites: bool) -> Self {
        self.overwrites = overwrites;
        self
    }

    /// Calls `callback` every few hundred documents, and after each collection. `Break` cancels the export.
    pub fn on_progress(
        mut self,
        callback: impl FnMut(&Progress) -> ControlFlow<()> + Send + 'a,
    ) -> Self {
        self.input.callback = Box::new(callback);
        self
    }

    /// Writes a file for each collection to `folder`, which it creates. After an error, the complete files remain.
    ///
    /// # Errors
    ///
    /// Any [`ExportError`] but `NotOneCollection`.
    pub fn write_folder(
        mut self,
        format: TextFormat,
        folder: impl AsRef<Path>,
    ) -> Result<Vec<Exported>> {
        let (folder, mut names) = (folder.as_ref(), Names::default());
        let extension = match format {
            TextFormat::Csv => "csv",
            TextFormat::JsonLines => "jsonl",
        };
        let outlines = self.manifest.collections.iter();
        let files = outlines
            .map(|outline| {
                (
                    outline,
                    format!("{}.{extension}", names.take_file_stem(&outline.name)),
                )
            })
            .collect::<Vec<_>>();
        files
            .iter()
            .try_for_each(|(_, name)| check_vacant(&folder.join(name), self.overwrites))?;
        create_folder(folder)?;
        let mut exported = Vec::new();
        for (outline, name) in files {
            let (path, unreadable) = (folder.join(&name), self.input.unreadable);
            let mut file = OutputFile::create(&path, self.overwrites)?;
            format.write(&mut self.input, outline, folder, &mut file.temporary, &path)?;
            file.commit(self.input.unreadable == unreadable)?;
            exported.push(Exported::new(name, &self.input));
        }
        self.input.finish().map(|()| exported)
    }

    /// Writes the only collection to a stream. CSV uses the system's temporary folder.
    ///
    /// # Errors
    ///
    /// Any [`ExportError`] but `Exists`.
    pub fn write_stream(mut self, format: TextFormat, mut stream: impl Write) -> Result<Exported> {
        let [outline] = &self.manifest.collections[..] else {
            return Err(ExportError::NotOneCollection(
                self.manifest.collections.len(),
            ));
        };
        format.write(
            &mut self.input,
            outline,
            &env::temp_dir(),
            &mut stream,
            Path::new("-"),
        )?;
        let exported = Exported::new("-".to_owned(), &self.input);
        self.input.finish().map(|()| exported)
    }
}

bonsaidb_core::internal::debug_fields!(self => Export<'_> { manifest: self.manifest });

impl Exported {
    fn new(name: String, input: &Input<'_>) -> Self {
        Self {
            collection: input.progress.collection.clone(),
            name,
            documents: input.progress.written,
            ignored: input.progress.ignored.clone(),
        }
    }
}

impl TextFormat {
    /// Writes the next collection. `path` names the output in errors.
    fn write(
        self,
        input: &mut Input<'_>,
        outline: &Outline,
        spool_folder: &Path,
        to: &mut dyn Write,
        path: &Path,
    ) -> Result<()> {
        let (mut to, failed) = (BufWriter::new(to), writing(path));
        match self {
            Self::JsonLines => input.each_line(outline, |line, _| {
                to.write_all(line).map(|()| true).map_err(failed)
            })?,
            Self::Csv => {
                let spool = input.spool(outline, spool_folder, false)?;
                csv::write_header(&mut to, &spool.table).map_err(failed)?;
                input.each_row(&spool, |row| {
                    csv::write_row(&mut to, &spool.table, row).map_err(failed)
                })?;
            }
        }
        to.flush().map_err(failed)
    }
}
