//! The splitting of Raft snapshot transfers into chunks. Each chunk is throttled separately, so that bursts and waits
//! do not depend on row sizes.

use std::io;
use std::time::Duration;

use bonsaidb_store::{KEY_BYTES_MAX, VALUE_BYTES_MAX};
use tokio::time::timeout;

use super::throttle::Bucket;
use super::transport::MessageStream;

/// A shorter chunk, which may be empty, ends its message.
const CHUNK_BYTES: usize = 64 << 10;
/// Enough for a part with the longest row.
const MESSAGE_BYTES_MAX: usize = VALUE_BYTES_MAX + 4 * KEY_BYTES_MAX;
/// Detects a hanging disk. The connection detects a dead node much sooner.
const CHUNK_TIMEOUT: Duration = Duration::from_secs(300);

pub(super) struct Chunks<'a> {
    pub stream: &'a mut dyn MessageStream,
    pub bucket: &'a Bucket,
}

impl Chunks<'_> {
    pub async fn write(&mut self, message: &[u8]) -> io::Result<()> {
        for start in (0..=message.len()).step_by(CHUNK_BYTES) {
            let chunk = &message[start..message.len().min(start + CHUNK_BYTES)];
            self.bucket.take(chunk.len()).await;
            timeout(CHUNK_TIMEOUT, self.stream.write(chunk)).await??;
        }
        Ok(())
    }

    pub async fn read(&mut self) -> io::Result<Vec<u8>> {
        let mut message = Vec::new();
        while message.len() <= MESSAGE_BYTES_MAX {
            let chunk = timeout(CHUNK_TIMEOUT, self.stream.read()).await??;
            let chunk = chunk.ok_or(io::ErrorKind::UnexpectedEof)?;
            self.bucket.take(chunk.len()).await;
            message.extend_from_slice(&chunk);
            if chunk.len() < CHUNK_BYTES {
                return Ok(message);
            }
        }
        Err(io::ErrorKind::InvalidData.into())
    }
}

#[cfg(test)]
mod tests {
    use std::collections::VecDeque;

    use super::*;
    use crate::raft::Throttle;
    use crate::raft::transport::{Halves, Io};

    impl MessageStream for VecDeque<Vec<u8>> {
        fn write<'a>(&'a mut self, message: &'a [u8]) -> Io<'a, ()> {
            self.push_back(message.to_vec());
            Box::pin(async { Ok(()) })
        }

        fn read(&mut self) -> Io<'_, Option<Vec<u8>>> {
            Box::pin(async { Ok(self.pop_front()) })
        }

        fn split(self: Box<Self>) -> Halves {
            unreachable!("snapshots use whole streams")
        }
    }

    #[tokio::test]
    async fn messages_of_any_length_arrive_whole() {
        let mut chunks = Chunks {
            stream: &mut VecDeque::new(),
            bucket: &Throttle::default().sending,
        };
        for length in [0, 1, CHUNK_BYTES, CHUNK_BYTES + 1, 2 * CHUNK_BYTES, 1] {
            let message = (0..=250).cycle().take(length).collect::<Vec<u8>>();
            chunks.write(&message).await.unwrap();
            assert_eq!(chunks.read().await.unwrap(), message);
        }
    }
}
