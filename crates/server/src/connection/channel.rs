//! Sending of responses and message streams, under flow control.

use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;

use bonsaidb_core::Error;

use bonsaidb_core::pubsub::Receiver;

use bonsaidb_wire::{Delivery, Fault, Unsent, encode};
use tokio::sync::mpsc;
use tokio::time::Instant;

use super::Connection;
use crate::idempotency::Outcome;

/// A response of this size is charged to the quota before the next request starts.
const LONG_BYTES: usize = 64 << 10;

/// The timeout for credit while an encoded message is held in memory.
const UNREAD_TIMEOUT: Duration = Duration::from_secs(60);
/// The timeout for credit while a stream holds only its snapshot.
pub(super) const STALL_TIMEOUT: Duration = Duration::from_secs(60 * 60);
/// The interval at which a stalled stream checks for revocation.
const REVOCATION_INTERVAL: Duration = Duration::from_secs(2);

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
        }
    }
}

impl Connection {
    pub(super) async fn answer(self: Arc<Self>, id: u32, body: Vec<u8>) {
        let reply = self.reply(id, body).await;
        match reply {
            Ok(Reply::Whole(answer)) => self.send(id, Ok(answer), false),
            Ok(Reply::Messages(messages)) => {
                self.send(id, Ok(Vec::new()), true);
                self.forward(id, messages).await;
            }
            Err(fault) => self.send(id, Err(fault), false),
        }
    }

    /// Sends a response. If the request `is_kept` open, messages follow.
    fn send(&self, id: u32, answer: Outcome, is_kept: bool) {
        let is_long = answer
            .as_ref()
            .is_ok_and(|answer| answer.len() >= LONG_BYTES);
        self.driver.with(|connection| {
            let limit = connection.answer_bytes();
            let answer = answer.and_then(|answer| match answer.len() {
                length if length > limit => {
                    let text =
                        format!("the answer has {length} bytes, and this client takes {limit}");
                    Err(Fault::from(&Error::limit_exceeded(text)))
                }
                _ => Ok(answer),
            });
            match answer {
                Ok(answer) => connection.answer(id, answer, is_kept),
                Err(fault) => {
                    connection.fault(id, encode(&self.shortened(fault)).unwrap_or_default());
                }
            }
        });
        if is_long || !self.is_proven() {
            self.count_buffers();
        }
    }

    /// Sends messages under flow control until their source ends.
    async fn forward(&self, id: u32, mut messages: Messages) {
        loop {
            if self.await_credit(id, Duration::MAX).await.is_err() {
                break;
            }
            let Some(message) = self.quota().with_capacity(pin!(messages.next())).await else {
                break;
            };
            if self.push(id, message).await.is_err() {
                return;
            }
        }
        self.send(id, Ok(Vec::new()), false);
    }

    /// Sends a message as soon as there is credit.
    pub(super) async fn push(&self, id: u32, mut message: Vec<u8>) -> Result<(), Gone> {
        let is_long = message.len() >= LONG_BYTES;
        loop {
            match self.driver.with(|connection| connection.push(id, message)) {
                Ok(()) => break,
                Err(Unsent::Gone) => return Err(Gone),
                Err(Unsent::Full(back)) => message = back,
            }
            self.await_credit(id, UNREAD_TIMEOUT).await?;
        }
        if is_long {
            self.count_buffers();
        }
        Ok(())
    }

    /// Waits for credit for one message, so that none is built before it can be sent. Fails after `timeout`, or when
    /// the connection's logins are revoked.
    pub(super) async fn await_credit(&self, id: u32, timeout: Duration) -> Result<(), Gone> {
        let mut since = None;
        loop {
            let room = self.credit.notified();
            tokio::pin!(room);
            room.as_mut().enable();
            if !self
                .driver
                .with_quietly(|connection| connection.lacks_credit(id))
            {
                return Ok(());
            }
            if since.get_or_insert_with(Instant::now).elapsed() >= timeout || self.is_revoked() {
                return Err(Gone);
            }
            let _ = tokio::time::timeout(REVOCATION_INTERVAL, room).await;
        }
    }
}

/// The error of a stream that was cancelled, timed out or revoked.
pub(super) struct Gone;

impl From<Gone> for Error {
    fn from(_: Gone) -> Self {
        Self::expired(
            "the stream has ended: it was not read for too long, or its login was revoked",
        )
    }
}
