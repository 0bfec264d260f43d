//! [`Channel`]: the blocking driver of the wire protocol.

use std::cell::RefCell;
use std::io::{self, ErrorKind, Read, Write};
use std::net::Shutdown;
use std::sync::Mutex;
use std::time::Duration;

use bonsaidb_wire::{Connection, Event, Identity, Limits, Side, Violation};

use super::{Stream, platform};
use crate::sync::lock;

/// The longest wait for a peer whose buffer has no room for a farewell.
const BYE_TIMEOUT: Duration = Duration::from_millis(10);
const HELLO_BYTES_MAX: usize = 1_024;

thread_local! {
    /// One read buffer for each thread, so that idle connections need none.
    static RECEIVED: RefCell<Vec<u8>> = RefCell::new(vec![0; 128 << 10]);
}

/// One side of a connection. It sends no pings, since either process may be suspended for any time.
///
/// A violation of the protocol, as by another version, is [`ErrorKind::InvalidData`].
pub struct Channel {
    pub stream: Stream,
    wire: Mutex<Connection>,
}

impl Channel {
    /// Sends a hello. `head` has the bytes that were read already.
    pub fn new(stream: Stream, side: Side, identity: Identity, head: &[u8]) -> io::Result<Self> {
        let channel = Self {
            stream,
            wire: Mutex::new(connection(side, identity)),
        };
        channel
            .send(|wire| wire.receive(head, Duration::ZERO))?
            .map_err(invalid)?;
        Ok(channel)
    }

    /// Calls `work` with the connection, and writes what that can send.
    pub fn send<T>(&self, work: impl FnOnce(&mut Connection) -> T) -> io::Result<T> {
        let mut wire = lock(&self.wire);
        let result = work(&mut wire);
        flush(&mut wire, &self.stream).map(|()| result)
    }

    /// Waits for the next event, or returns `None` after the stream's read timeout.
    pub fn event(&self) -> io::Result<Option<Event>> {
        loop {
            let mut wire = lock(&self.wire);
            if let Some(event) = wire.event() {
                return Ok(Some(event));
            }
            flush(&mut wire, &self.stream)?;
            drop(wire);
            let received = RECEIVED.try_with(|buffer| self.receive(&mut buffer.borrow_mut()));
            // The buffer is gone if the destructor of another thread-local calls.
            match received.unwrap_or_else(|_| self.receive(&mut [0; 1_024])) {
                Err(error) if is_timeout(&error) => return Ok(None),
                // This process was suspended.
                Err(error) if error.kind() == ErrorKind::Interrupted => {}
                received => received?,
            }
        }
    }

    fn receive(&self, buffer: &mut [u8]) -> io::Result<()> {
        if platform::TIMEOUTS_DROP_BYTES {
            self.stream.peek(&mut [0])?;
        }
        match (&self.stream).read(buffer)? {
            0 => Err(ErrorKind::UnexpectedEof.into()),
            count => lock(&self.wire)
                .receive(&buffer[..count], Duration::ZERO)
                .map_err(invalid),
        }
    }

    /// Whether bytes have arrived, or the connection has ended.
    pub fn is_readable(&self) -> bool {
        let peeked = (self.stream.set_nonblocking(true)).and_then(|()| self.stream.peek(&mut [0]));
        self.stream.set_nonblocking(false).is_err()
            || !peeked.is_err_and(|error| is_timeout(&error))
    }

    /// Sends `Bye`, and ends the connection. It waits for a write of another thread.
    pub fn close(&self) {
        let _ = self.stream.set_write_timeout(Some(BYE_TIMEOUT));
        let _ = self.send(|wire| wire.bye(0, ""));
        // TCP would answer a late request with a reset, which can overtake the farewell.
        let is_tcp = self.stream.peer_addr().is_ok();
        let _ = self.stream.shutdown(if is_tcp {
            Shutdown::Write
        } else {
            Shutdown::Both
        });
    }

    /// Ends the connection at once, and with it a write that waits for the peer.
    pub fn abort(&self) {
        let _ = self.stream.shutdown(Shutdown::Both);
    }
}

/// Returns the identity of a peer, and the bytes that were read for it.
pub(super) fn read_hello(mut stream: &Stream) -> io::Result<(Identity, Vec<u8>)> {
    let (mut head, mut length) = ([0; HELLO_BYTES_MAX], 0);
    let mut wire = connection(Side::Server, Identity::default());
    while let count @ 1.. = stream.read(&mut head[length..])? {
        if let Err(violation) = wire.receive(&head[length..][..count], Duration::ZERO) {
            flush(&mut wire, stream)?; // A peer of another version learns that from our hello.
            return Err(invalid(violation));
        }
        length += count;
        if let Some(Event::Ready(identity)) = wire.event() {
            return Ok((identity, head[..length].to_vec()));
        }
    }
    Err(ErrorKind::UnexpectedEof.into())
}

/// Whether a read or a write has timed out. The kind of its error depends on the system.
pub fn is_timeout(error: &io::Error) -> bool {
    matches!(error.kind(), ErrorKind::WouldBlock | ErrorKind::TimedOut)
}

fn connection(side: Side, identity: Identity) -> Connection {
    // An embedded program has no smaller limit on its transactions either.
    let limits = Limits {
        body_bytes: u32::MAX,
        requests: 1,
        ..Limits::new(side)
    };
    Connection::new(side, identity, limits, Duration::ZERO)
}

fn flush(wire: &mut Connection, mut stream: &Stream) -> io::Result<()> {
    let mut bytes = Vec::new();
    loop {
        wire.transmit(&mut bytes);
        if bytes.is_empty() {
            return Ok(());
        }
        stream.write_all(&bytes)?;
        bytes.clear();
    }
}

fn invalid(violation: Violation) -> io::Error {
    io::Error::new(ErrorKind::InvalidData, violation.0)
}
