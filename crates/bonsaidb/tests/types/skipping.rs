//! An older caller skips the documents that only a newer server or leader can decode.
//!
//! Regression: they counted towards `limit` and `skip`, so `first` found nothing although there was a readable match.

use std::time::Duration;

use bonsaidb::core::document::DocumentId;
use bonsaidb::core::serialization::to_vec;
use bonsaidb::core::transaction::{Operation, Transaction};
use bonsaidb::prelude::*;
use serde::{Deserialize, Serialize};

use super::programs::{Nodes, Served, open};

macro_rules! release {
    ($name:ident, $kind:ident { $($variant:ident),* }) => {
        #[derive(Clone, Copy, Debug, Serialize, Deserialize)]
        enum $kind { $($variant),* }

        #[derive(Clone, Debug, Serialize, Deserialize, Collection)]
        #[collection(name = "jobs")]
        #[index(rank)]
        struct $name { rank: u32, cost: u32, kind: $kind }
    };
}
release!(Old, OldKind { Shell });
release!(New, NewKind { Shell, Mail });

/// Stores the jobs 1 to 12. The old release can read every fourth.
fn fill(new: &impl Connection) {
    for rank in 1..=12 {
        let kind = [NewKind::Shell, NewKind::Mail][usize::from(rank % 4 > 0)];
        let cost = rank;
        let job = New { rank, cost, kind };
        job.insert_into(&u64::from(rank), new).unwrap();
    }
}

fn ranks(jobs: impl IntoIterator<Item = CollectionDocument<Old>>) -> Vec<u32> {
    jobs.into_iter().map(|job| job.contents.rank).collect()
}

fn only_readable_jobs_count(old: &impl Connection) {
    let by_id = || Old::find(old).skip_unreadable();
    let by_index = || by_id().order_by(|job| job.rank);
    let sorted = || by_id().order_by(|job| job.cost);
    for find in [&by_id as &dyn Fn() -> _, &by_index, &sorted] {
        assert_eq!(ranks(find().documents().unwrap()), [4, 8, 12]);
        assert_eq!(ranks(find().first().unwrap()), [4]);
        assert_eq!(ranks(find().skip(1).limit(1).documents().unwrap()), [8]);
        assert_eq!(ranks(find().page(2, None).unwrap().items), [4, 8]);
        let stream = find().limit(2).stream().unwrap();
        assert_eq!(ranks(stream.map(Result::unwrap)), [4, 8]);
        assert_eq!(
            find().limit(2).select(|job| job.kind).rows().unwrap().len(),
            2
        );
        let watched = find()
            .limit(1)
            .watch()
            .next_timeout(Duration::from_secs(60));
        assert_eq!(ranks(watched.unwrap().unwrap()), [4]);
    }
    assert_eq!(by_id().filter(|job| job.cost.lt(9)).count().unwrap(), 2);
    assert_eq!(by_id().sum(|job| job.cost).unwrap(), 24);
    assert!(Old::find(old).first().is_err());
}

fn a_closure_claims_a_readable_job(old: &impl Connection) {
    let claimed = old.transact(|tx| {
        let job = Old::find(tx).skip_unreadable().first()?.unwrap();
        job.delete(tx).map(|()| job.contents.rank)
    });
    assert_eq!(claimed.unwrap(), 4);
}

#[test]
fn an_old_client_skips_before_the_limit() {
    for shards in [1, 3] {
        let server = Served::with_shards::<New>(shards);
        fill(&server.client::<New>());
        only_readable_jobs_count(&server.client::<Old>());
        if shards == 1 {
            a_closure_claims_a_readable_job(&server.client::<Old>());
        }
    }
}

#[test]
fn an_old_follower_skips_before_the_limit() {
    let nodes = Nodes::with::<New, Old>();
    fill(&nodes.leader);
    nodes.remove_replica();
    only_readable_jobs_count(&nodes.follower);
    a_closure_claims_a_readable_job(&nodes.follower);
}

#[test]
fn verify_accepts_what_an_index_has_skipped_during_a_rollback() {
    #[derive(Debug, Serialize, Deserialize, Collection)]
    #[collection(name = "jobs")]
    struct Unindexed {
        rank: u32,
        cost: u32,
        kind: NewKind,
    }

    let folder = tempfile::tempdir().unwrap();
    let job = Unindexed {
        rank: 1,
        cost: 1,
        kind: NewKind::Mail,
    };
    job.push_into(&open::<Unindexed>(&folder)).unwrap();
    let old = open::<Old>(&folder);
    assert_eq!(Old::by_rank(&old).skip_unreadable().count().unwrap(), 0);
    let problems = format!("{:?}", old.verify().unwrap());
    assert!(problems.contains("is left out"), "{problems}");
    drop(old);
    let problems = open::<New>(&folder).verify().unwrap();
    assert!(problems.is_empty(), "{problems:?}");
}

/// Regression: the row was dropped after the limit.
#[test]
fn an_unreadable_target_is_an_error() {
    #[derive(Debug, Serialize, Deserialize, Collection)]
    #[collection(name = "runs")]
    struct Run {
        #[references(unchecked)]
        job: Ref<Old>,
    }
    #[derive(Debug, Schema)]
    #[schema(name = "queue", collections = [Old, Run])]
    struct Queue;

    let folder = tempfile::tempdir().unwrap();
    let db = open::<Queue>(&folder);
    let (id, mail) = (
        DocumentId::from_u64(1),
        New {
            rank: 1,
            cost: 1,
            kind: NewKind::Mail,
        },
    );
    let raw = Operation::overwrite(Old::collection_name(), id, to_vec(&mail).unwrap());
    Transaction::from(raw).apply(&db).unwrap();
    Run { job: Ref::new(1) }.push_into(&db).unwrap();
    let find = || Run::find(&db).skip_unreadable().include(|run| run.job);
    for outcome in [
        find().first().map(drop),
        find().page(1, None).map(drop),
        find().stream().unwrap().try_for_each(|row| row.map(drop)),
    ] {
        assert!(outcome.unwrap_err().to_string().contains("Mail"));
    }
}
