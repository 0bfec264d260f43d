//! The control socket as a TCP port of 127.0.0.1, which every local user can reach.
//!
//! A *ticket* has the port and a secret. Each listener has a new one, which only its user can read. Both sides prove that they have
//! the secret, by a challenge and a response. So a process that takes the port after a crash learns nothing, and cannot pose as the
//! listener. The stream is not encrypted: only an administrator can read the loopback interface.

use std::io::{self, Read, Write};
use std::net::{Ipv4Addr, TcpStream};
use std::time::Duration;

use super::random;

/// The start of a ticket. The port (big-endian) and the secret follow.
const MAGIC: &[u8] = b"bonsaidb-control/2\n";
/// The kernel accepts a connection at once, but Windows takes two seconds to refuse one.
pub(super) const CONNECT_TIMEOUT: Duration = Duration::from_millis(250);

#[derive(Clone)]
pub(super) struct Ticket {
    pub port: u16,
    pub secret: [u8; 32],
}

impl Ticket {
    pub fn new(port: u16) -> io::Result<Self> {
        Ok(Self {
            port,
            secret: random()?,
        })
    }

    pub fn encode(&self) -> Vec<u8> {
        [MAGIC, &self.port.to_be_bytes(), &self.secret].concat()
    }

    pub fn decode(bytes: &[u8]) -> Option<Self> {
        let (port, secret) = bytes.strip_prefix(MAGIC)?.split_first_chunk()?;
        Some(Self {
            port: u16::from_be_bytes(*port),
            secret: secret.try_into().ok()?,
        })
    }

    /// Connects to the listener of this ticket.
    pub fn connect(&self, timeout: Duration) -> io::Result<TcpStream> {
        let address = (Ipv4Addr::LOCALHOST, self.port).into();
        let stream = TcpStream::connect_timeout(&address, CONNECT_TIMEOUT)
            .map_err(|error| io::Error::new(io::ErrorKind::ConnectionRefused, error))?;
        stream.set_read_timeout(Some(timeout))?;
        stream.set_write_timeout(Some(timeout))?;
        self.handshake(&stream, [b'c', b'l'])?;
        Ok(stream)
    }

    /// The listener's side of the handshake.
    pub fn admit(&self, stream: &TcpStream) -> io::Result<()> {
        self.handshake(stream, [b'l', b'c'])
    }

    /// A response names its side, so that it cannot be reflected.
    fn handshake(&self, mut stream: &TcpStream, [own, other]: [u8; 2]) -> io::Result<()> {
        stream.set_nodelay(true)?;
        let mut exchange = |sent: &[u8; 32]| {
            let mut received = [0; 32];
            stream.write_all(sent)?;
            stream.read_exact(&mut received).map(|()| received)
        };
        let respond = |side, challenge: &[u8]| {
            blake3::keyed_hash(&self.secret, &[&[side], challenge].concat())
        };
        let challenge = random()?;
        let response = respond(own, &exchange(&challenge)?);
        // A hash is compared in constant time.
        if respond(other, &challenge) == exchange(response.as_bytes())? {
            return Ok(());
        }
        Err(io::ErrorKind::PermissionDenied.into())
    }
}
