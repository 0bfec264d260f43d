//! Per-principal quotas of workers, memory, connections and CPU time.
//!
//! 1. An identity without a running request never waits for workers that others hold.
//! 2. A request acquires its own quota before it waits for a global pool, so one identity cannot drain a pool.
//! 3. [CPU limits](cpu) delay work, and never refuse it.

mod cpu;
#[cfg(test)]
mod tests;

use std::collections::HashMap;
use std::future::poll_fn;
use std::net::IpAddr;
use std::pin::Pin;
use std::sync::atomic::{AtomicU64, AtomicUsize, Ordering};
use std::sync::{Arc, Mutex};
use std::task::Poll;
use std::time::Duration;

use bonsaidb_core::connection::Identity;
use bonsaidb_core::{Error, Result};
use bonsaidb_engine::sync::lock;
use tokio::sync::{OwnedSemaphorePermit, Semaphore, SemaphorePermit};
use tokio::time::{Instant, sleep};

use self::cpu::Budget;
pub use self::cpu::Meter;
pub(crate) use self::cpu::throttled;

/// The memory for large requests: of all authenticated clients, of one identity, and of all anonymous clients.
pub(crate) const REQUEST_BYTES: usize = 256 << 20;
const PRINCIPAL_REQUEST_BYTES: usize = 128 << 20;
const REQUEST_BYTES_ANONYMOUS: usize = 64 << 20;
/// Back-pressure thresholds for unsent responses: per identity, and in total. The total stalls only identities with
/// unsent responses.
const PRINCIPAL_UNSENT_BYTES: usize = 128 << 20;
const UNSENT_BYTES: usize = 512 << 20;
/// Unsent responses are rounded down to this unit, so that small ones are free.
const UNSENT_UNIT: usize = 64 << 10;
/// The limit on bytes of pending small requests, over all connections of an identity.
const PENDING_BYTES: usize = 64 << 20;
/// The maximum number of concurrent single-document reads per identity.
const READS_MAX: usize = 32;
/// An identity's requests wait while this many of its cancelled requests still occupy threads.
const CANCELLED_MAX: usize = 16;
/// The memory for writes that outlive their connection, and separately for custom API handlers.
const DETACHED_BYTES: usize = 64 << 20;
/// The overhead charged for each of those, in addition to its request.
const TASK_BYTES: usize = 16 << 10;
/// The maximum number of connections and open HTTP streams per identity.
const CONNECTIONS_MAX: usize = 16_384;

/// The places for requests that wait for other nodes without a worker. Further requests keep theirs.
const PARKED_MAX: usize = 1_024;
/// A request takes one place, and another for each this many bytes: it waits in its decoded form.
const PARKED_UNIT_BYTES: usize = 8 << 10;

/// The owner of a quota.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Principal {
    User(u64),
    Role(u64),
    /// An anonymous client. All clients with an unknown address share one quota.
    Address(Option<IpAddr>),
}

impl Principal {
    pub const fn of(identity: Option<&Identity>) -> Self {
        match identity {
            Some(Identity::User { id, .. }) => Self::User(*id),
            Some(Identity::Role { id, .. }) => Self::Role(*id),
            _ => Self::Address(None),
        }
    }
}

/// The quotas of a server.
#[derive(Debug)]
pub struct Quotas {
    /// The quotas, and the map size that triggers the next sweep of idle ones.
    all: Mutex<(HashMap<Principal, Arc<Quota>>, usize)>,
    pools: Arc<Pools>,
}

/// The global resources that all quotas share.
#[derive(Debug)]
struct Pools {
    cores: f64,
    workers: Semaphore,
    parked: Semaphore,
    /// One reserved worker for all anonymous clients, since anyone can have many addresses.
    anonymous_worker: Arc<Semaphore>,
    /// The memory for large requests, in KiB.
    requests: Arc<Semaphore>,
    anonymous_requests: Arc<Semaphore>,
    unsent_bytes: AtomicUsize,
    /// The counts of successful short requests, and of all completed requests.
    served: AtomicU64,
    ended: AtomicU64,
    /// The CPU budget of clients without permissions that have exceeded their allowance.
    offenders: Budget,
}

/// The share of one [`Principal`].
#[derive(Debug)]
pub struct Quota {
    pools: Arc<Pools>,
    reserved_worker: Arc<Semaphore>,
    /// The memory for large requests, in KiB: the principal's limit, and the global pool.
    requests: [Arc<Semaphore>; 2],
    pub reads: Semaphore,
    pub writes: DetachedMemory,
    pub handlers: DetachedMemory,
    cancelled: AtomicUsize,
    unsent_bytes: AtomicUsize,
    /// Held by the first request that waits for unsent responses to drain.
    capacity_queue: tokio::sync::Mutex<()>,
    connections: AtomicUsize,
    served: AtomicU64,
    budget: Budget,
    /// The time at which the allowance of an address without permissions has refilled.
    allowance_full_at: Mutex<Instant>,
}

/// Memory for work that a client cannot cancel once it has begun, in KiB.
#[derive(Debug)]
pub struct DetachedMemory(Arc<Semaphore>);

impl DetachedMemory {
    fn new() -> Self {
        Self(Arc::new(Semaphore::new(DETACHED_BYTES >> 10)))
    }

    /// Reserves memory for a request of this size. The detached work must own the permit.
    pub async fn admit(&self, bytes: usize) -> Option<OwnedSemaphorePermit> {
        let kibibytes = u32::try_from((bytes + TASK_BYTES).min(DETACHED_BYTES / 2) >> 10).ok()?;
        Arc::clone(&self.0).acquire_many_owned(kibibytes).await.ok()
    }
}

/// A permit to occupy a worker thread.
pub type WorkerPermit<'a> = [Option<SemaphorePermit<'a>>; 2];

/// Memory reserved for a large request.
pub type MemoryPermit = Vec<OwnedSemaphorePermit>;

/// A guard that charges unsent response bytes to a quota.
#[derive(Debug)]
pub struct Unsent(Arc<Quota>, usize);

/// A permit for a connection or an open stream.
#[derive(Debug)]
pub struct ConnectionPermit(pub Arc<Quota>);

impl Quotas {
    pub fn new(workers: usize, cores: usize) -> Self {
        let memory = |bytes: usize| Arc::new(Semaphore::new(bytes >> 10));
        let pools = Pools {
            cores: u32::try_from(cores).map_or(1., f64::from),
            workers: Semaphore::new(workers),
            parked: Semaphore::new(PARKED_MAX),
            anonymous_worker: Arc::new(Semaphore::new(1)),
            requests: memory(REQUEST_BYTES),
            anonymous_requests: memory(REQUEST_BYTES_ANONYMOUS),
            unsent_bytes: AtomicUsize::new(0),
            served: AtomicU64::new(0),
            ended: AtomicU64::new(0),
            offenders: Budget::new(0),
        };
        Self {
            all: Mutex::default(),
            pools: Arc::new(pools),
        }
    }

    pub fn of(&self, principal: Principal) -> Arc<Quota> {
        let (all, sweep_at) = &mut *lock(&self.all);
        if all.len() >= *sweep_at {
            all.retain(|_, quota| Arc::strong_count(quota) > 1 || quota.has_debt());
            *sweep_at = 2 * all.len() + 1_024;
        }
        Arc::clone(
            all.entry(principal)
                .or_insert_with(|| Arc::new(Quota::new(&self.pools, principal))),
        )
    }

    /// Reserves room for a request of this size to wait without a worker, if there is any.
    pub fn try_park(&self, bytes: usize) -> Option<SemaphorePermit<'_>> {
        // One large request must not take the room of all others.
        let places =
            Some(1 + bytes / PARKED_UNIT_BYTES).filter(|places| *places <= PARKED_MAX / 4)?;
        let places = u32::try_from(places).ok()?;
        self.pools.parked.try_acquire_many(places).ok()
    }

    /// Returns whether a worker becomes free, or any request ends, within `timeout`.
    pub async fn is_making_progress(&self, timeout: Duration) -> bool {
        let ended = self.pools.ended.load(Ordering::Relaxed);
        tokio::time::timeout(timeout, self.pools.workers.acquire())
            .await
            .is_ok()
            || self.pools.ended.load(Ordering::Relaxed) != ended
    }
}

impl Quota {
    fn new(pools: &Arc<Pools>, principal: Principal) -> Self {
        let (reserved_worker, pool) = match principal {
            Principal::Address(_) => (
                Arc::clone(&pools.anonymous_worker),
                &pools.anonymous_requests,
            ),
            _ => (Arc::new(Semaphore::new(1)), &pools.requests),
        };
        Self {
            pools: Arc::clone(pools),
            reserved_worker,
            requests: [
                Arc::new(Semaphore::new(PRINCIPAL_REQUEST_BYTES >> 10)),
                Arc::clone(pool),
            ],
            reads: Semaphore::new(READS_MAX),
            writes: DetachedMemory::new(),
            handlers: DetachedMemory::new(),
            cancelled: AtomicUsize::new(0),
            unsent_bytes: AtomicUsize::new(0),
            capacity_queue: tokio::sync::Mutex::default(),
            connections: AtomicUsize::new(0),
            served: AtomicU64::new(0),
            budget: Budget::new(pools.served.load(Ordering::Relaxed)),
            allowance_full_at: Mutex::new(Instant::now()),
        }
    }

    /// Waits for a worker, and for capacity for a response.
    pub async fn acquire_worker(&self) -> WorkerPermit<'_> {
        loop {
            self.await_capacity().await;
            let workers = &self.pools.workers;
            let permit = tokio::select! {
                biased;
                first = self.reserved_worker.acquire() => [first.ok(), workers.try_acquire().ok()],
                worker = workers.acquire() => [None, worker.ok()],
            };
            if self.has_capacity() {
                return permit;
            }
        }
    }

    fn has_capacity(&self) -> bool {
        let own = self.unsent_bytes.load(Ordering::Relaxed);
        self.cancelled.load(Ordering::Relaxed) < CANCELLED_MAX
            && (own == 0
                || (own < PRINCIPAL_UNSENT_BYTES
                    && self.pools.unsent_bytes.load(Ordering::Relaxed) < UNSENT_BYTES))
    }

    /// Waits while the principal has too many unsent responses or cancelled requests.
    pub async fn await_capacity(&self) {
        if !self.has_capacity() {
            let waiting = async {
                let _first = self.capacity_queue.lock().await;
                while !self.has_capacity() {
                    sleep(Duration::from_millis(10)).await;
                }
            };
            Box::pin(waiting).await;
        }
    }

    /// Polls `next` only while there is capacity for its message. One event can wake all streams of an identity at
    /// once.
    pub async fn with_capacity<F: Future + ?Sized>(&self, mut next: Pin<&mut F>) -> F::Output {
        loop {
            self.await_capacity().await;
            let polled = poll_fn(|context| {
                if self.has_capacity() {
                    next.as_mut().poll(context).map(Some)
                } else {
                    Poll::Ready(None)
                }
            });
            if let Some(done) = polled.await {
                return done;
            }
        }
    }

    /// Charges an unsent response until the guard is dropped.
    pub fn charge_unsent(self: &Arc<Self>, bytes: usize) -> Option<Unsent> {
        let bytes = Unsent::rounded(bytes);
        (bytes > 0).then(|| {
            self.unsent_bytes.fetch_add(bytes, Ordering::Relaxed);
            self.pools.unsent_bytes.fetch_add(bytes, Ordering::Relaxed);
            Unsent(Arc::clone(self), bytes)
        })
    }

    /// Waits for memory for `bytes` of a request, which are at most 64 MiB.
    pub async fn reserve_request_memory(&self, bytes: usize) -> MemoryPermit {
        let kibibytes = u32::try_from(bytes.div_ceil(1_024)).unwrap_or(u32::MAX);
        let mut permits = Vec::new();
        for memory in &self.requests {
            permits.extend(Arc::clone(memory).acquire_many_owned(kibibytes).await);
        }
        permits
    }

    /// Returns the limit on bytes of pending small requests for each connection.
    pub fn pending_bytes_max(&self) -> usize {
        (PENDING_BYTES / self.connections.load(Ordering::Relaxed).max(1)).max(UNSENT_UNIT)
    }

    pub fn admit_connection(self: &Arc<Self>) -> Result<ConnectionPermit> {
        let before = self.connections.fetch_add(1, Ordering::Relaxed);
        let permit = ConnectionPermit(Arc::clone(self));
        if before >= CONNECTIONS_MAX {
            return Err(Error::limit_exceeded(format!(
                "one user, role or address may have {CONNECTIONS_MAX} connections"
            )));
        }
        Ok(permit)
    }
}

impl Unsent {
    const fn rounded(bytes: usize) -> usize {
        bytes / UNSENT_UNIT * UNSENT_UNIT
    }

    /// Changes the charge of `held` to `bytes`.
    pub fn update(held: &mut Option<Self>, quota: &Arc<Quota>, bytes: usize) {
        if held.as_ref().map_or(0, |held| held.1) != Self::rounded(bytes) {
            *held = quota.charge_unsent(bytes);
        }
    }
}

impl Drop for Unsent {
    fn drop(&mut self) {
        self.0.unsent_bytes.fetch_sub(self.1, Ordering::Relaxed);
        self.0
            .pools
            .unsent_bytes
            .fetch_sub(self.1, Ordering::Relaxed);
    }
}

impl Drop for ConnectionPermit {
    fn drop(&mut self) {
        self.0.connections.fetch_sub(1, Ordering::Relaxed);
    }
}
