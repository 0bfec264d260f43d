//! The header of each RPC request: its session, timeout, idempotency key and database name, followed by the encoded
//! operation.

use bonsaidb_core::connection::ReadLevel;
use bonsaidb_core::internal::request::Bookmark;
use serde::{Deserialize, Serialize, Serializer};

use crate::{Identity, TypesHeader};

/// The body of a request frame. A server authorizes a long request by its envelope, before it decodes the operation.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Envelope<'a> {
    /// The number of a session on this connection, or 0 for none.
    pub session: u64,
    /// The time that the client waits for the response.
    pub timeout_ms: u32,
    /// Identifies a write across retries. Reads have none.
    pub write: Option<WriteNumber>,
    /// Present if the client has several addresses, or a read level.
    pub cluster: Option<ClusterOptions>,
    /// The database that the operation is for.
    pub database: Option<&'a str>,
    /// An encoded [`Request`](bonsaidb_core::internal::request::Request) if there is a database, and otherwise a [`Control`](crate::Control).
    #[serde(serialize_with = "serialize_bytes")]
    pub operation: &'a [u8],
    /// The types that a request was written for. A client without types has none, and nor has a request without documents.
    pub types: Option<TypesHeader>,
}

impl<'a> Envelope<'a> {
    /// Returns an envelope without a session, a timeout or a write number.
    pub const fn new(database: Option<&'a str>, operation: &'a [u8]) -> Self {
        Self {
            session: 0,
            timeout_ms: u32::MAX,
            write: None,
            cluster: None,
            database,
            operation,
            types: None,
        }
    }

    /// Decodes the first bytes of an envelope. The operation is truncated, and the types are left out.
    pub fn from_prefix(prefix: &'a [u8]) -> Option<Self> {
        let (fields, operation) =
            postcard::take_from_bytes::<(_, _, _, _, _, usize)>(prefix).ok()?;
        let (session, timeout_ms, write, cluster, database, _length) = fields;
        Some(Self {
            session,
            timeout_ms,
            write,
            cluster,
            database,
            operation,
            types: None,
        })
    }
}

/// Serde would write a slice byte by byte.
fn serialize_bytes<S: Serializer>(bytes: &[u8], serializer: S) -> Result<S::Ok, S::Error> {
    serializer.serialize_bytes(bytes)
}

/// The idempotency key of a write, within one client. A request with the last number of its slot is a retry.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct WriteNumber {
    /// Each write in flight has its own slot.
    pub slot: u16,
    /// The number of writes that the client has begun, in any slot. It also orders the messages that the client publishes.
    pub number: u64,
}

/// The allocator of a client's [`WriteNumber`]s. The client limits its writes in flight to the number of slots.
#[derive(Debug, Default)]
pub struct WriteNumbers {
    free_slots: Vec<u16>,
    next_slot: u16,
    last_number: u64,
}

impl WriteNumbers {
    /// Takes a free slot, and the next number.
    pub fn begin(&mut self) -> WriteNumber {
        let slot = self.free_slots.pop().unwrap_or_else(|| {
            self.next_slot += 1;
            self.next_slot - 1
        });
        self.last_number += 1;
        WriteNumber {
            slot,
            number: self.last_number,
        }
    }

    /// Frees the slot of a write. If that write arrives after the slot's next one, it is refused.
    pub fn end(&mut self, write: WriteNumber) {
        self.free_slots.push(write.slot);
    }
}

/// The options of a request to a cluster. The response to a write that has them is a [`Bookmark`], and then the response as bytes.
#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
pub struct ClusterOptions {
    /// The read level; `None` is the default of the cluster's mode.
    pub level: Option<ReadLevel>,
    /// The greatest epoch that has acknowledged a write of the client, and its last write to the database.
    pub bookmark: Bookmark,
    /// The server that got the first attempt, if this is a retry.
    pub first_server: Option<Identity>,
}
