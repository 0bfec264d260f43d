//! Checkpoints: the key-value entries that record how many rows of an input are imported.
//!
//! 1. A checkpoint commits in the transaction of its rows, so no crash separates them. Each shard has its own.
//! 2. That transaction requires the previous checkpoint (compare-and-swap), so two runs never both store a batch.
//! 3. A finished import keeps its checkpoint, so resuming it stores nothing.

use bonsaidb_core as core;
use bonsaidb_core::internal::request::write::{Write, checkpoint_namespace};
use bonsaidb_core::internal::request::{Request, Service};
use bonsaidb_core::keyvalue::{KeyTransaction, Output, Value};
use bonsaidb_core::schema::CollectionName;
use bonsaidb_core::transaction::Transaction;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};

use crate::{Error, Result};

/// A position in an input.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Checkpoint {
    /// The number of times that an import of this name has begun at its first row.
    pub generation: u64,
    /// The number of rows before the position.
    pub rows: u64,
    /// Their [fingerprint](super::batch::Fingerprint).
    pub hash: u128,
    pub is_finished: bool,
    /// Whether one of them was given a new id.
    pub has_numbered: bool,
    /// Whether one of them was stored before the target of a reference.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub has_deferred: bool,
    /// A Bloom filter of the zone and the units that they were given. A later run may add to these.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub hints: Option<u128>,
}

impl Checkpoint {
    /// Returns whether this is at or after `other`.
    pub fn covers(&self, other: &Self) -> bool {
        self.generation == other.generation
            && (self.rows, self.is_finished) >= (other.rows, other.is_finished)
    }
}

/// The treatment of an existing checkpoint.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) enum Start {
    /// Begin at the first row, but refuse if the last import is unfinished.
    #[default]
    New,
    Resume,
    Restart,
}

/// The stored checkpoints of one input.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(super) struct Checkpoints {
    pub name: String,
    pub shards: Vec<Option<Checkpoint>>,
    /// The name of the collection's last import, if that is unfinished.
    unfinished: Option<String>,
}

impl Checkpoints {
    /// Reads them. Returns `None` if the session may not.
    pub fn read(
        database: &dyn Service,
        collection: &CollectionName,
        name: &str,
    ) -> core::Result<Option<Self>> {
        let mut this = Self {
            name: name.to_owned(),
            shards: Vec::new(),
            unfinished: None,
        };
        for shard in 1..=u16::try_from(database.call(Request::CountShards)?)? {
            let keys = KeyTransaction::new()
                .in_namespace(checkpoint_namespace(shard))
                .get(this.key(collection))
                .get(collection.to_string());
            let read = Write {
                shard: Some(shard),
                ..Write::with_keys(Transaction::new(), keys)
            };
            let read = match database.call(Request::Write(read)) {
                Err(core::Error::PermissionDenied(_)) => return Ok(None),
                read => read?.into_applied()?,
            };
            let mut outputs = read.keys.into_vec().into_iter();
            this.shards.push(decode(outputs.next())?);
            this.unfinished = this.unfinished.or(decode(outputs.next())?);
        }
        Ok(Some(this))
    }

    /// Copies the checkpoints under a former name of the collection to the shards that have none.
    pub fn inherit(
        &mut self,
        database: &dyn Service,
        collection: &CollectionName,
        former: &CollectionName,
    ) -> core::Result<()> {
        let Some(earlier) = Self::read(database, former, &self.name)? else {
            return Ok(());
        };
        let pairs = self.shards.clone().into_iter().zip(earlier.shards);
        for (pair, shard) in pairs.zip(1..=u16::MAX) {
            if let (None, Some(checkpoint)) = pair
                && let Some(keys) = self.advance(collection, shard, checkpoint)?
            {
                let write = Write {
                    shard: Some(shard),
                    ..Write::with_keys(Transaction::new(), keys)
                };
                database.call(Request::Write(write))?;
            }
        }
        Ok(())
    }

    /// Returns the position from which each shard continues. `only_inserts` means that an existing id is an error.
    pub fn positions(&self, start: Start, only_inserts: bool) -> Result<Vec<Checkpoint>> {
        let name = &self.name;
        let generation = self
            .shards
            .iter()
            .flatten()
            .map(|one| one.generation)
            .max()
            .unwrap_or_default();
        // A restart keeps the documents of an unfinished run, which no one has checked.
        let has_deferred = self
            .shards
            .iter()
            .flatten()
            .any(|one| one.has_deferred && !one.is_finished);
        let first = |generation| Checkpoint {
            generation,
            has_deferred,
            ..Checkpoint::default()
        };
        let current = |stored: &Option<Checkpoint>| {
            stored
                .filter(|one| one.generation == generation)
                .unwrap_or(first(generation))
        };
        let current = self.shards.iter().map(current).collect::<Vec<_>>();
        match (start, &self.unfinished) {
            (Start::Resume, _) if generation > 0 => Ok(current),
            (Start::Resume, Some(other)) => Err(Error::Checkpoint(format!(
                "`{name}` has no checkpoint, but the import of `{other}` is unfinished: to \
                 continue that one, pass its `name`"
            ))),
            (Start::Restart, _)
                if !only_inserts
                    && current
                        .iter()
                        .any(|one| one.has_numbered && !one.is_finished) =>
            {
                Err(Error::Checkpoint(format!(
                    "the unfinished import of `{name}` has assigned ids, which a `restart` would \
                     take for those of other rows: continue it with `resume`, or delete its \
                     documents and omit `existing`"
                )))
            }
            (Start::New, _) if generation > 0 && current.iter().any(|one| !one.is_finished) => {
                Err(Error::Checkpoint(format!(
                    "an import of `{name}` is unfinished after {} rows: continue it with \
                     `resume`, or import all rows again with `restart`",
                    current[0].rows
                )))
            }
            _ => Ok(vec![first(generation.saturating_add(1)); current.len()]),
        }
    }

    /// Moves the checkpoint of a shard, and returns the transaction that stores this. Returns `None` if it is there already.
    pub fn advance(
        &mut self,
        collection: &CollectionName,
        shard: u16,
        next: Checkpoint,
    ) -> core::Result<Option<KeyTransaction>> {
        let key = self.key(collection);
        let stored = self
            .shards
            .get_mut(usize::from(shard) - 1)
            .ok_or_else(|| core::Error::invalid_request("a shard has no checkpoint"))?;
        if stored.is_some_and(|stored| stored.covers(&next)) {
            return Ok(None);
        }
        let previous = stored
            .replace(next)
            .as_ref()
            .map(Value::serialized)
            .transpose()?;
        let keys = KeyTransaction::new()
            .in_namespace(checkpoint_namespace(shard))
            .only_if(&key, previous)
            .set(key, Value::serialized(&next)?);
        Ok(Some(if next.is_finished {
            keys.delete(collection.to_string())
        } else {
            keys.set(collection.to_string(), Value::serialized(&self.name)?)
        }))
    }

    fn key(&self, collection: &CollectionName) -> String {
        format!("{collection}/{}", self.name)
    }
}

fn decode<T: DeserializeOwned>(output: Option<Output>) -> core::Result<Option<T>> {
    match output {
        Some(Output::Value(Some(value))) => value.deserialize().map(Some),
        _ => Ok(None),
    }
}
