//! The idempotent transaction that every write request becomes, and its encoding between nodes.
//!
//! A node *relays* the request of a client: it decodes and authorizes it, and then forwards the bytes that the client has
//! sent. The leader decodes them with the same function, so it executes what was authorized.

use bonsaidb_core::arc_bytes::ArcBytes;
use bonsaidb_core::internal::request::Request;
use bonsaidb_core::internal::request::write::WriteToken;
use bonsaidb_core::keyvalue::KeyTransaction;
use bonsaidb_core::transaction::Transaction;
use bonsaidb_core::{Error, Result};
use bonsaidb_engine::rules::Actor;
use bonsaidb_engine::write::{FencingToken, Restored};
use serde::{Deserialize, Deserializer, Serialize, Serializer, de};

/// An idempotent transaction.
#[derive(Debug)]
pub(crate) struct Write {
    pub token: WriteToken,
    pub documents: Transaction,
    pub keys: Option<KeyTransaction>,
    /// Set if the write is part of a restore.
    pub restored: Option<Restored>,
    /// Set if access rules or validators apply.
    pub actor: Option<Actor>,
    /// Set if a background task writes.
    pub fencing_token: Option<FencingToken>,
    /// The client's encoding of the request whose [`parts`] are `documents` and `keys`.
    pub encoded: Option<ArcBytes<'static>>,
}

/// Returns the operations of a request on documents, and those on keys.
pub(super) fn parts(request: Request) -> Result<(Transaction, Option<KeyTransaction>)> {
    Ok(match request {
        Request::Transaction(documents) => (documents, None),
        Request::TransactionWithKeys(documents, keys) => (documents, Some(keys)),
        Request::KeyTransaction(keys) => (Transaction::new(), Some(keys)),
        Request::KeyOperation(operation) => {
            let mut keys = KeyTransaction::new();
            keys.operations.push(operation);
            (Transaction::new(), Some(keys))
        }
        _ => return Err(Error::protocol("the request is no transaction")),
    })
}

/// The operations of a [`Write`] between nodes.
#[derive(Serialize, Deserialize)]
enum Body<Bytes, Parts> {
    Relayed(Bytes),
    Built(Parts),
}

impl Serialize for Write {
    fn serialize<S: Serializer>(&self, to: S) -> std::result::Result<S::Ok, S::Error> {
        let body = self
            .encoded
            .as_ref()
            .map_or(Body::Built((&self.documents, &self.keys)), Body::Relayed);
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

impl<'a> Deserialize<'a> for Write {
    fn deserialize<D: Deserializer<'a>>(from: D) -> std::result::Result<Self, D::Error> {
        let (token, restored, actor, fencing_token, body) = Deserialize::deserialize(from)?;
        let (documents, keys) = match body {
            Body::Relayed(request) => bonsaidb_wire::decode(request)
                .and_then(parts)
                .map_err(de::Error::custom)?,
            Body::Built(parts) => parts,
        };
        Ok(Self {
            token,
            documents,
            keys,
            restored,
            actor,
            fencing_token,
            encoded: None,
        })
    }
}
