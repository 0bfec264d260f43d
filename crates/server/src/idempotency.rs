//! The idempotency cache: results of recent writes, so that a retry after a lost connection is not applied twice.
//!
//! Databases record the results of transactions durably. This in-memory cache covers all other writes, which a client
//! retries only against the same server process.

use std::cmp::Ordering;
use std::collections::HashMap;
use std::future::poll_fn;
use std::sync::{Arc, Mutex};
use std::task::Poll;
use std::time::{Duration, Instant};

use bonsaidb_core::Error;
use bonsaidb_wire::{Fault, Identity, WriteNumber};
use tokio::sync::watch;

use crate::sync::lock;

/// The time for which a client's results are retained after its last write.
const RETENTION: Duration = Duration::from_secs(900);
/// The limits of each pool.
const CLIENTS_MAX: usize = 10_000;
const BYTES_MAX: usize = 64 << 20;
/// The approximate overhead of an entry.
const WRITE_BYTES: usize = 512;
/// A larger result is replaced by an error.
const OUTCOME_BYTES_MAX: usize = 64 << 10;

pub(crate) type Outcome = Result<Vec<u8>, Fault>;

#[derive(Debug, Default)]
pub(crate) struct IdempotencyCache(Arc<Mutex<Pools>>);

/// Separate pools, so that anonymous clients cannot evict the results of authenticated ones.
#[derive(Debug, Default)]
struct Pools {
    logged_in: Pool,
    anonymous: Pool,
}

#[derive(Debug, Default)]
struct Pool {
    clients: HashMap<Identity, Client>,
    /// The total size of its entries.
    bytes: usize,
}

#[derive(Debug)]
struct Client {
    /// The last write of each slot.
    slots: HashMap<u16, Write>,
    seen: Instant,
    /// The total size of its entries.
    bytes: usize,
}

#[derive(Debug)]
struct Write {
    number: u64,
    bytes: usize,
    outcome: watch::Receiver<Option<Outcome>>,
}

impl IdempotencyCache {
    /// Runs `work` unless a write with the same number has started, and returns the result of that first run.
    pub async fn once(
        &self,
        client: Identity,
        is_logged_in: bool,
        write: WriteNumber,
        work: impl Future<Output = Outcome> + Send + 'static,
    ) -> Outcome {
        match self.begin(client, is_logged_in, write) {
            Ok(sender) => {
                let pools = Arc::clone(&self.0);
                let work = async move {
                    let outcome = work.await;
                    let cacheable = cacheable(&outcome);
                    let bytes = size(&cacheable);
                    sender.send_replace(Some(cacheable));
                    lock(&pools).of(client, false).charge(client, write, bytes);
                    outcome
                };
                run_to_completion(work)
                    .await
                    .unwrap_or_else(|| Err(panicked()))
            }
            Err(Some(mut outcome)) => {
                let outcome = outcome.wait_for(Option::is_some).await;
                let outcome = outcome.ok().and_then(|outcome| outcome.clone());
                outcome.unwrap_or_else(|| Err(panicked()))
            }
            Err(None) => Err(fault(
                "a later write of this client has superseded this one",
            )),
        }
    }

    /// Registers a new write. Fails with the result of an earlier attempt, or with `None` if the slot has a later
    /// write.
    fn begin(
        &self,
        identity: Identity,
        is_logged_in: bool,
        write: WriteNumber,
    ) -> Result<watch::Sender<Option<Outcome>>, Option<watch::Receiver<Option<Outcome>>>> {
        let mut pools = lock(&self.0);
        let pool = pools.of(identity, is_logged_in);
        if !pool.clients.contains_key(&identity) && pool.clients.len().is_power_of_two() {
            pool.evict_idle();
        }
        let now = Instant::now();
        let client = pool.clients.entry(identity).or_insert_with(|| Client {
            slots: HashMap::new(),
            seen: now,
            bytes: 0,
        });
        client.seen = now;
        if let Some(last) = client.slots.get(&write.slot) {
            match last.number.cmp(&write.number) {
                Ordering::Less => {}
                Ordering::Equal => return Err(Some(last.outcome.clone())),
                Ordering::Greater => return Err(None),
            }
        }
        let (sender, outcome) = watch::channel(None);
        let new = Write {
            number: write.number,
            bytes: 0,
            outcome,
        };
        if let Some(last) = client.slots.insert(write.slot, new) {
            client.bytes -= last.bytes;
            pool.bytes -= last.bytes;
        }
        pool.charge(identity, write, WRITE_BYTES);
        Ok(sender)
    }
}

impl Pools {
    /// Returns the pool of a client. An authenticated client stays in its pool, since a retry may come without a
    /// session.
    fn of(&mut self, identity: Identity, is_logged_in: bool) -> &mut Pool {
        if is_logged_in && let Some(client) = self.anonymous.remove(identity) {
            self.logged_in.bytes += client.bytes;
            self.logged_in.clients.insert(identity, client);
        }
        if is_logged_in || self.logged_in.clients.contains_key(&identity) {
            &mut self.logged_in
        } else {
            &mut self.anonymous
        }
    }
}

impl Pool {
    /// Adds to the size of an entry, and evicts the least recently used clients.
    fn charge(&mut self, identity: Identity, write: WriteNumber, bytes: usize) {
        if let Some(client) = self.clients.get_mut(&identity)
            && let Some(last) = client.slots.get_mut(&write.slot)
            && last.number == write.number
        {
            last.bytes += bytes;
            client.bytes += bytes;
            self.bytes += bytes;
        }
        while self.bytes > BYTES_MAX || self.clients.len() > CLIENTS_MAX {
            let oldest = self.clients.iter().min_by_key(|(_, client)| client.seen);
            let Some((&oldest, _)) = oldest else { break };
            self.remove(oldest);
        }
    }

    fn remove(&mut self, identity: Identity) -> Option<Client> {
        let client = self.clients.remove(&identity)?;
        self.bytes -= client.bytes;
        Some(client)
    }

    fn evict_idle(&mut self) {
        let clients = &mut self.clients;
        clients.retain(|_, client| client.seen.elapsed() < RETENTION);
        self.bytes = clients.values().map(|client| client.bytes).sum();
    }
}

fn size(outcome: &Outcome) -> usize {
    match outcome {
        Ok(response) => response.len(),
        Err(fault) => fault.text.len() + fault.detail.len(),
    }
}

fn cacheable(outcome: &Outcome) -> Outcome {
    if size(outcome) <= OUTCOME_BYTES_MAX {
        return outcome.clone();
    }
    Err(fault(if outcome.is_ok() {
        "the request succeeded, but its response was too large to keep for a retry"
    } else {
        "the request failed, and its error was too large to keep for a retry"
    }))
}

fn fault(text: &str) -> Fault {
    Fault::from(&Error::internal(text))
}

pub(crate) fn panicked() -> Fault {
    fault("the operation has panicked")
}

/// Runs `work` to completion, even if the returned future is dropped. Returns `None` if its task panics.
pub(crate) async fn run_to_completion<T: Send + 'static>(
    work: impl Future<Output = T> + Send + 'static,
) -> Option<T> {
    let mut work = Box::pin(work);
    // Work that completes in the first poll needs no task.
    let first = poll_fn(|context| Poll::Ready(work.as_mut().poll(context))).await;
    match first {
        Poll::Ready(done) => Some(done),
        Poll::Pending => tokio::spawn(work).await.ok(),
    }
}

#[cfg(test)]
mod tests {
    use std::sync::atomic::AtomicUsize;
    use std::sync::atomic::Ordering::Relaxed;

    use super::*;

    const CLIENT: Identity = [1; 16];

    const fn write(slot: u16, number: u64) -> WriteNumber {
        WriteNumber { slot, number }
    }

    #[tokio::test]
    async fn a_retry_returns_the_first_result() {
        let idempotency = IdempotencyCache::default();
        let done = Arc::new(AtomicUsize::new(0));
        let work = || {
            let done = Arc::clone(&done);
            async move {
                tokio::task::yield_now().await;
                Ok(vec![u8::try_from(done.fetch_add(1, Relaxed)).unwrap()])
            }
        };
        // The retry arrives while the first attempt is running.
        let both = tokio::join!(
            idempotency.once(CLIENT, false, write(0, 1), work()),
            idempotency.once(CLIENT, false, write(0, 1), work())
        );
        assert_eq!(both, (Ok(vec![0]), Ok(vec![0])));
        assert_eq!(
            idempotency.once(CLIENT, false, write(1, 1), work()).await,
            Ok(vec![1])
        );
        assert_eq!(
            idempotency.once([2; 16], false, write(0, 1), work()).await,
            Ok(vec![2])
        );
        assert_eq!(
            idempotency.once(CLIENT, false, write(0, 2), work()).await,
            Ok(vec![3])
        );
        assert!(
            idempotency
                .once(CLIENT, false, write(0, 1), work())
                .await
                .is_err()
        );
        assert_eq!(done.load(Relaxed), 4);
    }

    #[tokio::test]
    async fn a_write_completes_after_its_client_disconnects() {
        let idempotency = Arc::new(IdempotencyCache::default());
        let work = async {
            tokio::time::sleep(Duration::from_millis(5)).await;
            Ok(vec![7])
        };
        let first = tokio::spawn({
            let idempotency = Arc::clone(&idempotency);
            async move { idempotency.once(CLIENT, false, write(0, 1), work).await }
        });
        tokio::task::yield_now().await;
        first.abort();
        let again = idempotency.once(CLIENT, false, write(0, 1), async { Ok(vec![8]) });
        assert_eq!(again.await, Ok(vec![7]));
    }

    #[test]
    fn a_long_fault_is_not_kept() {
        let long = Err(fault(&"x".repeat(500 << 10)));
        assert!(size(&cacheable(&long)) < 1_024);
    }

    #[tokio::test]
    async fn anonymous_clients_cannot_evict_authenticated_ones() {
        let idempotency = IdempotencyCache::default();
        let first = idempotency.once(CLIENT, true, write(0, 1), async { Ok(vec![7]) });
        first.await.unwrap();
        for anonymous in 2..20 {
            for slot in 0..100 {
                let work = async { Ok(vec![0; OUTCOME_BYTES_MAX]) };
                let done = idempotency.once([anonymous; 16], false, write(slot, 1), work);
                done.await.unwrap();
            }
        }
        let bytes = lock(&idempotency.0).anonymous.bytes;
        assert!((BYTES_MAX / 2..=BYTES_MAX).contains(&bytes));
        let again = idempotency.once(CLIENT, false, write(0, 1), async { Ok(vec![8]) });
        assert_eq!(again.await, Ok(vec![7]));
    }
}
