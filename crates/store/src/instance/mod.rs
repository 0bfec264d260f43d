//! An open database instance: assembles its components, and runs transactions through them.

mod pending;
mod transact;
mod wal_writer;

use std::sync::Arc;

pub use self::pending::Pending;
pub(crate) use self::wal_writer::WalWriter;
use crate::checkpoint::Checkpointer;
use crate::error::Error;
use crate::file_cache::{CachedFile, OpenDatabases};
use crate::files::Files;
use crate::options::Options;
use crate::process::Process;
use crate::raft_log::{RaftLog, Receiving};
use crate::recovery::recover;
use crate::statistics::Counters;
use crate::sweep::Sweeper;
use crate::sync::lock;
use crate::txn::{Group, Leases, Limits, Pipeline, Stop};
use crate::wal::{Client, Log};

/// The components of one open database, shared by all its handles.
pub(crate) struct Inner {
    pub(crate) name: String,
    pub(crate) process: Process,
    pub(crate) pipeline: Arc<Pipeline>,
    pub(crate) files: Arc<Files>,
    pub(crate) checkpointer: Arc<Checkpointer>,
    pub(crate) file: Arc<CachedFile>,
    pub(crate) sweeper: Arc<Sweeper>,
    pub(crate) leases: Leases,
    pub(crate) counters: Counters,
    wal_writer: Arc<WalWriter>,
}

impl Inner {
    /// Recovers a database, and starts its background work.
    pub(crate) fn open(
        files: Files,
        log: Option<&Arc<Log>>,
        options: &Options,
        cache: &Arc<OpenDatabases>,
        wal_writer: &Arc<WalWriter>,
        counters: Counters,
    ) -> Result<Arc<Self>, Error> {
        let limits = Limits {
            transaction: options.transaction_bytes_max,
            memtable: options.memtable_bytes_max,
        };
        let opened = recover(&files, log.map(Arc::as_ref), options, limits.freeze_bytes())?;
        let (name, published) = (files.database.clone(), Arc::new(opened.published));
        let was_replayed = !published.is_all_stored();
        let (applied, index) = (published.stored.progress.records, published.progress.index);
        let group = opened.entries.is_some().then(|| Group::new(index));
        let stream = log.map(|log| (Arc::clone(log), opened.stream));
        let pipeline = Pipeline::new(published, limits, stream, group);
        let checkpointer = Checkpointer::new(pipeline, files, opened.stream, options);
        if let Some((log, (stream, kept))) = log.zip(opened.entries) {
            let entries = RaftLog::new(&name, log, stream, kept);
            let _ = checkpointer.entries.set(Arc::new(entries));
        }
        let file = CachedFile::new(&checkpointer, cache);
        let this = Self {
            name,
            process: Process::current(),
            pipeline: Arc::clone(&checkpointer.pipeline),
            files: Arc::clone(&checkpointer.files),
            sweeper: Sweeper::new(&file),
            checkpointer,
            file,
            leases: Leases::default(),
            counters,
            wal_writer: Arc::clone(wal_writer),
        };
        match this.raft_log() {
            _ if options.read_only || !this.files.has_copy()? => {}
            Some(entries) => *lock(&entries.receiving) = Receiving::Interrupted(entries.last()),
            None => this.files.remove_copy(),
        }
        if this.files.is_encrypted() {
            this.encrypt_streams()?;
        }
        if let Some(log) = log {
            let client = Arc::downgrade(&this.checkpointer);
            log.register(opened.stream, &this.name, applied, client);
        }
        if !options.read_only {
            this.raft_log().map_or(Ok(()), RaftLog::register)?;
            if was_replayed {
                this.checkpointer.request_checkpoint();
            }
        }
        this.sweeper.start();
        cache.add(&Arc::downgrade(&this.file));
        Ok(Arc::new(this))
    }

    /// Returns the Raft log of a replicated database.
    pub(crate) fn raft_log(&self) -> Option<&Arc<RaftLog>> {
        self.checkpointer.entries.get()
    }

    /// Encrypts all future WAL records of this database.
    pub(crate) fn encrypt_streams(&self) -> Result<(), Error> {
        let keys = self.files.keys()?;
        self.pipeline.encrypt(keys);
        self.raft_log().inspect(|entries| entries.encrypt(keys));
        Ok(())
    }

    /// Discards this database's WAL records, after its file was deleted or replaced.
    pub(crate) fn forget_streams(&self) {
        if let Some((log, stream)) = self.pipeline.log() {
            log.forget(*stream);
        }
        self.raft_log().inspect(|entries| entries.forget());
    }

    /// Refuses new writes, waits for the admitted ones, checkpoints them, and closes the file.
    pub(crate) fn close(&self, stop: Stop) -> Result<(), Error> {
        let stopped = self.pipeline.stop(stop);
        self.sweeper.worker.join();
        self.checkpointer.close(stop, stopped)
    }
}
