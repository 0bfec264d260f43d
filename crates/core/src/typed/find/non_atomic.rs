//! Deletions and field updates by filter in batches, each of which is one transaction on one shard.

use std::collections::BTreeMap;
use std::mem;

use bonsaidb_collections::sort_by_key;
use bonsaidb_macros::twin;

#[cfg(feature = "async")]
use super::AsyncFind;
use super::Find;
use super::modify::{decode, mutation};
use crate::expr::syntax::Joined;
use crate::request::query::{Projection, Query};
use crate::request::write::{Modification, Modified, Mutation, Target};
#[cfg(feature = "async")]
use crate::typed::connection::AsyncConnection;
use crate::typed::connection::Connection;
use crate::typed::document::{CollectionDocument, DocumentId, OwnedDocument};
use crate::typed::field::{FieldUpdate, Root};
use crate::typed::schema::SerializedCollection;
use crate::{Error, Result};

/// The most documents in one transaction.
const BATCH_DOCUMENTS: usize = 1_000;
/// The limits on the ids that are selected before their transactions. Between them it is a quarter of those so far, since a scan by an
/// index sorts the remaining ids each time that it resumes.
const SELECTED_MIN: usize = 16_384;
const SELECTED_MAX: usize = 1 << 20;
/// The greatest limit for which further scans replace skipped documents. They need the ids of all earlier ones in memory.
const REFILLED_LIMIT_MAX: u64 = 1_000_000;

/// A query whose documents are deleted or updated in several transactions; see [`AsyncFind::non_atomic`].
#[twin(optional)]
#[must_use]
pub struct AsyncNonAtomic<'a, Cn, C>(AsyncFind<'a, Cn, C>);

#[twin(optional)]
impl<'a, Cn: AsyncConnection, C> AsyncFind<'a, Cn, C> {
    /// Deletes or updates in transactions of up to 1,000 documents, which works for any number of them and across shards.
    ///
    /// A scan selects the documents, and each is changed at most once. Its transaction skips a document that no longer matches
    /// the filter. Readers see the batches one by one, and an error leaves the earlier ones committed. A join with its own collection is refused.
    ///
    /// With a `limit` of up to 1,000,000, further scans replace the skipped documents, until the limit is reached or no match is
    /// left. So `limit(1)` with `update_returning` gives each job of a queue to one worker, also with shards.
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
        modify_in_batches_async(&*self.0.connection, self.0.query, Mutation::Delete).await
    }

    /// Updates fields of the documents, and returns their number.
    ///
    /// # Errors
    ///
    /// Those of the query, of the update and of a commit.
    pub async fn update(self, changes: impl FnOnce(&Root<C>) -> FieldUpdate<C>) -> Result<u64> {
        modify_in_batches_async(&*self.0.connection, self.0.query, mutation(changes)).await
    }
}

#[twin(optional)]
impl<Cn: AsyncConnection, C: SerializedCollection + 'static> AsyncNonAtomic<'_, Cn, C> {
    /// Like [`delete`](Self::delete), and returns the deleted documents in the order in which they were selected.
    ///
    /// # Errors
    ///
    /// Those of [`update_returning`](Self::update_returning).
    pub async fn delete_returning(self) -> Result<Vec<CollectionDocument<C>>> {
        let progress = Progress::new(self.0.query, Mutation::Delete, true);
        decode(&apply_batches_async(&*self.0.connection, progress).await?)
    }

    /// Like [`update`](Self::update), and returns the new documents in the order in which they were selected.
    ///
    /// # Errors
    ///
    /// Those of [`update`](Self::update), and [`Error::LimitExceeded`] if the documents of a batch are too large for one
    /// transaction or response. After an error, the documents of earlier batches are changed, but not returned.
    pub async fn update_returning(
        self,
        changes: impl FnOnce(&Root<C>) -> FieldUpdate<C>,
    ) -> Result<Vec<CollectionDocument<C>>> {
        let progress = Progress::new(self.0.query, mutation(changes), true);
        decode(&apply_batches_async(&*self.0.connection, progress).await?)
    }
}

/// The untyped form of [`AsyncFind::non_atomic`]. Returns the number of documents.
///
/// # Errors
///
/// Those of the query, of the update and of a commit.
#[twin(optional)]
pub async fn modify_in_batches_async(
    connection: &impl AsyncConnection,
    query: Query,
    mutation: Mutation,
) -> Result<u64> {
    let progress = Progress::new(query, mutation, false);
    Ok(apply_batches_async(connection, progress).await?.count)
}

/// Scans until the limit is reached, or a scan loses no document to other writers.
#[twin(optional)]
async fn apply_batches_async(
    connection: &impl AsyncConnection,
    mut progress: Progress,
) -> Result<Modified> {
    progress.query.refuse_search()?;
    progress.refuse_self_join()?;
    let shards = connection.count_shards().await?.max(1);
    loop {
        apply_scan_async(connection, &mut progress, shards).await?;
        if !progress.needs_scan() {
            break;
        }
    }
    if progress.selections == 0 {
        // So that an invalid update is always an error.
        commit_async(connection, &mut progress, Vec::new()).await?;
    }
    Ok(progress.finish())
}

/// Selects documents by one scan, and commits them.
#[twin(optional)]
async fn apply_scan_async(
    connection: &impl AsyncConnection,
    progress: &mut Progress,
    shards: u16,
) -> Result<()> {
    let (mut query, mut batches) = (progress.begin_scan(), vec![Vec::new(); shards.into()]);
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
            progress.select(&page.documents, &mut ids);
            if progress.wanted == 0 {
                break;
            }
            query.limit = query
                .limit
                .map(|limit| limit.saturating_sub(page.documents.len() as u64));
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
        selected = selected.saturating_add(ids.len());
        for id in ids {
            let batch = &mut batches[usize::from(id.shard(shards) - 1)];
            batch.push(id);
            if batch.len() == BATCH_DOCUMENTS {
                commit_async(connection, progress, mem::take(batch)).await?;
            }
        }
    }
    for batch in batches {
        if !batch.is_empty() {
            commit_async(connection, progress, batch).await?;
        }
    }
    Ok(())
}

/// Commits a batch, in halves if its documents are too large for one transaction.
#[twin(optional)]
async fn commit_async(
    connection: &impl AsyncConnection,
    progress: &mut Progress,
    ids: Vec<DocumentId>,
) -> Result<()> {
    let mut parts = vec![ids];
    while let Some(mut ids) = parts.pop() {
        let target = Target::Ids(ids.clone(), progress.query.filter.clone());
        let mut modification = Modification::new(target, progress.mutation.clone());
        modification.returning = progress.returning;
        let collection = progress.query.collection.clone();
        match modification.apply_async(collection, connection).await {
            // A response with documents may exceed a limit after its commit.
            Err(Error::LimitExceeded(_)) if ids.len() > 1 && !progress.returning => {
                parts.extend([ids.split_off(ids.len() / 2), ids]);
            }
            modified => progress.record(&ids, modified?),
        }
    }
    Ok(())
}

/// The state of one call, across its scans.
struct Progress {
    query: Query,
    mutation: Mutation,
    returning: bool,
    modified: Modified,
    /// The number of times that a document was selected.
    selections: u64,
    /// The number of documents that the current scan may still select.
    wanted: u64,
    /// Whether a transaction of the current scan has skipped a document.
    has_skipped: bool,
    /// Empty unless a further scan or the order of the result needs it.
    candidates: BTreeMap<DocumentId, Candidate>,
}

/// A document that a scan has selected.
struct Candidate {
    /// Its position among the selections.
    rank: u64,
    /// The number of the revision that the scan has seen.
    revision: u32,
    /// Whether its transaction is known to have skipped it.
    is_skipped: bool,
}

impl Progress {
    /// Fails if the result would depend on where the batches end.
    fn refuse_self_join(&self) -> Result<()> {
        let (name, whole) = (
            &self.query.collection,
            Modification::new(Target::Query(self.query.clone()), self.mutation.clone()),
        );
        if whole.relations().iter().all(|one| one.collection != *name) {
            return Ok(());
        }
        Err(Error::unsupported(format_args!(
            "a non-atomic change of `{name}` cannot join that collection, since each batch would \
             read the earlier ones: select the ids and values first"
        )))
    }

    fn new(mut query: Query, mutation: Mutation, returning: bool) -> Self {
        // No update moves a document in the order of ids, so that scan can resume after each scan budget of a session.
        query.pauses_at_budget =
            query.order.is_empty() && query.skip == 0 && query.scan_budget.is_none();
        Self {
            query,
            mutation,
            returning,
            modified: Modified::default(),
            selections: 0,
            wanted: 0,
            has_skipped: false,
            candidates: BTreeMap::new(),
        }
    }

    /// Whether further scans replace the skipped documents.
    fn refills(&self) -> bool {
        self.query
            .limit
            .is_some_and(|limit| limit <= REFILLED_LIMIT_MAX)
    }

    fn needs_scan(&self) -> bool {
        self.has_skipped && self.refills()
    }

    /// Returns the query of the next scan. It begins at the start, and so may meet all earlier candidates again.
    fn begin_scan(&mut self) -> Query {
        let mut query = self.query.clone();
        let rest = query
            .limit
            .map(|limit| limit.saturating_sub(self.modified.count));
        (self.wanted, self.has_skipped) = (rest.unwrap_or(u64::MAX), false);
        query.limit = rest.map(|rest| rest.saturating_add(self.candidates.len() as u64));
        query
    }

    /// Adds the ids of the rows to change. A skipped document is tried again only in another revision, so a stale read cannot loop.
    fn select(&mut self, rows: &[OwnedDocument], ids: &mut Vec<DocumentId>) {
        for OwnedDocument { header, .. } in rows {
            let revision = header.revision.id;
            let known = self.candidates.get(&header.id);
            let is_open = known.is_none_or(|one| one.is_skipped && one.revision != revision);
            if self.wanted == 0 || !is_open {
                continue;
            }
            if self.returning || self.refills() {
                let candidate = Candidate {
                    rank: self.selections,
                    revision,
                    is_skipped: false,
                };
                self.candidates.insert(header.id.clone(), candidate);
            }
            self.selections += 1;
            self.wanted -= 1;
            ids.push(header.id.clone());
        }
    }

    /// Adds the result of the transaction on `ids`.
    fn record(&mut self, ids: &[DocumentId], mut modified: Modified) {
        self.has_skipped |= modified.count < ids.len() as u64;
        // Any other count does not tell which of them have changed.
        if modified.count == 0 {
            for id in ids {
                if let Some(candidate) = self.candidates.get_mut(id) {
                    candidate.is_skipped = true;
                }
            }
        }
        self.modified.count = self.modified.count.saturating_add(modified.count);
        self.modified.documents.append(&mut modified.documents);
    }

    fn finish(self) -> Modified {
        let (mut modified, candidates) = (self.modified, self.candidates);
        let rank = |one: &OwnedDocument| candidates.get(&one.header.id).map(|found| found.rank);
        sort_by_key(&mut modified.documents, rank);
        modified
    }
}
