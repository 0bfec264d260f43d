//! Quotas: the share of workers, memory and processor time that one identity or address gets.
//!
//! 1. An identity with no request at work never waits for the workers that others hold.
//! 2. A request takes the share of its own quota before it waits for a pool of the server, so one identity cannot drain a pool.
//! 3. Limits on [processor time](cpu) delay work, and never refuse it.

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

use bonsaidb_core::Error;
use bonsaidb_core::connection::Identity;
use tokio::sync::{OwnedSemaphorePermit, Semaphore, SemaphorePermit};
use tokio::time::{Instant, sleep};

use self::cpu::Budget;
pub(crate) use self::cpu::{Meter, paced};
use crate::sync::lock;

/// The memory for long requests: of all clients with a login, of one identity, and of all clients without a login.
pub(crate) const REQUEST_BYTES: usize = 256 << 20;
const REQUEST_BYTES_EACH: usize = 128 << 20;
const REQUEST_BYTES_ANONYMOUS: usize = 64 << 20;
/// With more bytes of unsent answers, the requests of an identity wait. With more in all, those of all that have a part in it do.
const UNSENT_BYTES_EACH: usize = 128 << 20;
const UNSENT_BYTES: usize = 512 << 20;
/// Unsent answers are counted in these units, so that short ones cost nothing.
const UNSENT_UNIT: usize = 64 << 10;
/// The bytes of short requests that may wait for their answers, on all connections of an identity together.
const PENDING_BYTES: usize = 64 << 20;
/// How many single documents an identity may read from the disk at once.
const READS_MAX: usize = 32;
/// How many cancelled requests of an identity may still keep a thread at work, before its next ones wait.
const CANCELLED_MAX: usize = 16;
/// The memory for writes that go on without their client; and the same for handlers of custom APIs.
const DETACHED_BYTES: usize = 64 << 20;
/// What each of those counts for beside its request.
const TASK_BYTES: usize = 16 << 10;
/// How many connections and open HTTP streams an identity may have.
const CONNECTIONS_MAX: usize = 16_384;

/// The owner of a quota.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Principal {
    User(u64),
    Role(u64),
    /// A client without a login. Those of unknown addresses are one.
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
    /// With the number at which idle ones are removed.
    all: Mutex<(HashMap<Principal, Arc<Quota>>, usize)>,
    pools: Arc<Pools>,
}

/// What all quotas draw on.
#[derive(Debug)]
struct Pools {
    cores: f64,
    workers: Semaphore,
    /// The first worker that all addresses share: anyone can have many addresses.
    anonymous_worker: Arc<Semaphore>,
    /// In KiB.
    requests: Arc<Semaphore>,
    anonymous_requests: Arc<Semaphore>,
    unsent_bytes: AtomicUsize,
    /// How many short requests have succeeded, and how many requests have ended.
    served: AtomicU64,
    ended: AtomicU64,
    /// The processor time of clients that may do nothing, beyond their allowance.
    offenders: Budget,
}

/// The share of one [`Principal`].
#[derive(Debug)]
pub struct Quota {
    pools: Arc<Pools>,
    first_worker: Arc<Semaphore>,
    /// Its own share and the pool, in KiB.
    requests: [Arc<Semaphore>; 2],
    pub reads: Semaphore,
    pub writes: Detached,
    pub handlers: Detached,
    cancelled: AtomicUsize,
    unsent_bytes: AtomicUsize,
    /// Held by the first request that waits for unsent answers.
    capacity_queue: tokio::sync::Mutex<()>,
    connections: AtomicUsize,
    served: AtomicU64,
    budget: Budget,
    /// When the allowance of an address without rights is full again.
    allowance_full_at: Mutex<Instant>,
}

/// Memory for work that a client cannot cancel once it has begun, in KiB.
#[derive(Debug)]
pub struct Detached(Arc<Semaphore>);

impl Detached {
    fn new() -> Self {
        Self(Arc::new(Semaphore::new(DETACHED_BYTES >> 10)))
    }

    /// Waits for room for a request of this length. The work has to own the result.
    pub async fn admit(&self, bytes: usize) -> Option<OwnedSemaphorePermit> {
        let kibibytes = u32::try_from((bytes + TASK_BYTES).min(DETACHED_BYTES / 2) >> 10).ok()?;
        Arc::clone(&self.0).acquire_many_owned(kibibytes).await.ok()
    }
}

/// The right to keep a thread at work.
pub type WorkerPermit<'a> = [Option<SemaphorePermit<'a>>; 2];

/// Memory for a long request.
pub type MemoryPermit = Vec<OwnedSemaphorePermit>;

/// Bytes of answers that a client has not taken.
#[derive(Debug)]
pub struct Unsent(Arc<Quota>, usize);

/// A connection or an open stream.
#[derive(Debug)]
pub struct ConnectionPermit(pub Arc<Quota>);

impl Quotas {
    pub fn new(workers: usize, cores: usize) -> Self {
        let memory = |bytes: usize| Arc::new(Semaphore::new(bytes >> 10));
        let pools = Pools {
            cores: u32::try_from(cores).map_or(1., f64::from),
            workers: Semaphore::new(workers),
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

    /// Returns whether a worker becomes free, or any request ends, within `timeout`.
    #[cfg(feature = "http")]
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
        let (first_worker, pool) = match principal {
            Principal::Address(_) => (
                Arc::clone(&pools.anonymous_worker),
                &pools.anonymous_requests,
            ),
            _ => (Arc::new(Semaphore::new(1)), &pools.requests),
        };
        Self {
            pools: Arc::clone(pools),
            first_worker,
            requests: [
                Arc::new(Semaphore::new(REQUEST_BYTES_EACH >> 10)),
                Arc::clone(pool),
            ],
            reads: Semaphore::new(READS_MAX),
            writes: Detached::new(),
            handlers: Detached::new(),
            cancelled: AtomicUsize::new(0),
            unsent_bytes: AtomicUsize::new(0),
            capacity_queue: tokio::sync::Mutex::default(),
            connections: AtomicUsize::new(0),
            served: AtomicU64::new(0),
            budget: Budget::new(pools.served.load(Ordering::Relaxed)),
            allowance_full_at: Mutex::new(Instant::now()),
        }
    }

    /// Waits for a worker, and for room for an answer.
    pub async fn acquire_worker(&self) -> WorkerPermit<'_> {
        loop {
            self.await_capacity().await;
            let workers = &self.pools.workers;
            let permit = tokio::select! {
                biased;
                first = self.first_worker.acquire() => [first.ok(), workers.try_acquire().ok()],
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
                || (own < UNSENT_BYTES_EACH
                    && self.pools.unsent_bytes.load(Ordering::Relaxed) < UNSENT_BYTES))
    }

    /// Waits until the clients have taken enough of their answers.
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

    /// Polls `next` only while there is room for the message that it builds. One event can wake all streams of an identity at once.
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

    /// Counts an answer until the result is dropped.
    pub fn hold(self: &Arc<Self>, bytes: usize) -> Option<Unsent> {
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
        let mut room = Vec::new();
        for memory in &self.requests {
            room.extend(Arc::clone(memory).acquire_many_owned(kibibytes).await);
        }
        room
    }

    /// How many bytes of short requests may wait on each connection.
    pub fn pending_bytes_each(&self) -> usize {
        (PENDING_BYTES / self.connections.load(Ordering::Relaxed).max(1)).max(UNSENT_UNIT)
    }

    pub fn admit_connection(self: &Arc<Self>) -> Result<ConnectionPermit, Error> {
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

    /// Has `held` count `bytes` for `quota`.
    pub fn update(held: &mut Option<Self>, quota: &Arc<Quota>, bytes: usize) {
        if held.as_ref().map_or(0, |held| held.1) != Self::rounded(bytes) {
            *held = quota.hold(bytes);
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
