//! An open system in a temporary folder, and the measurement of building its index.

use std::fs;
use std::path::Path;

use tempfile::TempDir;

use crate::corpus::Corpus;
use crate::engine::{BATCH, Engine, Layout, System};
use crate::report::Report;
use crate::{Result, process};

pub struct Instance {
    pub system: System,
    pub engine: Box<dyn Engine>,
    folder: TempDir,
}

impl Instance {
    pub fn empty(system: System) -> Result<Self> {
        Self::open(system, Layout::Whole, TempDir::new()?)
    }

    fn open(system: System, layout: Layout, folder: TempDir) -> Result<Self> {
        Ok(Self {
            system,
            engine: system.open(folder.path(), layout)?,
            folder,
        })
    }

    /// Stores the corpus in each system, and then adds the index.
    pub fn build_all(
        systems: &[System],
        layout: Layout,
        corpus: &Corpus,
        report: &mut Report,
    ) -> Result<Vec<Self>> {
        systems
            .iter()
            .map(|system| Self::build(*system, layout, corpus, report))
            .collect()
    }

    fn build(system: System, layout: Layout, corpus: &Corpus, report: &mut Report) -> Result<Self> {
        let folder = TempDir::new()?;
        let path = folder.path();
        if system.is_database() {
            let mut engine = system.open(path, Layout::Unindexed)?;
            corpus
                .entries
                .chunks(BATCH)
                .try_for_each(|batch| engine.insert(batch))?;
            // Free pages would hide a part of the index.
            engine.compact()?;
            engine.close()?;
        }
        let before = megabytes(path)?;
        let [seconds, processor, memory] = process::build(system, layout, path, &corpus.path)?;
        report.add("build until the first search returns, s", system, seconds);
        report.add("processor time until closed, s", system, processor);
        report.add("peak memory, MB", system, memory);
        report.add(
            "size of the index as built, MB",
            system,
            megabytes(path)? - before,
        );

        let mut engine = system.open(path, layout)?;
        engine.optimize()?;
        engine.compact()?;
        engine.close()?;
        report.add(
            "size after compaction, MB",
            system,
            megabytes(path)? - before,
        );
        Self::open(system, layout, folder)
    }

    /// Closes the system, and reports the size of a database.
    pub fn close(self, report: &mut Report) -> Result {
        self.engine.close()?;
        if self.system.is_database() {
            report.add(
                "documents and index at the end, MB",
                self.system,
                megabytes(self.folder.path())?,
            );
        }
        Ok(())
    }
}

/// The size of all files, except for tantivy's copy of the documents.
fn megabytes(path: &Path) -> Result<f64> {
    if path.is_dir() {
        fs::read_dir(path)?
            .map(|entry| megabytes(&entry?.path()))
            .sum()
    } else if path
        .extension()
        .is_some_and(|extension| extension == "store")
    {
        Ok(0.0)
    } else {
        Ok(path.metadata()?.len() as f64 / 1e6)
    }
}
