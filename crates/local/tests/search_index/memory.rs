//! The peak memory of builds, merges and searches under a small budget.

use bonsaidb_core::schema::SerializedCollection;
use bonsaidb_core::search::Searchable;
use bonsaidb_local::Database;
use bonsaidb_local::config::{Builder, StorageConfiguration};
use bonsaidb_testkit::disk::Random;
use bonsaidb_testkit::process;

use super::harness::wait_for_jobs;
use super::schema::{Global, Issue};

const BUDGET: usize = 16 << 20;

/// Checks the peak resident size, without the pages of the executable.
fn check_peak(step: &str) {
    let status = std::fs::read_to_string("/proc/self/status").unwrap();
    let [peak, code] = ["VmHWM:", "RssFile:"].map(|name| {
        let line = status
            .lines()
            .find_map(|line| line.strip_prefix(name))
            .unwrap();
        line.trim_end_matches("kB").trim().parse::<usize>().unwrap() << 10
    });
    println!("{step}: {} bytes", peak - code);
    assert!(peak - code < BUDGET * 5 / 4 + 20_000_000);
}

/// No word occurs twice, which is the worst case for a build.
fn build_and_search(batches: u64, documents: u64, words: usize) {
    let (folder, mut random) = (tempfile::tempdir().unwrap(), Random::new(0));
    let configuration = || {
        StorageConfiguration::new(&folder)
            .memory_bytes(BUDGET)
            .tasks_worker_count(1)
    };
    let db = Database::open::<Issue>(configuration()).unwrap();
    for _ in 0..batches {
        let issues = (0..documents).map(|_| Issue {
            title: "report".to_owned(),
            body: Some(
                (0..words)
                    .map(|_| (random.number() >> 24).to_string() + " ")
                    .collect(),
            ),
            ..Issue::default()
        });
        Issue::push_all(issues, &db).unwrap();
    }
    drop(db);
    check_peak("written");
    let db = Database::open::<Global>(configuration()).unwrap();
    assert_eq!(
        Global::search(&db, "report").count().unwrap(),
        batches * documents
    );
    wait_for_jobs(&db);
    check_peak("built and merged");
    assert_eq!(
        Global::search(&db, "report 12*")
            .limit(2)
            .hits()
            .unwrap()
            .len(),
        2
    );
    check_peak("searched");
    assert_eq!(db.verify().unwrap(), []);
    check_peak("verified");
}

#[test]
#[ignore = "slow: indexes 500,000 different words"]
fn many_documents_keep_to_the_budget() {
    process::isolated(|| build_and_search(100, 100, 50));
}

#[test]
#[ignore = "slow: indexes 500,000 different words"]
fn large_documents_keep_to_the_budget() {
    process::isolated(|| build_and_search(10, 1, 50_000));
}
