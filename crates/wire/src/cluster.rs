//! What a client says beside a request when the server may be one node of several.

use bonsaidb_core::connection::{Bookmark, ReadLevel};
use serde::{Deserialize, Serialize};

use crate::tables::{database, key_value, low_level, pubsub, storage};
use crate::{Identity, Operation, decode, tag};

/// An operation around another one. If the request has a write number, the answer is a [`Bookmark`] and then the bytes of the inner answer.
#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
pub struct Envelope<'a> {
    /// The level of reads, if it is not the usual one.
    pub level: Option<ReadLevel>,
    /// The greatest epoch that has answered a write of the client, and its last write to the database of the request.
    pub bookmark: Bookmark,
    /// The server that got the first attempt, if this is a repetition.
    pub first_server: Option<Identity>,
    /// The operation inside.
    pub tag: u32,
    /// Its arguments, encoded.
    pub arguments: &'a [u8],
}

impl Envelope<'_> {
    /// What stands for it in a request.
    pub const TAG: u32 = tag("cluster.Envelope");
}

/// Whether databases keep the outcome of this write, so that it can be repeated after the server was started anew.
#[must_use]
pub const fn is_recorded(tag: u32) -> bool {
    matches!(
        tag,
        low_level::ApplyTransaction::TAG | key_value::ApplyTransactionWithKeys::TAG
    )
}

/// Whether a write can be repeated on any node of a cluster: all of them know its token, or it changes nothing the second time.
#[must_use]
pub fn is_repeatable_on_any_node(tag: u32, arguments: &[u8]) -> bool {
    match tag {
        key_value::ExecuteKeyOperation::TAG
        | key_value::ExecuteKeyTransaction::TAG
        | pubsub::PublishBytes::TAG
        | pubsub::PublishBytesToAll::TAG
        | low_level::CompactCollectionByName::TAG
        | database::Compact::TAG
        | database::CompactKeyValueStore::TAG => true,
        storage::CreateDatabaseWithSchema::TAG => {
            decode::<storage::CreateDatabaseWithSchema>(arguments)
                .is_ok_and(|create| create.only_if_needed)
        }
        storage::CreateShardedDatabaseWithSchema::TAG => {
            decode::<storage::CreateShardedDatabaseWithSchema>(arguments)
                .is_ok_and(|create| create.only_if_needed)
        }
        _ => is_recorded(tag),
    }
}
