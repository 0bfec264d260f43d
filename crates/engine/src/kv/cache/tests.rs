//! Tests of the key-value cache.

use std::time::Instant;

use bonsaidb_core::keyvalue::Value;

use super::*;

fn load(cache: &mut Cache, key: &str) -> Slot {
    let slot = cache.begin_loading(&Key::from(key.as_bytes()));
    cache.finish_loading(slot, None);
    slot
}

fn entry(value: u64, expiration: Option<Timestamp>) -> Entry {
    let value = Value::from(value);
    Entry { value, expiration }
}

fn take(cache: &mut Cache) -> Batch {
    cache.take_batch(&ChangedEntries::new(), Timestamp::MIN)
}

#[test]
fn idle_databases_leave_room_for_the_changes_of_a_busy_one() {
    let budget = bonsaidb_store::MemoryBudget::new(128 << 20);
    let busy = Cache::new(budget.reserve(Usage::Entries));
    let alone = busy.dirty_bytes_max();
    let idle = [(); 50].map(|()| budget.reserve(Usage::Entries));
    for reservation in &idle {
        reservation.resize(busy.clean_bytes_max());
    }
    assert!(busy.dirty_bytes_max() > alone / 3);
}

#[test]
fn a_withdrawn_batch_joins_the_next_one() {
    let mut cache =
        Cache::new(bonsaidb_store::MemoryBudget::new(128 << 20).reserve(Usage::Entries));
    let [first, second, third] = ["1", "2", "3"].map(|key| load(&mut cache, key));
    cache.change(first, Some(entry(1, None)));
    cache.change(second, Some(entry(2, None)));
    let batch = take(&mut cache);
    assert!(!cache.is_flushed());
    cache.change(third, Some(entry(3, None)));
    cache.change(second, Some(entry(4, None)));
    cache.on_rejected(&batch);
    assert_eq!(cache.changes(), 4);

    let mut batch = take(&mut cache);
    let mut written = batch.entries.iter().map(|one| one.entry.clone());
    assert!(
        written
            .by_ref()
            .eq([1, 3, 4].map(|value| Some(entry(value, None))))
    );
    cache.on_admitted(&mut batch);
    cache.on_committed(&batch, ChangedEntries::new());
    assert!(cache.is_flushed() && cache.changes() == 0);
}

/// Regression: a batch committed before a failed one was requeued, and tore a transaction.
#[test]
fn no_batch_starts_until_a_failed_one_is_requeued() {
    let mut cache =
        Cache::new(bonsaidb_store::MemoryBudget::new(128 << 20).reserve(Usage::Entries));
    let [first, second] = ["1", "2"].map(|key| load(&mut cache, key));
    cache.change(first, Some(entry(1, None)));
    cache.change(second, Some(entry(1, None)));
    assert!(cache.admit_batch(0));
    let mut failed = take(&mut cache);
    cache.on_admitted(&mut failed);
    cache.change(first, Some(entry(2, None)));
    assert!(cache.admit_batch(0), "both would be refused together");
    assert!(!cache.admit_batch(1));
    cache.on_failed(&failed, Instant::now());
    assert!(cache.admit_batch(1));
    assert_eq!(take(&mut cache).entries.len(), 2);
}

#[test]
fn a_failed_batch_does_not_touch_a_reused_slot() {
    let mut cache =
        Cache::new(bonsaidb_store::MemoryBudget::new(128 << 20).reserve(Usage::Entries));
    let slot = load(&mut cache, "before");
    cache.change(slot, Some(entry(1, None)));
    let mut failed = take(&mut cache);
    cache.on_admitted(&mut failed);
    cache.change(slot, Some(entry(2, None)));
    let mut written = take(&mut cache);
    cache.on_admitted(&mut written);
    cache.on_committed(&written, ChangedEntries::new());
    cache.mark_clean(written.number, &written.entries);
    cache.evict(0);
    assert_eq!(cache.lookup(b"before"), Lookup::Missing);

    let expiration = Some(Timestamp::MAX);
    let now = cache.begin_loading(&Key::from(&b"now"[..]));
    cache.finish_loading(now, Some(entry(3, expiration)));
    assert_eq!(now, slot);
    cache.on_failed(&failed, Instant::now());
    assert_eq!(cache.stored_expiration(now), expiration);
    assert!(cache.is_flushed());
}
