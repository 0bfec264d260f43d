//! The requests that the leader executes, with their callers, and their encoding between nodes.
//!
//! A node *relays* the request of a client: it decodes and authorizes it, and then forwards the bytes that the client has
//! sent. The leader decodes them with the same function, so it executes what was authorized.

use bonsaidb_core::arc_bytes::ArcBytes;
use bonsaidb_core::internal::request::Request;
use bonsaidb_core::internal::request::write::reads::ClosureRead;
use bonsaidb_core::internal::request::write::{Write, WriteToken};
use bonsaidb_core::keyvalue::{Command, KeyOperation};
use bonsaidb_core::{Error, Result};
use bonsaidb_engine::rules::Actor;
use bonsaidb_engine::write::{FencingToken, Restored};
use serde::{Deserialize, Deserializer, Serialize, Serializer, de};

/// The read of a closure.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct RoutedRead {
    pub read: ClosureRead,
    /// Set if access rules apply.
    pub actor: Option<Actor>,
}

/// An idempotent write.
#[derive(Debug)]
pub(crate) struct RoutedWrite {
    pub token: WriteToken,
    pub write: Write,
    /// Set if the write is part of a restore.
    pub restored: Option<Restored>,
    /// Set if access rules or validators apply.
    pub actor: Option<Actor>,
    /// Set if a background task writes.
    pub fencing_token: Option<FencingToken>,
    /// The client's encoding of the request that has become `write`.
    pub encoded: Option<ArcBytes<'static>>,
}

/// Returns the write by which the leader reads a key, and deletes it if it has expired.
pub(super) fn get_on_leader(namespace: Option<String>, key: String) -> Write {
    Write::from(KeyOperation {
        namespace,
        key,
        command: Command::Get { delete: false },
    })
}

fn decode_relayed(request: &[u8]) -> Result<Write> {
    match bonsaidb_wire::decode(request)? {
        Request::Write(write) => Ok(write),
        Request::GetKey(namespace, key) => Ok(get_on_leader(namespace, key)),
        _ => Err(Error::protocol("the request is no write")),
    }
}

/// The [`Write`] between nodes.
#[derive(Serialize, Deserialize)]
enum Body<Bytes, Built> {
    Relayed(Bytes),
    Built(Built),
}

impl Serialize for RoutedWrite {
    fn serialize<S: Serializer>(&self, to: S) -> std::result::Result<S::Ok, S::Error> {
        let body = self
            .encoded
            .as_ref()
            .map_or(Body::Built(&self.write), Body::Relayed);
        (
            self.token,
            &self.restored,
            &self.actor,
            self.fencing_token,
            body,
        )
            .serialize(to)
    }
}

impl<'a> Deserialize<'a> for RoutedWrite {
    fn deserialize<D: Deserializer<'a>>(from: D) -> std::result::Result<Self, D::Error> {
        let (token, restored, actor, fencing_token, body) = Deserialize::deserialize(from)?;
        let write = match body {
            Body::Relayed(request) => decode_relayed(request).map_err(de::Error::custom)?,
            Body::Built(write) => write,
        };
        Ok(Self {
            token,
            write,
            restored,
            actor,
            fencing_token,
            encoded: None,
        })
    }
}
