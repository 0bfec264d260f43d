//! The internal object behind all handles of one open database. It wires together the commit pipeline, the checkpointer
//! and the files, and closes them in order.

mod pending;
mod transact;
mod wal_writer;

use std::sync::Arc;

pub use self::pending::Pending;
pub(crate) use self::wal_writer::WalWriter;
use crate::checkpoint::Checkpointer;
use crate::error::Result;
use crate::file_cache::{CachedFile, FileCache};
use crate::files::{DatabaseFiles, SNAPSHOT_FILE};
use crate::options::Options;
use crate::process::Process;
use crate::raft_log::{IncomingSnapshot, RaftLog};
use crate::recovery::recover;
use crate::statistics::Counters;
use crate::sweep::Sweeper;
use crate::sync::lock;
use crate::txn::{Leases, Limits, Pipeline, Quorum, StopReason};
use crate::wal::Wal;

/// The components of one open database, shared by all its handles.
pub(crate) struct Instance {
    pub(crate) name: String,
    pub(crate) process: Process,
    pub(crate) pipeline: Arc<Pipeline>,
    pub(crate) files: Arc<DatabaseFiles>,
    pub(crate) checkpointer: Arc<Checkpointer>,
    pub(crate) file: Arc<CachedFile>,
    pub(crate) sweeper: Arc<Sweeper>,
    pub(crate) leases: Leases,
    pub(crate) counters: Counters,
    wal_writer: Arc<WalWriter>,
}

impl Instance {
    /// Recovers a database, and starts its background work.
    pub(crate) fn open(
        files: DatabaseFiles,
        wal: Option<&Arc<Wal>>,
        options: &Options,
        cache: &Arc<FileCache>,
        wal_writer: &Arc<WalWriter>,
        counters: Counters,
    ) -> Result<Arc<Self>> {
        let limits = Limits {
            transaction: options.transaction_bytes_max,
            memtable: options.memtable_bytes_max,
        };
        let opened = recover(&files, wal.map(Arc::as_ref), options, limits.freeze_bytes())?;
        let (name, published) = (files.database.clone(), Arc::new(opened.published));
        let was_replayed = !published.is_checkpointed();
        let (applied, index) = (opened.checkpointed, published.progress.index);
        let quorum = opened.raft_log.is_some().then(|| Quorum::new(index));
        let stream = wal.map(|wal| (Arc::clone(wal), opened.entry.stream));
        let pipeline = Pipeline::new(published, limits, stream, quorum);
        let checkpointer = Checkpointer::new(pipeline, files, opened.entry, options);
        if let Some((wal, (stream, entries))) = wal.zip(opened.raft_log) {
            let raft_log = RaftLog::new(&name, wal, stream, entries);
            let _ = checkpointer.raft_log.set(Arc::new(raft_log));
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
            _ if options.read_only || !this.files.has_snapshot()? => {}
            Some(raft_log) => {
                *lock(&raft_log.incoming) = IncomingSnapshot::Interrupted(raft_log.last());
            }
            None => this.files.discard(SNAPSHOT_FILE),
        }
        if this.files.is_encrypted() {
            this.encrypt_streams()?;
        }
        if let Some(wal) = wal {
            let client = Arc::downgrade(&this.checkpointer);
            wal.register(opened.entry.stream, &this.name, applied, client);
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
        self.checkpointer.raft_log.get()
    }

    /// Encrypts all future WAL records of this database.
    pub(crate) fn encrypt_streams(&self) -> Result<()> {
        let keys = self.files.keys()?;
        self.pipeline.encrypt(keys);
        self.raft_log().inspect(|raft_log| raft_log.encrypt(keys));
        Ok(())
    }

    /// Discards this database's WAL records, after its file was deleted or replaced.
    pub(crate) fn forget_streams(&self) {
        if let Some((wal, stream)) = self.pipeline.wal() {
            wal.forget(*stream);
        }
        self.raft_log().inspect(|raft_log| raft_log.forget());
    }

    /// Refuses new writes, waits for the admitted ones, checkpoints them, and closes the file.
    pub(crate) fn close(&self, stop: StopReason) -> Result<()> {
        let stopped = self.pipeline.stop(stop);
        self.sweeper.worker.join();
        self.checkpointer.close(stop, stopped)
    }
}
