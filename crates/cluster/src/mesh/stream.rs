//! Length-prefixed messages on a QUIC stream, for Raft RPCs and snapshots.

use std::io;

use quinn::{ReadExactError, RecvStream, SendStream};

/// The initial allocation for a message. It doubles as bytes arrive.
const INITIAL_BYTES: usize = 64 << 10;

const HEADER_BYTES_MAX: usize = 4 << 10;

/// An ordered, bidirectional message stream.
#[derive(Debug)]
pub(crate) struct Stream {
    pub(super) send: SendStream,
    pub(super) receive: RecvStream,
}

impl Stream {
    pub async fn write(&mut self, message: &[u8]) -> io::Result<()> {
        let length = u32::try_from(message.len()).map_err(io::Error::other)?;
        // One write, so that the prefix does not get its own packet.
        let framed = [&length.to_le_bytes(), message].concat();
        self.send.write_chunk(framed.into()).await?;
        Ok(())
    }

    /// Returns the next message, or `None` when the other node has ended the stream.
    pub async fn read(&mut self) -> io::Result<Option<Vec<u8>>> {
        self.read_up_to(usize::MAX).await
    }

    /// Returns the unframed byte stream.
    pub(super) fn into_io(self) -> tokio::io::Join<RecvStream, SendStream> {
        tokio::io::join(self.receive, self.send)
    }

    /// Reads a message of limited size, since the peer is not admitted yet.
    pub(super) async fn read_header(&mut self) -> io::Result<Option<Vec<u8>>> {
        self.read_up_to(HEADER_BYTES_MAX).await
    }

    async fn read_up_to(&mut self, bytes_max: usize) -> io::Result<Option<Vec<u8>>> {
        let mut length = [0; 4];
        match self.receive.read_exact(&mut length).await {
            Ok(()) => {}
            Err(ReadExactError::FinishedEarly(0)) => return Ok(None),
            Err(error) => return Err(io::Error::other(error)),
        }
        let length = u32::from_le_bytes(length) as usize;
        if length > bytes_max {
            return Err(io::ErrorKind::InvalidData.into());
        }
        let mut message = Vec::new();
        while message.len() < length {
            let begin = message.len();
            message.resize(length.min(begin + INITIAL_BYTES.max(begin)), 0);
            let read = self.receive.read_exact(&mut message[begin..]).await;
            read.map_err(io::Error::other)?;
        }
        Ok(Some(message))
    }
}
