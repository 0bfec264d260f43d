//! Tests of a follower that applies several Raft entries at once.

use super::*;

/// Returns a follower that has logged the leader's entries, and applied those through `applied`.
fn follower(folder: &Arc<FaultyFolder>, leader: &RunningNode, applied: u64) -> RunningNode {
    let up = RunningNode::open(folder, &mut Random::new(1));
    let log = leader.replica.entries().read(0.into(), last(leader));
    let steps = log
        .into_iter()
        .map(|entry| (entry.id, Step::Known(entry.content)));
    up.replica.entries().append(steps).unwrap();
    up.replica.apply(applied.into(), &local_effects).unwrap();
    up
}

fn last(node: &RunningNode) -> LogIndex {
    node.replica.entries().last().index
}

fn local_rows(node: &RunningNode) -> Vec<(Vec<u8>, Vec<u8>)> {
    let snapshot = node.database.snapshot().unwrap();
    let table = snapshot.find_table("noted", Scope::Node).unwrap();
    entries(&snapshot, table, ALL, Direction::Ascending)
}

#[test]
fn a_batch_is_one_commit_with_the_rows_of_its_entries() {
    let leader = single_node(&Arc::new(FaultyFolder::new(1)), 10);
    let folder = Arc::new(FaultyFolder::new(2));
    let up = follower(&folder, &leader, 2);
    let commits = up.database.commits();
    up.replica.try_apply(last(&leader), &local_effects).unwrap();
    assert_eq!(up.database.commits(), commits + 1);
    assert_eq!(up.database.foreign_writes(), 10);
    assert_eq!(local_rows(&up), local_rows(&leader));

    up.database.flush().unwrap();
    let recovered = RunningNode::open(&Arc::new(folder.crash_image(0)), &mut Random::new(1));
    assert_eq!(recovered.replica.applied_index().unwrap(), last(&leader));
    assert_eq!(local_rows(&recovered), local_rows(&leader));
    recovered.check();
}

#[test]
fn a_long_backlog_needs_a_thread_that_may_block() {
    let leader = single_node(&Arc::new(FaultyFolder::new(1)), 200);
    let up = follower(&Arc::new(FaultyFolder::new(2)), &leader, 2);
    let refused = up.replica.try_apply(last(&leader), &local_effects);
    assert!(matches!(refused, Err(Error::WouldBlock)));
    up.replica.apply(last(&leader), &local_effects).unwrap();
    assert_eq!(local_rows(&up), local_rows(&leader));
}

#[test]
fn a_table_can_be_written_and_dropped_in_one_call() {
    let leader = single_node(&Arc::new(FaultyFolder::new(1)), 3);
    let drop_table = |plan: &mut Plan<'_>| {
        plan.drop_table(plan.find_table("things", Scope::Replicated).unwrap())
    };
    let _pending = leader.database.submit(drop_table).unwrap();
    let proposal = leader.proposals.lock().unwrap().pop_front().unwrap();
    let id = EntryId {
        term: 1,
        index: 5.into(),
    };
    leader
        .replica
        .entries()
        .append([(id, Step::Proposed(proposal))])
        .unwrap();
    leader.replica.apply(id.index, &local_effects).unwrap();

    let up = follower(&Arc::new(FaultyFolder::new(2)), &leader, 5);
    let snapshot = up.database.snapshot().unwrap();
    assert_eq!(snapshot.find_table("things", Scope::Replicated), None);
    assert_eq!(marks(&up.database, "marks"), [0, 1, 2]);
}
