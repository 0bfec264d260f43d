//! Tests of the entries in memory.

use bonsaidb_core::keyvalue::Value;

use super::*;

fn load(memory: &mut Memory, key: &str) -> Slot {
    let slot = memory.begin_loading(&Key::from(key.as_bytes()));
    memory.loaded(slot, None);
    slot
}

fn entry(value: u64, expiration: Option<Timestamp>) -> Entry {
    let value = Value::from(value);
    Entry { value, expiration }
}

fn take(memory: &mut Memory) -> Batch {
    memory.take_batch(&Changes::new(), Timestamp::MIN)
}

#[test]
fn idle_databases_leave_room_for_the_changes_of_a_busy_one() {
    let budget = bonsaidb_store::MemoryBudget::new(128 << 20);
    let busy = Memory::new(budget.reserve(Usage::Entries));
    let alone = busy.changed_bytes_max();
    let idle = [(); 50].map(|()| budget.reserve(Usage::Entries));
    for reservation in &idle {
        reservation.resize(busy.clean_bytes_max());
    }
    assert!(busy.changed_bytes_max() > alone / 3);
}

#[test]
fn what_got_no_place_is_part_of_the_next_batch() {
    let mut memory =
        Memory::new(bonsaidb_store::MemoryBudget::new(128 << 20).reserve(Usage::Entries));
    let [first, second, third] = ["1", "2", "3"].map(|key| load(&mut memory, key));
    memory.change(first, Some(entry(1, None)));
    memory.change(second, Some(entry(2, None)));
    let batch = take(&mut memory);
    assert!(!memory.is_stored());
    memory.change(third, Some(entry(3, None)));
    memory.change(second, Some(entry(4, None)));
    memory.withdrawn(&batch);
    assert_eq!(memory.changes(), 4);

    let mut batch = take(&mut memory);
    let mut written = batch.entries.iter().map(|one| one.entry.clone());
    assert!(
        written
            .by_ref()
            .eq([1, 3, 4].map(|value| Some(entry(value, None))))
    );
    memory.submitted(&mut batch);
    memory.applied(&batch, Changes::new());
    assert!(memory.is_stored() && memory.changes() == 0);
}

/// A batch was committed before a refused one was put back, with one of two keys that had changed together.
#[test]
fn no_batch_is_taken_until_a_refused_one_is_put_back() {
    let mut memory =
        Memory::new(bonsaidb_store::MemoryBudget::new(128 << 20).reserve(Usage::Entries));
    let [first, second] = ["1", "2"].map(|key| load(&mut memory, key));
    memory.change(first, Some(entry(1, None)));
    memory.change(second, Some(entry(1, None)));
    assert!(memory.admit_batch(0));
    let mut refused = take(&mut memory);
    memory.submitted(&mut refused);
    memory.change(first, Some(entry(2, None)));
    assert!(memory.admit_batch(0), "both would be refused together");
    assert!(!memory.admit_batch(1));
    memory.refused(&refused, Instant::now());
    assert!(memory.admit_batch(1));
    assert_eq!(take(&mut memory).entries.len(), 2);
}

#[test]
fn a_refused_batch_does_not_touch_the_key_that_has_a_slot_now() {
    let mut memory =
        Memory::new(bonsaidb_store::MemoryBudget::new(128 << 20).reserve(Usage::Entries));
    let slot = load(&mut memory, "before");
    memory.change(slot, Some(entry(1, None)));
    let mut refused = take(&mut memory);
    memory.submitted(&mut refused);
    memory.change(slot, Some(entry(2, None)));
    let mut written = take(&mut memory);
    memory.submitted(&mut written);
    memory.applied(&written, Changes::new());
    memory.written(written.number, &written.entries);
    memory.make_room(0);
    assert_eq!(memory.presence(b"before"), Presence::Missing);

    let expiration = Some(Timestamp::MAX);
    let now = memory.begin_loading(&Key::from(&b"now"[..]));
    memory.loaded(now, Some(entry(3, expiration)));
    assert_eq!(now, slot);
    memory.refused(&refused, Instant::now());
    assert_eq!(memory.stored_expiration(now), expiration);
    assert!(memory.is_stored());
}
