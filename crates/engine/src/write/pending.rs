//! The future of a submitted transaction, which yields its result once the commit is durable. Blocking callers can wait
//! on it too.

use std::pin::Pin;
use std::task::{Context, Poll};

use bonsaidb_store::Pending;

use crate::{Error, Result};

/// The result of a write, available once the write is durable. Dropping it does not cancel the write.
#[must_use = "only waiting or awaiting shows whether the write committed"]
pub enum PendingWrite<T> {
    /// The commit is in flight.
    Submitted(Pending<T, Error>),
    /// The write is durable already. `None` after the future has completed.
    Done(Option<T>),
}

impl<T> PendingWrite<T> {
    /// Blocks until the write is durable and visible.
    #[inline]
    pub fn wait(self) -> Result<T> {
        match self {
            Self::Submitted(pending) => pending.wait(),
            Self::Done(value) => value.ok_or(Error::InternalCommunication),
        }
    }

    /// Returns the error of the plan, if it has failed.
    pub(crate) fn error(&self) -> Option<&Error> {
        match self {
            Self::Submitted(pending) => pending.error(),
            Self::Done(_) => None,
        }
    }

    /// Returns the result ahead of its commit, and the commit. The result is valid only if that succeeds.
    #[inline]
    pub fn split(self) -> (Result<T>, PendingWrite<()>) {
        match self {
            Self::Submitted(pending) => {
                let mut result = Err(Error::InternalCommunication);
                let commit = pending.map(|planned| {
                    result = planned;
                    Ok(())
                });
                (result, PendingWrite::Submitted(commit))
            }
            done @ Self::Done(_) => (done.wait(), PendingWrite::Done(Some(()))),
        }
    }

    /// Transforms a successful result. `change` runs now.
    #[inline]
    pub fn map<U>(self, change: impl FnOnce(T) -> U) -> PendingWrite<U> {
        match self {
            Self::Submitted(pending) => {
                PendingWrite::Submitted(pending.map(|result| result.map(change)))
            }
            Self::Done(value) => PendingWrite::Done(value.map(change)),
        }
    }
}

impl<T: Unpin> Future for PendingWrite<T> {
    type Output = Result<T>;

    fn poll(self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<Self::Output> {
        match self.get_mut() {
            Self::Submitted(pending) => Pin::new(pending).poll(context),
            Self::Done(value) => Poll::Ready(value.take().ok_or(Error::InternalCommunication)),
        }
    }
}
