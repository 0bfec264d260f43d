//! Hash partitioning of documents into shards, and splitting a transaction by shard.

use bonsaidb_collections::{IteratorExt, LiteMap};

use super::{Command, Operation, Target, Transaction};
use crate::value::document::DocumentId;
use crate::value::unordered_hash::fnv;

/// The most pushes of a bulk insert that stay in one transaction.
const UNSPREAD_PUSHES_MAX: usize = 1_000;

/// Returns the shard for push number `index` of a bulk insert with `count` of them: each shard gets one run of equal length.
/// Returns `None` if they are too few to spread.
#[doc(hidden)]
#[must_use]
pub fn shard_of_push(index: usize, count: usize, shards: u16) -> Option<u16> {
    let run = (count > UNSPREAD_PUSHES_MAX && shards > 1).then(|| count.div_ceil(shards.into()))?;
    u16::try_from(index / run + 1).ok()
}

/// Returns the key-value namespace of the import checkpoints of a shard. That shard stores them, so they can commit with its documents.
#[must_use]
pub fn checkpoint_namespace(shard: u16) -> String {
    format!("_import{shard}")
}

impl DocumentId {
    /// Returns the shard, from 1 to `shards`, that has the documents with this id, in all collections. It never changes.
    #[must_use]
    pub fn shard(&self, shards: u16) -> u16 {
        // FNV-1a, then the finalizer of MurmurHash3, so that ids with a pattern spread as well.
        let mut hash = fnv(self.iter().copied());
        for factor in [0xff51_afd7_ed55_8ccd, 0xc4ce_b9fe_1a85_ec53] {
            hash = (hash ^ (hash >> 33)).wrapping_mul(factor);
        }
        #[allow(clippy::cast_possible_truncation)] // less than `shards`
        let index = (((hash >> 32) * u64::from(shards)) >> 32) as u16;
        index + 1
    }
}

impl Operation {
    /// Returns the id of the document, unless the database is to assign one, or the operation is on several documents.
    pub const fn document_id(&self) -> Option<&DocumentId> {
        match &self.command {
            Command::Insert { id, .. } => id.as_ref(),
            Command::Update { header, .. } | Command::Delete { header } => Some(&header.id),
            Command::Overwrite { id, .. }
            | Command::Save { id, .. }
            | Command::Check { id, .. } => Some(id),
            Command::Modify(modification) => match &modification.target {
                Target::Id(id) => Some(id),
                Target::Ids(..) | Target::Query(_) => None,
            },
            Command::Upsert(upsert) => upsert.by_id(),
        }
    }
}

impl Transaction {
    /// Splits the transaction for a database with this number of [shards](crate::connection::Connection::count_shards):
    /// one part per affected shard, with pushes in the last part. Operations keep their order within each part.
    ///
    /// Each is atomic by itself: one may fail after others were applied.
    #[must_use]
    pub fn split_by_shard(self, shards: u16) -> Vec<Self> {
        let shard = |operation: &Operation| Some(operation.document_id()?.shard(shards));
        let last = self.operations.iter().filter_map(shard).max();
        let mut parts = LiteMap::<_, Self>::new();
        for operation in self.operations {
            parts
                .entry(shard(&operation).or(last))
                .or_default()
                .push(operation);
        }
        parts.into_iter().map(|(_, part)| part).collect_vec()
    }
}
