//! Parallel loading of backup objects, which hides the latency of remote locations.

use std::sync::Mutex;
use std::sync::mpsc::{self, SyncSender};
use std::thread;

use crate::Result;
use crate::backup::location::{Container, ObjectStore};
use crate::sync::lock;

/// The number of objects in flight and in memory.
const CONCURRENCY: usize = 32;

/// Calls `consume` with the index of each name and its object, roughly in order.
pub(super) fn load_all<K: Sync>(
    objects: &dyn ObjectStore,
    at: Container<'_>,
    names: &[(K, String)],
    consume: &mut dyn FnMut(usize, Vec<u8>) -> Result<()>,
) -> Result<()> {
    let threads = names.len().min(CONCURRENCY);
    let names = Mutex::new(names.iter().map(|(_, name)| name).enumerate());
    let next = || lock(&names).next();
    let load = |loaded: SyncSender<_>| {
        while let Some((index, name)) = next() {
            let object = objects.load(at, name);
            if loaded.send((index, object)).is_err() {
                break; // The consumer has failed.
            }
        }
    };
    let (sender, loaded) = mpsc::sync_channel(0);
    thread::scope(|scope| {
        for _ in 0..threads {
            let (load, sender) = (&load, sender.clone());
            let thread = thread::Builder::new().name("bonsaidb-restore".to_owned());
            let spawned = thread.spawn_scoped(scope, move || load(sender));
            spawned.map_err(|error| at.error("*", error))?;
        }
        drop(sender);
        for (index, object) in loaded {
            consume(index, object?)?;
        }
        Ok(())
    })
}
