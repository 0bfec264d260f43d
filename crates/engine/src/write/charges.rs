//! The changes of [usage](crate::usage) in one transaction, and the check of its writer's limits.

use std::time::{Duration, Instant};

use bonsaidb_collections::sort_by_key;
use bonsaidb_core::internal::request::write::Mutation;
use bonsaidb_core::transaction::{Command, Operation};
use bonsaidb_core::{self as core, QuotaExceeded};
use bonsaidb_store::Plan;

use super::collection::CollectionPlanner;
use super::transaction::TransactionPlanner;
use crate::documents::packed;
use crate::sync::Latch;
use crate::usage::{self, Quota};
use crate::{Error, Result};

/// So many documents, or so many bytes, count as one more write.
const WRITE_DOCUMENTS: u64 = 100;
const WRITE_BYTES: u64 = 256 << 10;
/// The writes of one user that can be planned at once. Those that leave room for this many others need not conflict.
const CONCURRENT_WRITES: u64 = 256;
const MINUTE: Duration = Duration::from_secs(60);
const OUTCOME_KIB_PER_MINUTE_MIN: u32 = 6_000;

/// The charges of one collection in one attempt.
#[derive(Default)]
pub(super) struct Charges {
    /// The changes of the bytes and the documents of payers.
    deltas: Vec<(u64, [i64; 2])>,
    /// The bytes and the documents that the writer has stored.
    written: [u64; 2],
}

impl Charges {
    fn add(&mut self, payer: u64, bytes: usize, sign: i64) {
        let bytes = sign * i64::try_from(bytes).unwrap_or_default();
        match self.deltas.last_mut() {
            Some((last, sum)) if *last == payer => *sum = [sum[0] + bytes, sum[1] + sign],
            _ => self.deltas.push((payer, [bytes, sign])),
        }
    }
}

impl CollectionPlanner<'_> {
    /// Refunds a row that is deleted or replaced, and returns its payer.
    #[inline]
    pub(super) fn refund(&mut self, id: &[u8], row: &[u8]) -> Result<Option<u64>> {
        let payer = packed::payer(row);
        if let Some(payer) = payer {
            let bytes = id.len() + packed::contents_length(row, id)?;
            self.charges.get_or_insert_default().add(payer, bytes, -1);
        }
        Ok(payer)
    }

    /// Charges for a new `row`, which replaces the `stored` one, and adds the payer to it.
    #[inline(never)]
    pub(super) fn charge(
        &mut self,
        id: &[u8],
        length: usize,
        row: &mut Vec<u8>,
        stored: Option<&[u8]>,
    ) -> Result<()> {
        let (mut payer, mut grows) = (None, true);
        if let Some(stored) = stored {
            (payer, grows) = (
                self.refund(id, stored)?,
                length > packed::contents_length(stored, id)?,
            );
        }
        let charges = self.charges.get_or_insert_default();
        match self.payer {
            Some(
                by @ (Payer::Writer(Quota { user, limits })
                | Payer::Validator(Quota { user, limits })),
            ) => {
                if grows
                    && length as u64 > limits.document_bytes
                    && !self
                        .context
                        .schematic
                        .holds_attachments(&self.collection.name)
                {
                    return Err(exceeded(QuotaExceeded::DocumentBytes(
                        limits.document_bytes,
                    )));
                }
                charges.written = [charges.written[0] + length as u64, charges.written[1] + 1];
                if stored.is_none() || (grows && matches!(by, Payer::Writer(_))) {
                    payer = Some(*user);
                }
            }
            Some(Payer::Restored(user)) => payer = Some(user),
            None => {}
        }
        if let Some(payer) = payer {
            charges.add(payer, id.len() + length, 1);
            packed::set_payer(row, payer);
        }
        Ok(())
    }
}

/// The user who pays for the next document.
#[derive(Clone, Copy)]
pub(super) enum Payer<'a> {
    Writer(&'a Quota),
    /// A like that raises the counter of a post does not pay for that post.
    #[cfg_attr(not(feature = "access"), allow(dead_code))]
    Validator(&'a Quota),
    Restored(u64),
}

impl TransactionPlanner<'_> {
    /// Plans the counters of all payers. Fails if an end user makes one grow beyond a limit, or is too fast.
    #[inline(never)]
    pub(super) fn plan_charges(&mut self, plan: &mut Plan<'_>) -> Result<()> {
        let mut all = self
            .collections
            .iter_mut()
            .filter_map(|one| one.charges.take());
        let Some(mut charges) = all.next() else {
            return Ok(());
        };
        for more in all {
            charges.written = [0, 1].map(|at| charges.written[at] + more.written[at]);
            charges.deltas.extend(more.deltas);
        }
        sort_by_key(&mut charges.deltas, |(payer, _)| *payer);
        let meta = self.writer.context.meta;
        // No limit refuses a deletion, even if its validator writes.
        let quota = self.quota.filter(|_| !self.only_deletes);
        for own in charges.deltas.chunk_by(|one, next| one.0 == next.0) {
            let (payer, delta) = (
                own[0].0,
                [0, 1].map(|at| own.iter().map(|one| one.1[at]).sum::<i64>()),
            );
            if delta == [0, 0] {
                continue;
            }
            let key = usage::key(payer);
            let before = plan.merge_sum(meta, &key, delta)?;
            if let Some(quota) = quota
                && !has_much_room(quota, before, delta)?
            {
                plan.guard(meta, &key);
            }
        }
        let [bytes, documents] = charges.written;
        if let Some(quota) = quota
            && documents > 0
            && !self.has_paid_rate
        {
            let writes = 1 + documents / WRITE_DOCUMENTS + bytes / WRITE_BYTES;
            self.writer.rates.admit(quota, writes, Instant::now())?;
            self.has_paid_rate = true;
        }
        Ok(())
    }
}

pub(super) fn is_deletion(operation: &Operation) -> bool {
    match &operation.command {
        Command::Modify(modification) => matches!(modification.mutation, Mutation::Delete),
        command => matches!(command, Command::Delete { .. } | Command::Check { .. }),
    }
}

/// Fails if a change does not fit. Returns whether it would also fit after many concurrent ones.
fn has_much_room(Quota { limits, .. }: &Quota, before: [u64; 2], delta: [i64; 2]) -> Result<bool> {
    let check = |at: usize, limit: u64, error: fn(u64) -> QuotaExceeded| {
        let (added, room) = (
            u64::try_from(delta[at]).unwrap_or(0),
            limit.saturating_sub(before[at]),
        );
        if added > room {
            return Err(exceeded(error(limit)));
        }
        Ok(added <= room / CONCURRENT_WRITES)
    };
    Ok(check(0, limits.stored_bytes, QuotaExceeded::StoredBytes)?
        & check(1, limits.documents, QuotaExceeded::Documents)?)
}

fn exceeded(limit: QuotaExceeded) -> Error {
    core::Error::QuotaExceeded(limit).into()
}

/// A token bucket for each user who has written lately, as the time at which it is full again.
#[derive(Default)]
pub(super) struct Rates(Latch<foldhash::HashMap<u64, Instant>>);

impl Rates {
    /// Counts the stored result of an idempotent write, in KiB. By default, those of one user are about 100 MiB before they expire.
    pub fn admit_outcome(&self, quota: &Quota, bytes: usize) -> Result<()> {
        let mut quota = *quota;
        let rate = &mut quota.limits.writes_per_minute;
        *rate = rate.saturating_mul(5).max(OUTCOME_KIB_PER_MINUTE_MIN);
        self.admit(&quota, 1 + (bytes as u64 >> 10), Instant::now())
    }

    /// Counts writes, unless the bucket is empty. A large transaction leaves a debt.
    fn admit(&self, quota: &Quota, writes: u64, now: Instant) -> Result<()> {
        let interval = MINUTE / quota.limits.writes_per_minute.max(1);
        let mut all = self.0.lock();
        if all.len() == all.capacity() {
            all.retain(|_, full_at| *full_at > now);
            let left = all.len();
            all.reserve(left);
        }
        let full_at = all.entry(quota.user).or_insert(now);
        let wait = (full_at.saturating_duration_since(now) + interval).saturating_sub(MINUTE);
        if !wait.is_zero() {
            return Err(exceeded(QuotaExceeded::Rate(wait)));
        }
        *full_at = now.max(*full_at) + interval * u16::try_from(writes).unwrap_or(u16::MAX).into();
        Ok(())
    }
}
