//! The reader of a database's transaction log: the table of committed transactions and their changed ids, which serves
//! the change feed. It is separate from the WAL.

use std::sync::Arc;

use bonsaidb_core::connection::TransactionsAfter;
use bonsaidb_core::limits::{
    LIST_TRANSACTIONS_DEFAULT_RESULT_COUNT, LIST_TRANSACTIONS_MAX_RESULTS,
};
use bonsaidb_core::schema::CollectionName;
use bonsaidb_core::transaction::{Changes, Executed};
use bonsaidb_store::{Read, Snapshot, TableId};

use super::notifier::Notifier;
use super::{OVERHEAD_BYTES, changes, collections, next_record};
use crate::Result;
use crate::tables::ABSENT;

/// The size after which a listing ends.
const LISTED_BYTES_MAX: usize = 16 << 20;

/// The executed transactions of one database.
pub struct TransactionLog {
    /// Transaction id -> record.
    pub table: TableId,
    /// The table of [before-images](super::history), if history is enabled.
    pub history: Option<TableId>,
    /// The [epoch](super::epoch), from which transaction ids count.
    pub epoch: u64,
    /// Notified after each commit.
    pub commits: Arc<Notifier>,
}

impl TransactionLog {
    /// Lists the transactions after `id`, or from the beginning of the database if it is 0.
    pub fn after(
        &self,
        snapshot: &Snapshot,
        id: u64,
        collection: Option<&CollectionName>,
    ) -> Result<TransactionsAfter> {
        let (newest, epoch) = (snapshot.sequence().as_u64(), self.epoch);
        let id = if id == 0 { epoch } else { id };
        let mut page = TransactionsAfter {
            executed: Vec::new(),
            last_id: id,
            oldest_retained: 0,
            newest,
            epoch,
        };
        if !(epoch..=newest).contains(&id) {
            return Ok(page);
        }
        while page.last_id < newest && page.executed.is_empty() {
            let next = page.last_id + 1;
            let limit = Some(LIST_TRANSACTIONS_MAX_RESULTS);
            let mut executed = list(snapshot, self.table, Some(next), limit)?;
            let first = executed.first().map_or(newest + 1, |first| first.id);
            page.oldest_retained = page.oldest_retained.max(first);
            if first != next {
                return Ok(page);
            }
            page.last_id = executed.last().map_or(newest, |last| last.id);
            executed
                .retain(|executed| collection.is_none_or(|wanted| has_changed(executed, wanted)));
            page.executed = executed;
        }
        page.oldest_retained = page.oldest_retained.min(id + 1);
        Ok(page)
    }
}

/// Lists executed transactions from `starting_id` on.
pub fn list(
    snapshot: &Snapshot,
    table: TableId,

    starting_id: Option<u64>,
    limit: Option<u32>,
) -> Result<Vec<Executed>> {
    let limit = limit
        .unwrap_or(LIST_TRANSACTIONS_DEFAULT_RESULT_COUNT)
        .min(LIST_TRANSACTIONS_MAX_RESULTS);
    if table == ABSENT {
        return Ok(Vec::new());
    }
    let collections = collections(snapshot);
    let start = starting_id.unwrap_or(0).to_be_bytes();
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
