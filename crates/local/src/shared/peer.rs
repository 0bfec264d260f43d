//! [`Peer`]: a guest's connection to the owner, for one call at a time. The owner may be the guest's own process.

use std::collections::BTreeSet;
use std::io::{self, ErrorKind};
use std::path::Path;
use std::time::{Duration, Instant};

use bonsaidb_core::Error;
use bonsaidb_wire::{Event, Fault, Identity, Refused, Side, decode, encode};

use super::admission::{Join, WriteProof};
use super::call::{Call, Process};
use super::executor::Executor;
use crate::Storage;
use crate::control::{self, Channel, is_timeout};

/// The silence after which a guest tests whether the owner is busy or suspended.
const HEARTBEAT_INTERVAL: Duration = Duration::from_millis(500);

pub struct Peer {
    transport: Transport,
    pub owner: Process,
    /// The databases whose requirements this owner meets.
    pub opened: BTreeSet<String>,
}

enum Transport {
    Socket(Box<Socket>),
    InProcess(Executor),
}

/// A connection whose owner has sent its hello.
pub struct Socket {
    channel: Channel,
    pub challenge: Identity,
    folder: Box<Path>,
    timeout: Duration,
}

/// The reason why a call has no response.
pub enum Failure {
    /// The call has failed, and the connection is intact.
    Fault(Fault),
    /// The owner has ended.
    Lost { may_have_run: bool },
    /// The owner does not answer. It may execute the call later.
    Timeout,
}

impl Peer {
    pub fn in_process(storage: Storage) -> Self {
        let transport = Transport::InProcess(Executor::new(storage, true, None));
        Self {
            transport,
            owner: Process::current(),
            opened: BTreeSet::new(),
        }
    }

    /// Returns the storage, if this process has it open.
    pub const fn storage(&self) -> Option<&Storage> {
        match &self.transport {
            Transport::InProcess(executor) => Some(&executor.storage),
            Transport::Socket(_) => None,
        }
    }

    /// Whether the owner of an idle connection has closed it. By TCP, the next write would still succeed.
    pub fn has_ended(&self) -> bool {
        match &self.transport {
            Transport::InProcess(executor) => executor.storage.state.sharing.has_ended(),
            Transport::Socket(socket) => socket.channel.is_readable(),
        }
    }

    pub fn call(&mut self, call: &Call) -> Result<Vec<u8>, Failure> {
        let body = encode(call)?;
        if (!call.is_repeatable() || self.storage().is_some()) && self.has_ended() {
            return Err(Failure::Lost {
                may_have_run: false,
            });
        }
        let result = match &mut self.transport {
            Transport::Socket(socket) => {
                let folder = call.written_folder();
                let proof = folder
                    .as_ref()
                    .map(|folder| WriteProof::of(folder, &socket.challenge));
                proof
                    .iter()
                    .try_for_each(WriteProof::create)
                    .map_err(Error::from)?;
                return socket.exchange(body, call.wait());
            }
            Transport::InProcess(executor) => executor.execute(decode(&body)?),
        };
        // Once it has yielded, another process may have changed the files under the call.
        if self.has_ended() && (call.is_repeatable() || result.is_err()) {
            return Err(Failure::Lost { may_have_run: true });
        }
        result.map_err(Failure::Fault)
    }
}

impl Socket {
    /// Connects, and waits for the hello. An owner that is not suspended always sends it at once.
    pub fn connect(folder: &Path, timeout: Duration) -> io::Result<Self> {
        let channel = Channel::new(
            control::connect(folder, timeout)?,
            Side::Client,
            control::GUEST,
            &[],
        )?;
        let Some(Event::Ready(challenge)) = channel.event()? else {
            return Err(ErrorKind::TimedOut.into());
        };
        channel.stream.set_read_timeout(Some(HEARTBEAT_INTERVAL))?;
        Ok(Self {
            channel,
            challenge,
            folder: folder.into(),
            timeout,
        })
    }

    pub fn join(self, join: &Join) -> Result<Peer, Failure> {
        Ok(Peer {
            owner: decode(&self.exchange(encode(join)?, Duration::ZERO)?)?,
            transport: Transport::Socket(Box::new(self)),
            opened: BTreeSet::new(),
        })
    }

    /// Sends a request, and waits for as long as the owner is running.
    fn exchange(&self, body: Vec<u8>, wait: Duration) -> Result<Vec<u8>, Failure> {
        let sent = self.channel.send(|wire| wire.request(body, false));
        match sent.map_err(|error| Failure::of(&error, false))? {
            Ok(_) => {}
            Err(Refused::TooLarge(_)) => {
                return Err(
                    Error::limit_exceeded("a request to another process may have 4 GiB").into(),
                );
            }
            Err(Refused::Closed | Refused::Busy(_)) => {
                return Err(Failure::Lost {
                    may_have_run: false,
                });
            }
        }
        let sent_at = Instant::now();
        let mut alive_at = sent_at + wait;
        loop {
            match self
                .channel
                .event()
                .map_err(|error| Failure::of(&error, true))?
            {
                Some(Event::Response(_, body)) => return Ok(body),
                Some(Event::Fault(_, body)) => return Err(Failure::Fault(decode(&body)?)),
                Some(Event::Bye(..)) => {
                    return Err(Failure::Lost {
                        may_have_run: false,
                    });
                }
                // The thread of this connection may be executing the request, so another connection is the heartbeat.
                None if sent_at.elapsed() >= wait + HEARTBEAT_INTERVAL => {
                    match Self::connect(&self.folder, self.timeout) {
                        Ok(_) => alive_at = Instant::now(),
                        Err(_) if self.channel.is_readable() => {}
                        Err(_) if alive_at.elapsed() > self.timeout => {
                            return Err(Failure::Timeout);
                        }
                        Err(_) => {}
                    }
                }
                _ => {}
            }
        }
    }
}

impl Failure {
    fn of(error: &io::Error, may_have_run: bool) -> Self {
        if is_timeout(error) {
            Self::Timeout
        } else {
            Self::Lost { may_have_run }
        }
    }
}

impl From<Error> for Failure {
    fn from(error: Error) -> Self {
        Self::Fault(error.into())
    }
}
