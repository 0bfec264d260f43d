//! `OpenDatabase`: one entry in the registry of open databases, with the engine, shards and pub/sub broker that all
//! connections to that database share.

use std::ops::Deref;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use bonsaidb_engine::Engine;

use super::Layout;
use super::OpenRelay;
#[cfg(feature = "async")]
use crate::offload::Scheduler;

/// An open database. The other fields outlive the engine, which is replaced when a leader changes the tables.
#[derive(Clone)]
pub struct OpenDatabase {
    pub engine: Arc<Engine>,
    /// The shards, if the database is sharded.
    pub shards: Option<Arc<Layout>>,
    pub relay: Arc<OpenRelay>,
    /// Whether a restore has deleted the database in order to replace it.
    pub(super) is_superseded: Arc<AtomicBool>,
    /// The choice between inline and offloaded execution.
    #[cfg(feature = "async")]
    pub(crate) scheduler: Arc<Scheduler>,
}

impl OpenDatabase {
    pub fn new(engine: Arc<Engine>, shards: Option<Arc<Layout>>, relay: Arc<OpenRelay>) -> Self {
        Self {
            engine,
            shards,
            relay,
            is_superseded: Arc::default(),
            #[cfg(feature = "async")]
            scheduler: Arc::default(),
        }
    }

    /// Whether the handles have to use the restored database of this name instead.
    #[inline]
    pub fn is_superseded(&self) -> bool {
        self.is_superseded.load(Ordering::Acquire)
    }

    pub fn supersede(&self) {
        self.is_superseded.store(true, Ordering::Release);
    }

    /// Returns this database with its current engine.
    pub fn newest(self: &Arc<Self>) -> Arc<Self> {
        let engine = self.engine.newest();
        if Arc::ptr_eq(&engine, &self.engine) {
            return Arc::clone(self);
        }
        Arc::new(Self {
            engine,
            ..Self::clone(self)
        })
    }

    /// Disconnects the subscribers, and releases the snapshots of the engine.
    pub fn close(&self) {
        self.relay.close();
        self.engine.release_snapshots();
    }
}

impl Deref for OpenDatabase {
    type Target = Arc<Engine>;

    fn deref(&self) -> &Self::Target {
        &self.engine
    }
}
