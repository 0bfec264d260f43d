//! The hello: the first five bytes in each direction of a connection between nodes, which negotiate the protocol
//! version and admit or refuse the dialer.
//!
//! `min: u16, max: u16, role: u8`, little-endian. This format is the same in all versions.

use std::io::{self, ErrorKind};

use tokio::io::{AsyncReadExt, AsyncWriteExt};

use super::sockets::{ByteStream, Handshake};
use super::ticks::{HANDSHAKE_TICKS, within};
use crate::ProtocolVersions;

/// The role that the dialer claims, and that the listener confirms or corrects.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Role {
    /// It may only ask to join.
    NonMember = 0,
    Member = 1,
    Removed = 2,
}

#[derive(Clone, Copy, Debug)]
pub(super) struct Hello {
    pub versions: ProtocolVersions,
    pub role: Role,
}

impl Hello {
    pub async fn write(self, socket: &mut dyn ByteStream) -> io::Result<()> {
        let [min, max] = [self.versions.min, self.versions.max].map(u16::to_le_bytes);
        socket
            .write_all(&[min[0], min[1], max[0], max[1], self.role as u8])
            .await?;
        socket.flush().await
    }

    pub async fn read(socket: &mut dyn ByteStream) -> io::Result<Self> {
        let (min, max) = (socket.read_u16_le().await?, socket.read_u16_le().await?);
        let role = match socket.read_u8().await? {
            1 => Role::Member,
            2 => Role::Removed,
            _ => Role::NonMember,
        };
        let versions = ProtocolVersions { min, max };
        Ok(Self { versions, role })
    }

    /// Sends this hello if the listener has the `pinned` certificate, and returns its reply.
    pub async fn exchange(
        self,
        handshake: Handshake,
        pinned: [u8; 32],
    ) -> io::Result<(Box<dyn ByteStream>, Self)> {
        let exchange = async {
            let (mut socket, certificate) = handshake.await?;
            if certificate != pinned {
                return Err(io::Error::other("another node has this address"));
            }
            self.write(&mut *socket).await?;
            let reply = Self::read(&mut *socket).await?;
            Ok((socket, reply))
        };
        within(HANDSHAKE_TICKS, exchange).await
    }

    /// Returns the version of the connection. The error is [`ErrorKind::Unsupported`] if there is none.
    pub fn agree(self, peer: Self) -> io::Result<u16> {
        let Some(version) = self.versions.negotiate(peer.versions) else {
            return Err(io::Error::new(
                ErrorKind::Unsupported,
                self.versions.mismatch(peer.versions),
            ));
        };
        if self.role != peer.role {
            return Err(io::Error::new(
                ErrorKind::PermissionDenied,
                "the dialer is not a member",
            ));
        }
        Ok(version)
    }
}
