//! The memory, threads and idle wake-ups of a program with a small budget.
//!
//! To see the figures, run one test with `BONSAIDB_TEST_CHILD=1` and `--ignored --nocapture`.

use std::fs;
use std::path::{Path, PathBuf};
use std::thread::sleep;
use std::time::Duration;

use bonsaidb_core::find::Findable;
use bonsaidb_core::keyvalue::KeyValue;
use bonsaidb_core::schema::SerializedCollection;
use bonsaidb_local::Database;
use bonsaidb_local::config::{Builder, StorageConfiguration};
use bonsaidb_testkit::process;

use super::Note;

const BUDGET: usize = 8 << 20;

/// Returns a number from the status of a process or thread, or 0 if it has ended.
fn status(task: impl AsRef<Path>, name: &str) -> usize {
    let status = fs::read_to_string(task.as_ref().join("status")).unwrap_or_default();
    let value = status
        .lines()
        .find_map(|line| line.strip_prefix(name)?.split_whitespace().nth(1));
    value.map_or(0, |value| value.parse().unwrap())
}

fn threads() -> Vec<PathBuf> {
    let tasks = fs::read_dir("/proc/self/task")
        .unwrap()
        .map(|task| task.unwrap().path());
    tasks
        .filter(|task| {
            fs::read_to_string(task.join("comm")).is_ok_and(|name| name.starts_with("bonsaidb"))
        })
        .collect()
}

/// Counts the wake-ups of the database's threads in 20 seconds, once the work after the last write has ended.
fn idle_wake_ups() -> usize {
    let switches = || {
        threads()
            .iter()
            .map(|task| status(task, "voluntary_ctxt_switches"))
            .sum::<usize>()
    };
    sleep(Duration::from_secs(12));
    let before = switches();
    sleep(Duration::from_secs(20));
    let count = switches().abs_diff(before);
    println!("{count} wake-ups of {} threads", threads().len());
    count
}

fn open(folder: &Path) -> Database {
    let configuration = StorageConfiguration::new(folder).memory_bytes(BUDGET);
    Database::open::<Note>(configuration.tasks_worker_count(1).tasks_parallelization(1)).unwrap()
}

fn note(number: u32) -> Note {
    Note {
        title: number.reverse_bits().to_string(),
        text: "a".repeat(1_000),
        until: None,
    }
}

#[test]
#[ignore = "slow: writes 100 MB"]
fn memory_follows_the_budget() {
    process::isolated(|| {
        let report = |step| {
            // Without the pages of the executable.
            let [now, peak, code] =
                ["RssAnon", "VmHWM", "RssFile"].map(|name| status("/proc/self", name));
            println!(
                "{step}: {now} KiB, {} KiB at the peak, {} threads",
                peak - code,
                threads().len()
            );
            assert!((peak - code) << 10 < BUDGET * 5 / 4 + 20_000_000);
        };
        let folder = tempfile::tempdir().unwrap();
        let db = open(folder.path());
        report("opened");
        for batch in 0..1_000 {
            Note::push_all((0..100).map(|n| note(100 * batch + n)), &db).unwrap();
        }
        report("written");
        assert_eq!(Note::by_title(&db).limit(50).query().unwrap().len(), 50);
        assert_eq!(
            Note::find(&db).filter(|n| n.text.ne("")).count().unwrap(),
            100_000
        );
        report("indexed and scanned");
    });
}

#[test]
#[ignore = "slow: waits for a minute"]
fn an_idle_database_wakes_only_for_expiry() {
    process::isolated(|| {
        let folder = tempfile::tempdir().unwrap();
        let db = open(folder.path());
        Note::push_all((0..2_000).map(note), &db).unwrap();
        db.set_key("zoom", &2).execute().unwrap();
        let mut live = Note::find(&db).order_by(|n| n.title).limit(50).watch();
        assert_eq!(live.next().unwrap().unwrap().len(), 50);
        assert_eq!(idle_wake_ups(), 0);

        Note::expiring(24).push_into(&db).unwrap();
        // Two for the expiry, and one for the live query.
        assert!((1..=4).contains(&idle_wake_ups()));
    });
}
