//! A write with a token, which looks up and records its outcome in the [table](super::table).

use bonsaidb_core::document::{Header, Revision};
use bonsaidb_core::internal::request::write::{Applied, Write, WriteToken};
use bonsaidb_core::internal::support::one_or_many::OneOrMany;
use bonsaidb_core::keyvalue::Output;
use bonsaidb_core::serialization;
use bonsaidb_core::transaction::{Command, Operation, OperationResult};
use bonsaidb_store::{Plan, TableId};

use super::checksum::checksum;
use super::table::{damaged, decode_row};
use super::{SlotKey, slot_key};
use crate::changes::retention;
use crate::documents::overflow;
use crate::documents::packing::PLAIN;
use crate::{Error, Result, varint};

/// The stored outcome of a write whose key-value condition failed. The file format fixes these bytes, which are also a valid error in Pot.
const CONDITION_FAILED: &[u8] =
    b"Pot\x01\x14\0\xcaOther\xa2\xccorigin\xe9key-value\xcaerror\xf9\x01a condition does not hold";

/// The byte before the hashes of rewritten documents. No value in Pot begins with it.
const HASHES: u8 = 0;

/// A transaction with an idempotency token.
pub(crate) struct IdempotentWrite<'t> {
    table: TableId,
    key: SlotKey,
    token: &'t WriteToken,
    write: &'t Write,
    checksum: u32,
    /// The overflow length of the slot's previous outcome.
    previous_overflow: usize,
    /// Whether the stored contents may differ from those of the operations, as after a validator.
    pub is_rewritten: bool,
}

fn is_of_request(token: &WriteToken, write: &Write) -> bool {
    token.is_of_request() && write.keys.is_none() && write.view_deletion.is_none()
}

impl<'t> IdempotentWrite<'t> {
    pub fn new(table: TableId, token: &'t WriteToken, write: &'t Write) -> Self {
        Self {
            table,
            key: slot_key(token),
            token,
            write,
            checksum: if is_of_request(token, write) {
                0
            } else {
                checksum(write)
            },
            previous_overflow: 0,
            is_rewritten: (write.operations.iter())
                .any(|one| matches!(one.command, Command::Save { .. })),
        }
    }

    /// Returns the recorded result or error of an earlier attempt, if there is one.
    pub fn find(&mut self, plan: &mut Plan<'_>) -> Result<Option<Applied>> {
        let WriteToken { slot, number, .. } = *self.token;
        self.previous_overflow = 0;
        let Some(row) = plan.get_guarded(self.table, &self.key)? else {
            return Ok(None);
        };
        let last = decode_row(&row)?;
        self.previous_overflow = last.outcome.overflow;
        let Some(last) = last.lookup(self.token)? else {
            return Ok(None);
        };
        if ![self.checksum, !self.checksum].contains(&last.checksum) {
            return Err(Error::ReusedWriteToken { slot, number });
        }
        let outcome = match self.previous_overflow {
            0 => last.inline.to_vec(),
            length => match overflow::read(plan, self.table, &self.key, PLAIN, length) {
                Err(Error::Damaged { .. }) => return Err(damaged()),
                outcome => outcome?,
            },
        };
        if last.checksum != self.checksum {
            if *outcome == *CONDITION_FAILED {
                return Err(Error::ConditionFailed);
            }
            return Err(Error::Core(serialization::from_slice(&outcome)?));
        }
        if is_of_request(self.token, self.write) {
            return Ok(Some(Applied {
                documents: serialization::from_slice(&outcome)?,
                keys: OneOrMany::default(),
            }));
        }
        let mut rest = &outcome[..];
        if self.write.view_deletion.is_some() {
            return Ok(Some(Applied::deleted(
                varint::split(&mut rest).ok_or_else(damaged)?,
            )));
        }
        let mut documents = decode(&self.write.operations, &mut rest).ok_or_else(damaged)?;
        if let [HASHES, hashes @ ..] = rest {
            rest = hashes;
            for result in &mut documents {
                if let OperationResult::DocumentUpdated { header, .. } = result {
                    let (hash, after) = rest.split_first_chunk().ok_or_else(damaged)?;
                    (header.revision.sha256, rest) = (*hash, after);
                }
            }
        }
        let keys = match self.write.keys {
            Some(_) => serialization::from_slice(rest)?,
            None => OneOrMany::default(),
        };
        Ok(Some(Applied { documents, keys }))
    }

    /// Adds the outcome to the transaction.
    /// Returns the size of the outcome.
    pub fn record(
        &self,
        plan: &mut Plan<'_>,
        results: &[OperationResult],
        outputs: &[Output],
    ) -> Result<usize> {
        if self.write.view_deletion.is_some() {
            self.record_count(plan, results.len() as u64);
            return Ok(0);
        }
        if is_of_request(self.token, self.write) {
            let outcome = serialization::to_vec(&results)?;
            self.put(plan, self.checksum, &outcome);
            return Ok(outcome.len());
        }
        let mut outcome = encode(&self.write.operations, results)?;
        if self.is_rewritten {
            outcome.push(HASHES);
            for result in results {
                if let OperationResult::DocumentUpdated { header, .. } = result {
                    outcome.extend(header.revision.sha256);
                }
            }
        }
        if self.write.keys.is_some() {
            outcome.extend(serialization::to_vec(&outputs)?);
        }
        self.put(plan, self.checksum, &outcome);
        Ok(outcome.len())
    }

    /// Adds the outcome of a view deletion to the transaction.
    pub fn record_count(&self, plan: &mut Plan<'_>, deleted: u64) {
        let mut outcome = Vec::new();
        varint::push(deleted, &mut outcome);
        self.put(plan, self.checksum, &outcome);
    }

    /// Records a refusal, so that later attempts fail with `error`, or with [`Error::ConditionFailed`] if it is `None`.
    /// Returns the size of the outcome.
    pub fn record_refusal(
        &self,
        plan: &mut Plan<'_>,
        error: Option<&bonsaidb_core::Error>,
    ) -> Result<usize> {
        let error = error.map(serialization::to_vec).transpose()?;
        let outcome = error.as_deref().unwrap_or(CONDITION_FAILED);
        self.put(plan, !self.checksum, outcome);
        Ok(outcome.len())
    }

    fn put(&self, plan: &mut Plan<'_>, checksum: u32, outcome: &[u8]) {
        let (inline, overflow) = if outcome.len() > overflow::INLINE_BYTES_MAX {
            (&[][..], outcome)
        } else {
            (outcome, &[][..])
        };
        let mut row = Vec::with_capacity(24 + inline.len());
        varint::push(self.token.number, &mut row);
        varint::push(retention::now_ms(), &mut row);
        row.extend_from_slice(&checksum.to_le_bytes());
        varint::push(outcome.len() as u64, &mut row);
        row.extend_from_slice(inline);
        plan.put(self.table, self.key.to_vec(), row);
        let pieces = overflow::split(overflow);
        overflow::replace(plan, self.table, &self.key, self.previous_overflow, pieces);
    }
}

fn encode(operations: &[Operation], results: &[OperationResult]) -> Result<Vec<u8>> {
    let mut outcome = Vec::new();
    for (operation, result) in operations.iter().zip(results) {
        if let Command::Modify(_) | Command::Upsert(_) = operation.command {
            varint::push_bytes(&serialization::to_vec(result)?, &mut outcome);
            continue;
        }
        let OperationResult::DocumentUpdated { header, .. } = result else {
            continue;
        };
        match &operation.command {
            Command::Insert { id: Some(_), .. } => {}
            Command::Insert { id: None, .. } => {
                varint::push_bytes(&header.id, &mut outcome);
            }
            _ => varint::push(header.revision.id.into(), &mut outcome),
        }
    }
    Ok(outcome)
}

/// Reconstructs the results of a transaction from its outcome.
fn decode(operations: &[Operation], outcome: &mut &[u8]) -> Option<Vec<OperationResult>> {
    let results = operations.iter().map(|operation| {
        let collection = operation.collection.clone();
        let (id, revision) = match &operation.command {
            Command::Insert { id, contents } => {
                let id = match id {
                    Some(id) => id.clone(),
                    None => varint::split_bytes(outcome)?.try_into().ok()?,
                };
                (id, Revision::new(contents))
            }
            Command::Update {
                header: Header { id, .. },
                contents,
            }
            | Command::Overwrite { id, contents }
            | Command::Save { id, contents, .. } => {
                let counter = u32::try_from(varint::split(outcome)?).ok()?;
                (id.clone(), Revision::with_id(counter, contents))
            }
            Command::Delete { header } => {
                let id = header.id.clone();
                return Some(OperationResult::DocumentDeleted { collection, id });
            }
            Command::Modify(_) | Command::Upsert(_) => {
                return serialization::from_slice(varint::split_bytes(outcome)?).ok();
            }
            Command::Check { .. } => return Some(OperationResult::Success),
        };
        let header = Header { id, revision };
        Some(OperationResult::DocumentUpdated { collection, header })
    });
    results.collect()
}

#[cfg(test)]
mod tests {
    use bonsaidb_core::schema::{CollectionName, Qualified};

    use bonsaidb_core::document::DocumentId;

    use super::*;

    /// A later release must recognize a retry, and decode its results.
    #[test]
    fn outcomes_match_the_documented_format() {
        let collection = CollectionName::private("notes");
        let id = DocumentId::from_u64(7);
        let header = |counter, contents: &[u8]| Header {
            id: id.clone(),
            revision: Revision::with_id(counter, contents),
        };
        let operations = [
            Operation::insert(collection.clone(), None, b"a".to_vec()),
            Operation::update(collection.clone(), header(3, b"b"), b"c".to_vec()),
            Operation::check_document_id_exists(collection.clone(), id.clone()),
            Operation::delete(collection.clone(), header(4, b"c")),
        ];
        let outcome = [1, 9, 4];
        let results = decode(&operations, &mut &outcome[..]).unwrap();
        assert_eq!(encode(&operations, &results).unwrap(), outcome);
        let [
            OperationResult::DocumentUpdated { header: pushed, .. },
            updated,
            ..,
        ] = &results[..]
        else {
            panic!("{results:?}");
        };
        assert_eq!(
            (&pushed.id[..], pushed.revision),
            (&[9][..], Revision::new(b"a"))
        );
        assert!(matches!(
            updated,
            OperationResult::DocumentUpdated { header: updated, .. } if *updated == header(4, b"c")
        ));
        for length in 0..outcome.len() {
            assert!(decode(&operations, &mut &outcome[..length]).is_none());
        }
    }

    #[test]
    fn the_record_of_a_failed_condition_keeps_its_format() {
        let error = bonsaidb_core::Error::other("key-value", "a condition does not hold");
        assert_eq!(serialization::to_vec(&error).unwrap(), CONDITION_FAILED);
    }
}
