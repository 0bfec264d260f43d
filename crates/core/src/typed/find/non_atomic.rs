//! Deletions and field updates by filter in batches, each of which is one transaction on one shard.

use std::mem;

use bonsaidb_macros::twin;

#[cfg(feature = "async")]
use super::AsyncFind;
use super::Find;
use super::modify::mutation;
use crate::request::query::{Projection, Query};
use crate::request::write::{Modification, Mutation, Target};
#[cfg(feature = "async")]
use crate::typed::connection::AsyncConnection;
use crate::typed::connection::Connection;
use crate::typed::document::DocumentId;
use crate::typed::field::{FieldUpdate, Root};
use crate::{Error, Result};

/// The most documents in one transaction.
const BATCH_DOCUMENTS: usize = 1_000;
/// The limits on the ids that are selected before their transactions. Between them it is a quarter of those so far, since a scan by an
/// index sorts the remaining ids each time that it resumes.
const SELECTED_MIN: usize = 16_384;
const SELECTED_MAX: usize = 1 << 20;

/// A query whose documents are deleted or updated in several transactions; see [`AsyncFind::non_atomic`].
#[twin(optional)]
#[must_use]
pub struct AsyncNonAtomic<'a, Cn, C>(AsyncFind<'a, Cn, C>);

#[twin(optional)]
impl<'a, Cn: AsyncConnection, C> AsyncFind<'a, Cn, C> {
    /// Deletes or updates in transactions of up to 1,000 documents, which works for any number of them and across shards.
    ///
    /// One scan selects the documents, so each is changed at most once. Its transaction skips a document that no longer matches
    /// the filter. Readers see the batches one by one, and an error leaves the earlier ones committed.
    ///
    /// Without an order or a `skip`, the scan resumes on later snapshots, so it may also select documents that are written meanwhile.
    /// It then retains no disk space, and continues beyond the scan budget of a session.
    pub fn non_atomic(self) -> AsyncNonAtomic<'a, Cn, C> {
        AsyncNonAtomic(self)
    }
}

#[twin(optional)]
impl<Cn: AsyncConnection, C: 'static> AsyncNonAtomic<'_, Cn, C> {
    /// Deletes the documents, and returns their number.
    ///
    /// # Errors
    ///
    /// Those of the query and of a commit.
    pub async fn delete(self) -> Result<u64> {
        modify_in_batches_async(self.0.connection, self.0.query?, Mutation::Delete).await
    }

    /// Updates fields of the documents, and returns their number.
    ///
    /// # Errors
    ///
    /// Those of the query, of the update and of a commit.
    pub async fn update(self, changes: impl FnOnce(&Root<C>) -> FieldUpdate<C>) -> Result<u64> {
        modify_in_batches_async(self.0.connection, self.0.query?, mutation(changes)).await
    }
}

/// The untyped form of [`AsyncFind::non_atomic`]. Returns the number of documents.
///
/// # Errors
///
/// Those of the query, of the update and of a commit.
#[twin(optional)]
#[allow(clippy::needless_pass_by_value)] // like `Modification::new`
pub async fn modify_in_batches_async(
    connection: &impl AsyncConnection,
    mut query: Query,
    mutation: Mutation,
) -> Result<u64> {
    query.refuse_search()?;
    // No update moves a document in the order of ids, so that scan can resume after each scan budget of a session.
    query.pauses_at_budget =
        query.order.is_empty() && query.skip == 0 && query.scan_budget.is_none();
    let shards = connection.count_shards().await?.max(1);
    let (mut batches, mut count) = (vec![Vec::new(); shards.into()], 0);
    let (mut open_scan, mut selected, mut has_more) = (None, 0_usize, true);
    while mem::take(&mut has_more) {
        let mut pages = if let Some(pages) = open_scan.take() {
            pages
        } else {
            let headers = query.clone().select(Projection::Headers);
            connection.read_in_pages(headers).await?
        };
        let (mut ids, mut resumes) = (Vec::new(), false);
        while !has_more && let Some(page) = pages.next_page().await? {
            ids.extend(page.documents.iter().map(|one| one.header.id.clone()));
            has_more = page.paused_at.is_some()
                || ids.len() >= (selected / 4).clamp(SELECTED_MIN, SELECTED_MAX);
            let last = page.sort_keys.iter().last();
            let last = last.filter(|_| has_more && query.pauses_at_budget);
            if let Some(key) = page.paused_at.as_deref().map(|key| &key[..]).or(last) {
                let after = page.token(key).to_string();
                (query.pauses_at_budget, query.after) = (after != query.after, after);
                resumes = true;
            }
        }
        // Its snapshot would keep the file from reusing the pages that the transactions replace.
        open_scan = (has_more && !resumes).then_some(pages);
        query.limit = query
            .limit
            .map(|limit| limit.saturating_sub(ids.len() as u64));
        selected = selected.saturating_add(ids.len());
        for id in ids {
            let batch = &mut batches[usize::from(id.shard(shards) - 1)];
            batch.push(id);
            if batch.len() == BATCH_DOCUMENTS {
                count += commit_async(connection, &query, &mutation, mem::take(batch)).await?;
            }
        }
    }
    for (position, batch) in batches.into_iter().enumerate() {
        // One batch is sent even if it is empty, so that an invalid update is always an error.
        if position == 0 || !batch.is_empty() {
            count += commit_async(connection, &query, &mutation, batch).await?;
        }
    }
    Ok(count)
}

/// Commits a batch, in halves if its documents are too large for one transaction.
#[twin(optional)]
async fn commit_async(
    connection: &impl AsyncConnection,
    query: &Query,
    mutation: &Mutation,
    ids: Vec<DocumentId>,
) -> Result<u64> {
    let (mut parts, mut count) = (vec![ids], 0);
    while let Some(mut ids) = parts.pop() {
        let modification = Modification::new(
            Target::Ids(ids.clone(), query.filter.clone()),
            mutation.clone(),
        );
        match modification
            .apply_async(query.collection.clone(), connection)
            .await
        {
            Err(Error::LimitExceeded(_)) if ids.len() > 1 => {
                parts.extend([ids.split_off(ids.len() / 2), ids]);
            }
            modified => count += modified?.count,
        }
    }
    Ok(count)
}
