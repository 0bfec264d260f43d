//! Detached requests: writes and logins that run to their end even if the client disconnects, since a retry may need their result.

use std::future::poll_fn;
use std::panic::AssertUnwindSafe;
use std::sync::{Arc, Mutex};
use std::task::Poll;

use bonsaidb_core::Error;
use bonsaidb_core::internal::request::write::WriteToken;
use bonsaidb_engine::idempotency::MemoryTier;
use bonsaidb_engine::sync::lock;
use bonsaidb_wire::Fault;
use futures_util::FutureExt;
use tokio::sync::watch;

/// A larger result is recorded as an error.
const OUTCOME_BYTES_MAX: usize = 64 << 10;

pub(crate) type Outcome = Result<Vec<u8>, Fault>;

/// The volatile tier of idempotent results, with encoded responses as its outcomes.
pub(crate) type VolatileResults = Arc<Mutex<MemoryTier<watch::Receiver<Option<Outcome>>>>>;

/// Runs `work` unless a write with this token has started, and returns the result of that first run. Anonymous writes cannot evict the
/// results of authenticated ones.
pub(crate) async fn run_once(
    results: &VolatileResults,
    token: WriteToken,
    is_logged_in: bool,
    work: impl Future<Output = Outcome> + Send + 'static,
) -> Outcome {
    let (sender, receiver) = watch::channel(None);
    let earlier = lock(results).begin(&token, receiver).map_err(Error::from)?;
    let outcome = if let Some(mut earlier) = earlier {
        let outcome = earlier.wait_for(Option::is_some).await;
        outcome.ok().and_then(|outcome| outcome.clone())
    } else {
        let results = Arc::clone(results);
        let recorded = async move {
            let outcome = AssertUnwindSafe(work).catch_unwind().await;
            let outcome = outcome.unwrap_or_else(|_| Err(panicked()));
            let cacheable = cacheable(&outcome);
            lock(&results).finish(&token, size(&cacheable), is_logged_in);
            sender.send_replace(Some(cacheable));
            outcome
        };
        run_to_completion(recorded).await
    };
    outcome.unwrap_or_else(|| Err(panicked()))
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
    use std::time::Duration;

    use super::*;

    const CLIENT: [u8; 16] = [1; 16];

    const fn token(client: [u8; 16], slot: u16, number: u64) -> WriteToken {
        WriteToken {
            client,
            slot,
            number,
        }
    }

    #[tokio::test]
    async fn a_retry_returns_the_first_result() {
        let idempotency = VolatileResults::default();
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
            run_once(&idempotency, token(CLIENT, 0, 1), false, work()),
            run_once(&idempotency, token(CLIENT, 0, 1), false, work())
        );
        assert_eq!(both, (Ok(vec![0]), Ok(vec![0])));
        assert_eq!(
            run_once(&idempotency, token(CLIENT, 1, 1), false, work()).await,
            Ok(vec![1])
        );
        assert_eq!(
            run_once(&idempotency, token([2; 16], 0, 1), false, work()).await,
            Ok(vec![2])
        );
        assert_eq!(
            run_once(&idempotency, token(CLIENT, 0, 2), false, work()).await,
            Ok(vec![3])
        );
        assert!(
            run_once(&idempotency, token(CLIENT, 0, 1), false, work())
                .await
                .is_err()
        );
        assert_eq!(done.load(Relaxed), 4);
    }

    #[tokio::test]
    async fn a_write_completes_after_its_client_disconnects() {
        let idempotency = VolatileResults::default();
        let work = async {
            tokio::time::sleep(Duration::from_millis(5)).await;
            Ok(vec![7])
        };
        let first = tokio::spawn({
            let idempotency = Arc::clone(&idempotency);
            async move { run_once(&idempotency, token(CLIENT, 0, 1), false, work).await }
        });
        tokio::task::yield_now().await;
        first.abort();
        let again = run_once(&idempotency, token(CLIENT, 0, 1), false, async {
            Ok(vec![8])
        });
        assert_eq!(again.await, Ok(vec![7]));
    }

    #[test]
    fn a_long_fault_is_not_kept() {
        let long = Err(fault(&"x".repeat(500 << 10)));
        assert!(size(&cacheable(&long)) < 1_024);
    }

    #[tokio::test]
    async fn anonymous_clients_cannot_evict_authenticated_ones() {
        let idempotency = VolatileResults::default();
        let first = run_once(&idempotency, token(CLIENT, 0, 1), true, async {
            Ok(vec![7])
        });
        first.await.unwrap();
        for anonymous in 2..20 {
            for slot in 0..100 {
                let work = async { Ok(vec![0; OUTCOME_BYTES_MAX]) };
                let done = run_once(&idempotency, token([anonymous; 16], slot, 1), false, work);
                done.await.unwrap();
            }
        }

        let again = run_once(&idempotency, token(CLIENT, 0, 1), false, async {
            Ok(vec![8])
        });
        assert_eq!(again.await, Ok(vec![7]));
    }
}
