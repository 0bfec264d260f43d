//! The reader of a database's transaction log: the table of committed transactions and their changed ids, which serves
//! the change feed. It is separate from the WAL.

use std::collections::BTreeSet;

use bonsaidb_collections::sort_by_key;
use bonsaidb_core::document::DocumentId;
use bonsaidb_core::internal::request::change::{Change, Discontinuity};
use bonsaidb_core::internal::request::page::SnapshotId;
use bonsaidb_core::limits::{
    LIST_TRANSACTIONS_DEFAULT_RESULT_COUNT, LIST_TRANSACTIONS_MAX_RESULTS,
};
use bonsaidb_core::schema::{CollectionName, Schematic};
use bonsaidb_core::transaction::{Changes, Executed};
use bonsaidb_store::{Read, Sequence, Snapshot, TableId};

use super::record::{
    KEYS, OVERHEAD_BYTES, TRANSACTIONS_TABLE, changes, collections, damaged, decode_documents,
    next_record,
};
#[cfg(feature = "access")]
use super::snapshot_cipher::SnapshotCipher;
use super::{epoch, gaps, history};
use crate::Result;
use crate::tables::{ABSENT, META_TABLE, replicated_table};

/// The size after which a listing ends.
const LISTED_BYTES_MAX: usize = 16 << 20;

/// The executed transactions of one database.
pub struct TransactionLog {
    /// Transaction id -> record.
    pub table: TableId,
    /// The table with the [gaps] in the ids.
    pub(crate) meta: TableId,
    /// The table of [before-images](super::history), if history is enabled.
    pub history: Option<TableId>,
    /// The [epoch], from which transaction ids count.
    pub epoch: u64,
    /// Present if the schema has access rules.
    #[cfg(feature = "access")]
    cipher: Option<SnapshotCipher>,
}

impl TransactionLog {
    #[cfg_attr(not(feature = "access"), allow(unused_variables))]
    pub(crate) fn open(snapshot: &Snapshot, schematic: &Schematic) -> Result<Self> {
        let meta = replicated_table(snapshot, META_TABLE);
        Ok(Self {
            table: replicated_table(snapshot, TRANSACTIONS_TABLE),
            meta,
            history: history::find(snapshot),
            epoch: epoch::read(snapshot, meta)?,
            #[cfg(feature = "access")]
            cipher: schematic
                .collections()
                .any(|name| schematic.rules(name).is_some())
                .then(|| epoch::secret(snapshot, meta).map(SnapshotCipher::new))
                .transpose()?,
        })
    }

    /// Returns the id of a snapshot, for page tokens.
    #[inline]
    pub(crate) fn snapshot_id(&self, snapshot: &Snapshot) -> SnapshotId {
        let id = snapshot.sequence().as_u64();
        #[cfg(feature = "access")]
        if let Some(cipher) = &self.cipher {
            return cipher.encrypt(id).into();
        }
        u128::from(id ^ self.mask()).into()
    }

    /// The inverse of `snapshot_id`. For the snapshot of another database, the result is arbitrary.
    fn transaction_id(&self, snapshot: &SnapshotId) -> u64 {
        #[cfg(feature = "access")]
        if let Some(cipher) = &self.cipher {
            return cipher.decrypt(snapshot.part(0));
        }
        u64::try_from(snapshot.part(0)).map_or(u64::MAX, |masked| masked ^ self.mask())
    }

    /// Fails unless `now` is the snapshot of a page token, or descends from it.
    pub(crate) fn check_ancestor(&self, now: &Snapshot, earlier: &SnapshotId) -> Result<()> {
        let (id, newest) = (self.transaction_id(earlier), now.sequence().as_u64());
        if id == newest
            || (self.epoch..newest).contains(&id) && gaps::next_id(now, self.meta, id)?.is_some()
        {
            return Ok(());
        }
        let text = "the token belongs to another database, or to this one before it was rolled \
                    back, restored or recreated: begin with the first page";
        Err(bonsaidb_core::Error::expired(text).into())
    }

    /// A hash of the epoch. It separates the snapshot ids of databases whose transaction ids overlap.
    const fn mask(&self) -> u64 {
        self.epoch.wrapping_mul(0x9e37_79b9_7f4a_7c15)
    }

    /// Calls `each` with the table and the id of each document that the transactions after one, and up to another, have changed.
    /// Returns false if the log no longer has them all, or if they changed more than `limit` documents.
    pub(crate) fn visit_changes(
        &self,
        reader: &impl Read,
        [after, last]: [Sequence; 2],
        mut limit: usize,
        each: &mut dyn FnMut(TableId, DocumentId),
    ) -> Result<bool> {
        let (mut id, last) = (after.as_u64(), last.as_u64());
        if id < last {
            let mut rows = (reader.range_from(self.table, &(id + 1).to_be_bytes())?).peekable();
            while id < last
                && let Some((next, record)) = next_record(&mut rows)?
                && (next == id + 1 || gaps::next_id(reader, self.meta, id)? == Some(next))
            {
                let (tables, changed) = match record.first() {
                    Some(&KEYS) => Default::default(),
                    _ => decode_documents(&record).ok_or_else(damaged)?,
                };
                let Some(rest) = limit.checked_sub(changed.len().max(1)) else {
                    break;
                };
                (id, limit) = (next, rest);
                for one in changed {
                    if let Some(table) = tables.get(usize::from(one.collection)) {
                        each(*table, one.id);
                    }
                }
            }
        }
        Ok(id == last)
    }

    /// Returns the ids in a table of documents that a range of transactions has changed, if the log has them all.
    pub(crate) fn changed(
        &self,
        reader: &impl Read,
        range: [Sequence; 2],
        documents: TableId,
    ) -> Result<Option<BTreeSet<DocumentId>>> {
        let mut ids = BTreeSet::new();
        let is_complete = self.visit_changes(reader, range, usize::MAX, &mut |table, id| {
            ids.extend((table == documents).then_some(id));
        })?;
        Ok(is_complete.then_some(ids))
    }

    /// Like [`changed`](Self::changed), between two snapshots in any order.
    pub(crate) fn changed_between(
        &self,
        mut both: [&Snapshot; 2],
        documents: TableId,
    ) -> Result<Option<BTreeSet<DocumentId>>> {
        sort_by_key(&mut both, |snapshot| snapshot.sequence());
        self.changed(both[1], both.map(Snapshot::sequence), documents)
    }

    /// Returns the id of the newest transaction, or 0 if there has been none.
    pub fn newest(&self, snapshot: &Snapshot) -> u64 {
        let newest = snapshot.sequence().as_u64();
        if newest > self.epoch { newest } else { 0 }
    }

    /// Lists up to `limit` retained transactions after `id`, or from the beginning of the database if it is 0.
    pub fn after(
        &self,
        snapshot: &Snapshot,
        id: u64,
        collection: Option<&CollectionName>,
        limit: u32,
    ) -> Result<Change> {
        let newest = snapshot.sequence().as_u64();
        let mut change = Change::at(if id == 0 { self.epoch } else { id });
        if id > newest {
            change.discontinuity = Some(Discontinuity::Ahead(newest));
        }
        // A small limit must not multiply the seeks of a search for one collection.
        let batch = collection.map_or(limit, |_| LIST_TRANSACTIONS_MAX_RESULTS);
        while change.position < newest
            && change.executed.is_empty()
            && change.discontinuity.is_none()
        {
            let mut executed = list(snapshot, self.table, change.position + 1, Some(batch))?;
            let first = executed.first().map_or(newest + 1, |first| first.id);
            change.discontinuity = self.discontinuity(snapshot, change.position, first)?;
            change.position = executed.last().map_or(newest, |last| last.id);
            executed
                .retain(|executed| collection.is_none_or(|wanted| has_changed(executed, wanted)));
            change.executed = executed;
        }
        let kept = limit.max(1) as usize;
        if change.executed.len() > kept {
            change.executed.truncate(kept);
            change.position = change.executed[kept - 1].id;
        }
        Ok(change)
    }

    /// Returns the reason why `retained`, the first record after `id`, is not the transaction that followed it.
    fn discontinuity(
        &self,
        snapshot: &Snapshot,
        id: u64,
        retained: u64,
    ) -> Result<Option<Discontinuity>> {
        if id < self.epoch {
            return Ok(Some(Discontinuity::OtherHistory));
        } else if retained == id + 1 {
            return Ok(None);
        }
        Ok(match gaps::next_id(snapshot, self.meta, id)? {
            None => Some(Discontinuity::OtherHistory),
            Some(next) => (next != retained).then_some(Discontinuity::Trimmed(retained)),
        })
    }
}

/// Lists executed transactions from `starting_id` on.
pub fn list(
    snapshot: &Snapshot,
    table: TableId,
    starting_id: u64,
    limit: Option<u32>,
) -> Result<Vec<Executed>> {
    let limit = limit
        .unwrap_or(LIST_TRANSACTIONS_DEFAULT_RESULT_COUNT)
        .min(LIST_TRANSACTIONS_MAX_RESULTS);
    if table == ABSENT {
        return Ok(Vec::new());
    }
    let collections = collections(snapshot);
    let start = starting_id.to_be_bytes();
    let mut rows = snapshot.range_from(table, &start)?.peekable();
    let mut listed = Vec::new();
    let mut bytes = 0;
    while listed.len() < limit as usize
        && bytes < LISTED_BYTES_MAX
        && let Some((id, record)) = next_record(&mut rows)?
    {
        let changes = changes(&record, &collections)?;
        bytes += changes.documents().map_or(record.len(), |changed| {
            changed
                .documents
                .iter()
                .map(|one| OVERHEAD_BYTES + one.id.len())
                .sum()
        });
        listed.push(Executed { id, changes });
    }
    Ok(listed)
}

fn has_changed(executed: &Executed, collection: &CollectionName) -> bool {
    match &executed.changes {
        Changes::Documents(changes) => changes.collections.contains(collection),
        Changes::Keys(_) => false,
    }
}
