//! The send path and flow control of one client connection. It sends responses and pushed messages, reserves memory for
//! large requests, and counts buffers against the client's quota.

use std::collections::HashMap;
use std::pin::{Pin, pin};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use bonsaidb_core::Error;
use bonsaidb_core::pubsub::Receiver;
use bonsaidb_engine::sync::lock;
use bonsaidb_local::internal::CpuMeter;
use bonsaidb_wire::{Delivery, Driver, Fault, Health, Unsent, encode};
use tokio::sync::{Notify, mpsc, watch};
use tokio::time::Instant;

use super::quota::ConnectionQuota;
use crate::client::Client;
use crate::detached::Outcome;
use crate::quota::{self, MemoryPermit, throttled};

/// A response of this size is charged to the quota before the next request starts.
const LARGE_BYTES: usize = 64 << 10;

/// The timeout for credit while an encoded message is held in memory.
const UNREAD_TIMEOUT: Duration = Duration::from_secs(60);
/// The timeout for credit while a stream holds only its snapshot.
pub(super) const STALL_TIMEOUT: Duration = Duration::from_secs(60 * 60);
/// The interval at which a stalled stream checks for revocation.
const REVOCATION_INTERVAL: Duration = Duration::from_secs(2);

/// The limits of an unprivileged connection: bytes of pending requests, and of unread responses.
pub(super) const UNPRIVILEGED_PENDING_BYTES: usize = 64 << 10;
const UNPRIVILEGED_UNSENT_BYTES: usize = 256 << 10;

/// The maximum length of an error text, in characters. A longer error reaches an unprivileged connection without its
/// detail.
const FAULT_CHARS_MAX: usize = 2_000;

/// The CPU time charged to an unprivileged connection for receiving a large request.
const UNPRIVILEGED_NANOS_PER_BYTE: u64 = 4;

/// The response to a request.
pub(super) enum Reply {
    Whole(Vec<u8>),
    /// An empty response, followed by a stream of messages.
    Messages(Messages),
}

/// A source of messages that the server pushes.
pub(super) enum Messages {
    /// Pub/sub messages.
    Subscriber(Receiver),
    /// Unsolicited responses of custom APIs.
    Apis(mpsc::Receiver<Vec<u8>>),
    /// The changes of the server's health.
    Health(watch::Receiver<Health>),
}

impl Messages {
    async fn next(&mut self) -> Option<Vec<u8>> {
        match self {
            Self::Subscriber(receiver) => {
                let message = receiver.receive_async().await.ok()?;
                let lost = receiver.lost();
                encode(&Delivery { lost, message }).ok()
            }
            Self::Apis(messages) => messages.recv().await,
            Self::Health(health) => {
                health.changed().await.ok()?;
                encode(&*health.borrow_and_update()).ok()
            }
        }
    }
}

/// The I/O side of a connection: it sends responses, and charges its buffers to the quota.
pub(super) struct Channel {
    pub driver: Driver,
    pub client: Arc<Client>,
    pub quota: Arc<ConnectionQuota>,
    /// Notified when the client grants flow-control credit.
    pub credit: Notify,
    pub buffers: Mutex<Buffers>,
}

#[derive(Default)]
pub(super) struct Buffers {
    /// The memory reserved for each large request, and the deadline for receiving it.
    pub large: HashMap<u32, (MemoryPermit, Option<Instant>)>,
    unsent: Option<quota::Unsent>,
}

impl Channel {
    /// Runs the connection's I/O future within its limits. It pauses while an unprivileged client is over its CPU
    /// allowance, which applies back-pressure.
    pub(super) fn limited<'a, F: Future>(
        &'a self,
        mut driven: Pin<&'a mut F>,
    ) -> impl Future<Output = F::Output> + 'a {
        let pause = || {
            if self.quota.is_privileged() || self.client.has_anonymous_permissions() {
                None
            } else {
                self.quota.address.penalty_budget()
            }
        };
        throttled(pause, move |context| {
            let polled = if self.quota.is_privileged() {
                driven.as_mut().poll(context)
            } else {
                let polled = self
                    .quota
                    .unprivileged_meter
                    .measure(|| driven.as_mut().poll(context));
                self.quota
                    .address
                    .charge_unprivileged(&self.quota.unprivileged_meter);
                polled
            };
            let limit = if self.quota.is_privileged() {
                self.quota.current().pending_bytes_max()
            } else {
                UNPRIVILEGED_PENDING_BYTES
            };
            if self
                .driver
                .with_no_wake(|connection| connection.limit_pending(limit))
            {
                context.waker().wake_by_ref();
            }
            self.charge_buffers();
            polled
        })
    }

    /// Charges unsent responses to the quota, and closes a connection that holds memory without making progress.
    fn charge_buffers(&self) {
        let mut buffers = lock(&self.buffers);
        let unsent = self
            .driver
            .with_no_wake(|connection| connection.unsent_bytes());
        quota::Unsent::update(&mut buffers.unsent, self.quota.current(), unsent);
        let is_timed_out = buffers
            .large
            .values()
            .any(|(_, deadline)| deadline.is_some_and(|deadline| deadline < Instant::now()));
        drop(buffers);
        if is_timed_out
            || (unsent > UNPRIVILEGED_UNSENT_BYTES
                && (!self.quota.is_privileged() || self.client.is_revoked()))
        {
            self.quota.close_signal.notify_one();
        }
    }

    /// Shortens an error that repeats long input.
    fn truncate(&self, mut fault: Fault) -> Fault {
        if let Some((end, _)) = fault.text.char_indices().nth(FAULT_CHARS_MAX) {
            fault.text.replace_range(end.., "…");
            if !self.quota.is_privileged() {
                fault.detail = Vec::new();
            }
        }
        fault
    }

    /// Reserves memory for a large request, and then lets the client send it. Fails if `check` does, before or after
    /// the wait.
    pub async fn admit(
        &self,
        id: u32,
        length: u32,
        check: impl Fn() -> Result<(), Error>,
    ) -> Result<(), Error> {
        if !self.quota.is_privileged() {
            // Charge in advance, so that throttling starts before most of the request is sent.
            self.quota.unprivileged_meter.add(Duration::from_nanos(
                u64::from(length) * UNPRIVILEGED_NANOS_PER_BYTE,
            ));
        }
        check()?;
        let memory = self
            .quota
            .current()
            .reserve_request_memory(length as usize)
            .await;
        check()?;
        // Hold the lock, so that a cancellation finds the reservation.
        let mut buffers = lock(&self.buffers);
        if self.driver.with(|connection| connection.admit(id, length)) {
            buffers.large.insert(id, (memory, Some(deadline(length))));
        }
        Ok(())
    }

    pub async fn respond(&self, id: u32, reply: Result<Reply, Fault>) {
        match reply {
            Ok(Reply::Whole(response)) => self.send(id, Ok(response), false),
            Ok(Reply::Messages(messages)) => {
                self.send(id, Ok(Vec::new()), true);
                Box::pin(self.forward(id, messages)).await;
            }
            Err(fault) => self.send(id, Err(fault), false),
        }
    }

    /// Sends a response. With `keep_open`, the request stays open for pushed messages.
    fn send(&self, id: u32, response: Outcome, keep_open: bool) {
        let is_large = response
            .as_ref()
            .is_ok_and(|response| response.len() >= LARGE_BYTES);
        self.driver.with(|connection| {
            let limit = connection.response_bytes_max();
            let response = response.and_then(|response| match response.len() {
                length if length > limit => {
                    let text = format!(
                        "the response has {length} bytes, and this client accepts at most {limit}"
                    );
                    Err(Fault::from(&Error::limit_exceeded(text)))
                }
                _ => Ok(response),
            });
            match response {
                Ok(response) => connection.respond(id, response, keep_open),
                Err(fault) => {
                    connection.fault(id, encode(&self.truncate(fault)).unwrap_or_default());
                }
            }
        });
        if is_large || !self.quota.is_privileged() {
            self.charge_buffers();
        }
    }

    /// Sends messages under flow control until their source ends.
    async fn forward(&self, id: u32, mut messages: Messages) {
        while self.await_credit(id, Duration::MAX).await.is_ok()
            && let quota = self.quota.current()
            && let Some(message) = quota.with_capacity(pin!(messages.next())).await
        {
            if self.push(id, message).await.is_err() {
                return;
            }
        }
        self.send(id, Ok(Vec::new()), false);
    }

    /// Sends a message as soon as there is credit.
    pub(super) async fn push(&self, id: u32, mut message: Vec<u8>) -> Result<(), Error> {
        let is_large = message.len() >= LARGE_BYTES;
        loop {
            match self.driver.with(|connection| connection.push(id, message)) {
                Ok(()) => break,
                Err(Unsent::Gone) => return Err(stream_ended()),
                Err(Unsent::Full(unsent)) => message = unsent,
            }
            self.await_credit(id, UNREAD_TIMEOUT).await?;
        }
        if is_large {
            self.charge_buffers();
        }
        Ok(())
    }

    /// Waits for credit for one message, so that none is built before it can be sent. Fails after `timeout`, or when
    /// the connection's logins are revoked.
    pub(super) async fn await_credit(&self, id: u32, timeout: Duration) -> Result<(), Error> {
        let mut since = None;
        loop {
            let mut credit = pin!(self.credit.notified());
            credit.as_mut().enable();
            if !self
                .driver
                .with_no_wake(|connection| connection.lacks_credit(id))
            {
                return Ok(());
            }
            if since.get_or_insert_with(Instant::now).elapsed() >= timeout
                || self.client.is_revoked()
            {
                return Err(stream_ended());
            }
            let _ = tokio::time::timeout(REVOCATION_INTERVAL, credit).await;
        }
    }
}

/// Returns the deadline for receiving a large request: 30 seconds, plus one per 256 KiB.
fn deadline(length: u32) -> Instant {
    Instant::now() + Duration::from_secs(30 + u64::from(length >> 18))
}

fn stream_ended() -> Error {
    Error::expired("the stream has ended: it was not read for too long, or its login was revoked")
}
