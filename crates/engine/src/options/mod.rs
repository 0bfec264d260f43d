//! The configuration with which each database's engine is opened, such as compression, log retention and shared thread
//! pools.

mod cluster_hooks;
mod persistence;

use std::sync::{Arc, Mutex, Weak};

pub use cluster_hooks::ClusterHooks;
pub use persistence::{KeyValuePersistence, PersistenceThreshold};

use crate::changes::retention::Retention;
use crate::compression::Compression;
use crate::documents::IdFilter;
use crate::jobs::Jobs;
use crate::progress::{
    CompactionProgress, IndexingProgress, ProgressListener, StepProgress, VerificationProgress,
};

/// The options of an [`Engine`](crate::Engine).
#[derive(Clone)]
pub struct EngineOptions {
    /// The ids that the engine may assign; all if `None`.
    pub id_filter: Option<IdFilter>,
    /// The other nodes, while the storage runs as a node of a cluster.
    pub cluster_hooks: Arc<Mutex<Option<Weak<dyn ClusterHooks>>>>,
    /// The thread that flushes the key-value stores of all databases.
    pub kv_flusher: Arc<Jobs>,
    /// The thread that wakes sleeping tasks. Its jobs never block.
    pub timers: Arc<Jobs>,
    /// The flush policy of the key-value store.
    pub key_value_persistence: KeyValuePersistence,
    /// The threads that test commits against live queries, and serve their async polls.
    pub live_jobs: Arc<Jobs>,
    /// The threads for all other background work.
    pub jobs: Arc<Jobs>,
    /// The number of threads that map documents for one index; at least 1.
    pub parallelization: usize,
    /// The scan budget that the caller gives to the queries of restricted users.
    pub scan_budget: u64,
    /// The retention of the transaction log.
    pub transactions_kept: Retention,
    /// Whether transactions record before-images, for point-in-time restore. `None` keeps the database's choice.
    pub keeps_history: Option<bool>,
    /// The listener for index builds.
    pub progress: ProgressListener<IndexingProgress>,
    /// The listener for steps.
    pub step_progress: ProgressListener<StepProgress>,
    /// Whether the database opens without running its steps.
    pub defers_steps: bool,
    /// The listener for verifications.
    pub verification: ProgressListener<VerificationProgress>,
    /// The listener for compactions.
    pub compaction: ProgressListener<CompactionProgress>,
    /// Whether the engine writes nothing, not even indexes.
    pub read_only: bool,
    /// The compression of new values.
    pub compression: Option<Compression>,
}
