//! Searches beside writers, flushes, merges and the trimming of the change log.

use std::collections::BTreeSet;
use std::sync::atomic::{AtomicU8, Ordering};
use std::thread::{self, ScopedJoinHandle};

use bonsaidb_core::search::Searchable;
use bonsaidb_local::Database;
use bonsaidb_local::config::Builder;
use bonsaidb_testkit::disk::FaultyFolder;
use bonsaidb_testkit::seeds::with_seeds;

use super::generate::{Query, Teams};
use super::harness::{on, segments};
use super::model::{BROAD, Model, Writes};
use super::schema::{ByTeam, Issue};

const TEAMS: [&str; 3] = ["a", "b", "c"];
const ROUNDS: u8 = 40;

/// Writes the documents of one team, whose scores no other writer changes. The rank of its marker counts the transactions.
fn write(db: &Database, seed: u64, writer: usize, acknowledged: &AtomicU8) {
    let (mut source, mut model) = (
        Model::<ByTeam>::new(3 * seed + writer as u64),
        Model::<ByTeam>::new(0),
    );
    for rank in 1..=ROUNDS {
        let mut changes = source.generate(8, 3);
        changes.insert(
            0,
            Some(Issue {
                title: format!("marker round{rank}"),
                rank,
                ..Issue::default()
            }),
        );
        source.record(&changes);
        let own = |issue| Issue {
            team: TEAMS[writer].to_owned(),
            ..issue
        };
        let changes = changes
            .into_iter()
            .map(|(id, issue)| (3 * id + writer as u64, issue.map(own)))
            .collect::<Writes<_>>();
        model.apply(db, &changes).unwrap();
        acknowledged.store(rank, Ordering::SeqCst);
        model
            .compare(
                db,
                &Query {
                    teams: Teams::One(TEAMS[writer]),
                    ..BROAD.into()
                },
            )
            .unwrap();
        db.access().engine.housekeeper.trimmer.trim().unwrap(); // This also flushes.
    }
}

#[test]
fn each_search_sees_every_acknowledged_write() {
    with_seeds(1, |seed| {
        let db = &Database::open::<ByTeam>(
            on(&FaultyFolder::new(seed))
                .tasks_worker_count(3)
                .memtable_bytes(64 << 10),
        )
        .unwrap();
        let (acknowledged, mut tables) = (&[0; 3].map(AtomicU8::new), BTreeSet::new());
        thread::scope(|scope| {
            let writers = [0, 1, 2]
                .map(|writer| scope.spawn(move || write(db, seed, writer, &acknowledged[writer])));
            for writer in (0..3)
                .cycle()
                .take_while(|_| !writers.iter().all(ScopedJoinHandle::is_finished))
            {
                let least = acknowledged[writer].load(Ordering::SeqCst);
                let words = (least..=ROUNDS)
                    .map(|rank| format!("round{rank}"))
                    .collect::<Vec<_>>();
                let hits = ByTeam::search(db, &words.join(" OR "))
                    .filter(|i| i.team.eq(TEAMS[writer]))
                    .hits()
                    .unwrap();
                assert!(
                    least == 0 || (hits.len() == 1 && hits[0].document.contents.rank >= least),
                    "{least}: {hits:?}"
                );
                tables.extend(segments(db));
                if writer == 0 && least % 8 == 0 {
                    assert_eq!(db.verify().unwrap(), []);
                }
            }
        });
        assert!(!tables.is_subset(&segments(db)), "no merge");
        assert_eq!(db.verify().unwrap(), []);
    });
}
