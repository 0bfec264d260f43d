//! The messages of failure detection: heartbeats, pre-votes and wake-ups. They change no Raft state, so they need no
//! sync, and no safety property rests on them.

use std::io;
use std::time::Duration;

use serde::{Deserialize, Serialize};

use super::Network;
use super::message::Request;
use super::transport::MessageStream;
use crate::NodeId;
use crate::mesh::{StreamKind, decode};

/// A request whose response is one `bool`.
#[derive(Clone, Copy, Serialize, Deserialize)]
pub(crate) enum Probe {
    /// Returns whether the receiver knows no later term.
    Heartbeat(Heartbeat),
    /// Returns whether the receiver would vote for a candidate whose log ends at this term and index.
    PreVote { candidate: NodeId, last: (u64, u64) },
    /// Ends the quiescence of a leader whose follower misses its heartbeats.
    Wake,
}

#[derive(Clone, Copy, Serialize, Deserialize)]
pub(crate) struct Heartbeat {
    pub leader: NodeId,
    pub term: u64,
    /// The time for which the leader has missed its quorum. So a leader that only sends prevents no election.
    pub quorum_silence: Duration,
    /// The longest round trip to the receiver that has ended since the last heartbeat.
    pub round_trip: Option<Duration>,
}

/// A stream of probes to one peer. Responses arrive in order.
pub(crate) struct ProbeStream(Box<dyn MessageStream>);

impl ProbeStream {
    pub async fn send(&mut self, probe: Probe) -> io::Result<()> {
        self.0.write(&Request::Probe(probe).encode()?).await
    }

    /// Returns the next response. It is cancel-safe.
    pub async fn receive(&mut self) -> io::Result<bool> {
        decode(&self.0.read().await?.ok_or(io::ErrorKind::UnexpectedEof)?)
    }
}

impl Network {
    pub async fn probes(&self, node: NodeId) -> io::Result<ProbeStream> {
        let stream = self.mesh.open(node, StreamKind::Heartbeat(self.group));
        stream.await.map(ProbeStream)
    }

    /// Sends one probe, without a timeout.
    pub async fn probe(&self, node: NodeId, probe: Probe) -> io::Result<bool> {
        let mut stream = self.probes(node).await?;
        stream.send(probe).await?;
        stream.receive().await
    }
}
