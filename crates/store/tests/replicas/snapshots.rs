//! Tests of interrupted Raft snapshots, and of a replica's size and reader tracking.

use std::sync::Arc;

use bonsaidb_store::{
    EntryId, Error, Folder, LogIndex, OpenMode, RaftSnapshotMeta, Replica, Scope, SnapshotReceiver,
    Step, Store,
};
use bonsaidb_testkit::disk::{Faults, FaultyFolder, Random};
use bonsaidb_testkit::strict::StrictFolder;

use super::{RunningNode, append_empty, local_effects, marks, send_snapshot, single_node};
use crate::support::{open_with, small};

const FILE: &str = "test/data.btree.copy";

fn hash(bytes: &[u8]) -> [u8; 32] {
    let mut hash = [0; 32];
    hash[..16].copy_from_slice(&twox_hash::XxHash3_128::oneshot(bytes).to_le_bytes());
    hash
}

/// Sends parts until there are no more, or `bytes_max` are sent. Returns how many were.
pub fn transfer(
    from: &Replica,
    to: &Store,
    bytes_max: usize,
) -> Result<(SnapshotReceiver, usize), Error> {
    let mut send_snapshot = from.snapshot()?;
    let (mut received, mut sent) = (to.receive("test", send_snapshot.state())?, 0);
    loop {
        let digests;
        (received, digests) = received.next_digests(hash)?;
        send_snapshot.compare(&digests, hash).unwrap();
        while sent < bytes_max
            && let Some(part) = send_snapshot.next_chunk()?
        {
            sent += part.len();
            received = received.write(part)?;
        }
        if digests.is_empty() || sent >= bytes_max {
            return Ok((received, sent));
        }
    }
}

pub fn assert_equal(first: &RunningNode, second: &RunningNode) {
    let [first_parts, second_parts] = [first, second].map(|up| {
        let mut send_snapshot = up.replica.snapshot().unwrap();
        std::iter::from_fn(|| send_snapshot.next_chunk().unwrap()).collect::<Vec<_>>()
    });
    assert!(first_parts == second_parts, "the rows differ");
    assert!(second.database.verify().unwrap().is_sound());
}

/// Gives keys a value of 10 kB, or deletes them.
fn set(up: &RunningNode, keys: impl Iterator<Item = u32>, byte: Option<u8>) {
    let keys = keys.collect::<Vec<_>>();
    let pending = up.database.submit(|plan| {
        let table = plan.table("large", Scope::Replicated)?;
        for key in keys.iter().map(|key| key.to_be_bytes().to_vec()) {
            match byte {
                Some(byte) => plan.put(table, key, vec![byte; 10_000]),
                None => plan.delete(table, key),
            }
        }
        Ok::<_, Error>(())
    });
    let pending = pending.unwrap();
    let step = Step::Proposed(up.proposals.lock().unwrap().pop_front().unwrap());
    let entries = up.replica.entries();
    let index = LogIndex::from(entries.last().index.as_u64() + 1);
    entries
        .append([(EntryId { term: 1, index }, step)])
        .unwrap();
    entries.sync().unwrap();
    up.replica.apply(index, &local_effects).unwrap();
    pending.wait().unwrap();
}

/// A leader whose keys are multiples of 100, all in a memtable.
fn source(rows: u32) -> RunningNode {
    let options = small().memtable_bytes_max(64 << 20).manual_checkpoints();
    let (store, _) = open_with(&Arc::new(FaultyFolder::new(1)), options).unwrap();
    store.replicate("test", None).unwrap();
    let up = RunningNode::of(store);
    up.replica
        .apply(append_empty(up.replica.entries(), 1, 1), &local_effects)
        .unwrap();
    assert!(up.replica.lead(1));
    set(&up, (0..rows).map(|row| row * 100), Some(1));
    up
}

/// A node that has lost power after receiving some bytes.
fn interrupted(source: &RunningNode, bytes: usize) -> (Arc<FaultyFolder>, RunningNode) {
    let folder = Arc::new(FaultyFolder::new(2));
    let up = single_node(&folder, 0);
    let received = transfer(&source.replica, &up.store, bytes).unwrap();
    folder.power_off();
    drop((received, up));
    let folder = Arc::new(folder.restart(3));
    let up = RunningNode::open(&folder, &mut Random::new(1));
    up.replica.trim_log().unwrap();
    assert!(folder.exists(FILE).unwrap());
    (folder, up)
}

#[test]
fn a_resumed_transfer_of_a_newer_snapshot_sends_only_differences() {
    let source = source(500);
    let (_, up) = interrupted(&source, 4_700_000);
    set(&source, [700, 30_000].into_iter(), Some(2));
    set(&source, 1_001..1_040, Some(3));
    set(&source, (100..150).map(|row| row * 100), None);
    let (received, sent) = transfer(&source.replica, &up.store, usize::MAX).unwrap();
    assert!(sent < 1_200_000, "{sent}");
    assert_eq!(received.done_bytes() / 100_000, 50);
    up.store.install(received).unwrap();
    assert_equal(&source, &RunningNode::of(up.store));
}

#[test]
fn a_resumed_transfer_drops_rows_past_the_end_of_the_source() {
    let source = source(40);
    let (_, up) = interrupted(&source, usize::MAX);
    set(&source, (5..40).map(|row| row * 100), None);
    send_snapshot(&source.replica, &up.store).unwrap();
    assert_equal(&source, &RunningNode::of(up.store));
}

#[test]
fn a_damaged_partial_snapshot_fails_at_most_one_attempt() {
    let source = source(40);
    for start in [0, 4_096, 100_000] {
        let (folder, up) = interrupted(&source, usize::MAX);
        let file = folder.open(FILE, OpenMode::Write).unwrap();
        for offset in (start..file.length().unwrap() - 8).step_by(50_000) {
            file.write(offset, b"damaged!").unwrap();
        }
        let attempt = || send_snapshot(&source.replica, &up.store);
        attempt().or_else(|_| attempt()).unwrap();
        assert_equal(&source, &RunningNode::of(up.store));
    }
}

#[test]
fn a_partial_snapshot_is_removed_on_a_full_disk() {
    let source = source(200);
    let (folder, up) = interrupted(&source, 1);
    folder.set_faults(Faults {
        room_bytes: Some(100_000),
        ..Faults::default()
    });
    send_snapshot(&source.replica, &up.store).unwrap_err();
    assert!(!folder.exists(FILE).unwrap());
}

#[test]
fn a_partial_snapshot_is_removed_when_the_replica_gets_entries() {
    let (folder, up) = interrupted(&source(40), 1);
    append_empty(up.replica.entries(), 1, 2);
    up.replica.trim_log().unwrap();
    assert!(!folder.exists(FILE).unwrap());
}

#[test]
fn an_empty_snapshot_discards_a_partial_one() {
    let (folder, up) = interrupted(&source(40), 1);
    let empty = up
        .store
        .receive("test", RaftSnapshotMeta::default())
        .unwrap();
    up.store.install(empty).unwrap();
    assert!(!folder.exists(FILE).unwrap());
    assert_eq!(
        crate::support::count_tables(&RunningNode::of(up.store).database),
        0
    );
}

#[test]
fn the_size_of_a_replica_includes_its_memtables() {
    let up = source(1);
    let before = up.replica.bytes();
    set(&up, 1..11, Some(1));
    assert!(up.replica.bytes() >= before + 100_000);
}

#[test]
fn an_old_snapshot_counts_as_a_reader_of_the_replica() {
    let up = source(1);
    let snapshot = up.database.snapshot().unwrap();
    set(&up, 1..2, Some(1));
    assert!(up.replica.has_readers());
    up.replica.complete_file().unwrap();
    assert!(up.replica.has_readers());
    drop(snapshot);
    assert!(!up.replica.has_readers());
}

#[test]
fn a_refused_rename_fails_the_install_alone() {
    let folder = Arc::new(StrictFolder::new(FaultyFolder::new(0)).without_retries());
    let (source, up) = (source(3), single_node(&folder, 2));
    for held in [FILE, "test/data.btree"] {
        let _hold = folder.hold(held);
        send_snapshot(&source.replica, &up.store).unwrap_err();
        set(&up, 0..1, Some(2));
        assert_eq!(marks(&up.database, "marks"), [0, 1]);
    }
    let _old = up.database.snapshot().unwrap();
    send_snapshot(&source.replica, &up.store).unwrap();
    assert_equal(&source, &RunningNode::of(up.store));
    assert_eq!(folder.list("test").unwrap(), ["data.btree"]);
}

#[test]
fn an_install_is_atomic_at_any_power_loss() {
    let source = source(3);
    for call in 1.. {
        let disk = FaultyFolder::new(call);
        let up = single_node(
            &Arc::new(StrictFolder::new(disk.clone()).with_scanner(call)),
            2,
        );
        up.replica.complete_file().unwrap();
        let (received, _) = transfer(&source.replica, &up.store, usize::MAX).unwrap();
        disk.set_faults(Faults {
            power_off_at_call: Some(call),
            ..Faults::default()
        });
        let is_installed = up.store.install(received).is_ok();
        let found = RunningNode::open(&Arc::new(disk.crash_image(call)), &mut Random::new(1));
        if is_installed || marks(&found.database, "marks") != [0, 1] {
            assert_equal(&source, &found);
        }
        if !disk.is_off() {
            return assert!(is_installed);
        }
    }
}

/// A quarantine copies the file where there are no hard links.
#[test]
fn a_copy_of_a_completed_file_opens_without_the_wal() {
    let [folder, copy] = [0, 1].map(|seed| Arc::new(FaultyFolder::new(seed)));
    let up = single_node(&folder, 2);
    up.replica.complete_file().unwrap();
    copy.create_folder("test").unwrap();
    copy.set_content(
        "test/data.btree",
        folder.content("test/data.btree").unwrap(),
    );
    let (_store, database) = open_with(&copy, small().read_only(true)).unwrap();
    assert_eq!(marks(&database, "marks"), [0, 1]);
}

/// Regression: a quarantine found no file.
#[test]
fn a_completed_file_has_its_usual_name() {
    let folder = Arc::new(StrictFolder::new(FaultyFolder::new(0)).without_retries());
    let up = single_node(&folder, 2);
    let hold = folder.hold("test/data.btree.next");
    up.database.compact().unwrap_err();
    drop(hold);
    up.replica.complete_file().unwrap();
    assert_eq!(folder.list("test").unwrap(), ["data.btree"]);
}

/// It would open with old rows, and with its first vote.
#[test]
fn the_file_from_before_a_snapshot_is_refused() {
    let folder = Arc::new(FaultyFolder::new(2));
    let up = single_node(&folder, 0);
    let older = folder.content("test/data.btree").unwrap();
    let (received, _) = transfer(&source(3).replica, &up.store, usize::MAX).unwrap();
    up.store.install(received).unwrap();
    up.store.database("test").unwrap();
    up.store.close().unwrap();
    folder.set_content("test/data.btree", older);
    let error = open_with(&folder, small()).unwrap_err();
    assert!(matches!(error, Error::OutdatedFile { .. }), "{error}");
}
