//! Pipelined log replication: the leader sends appends without waiting for earlier ones to be acknowledged.
//!
//! A *session* is one ordered stream to one follower. Acknowledgements are cumulative. A rejection or a failure ends the
//! session, and openraft starts the next one at the follower's last match.

use std::collections::VecDeque;
use std::io;
use std::pin::{Pin, pin};
use std::sync::Arc;
use std::time::Duration;

use futures_util::{Stream, StreamExt, stream};
use openraft::raft::{AppendEntriesRequest, AppendResult};
use tokio::time::{Instant, Sleep, sleep};

use super::message::{Ack, Request};
use super::transport::{MessageReceiver, MessageStream};
use super::{Activity, Raft, Types};
use crate::mesh::{decode, encode};
use crate::timing::Timing;

/// The most unacknowledged bytes and requests of a session. One request may exceed the bytes.
const WINDOW_BYTES: usize = 8 << 20;
const WINDOW_REQUESTS: usize = 1_024;
/// A follower stops receiving when between one and two times this many bytes are committed and not applied.
const BACKLOG_BYTES: usize = 16 << 20;
/// The longest wait for the next acknowledgement, on a fast network.
const ACK_TIMEOUT: Duration = Duration::from_secs(10);

/// The leader's side of a session.
pub(super) struct Session<S> {
    /// `None` after the last request.
    requests: Option<S>,
    stream: Box<dyn MessageStream>,
    /// The sizes of the unacknowledged requests, and their sum.
    in_flight: VecDeque<usize>,
    bytes: usize,
    deadline: Pin<Box<Sleep>>,
    timing: Arc<Timing>,
}

impl<S: Stream<Item = AppendEntriesRequest<Types>> + Unpin> Session<S> {
    pub fn new(requests: S, stream: Box<dyn MessageStream>, timing: Arc<Timing>) -> Self {
        Self {
            requests: Some(requests),
            stream,
            in_flight: VecDeque::new(),
            bytes: 0,
            deadline: Box::pin(sleep(ACK_TIMEOUT)),
            timing,
        }
    }

    /// Sends requests until the follower responds. Returns `None` when all are acknowledged.
    pub async fn next_ack(&mut self) -> io::Result<Option<AppendResult<Types>>> {
        loop {
            let is_waiting = !self.in_flight.is_empty();
            if !is_waiting && self.requests.is_none() {
                return Ok(None);
            }
            let may_send = self.requests.is_some()
                && self.bytes < WINDOW_BYTES
                && self.in_flight.len() < WINDOW_REQUESTS;
            let requests = &mut self.requests;
            tokio::select! {
                biased;
                ack = self.stream.read(), if is_waiting => {
                    return self.acknowledge(&ack?.ok_or(io::ErrorKind::UnexpectedEof)?).map(Some);
                }
                () = &mut self.deadline, if is_waiting =>
                    return Err(io::ErrorKind::TimedOut.into()),
                request = async { requests.as_mut()?.next().await }, if may_send => match request {
                    Some(request) => self.send(request).await?,
                    None => self.requests = None,
                },
            }
        }
    }

    async fn send(&mut self, request: AppendEntriesRequest<Types>) -> io::Result<()> {
        let message = Request::Append(request).encode()?;
        self.in_flight.push_back(message.len());
        self.bytes += message.len();
        let start = if self.in_flight.len() == 1 {
            Instant::now() + self.timing.scale(ACK_TIMEOUT)
        } else {
            self.deadline.deadline()
        };
        self.deadline
            .as_mut()
            .reset(start + transfer_time(message.len()));
        tokio::select! {
            biased;
            sent = self.stream.write(&message) => sent,
            () = &mut self.deadline => Err(io::ErrorKind::TimedOut.into()),
        }
    }

    fn acknowledge(&mut self, message: &[u8]) -> io::Result<AppendResult<Types>> {
        let ack = decode(message)?;
        if let Ack::Matched(count, _) = ack {
            if count > self.in_flight.len() {
                return Err(io::ErrorKind::InvalidData.into());
            }
            self.bytes -= self.in_flight.drain(..count).sum::<usize>();
            let time = self.timing.scale(ACK_TIMEOUT) + transfer_time(self.bytes);
            self.deadline.as_mut().reset(Instant::now() + time);
        }
        ack.into_result()
    }
}

/// The time that bytes take at 1 Mbit/s. Without this allowance, a large entry would time out on every attempt.
fn transfer_time(bytes: usize) -> Duration {
    Duration::from_micros(bytes as u64 * 8)
}

/// The requests that a follower receives, with back-pressure from its state machine.
struct Inbox {
    raft: Raft,
    activity: Arc<Activity>,
    receiver: Box<dyn MessageReceiver>,
    /// A commit index of the follower, and the bytes received since.
    committed: Option<u64>,
    bytes: usize,
}

impl Inbox {
    async fn next(&mut self) -> Option<AppendEntriesRequest<Types>> {
        let message = self.receiver.receive().await.ok()??;
        let Ok(Request::Append(request)) = Request::decode(&message) else {
            tracing::warn!("an append request cannot be read");
            return None;
        };
        if !request.entries.is_empty() {
            self.activity.touch();
        }
        self.bytes += message.len();
        if self.bytes > BACKLOG_BYTES {
            self.raft
                .wait(None)
                .applied_index_at_least(self.committed, "backlog")
                .await
                .ok()?;
            self.committed = request
                .leader_commit
                .min(request.prev_log_id)
                .map(|id| id.index);
            self.bytes = 0;
        }
        Some(request)
    }
}

/// Serves a session as the follower, until it ends.
pub(crate) async fn serve_appends(
    raft: &Raft,
    activity: &Arc<Activity>,
    stream: Box<dyn MessageStream>,
) -> io::Result<()> {
    let (mut sender, receiver) = stream.split();
    let inbox = Inbox {
        raft: raft.clone(),
        activity: Arc::clone(activity),
        receiver,
        bytes: 0,
        committed: None,
    };
    let requests = stream::unfold(inbox, |mut inbox| async {
        Some((inbox.next().await?, inbox))
    });
    let mut results = pin!(raft.stream_append(requests).ready_chunks(WINDOW_REQUESTS));
    while let Some(mut ready) = results.next().await
        && let Some(last) = ready.pop()
    {
        let ack = Ack::new(ready.len() + 1, &last.map_err(io::Error::other)?);
        sender.send(encode(&ack)?).await?;
    }
    Ok(())
}
