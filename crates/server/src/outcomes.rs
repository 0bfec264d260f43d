//! What became of writes whose client may ask again because its connection was lost.
//!
//! Databases keep the outcome of transactions themselves. This is for everything else that changes something, as long as the
//! server runs: a client that finds another server does not ask again.

use std::cmp::Ordering;
use std::collections::HashMap;
use std::future::{Future, poll_fn};
use std::sync::{Arc, Mutex};
use std::task::Poll;
use std::time::{Duration, Instant};

use bonsaidb_core::Error;
use bonsaidb_wire::{Fault, Identity, WriteNumber};
use tokio::sync::watch;

use crate::sync::lock;

/// For how long the writes of a client are remembered after the last one.
const KEPT_FOR: Duration = Duration::from_secs(900);
/// How many clients are remembered at most, and with how many bytes: of those that have logged in, and of the others.
const CLIENTS_MAX: usize = 10_000;
const BYTES_MAX: usize = 64 << 20;
/// About what a write takes beside its outcome.
const WRITE_BYTES: usize = 512;
/// An answer or a fault that is longer is not kept.
const OUTCOME_BYTES_MAX: usize = 64 << 10;

pub(crate) type Outcome = Result<Vec<u8>, Fault>;

#[derive(Debug, Default)]
pub(crate) struct Outcomes(Arc<Mutex<Pools>>);

/// Those who have not logged in take room from each other only.
#[derive(Debug, Default)]
struct Pools {
    logged_in: Pool,
    anonymous: Pool,
}

#[derive(Debug, Default)]
struct Pool {
    clients: HashMap<Identity, Client>,
    /// Those of all its clients.
    bytes: usize,
}

#[derive(Debug)]
struct Client {
    /// The last write of each slot.
    slots: HashMap<u16, Write>,
    seen: Instant,
    /// Those of all its writes.
    bytes: usize,
}

#[derive(Debug)]
struct Write {
    number: u64,
    bytes: usize,
    outcome: watch::Receiver<Option<Outcome>>,
}

impl Outcomes {
    /// Does `work` unless it was done under the same number, and returns what came of it.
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
                    let kept = kept(&outcome);
                    let bytes = size(&kept);
                    sender.send_replace(Some(kept));
                    lock(&pools).of(client, false).charge(client, write, bytes);
                    outcome
                };
                to_the_end(work).await.unwrap_or_else(|| Err(unknown()))
            }
            Err(Some(mut outcome)) => {
                let outcome = outcome.wait_for(Option::is_some).await;
                let outcome = outcome.ok().and_then(|outcome| outcome.clone());
                outcome.unwrap_or_else(|| Err(unknown()))
            }
            Err(None) => Err(fault(
                "a later write of this client has taken the place of this one",
            )),
        }
    }

    /// Takes note of a new write, or returns the outcome of the one that has its number. There is none if the slot has had
    /// a later one.
    fn begin(
        &self,
        identity: Identity,
        is_logged_in: bool,
        write: WriteNumber,
    ) -> Result<watch::Sender<Option<Outcome>>, Option<watch::Receiver<Option<Outcome>>>> {
        let mut pools = lock(&self.0);
        let pool = pools.of(identity, is_logged_in);
        if !pool.clients.contains_key(&identity) && pool.clients.len().is_power_of_two() {
            pool.forget_idle();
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
    /// The pool of a client. One that has logged in stays with those that have: it may ask again without a session.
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
    /// Counts more bytes for a write that is still remembered. The clients that were not seen for longest make room.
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

    fn forget_idle(&mut self) {
        let clients = &mut self.clients;
        clients.retain(|_, client| client.seen.elapsed() < KEPT_FOR);
        self.bytes = clients.values().map(|client| client.bytes).sum();
    }
}

fn size(outcome: &Outcome) -> usize {
    match outcome {
        Ok(answer) => answer.len(),
        Err(fault) => fault.text.len() + fault.detail.len(),
    }
}

fn kept(outcome: &Outcome) -> Outcome {
    if size(outcome) <= OUTCOME_BYTES_MAX {
        return outcome.clone();
    }
    Err(fault(if outcome.is_ok() {
        "this was done, but its answer is too long to be kept"
    } else {
        "this has failed, and its error is too long to be kept"
    }))
}

fn fault(text: &str) -> Fault {
    Fault::from(&Error::internal(text))
}

fn unknown() -> Fault {
    fault("the operation has panicked")
}

/// Does `work` to its end, even if the future that waits for it is dropped. Returns nothing if it panics.
pub(crate) async fn to_the_end<T: Send + 'static>(
    work: impl Future<Output = T> + Send + 'static,
) -> Option<T> {
    let mut work = Box::pin(work);
    // What is done at once needs no task.
    let first = poll_fn(|context| Poll::Ready(work.as_mut().poll(context))).await;
    match first {
        Poll::Ready(done) => Some(done),
        Poll::Pending => tokio::spawn(work).await.ok(),
    }
}

#[cfg(test)]
mod tests {
    use std::sync::atomic::{AtomicUsize, Ordering::Relaxed};

    use super::*;

    const CLIENT: Identity = [1; 16];

    const fn write(slot: u16, number: u64) -> WriteNumber {
        WriteNumber { slot, number }
    }

    #[tokio::test]
    async fn what_has_the_same_number_is_done_once() {
        let outcomes = Outcomes::default();
        let done = Arc::new(AtomicUsize::new(0));
        let work = || {
            let done = Arc::clone(&done);
            async move {
                tokio::task::yield_now().await;
                Ok(vec![u8::try_from(done.fetch_add(1, Relaxed)).unwrap()])
            }
        };
        // The second one comes while the first is under way.
        let both = tokio::join!(
            outcomes.once(CLIENT, false, write(0, 1), work()),
            outcomes.once(CLIENT, false, write(0, 1), work())
        );
        assert_eq!(both, (Ok(vec![0]), Ok(vec![0])));
        assert_eq!(
            outcomes.once(CLIENT, false, write(1, 1), work()).await,
            Ok(vec![1])
        );
        assert_eq!(
            outcomes.once([2; 16], false, write(0, 1), work()).await,
            Ok(vec![2])
        );
        assert_eq!(
            outcomes.once(CLIENT, false, write(0, 2), work()).await,
            Ok(vec![3])
        );
        assert!(
            outcomes
                .once(CLIENT, false, write(0, 1), work())
                .await
                .is_err()
        );
        assert_eq!(done.load(Relaxed), 4);
    }

    #[tokio::test]
    async fn what_was_begun_is_done_although_the_client_is_gone() {
        let outcomes = Arc::new(Outcomes::default());
        let work = async {
            tokio::time::sleep(Duration::from_millis(5)).await;
            Ok(vec![7])
        };
        let first = tokio::spawn({
            let outcomes = Arc::clone(&outcomes);
            async move { outcomes.once(CLIENT, false, write(0, 1), work).await }
        });
        tokio::task::yield_now().await;
        first.abort();
        let again = outcomes.once(CLIENT, false, write(0, 1), async { Ok(vec![8]) });
        assert_eq!(again.await, Ok(vec![7]));
    }

    #[test]
    fn a_long_fault_is_not_kept() {
        let long = Err(fault(&"x".repeat(500 << 10)));
        assert!(size(&kept(&long)) < 1_024);
    }

    #[tokio::test]
    async fn strangers_have_a_budget_and_take_no_room_from_those_who_have_logged_in() {
        let outcomes = Outcomes::default();
        let first = outcomes.once(CLIENT, true, write(0, 1), async { Ok(vec![7]) });
        first.await.unwrap();
        for anonymous in 2..20 {
            for slot in 0..100 {
                let work = async { Ok(vec![0; OUTCOME_BYTES_MAX]) };
                let done = outcomes.once([anonymous; 16], false, write(slot, 1), work);
                done.await.unwrap();
            }
        }
        let bytes = lock(&outcomes.0).anonymous.bytes;
        assert!((BYTES_MAX / 2..=BYTES_MAX).contains(&bytes));
        let again = outcomes.once(CLIENT, false, write(0, 1), async { Ok(vec![8]) });
        assert_eq!(again.await, Ok(vec![7]));
    }
}
