//! Staggered connection attempts, as in Happy Eyeballs (RFC 8305): the first success wins.

use std::future::{Future, poll_fn};
use std::pin::Pin;
use std::task::Poll;
use std::time::Duration;

use bonsaidb_wire::runtime::sleep;

use crate::{Error, Result};

/// The delay before the next attempt starts in parallel.
const ATTEMPT_DELAY: Duration = Duration::from_millis(300);

/// The timeout for the remaining addresses of a host after one has failed.
#[cfg(not(target_family = "wasm"))] // browsers choose the address themselves
pub(super) const FALLBACK_TIMEOUT: Duration = Duration::from_secs(2);

/// Starts each attempt when the previous one has failed or is slow. Once all have started and one has failed, the
/// others have `timeout` left. Without attempts, the error is `none`.
pub(crate) async fn first<T, A>(
    attempts: impl IntoIterator<Item = A>,
    none: Error,
    timeout: Duration,
) -> Result<T>
where
    A: Future<Output = Result<T>>,
{
    let mut attempts = attempts.into_iter();
    let (mut running, mut last_error) = (Vec::new(), none);
    let mut has_failed = false;
    loop {
        let next = attempts.next();
        let may_have_next = next.is_some();
        running.extend(next.map(Box::pin));
        if running.is_empty() {
            return Err(last_error);
        }
        let pause = if may_have_next {
            ATTEMPT_DELAY
        } else {
            timeout
        };
        tokio::select! {
            ended = any(&mut running) => match ended {
                Ok(connected) => return Ok(connected),
                Err(error) => (last_error, has_failed) = (error, true),
            },
            () = sleep(pause), if may_have_next || has_failed => {
                if !may_have_next {
                    return Err(last_error);
                }
            }
        }
    }
}

/// Waits for the first attempt to finish, and removes it.
async fn any<A: Future>(running: &mut Vec<Pin<Box<A>>>) -> A::Output {
    poll_fn(|context| {
        for at in 0..running.len() {
            if let Poll::Ready(output) = running[at].as_mut().poll(context) {
                drop(running.swap_remove(at));
                return Poll::Ready(output);
            }
        }
        Poll::Pending
    })
    .await
}

#[cfg(test)]
mod tests {
    use std::future::pending;
    use std::pin::Pin;

    use super::*;

    type Attempt = Pin<Box<dyn Future<Output = Result<u32, Error>> + Send>>;

    fn failing(text: &'static str) -> Attempt {
        Box::pin(async move { Err(Error::transport("test", text)) })
    }

    /// With QUIC, an address without a listener sends no refusal.
    #[tokio::test]
    async fn a_later_attempt_succeeds_after_hangs_and_failures() {
        let hanging: Attempt = Box::pin(pending());
        let attempts = [hanging, failing("refused"), Box::pin(async { Ok(7) })];
        let connected = first(attempts, Error::transport("test", "none"), Duration::MAX);
        assert_eq!(connected.await.unwrap(), 7);
    }

    #[tokio::test]
    async fn an_error_is_reported_although_another_address_hangs() {
        let hanging: Attempt = Box::pin(pending());
        let attempts = [hanging, failing("wrong certificate")];
        let timeout = Duration::from_millis(10);
        let error = first(attempts, Error::transport("test", "none"), timeout).await;
        assert!(error.unwrap_err().to_string().contains("certificate"));
    }

    #[tokio::test]
    async fn when_all_fail_the_last_error_counts() {
        let attempts = [failing("a"), failing("b")];
        let error = first(attempts, Error::transport("test", "none"), Duration::MAX).await;
        assert!(error.unwrap_err().to_string().contains('b'));
        let error = first(
            Vec::<Attempt>::new(),
            Error::transport("test", "none"),
            Duration::MAX,
        )
        .await;
        assert!(error.unwrap_err().to_string().contains("none"));
    }
}
