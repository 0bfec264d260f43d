//! A bounded thread pool for immediate and delayed background jobs. Threads start on demand.

use std::collections::BTreeMap;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Condvar};
use std::time::Instant;
use std::{io, thread};

use bonsaidb_store as store;

use crate::Result;
use crate::sync::Latch;

/// A unit of background work.
type Job = Box<dyn FnOnce() + Send>;

/// The name of the pool's threads, and of others that jobs may wait for. [`Jobs::stop`] never blocks on such a thread.
pub(crate) const THREAD_NAME: &str = "bonsaidb-job";

/// A thread pool, with one extra thread for long jobs.
#[derive(Default)]
pub struct Jobs {
    pool: Arc<Pool>,
    long: Arc<Pool>,
    threads_max: usize,
}

#[derive(Default)]
struct Pool {
    /// Set once the storage is being closed.
    is_stopping: AtomicBool,
    /// Whether the newest due job runs first.
    is_lifo: bool,
    state: Latch<PoolState>,
    changed: Condvar,
    #[cfg(test)]
    lacks_threads: AtomicBool,
}

#[derive(Default)]
struct PoolState {
    /// The jobs by due time, then by submission order.
    queue: BTreeMap<(Instant, u64), Job>,
    last_number: u64,
    threads: usize,
    idle: usize,
}

/// A delayed job, which is cancelled when this is dropped.
pub struct Timer(Arc<Pool>, (Instant, u64));

impl Drop for Timer {
    fn drop(&mut self) {
        let job = self.0.state.lock().queue.remove(&self.1);
        drop(job); // Not under the lock.
    }
}

impl Jobs {
    /// Returns a pool that runs due jobs in order, on at least one thread.
    pub fn new(threads_max: usize) -> Self {
        Self {
            threads_max: threads_max.max(1),
            ..Self::default()
        }
    }

    /// Returns a pool that runs the newest job first, so that a burst does not delay later jobs.
    pub fn lifo(threads_max: usize) -> Self {
        let pool = Pool {
            is_lifo: true,
            ..Pool::default()
        };
        Self {
            pool: Arc::new(pool),
            ..Self::new(threads_max)
        }
    }

    /// Fails once the pool is stopping. Long work on any thread calls this between its steps.
    pub fn check_open(&self) -> Result<()> {
        if self.pool.is_stopping() {
            return Err(store::Error::Closed.into());
        }
        Ok(())
    }

    /// Runs `job` when a thread is free. Returns false if it is dropped instead: after [`stop`](Self::stop), or because the
    /// pool cannot start its first thread. A caller that has marked the job as queued must then clear that mark.
    pub fn spawn(&self, job: impl FnOnce() + Send + 'static) -> bool {
        self.spawn_at(Instant::now(), job)
    }

    /// Like [`spawn`](Self::spawn), from `due` on.
    pub fn spawn_at(&self, due: Instant, job: impl FnOnce() + Send + 'static) -> bool {
        self.pool
            .enqueue(due, Box::new(job), self.threads_max)
            .is_some()
    }

    /// Like [`spawn_at`](Self::spawn_at), unless the timer is dropped first. Returns `None` in place of false.
    pub fn timer(&self, due: Instant, job: impl FnOnce() + Send + 'static) -> Option<Timer> {
        let number = self.pool.enqueue(due, Box::new(job), self.threads_max)?;
        Some(Timer(Arc::clone(&self.pool), (due, number)))
    }

    /// Like [`spawn_at`](Self::spawn_at), for a job that may take minutes. Such jobs have one thread of their own, so that they
    /// delay no others.
    pub fn spawn_long(&self, due: Instant, job: impl FnOnce() + Send + 'static) -> bool {
        self.long.enqueue(due, Box::new(job), 1).is_some()
    }

    /// Whether at least `count` due jobs are queued.
    pub fn has_waiting(&self, count: usize) -> bool {
        let due = ..=(Instant::now(), u64::MAX);
        self.pool.state.lock().queue.range(due).take(count).count() == count
    }

    /// Drops the job that has waited longest, if `count` are due.
    pub fn shed_at(&self, count: usize) {
        if self.has_waiting(count) {
            let oldest = self.pool.state.lock().queue.pop_first();
            drop(oldest); // Not under the lock.
        }
    }

    /// Drops queued jobs, and waits for running ones, which [`check_open`](Self::check_open) cuts short.
    pub fn stop(&self) {
        self.pool.stop();
        self.long.stop();
    }
}

impl Pool {
    /// Returns the number of the job, unless it is dropped.
    fn enqueue(self: &Arc<Self>, due: Instant, job: Job, threads_max: usize) -> Option<u64> {
        let mut state = self.state.lock();
        if self.is_stopping() {
            return None;
        }
        state.last_number += 1;
        let number = state.last_number;
        state.queue.insert((due, number), job);
        if let Some(simulator) = store::environment::simulator() {
            // Delayed jobs follow the real clock, so a simulation runs none of them.
            if due <= Instant::now() {
                let pool = Arc::clone(self);
                simulator.spawn(Box::new(move || {
                    let job = pool.state.lock().queue.remove(&(due, number));
                    if let Some(job) = job {
                        job();
                    }
                }));
            }
        } else if state.idle == 0 && state.threads < threads_max {
            match self.start_thread() {
                Ok(()) => state.threads += 1,
                // The job waits for an existing thread. Without any it is dropped, so that nobody waits for it.
                Err(error) => {
                    tracing::warn!(%error, "failed to spawn a background thread");
                    if state.threads == 0 {
                        let dropped = state.queue.remove(&(due, number));
                        drop((state, dropped)); // The job is not dropped under the lock.
                        return None;
                    }
                }
            }
        }
        drop(state);
        self.changed.notify_one();
        Some(number)
    }

    fn start_thread(self: &Arc<Self>) -> io::Result<()> {
        #[cfg(test)]
        if self.lacks_threads.load(Ordering::Relaxed) {
            return Err(io::ErrorKind::WouldBlock.into());
        }
        let pool = Arc::clone(self);
        let thread = thread::Builder::new().name(THREAD_NAME.to_owned());
        thread.spawn(move || pool.work()).map(drop)
    }

    fn stop(&self) {
        let mut state = self.state.lock();
        self.is_stopping.store(true, Ordering::Release);
        // Dropping a job may drop a handle that takes this lock.
        let dropped = std::mem::take(&mut state.queue);
        self.changed.notify_all();
        drop(state);
        drop(dropped);
        if thread::current().name() == Some(THREAD_NAME) {
            return; // A job dropped the last handle, and its thread cannot wait for itself.
        }
        let mut state = self.state.lock();
        while state.threads > 0 {
            state = state.wait(&self.changed);
        }
    }

    fn is_stopping(&self) -> bool {
        self.is_stopping.load(Ordering::Acquire)
    }

    fn take_due(&self, state: &mut PoolState) -> Option<Job> {
        let mut due = state.queue.range(..=(Instant::now(), u64::MAX));
        let (key, _) = if self.is_lifo {
            due.next_back()
        } else {
            due.next()
        }?;
        let key = *key;
        state.queue.remove(&key)
    }

    fn work(&self) {
        let mut state = self.state.lock();
        loop {
            let first = state.queue.first_key_value();
            let wait = first.map(|((due, _), _)| due.saturating_duration_since(Instant::now()));
            if wait.is_some_and(|wait| wait.is_zero())
                && let Some(job) = self.take_due(&mut state)
            {
                drop(state);
                if catch_unwind(AssertUnwindSafe(job)).is_err() {
                    tracing::error!("a background job panicked");
                }
                state = self.state.lock();
            } else if self.is_stopping() {
                state.threads -= 1;
                self.changed.notify_all();
                return;
            } else {
                state.idle += 1;
                state = state.wait_for(&self.changed, wait);
                state.idle -= 1;
            }
        }
    }
}

#[cfg(test)]
mod tests;
