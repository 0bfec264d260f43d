//! An index is rebuilt when a type below its fields or its condition has changed, and only then.

use std::collections::HashSet;
use std::path::Path;
use std::time::{Duration, SystemTime, UNIX_EPOCH};

use bonsaidb_core::field::Fields;
use bonsaidb_core::find::Findable;
use bonsaidb_core::key::time::TimestampAsSeconds;
use bonsaidb_core::schema::{Collection, Schema, SerializedCollection};
use bonsaidb_local::Database;
use bonsaidb_local::config::{Builder, StorageConfiguration};
use serde::{Deserialize, Serialize};

fn open<S: Schema>(folder: &Path) -> Database {
    Database::open::<S>(StorageConfiguration::new(folder)).unwrap()
}

fn versions<S: Schema>() -> Vec<u64> {
    let schematic = S::schematic().unwrap();
    schematic
        .views()
        .map(bonsaidb_core::schema::view::Serialized::version)
        .collect()
}

/// Declares a release whose collection has the same text as in all others.
macro_rules! release {
    ($name:ident, $($item:item)*) => {
        #[allow(dead_code)]
        mod $name {
            use super::*;

            #[derive(Debug, Serialize, Deserialize, Collection)]
            #[collection(name = "tasks")]
            #[index(number, unique, where = |task| task.state.eq(State::Done))]
            #[index(number, name = urgent, where = |task| task.plan.rank.ge(5))]
            pub struct Task {
                pub number: u32,
                pub state: State,
                pub plan: Plan,
            }

            #[derive(Debug, Serialize, Deserialize, Fields)]
            pub struct Plan {
                #[serde(default = "rank", skip_serializing_if = "is_zero")]
                pub rank: u8,
            }

            $($item)*
        }
    };
}

#[allow(clippy::trivially_copy_pass_by_ref)]
fn is_zero(rank: &u8) -> bool {
    *rank == 0
}

release! {
    first,
    #[derive(Debug, Serialize, Deserialize)]
    pub enum State { Open, Closed, Done }
    fn rank() -> u8 { 1 }
}

release! {
    merged,
    #[derive(Debug, Serialize, Deserialize)]
    pub enum State { Open, #[serde(alias = "Closed")] Done }
    fn rank() -> u8 { 1 }
}

release! {
    raised,
    #[derive(Debug, Serialize, Deserialize)]
    pub enum State { Open, Closed, Done }
    fn rank() -> u8 { 7 }
}

/// Only one document differs between the releases, so that a sample of the documents would miss it.
fn filled() -> tempfile::TempDir {
    use first::{Plan, State, Task};
    let task = |number| Task {
        number,
        state: if number == 333 {
            State::Closed
        } else {
            State::Open
        },
        plan: Plan {
            rank: u8::from(number != 333),
        },
    };
    let folder = tempfile::tempdir().unwrap();
    let db = open::<Task>(folder.path());
    Task::push_all((0..900).map(task), &db).unwrap();
    assert_eq!(Task::by_number(&db).count().unwrap(), 0);
    assert_eq!(Task::urgent(&db).count().unwrap(), 0);
    folder
}

#[test]
fn an_alias_in_the_enum_of_a_condition_rebuilds_the_index() {
    use merged::{State, Task};
    let folder = filled();
    let db = open::<Task>(folder.path());
    let done = Task::find(&db).filter(|task| task.state.eq(State::Done) & task.number.ge(1));
    assert_eq!(done.require_index().count().unwrap(), 1);
    assert_eq!(Task::by_number(&db).count().unwrap(), 1);
}

#[test]
fn the_value_of_a_nested_default_rebuilds_the_index() {
    let folder = filled();
    let db = open::<raised::Task>(folder.path());
    assert_eq!(raised::Task::urgent(&db).count().unwrap(), 1);
}

#[test]
fn only_the_index_that_reads_a_type_changes_with_it() {
    for other in [versions::<merged::Task>(), versions::<raised::Task>()] {
        let first = versions::<first::Task>();
        assert_eq!(first.iter().filter(|one| other.contains(one)).count(), 1);
    }
}

/// Returns the versions of an index, an expiry, a reference and a search, whose fields are declared by the same text.
#[cfg(feature = "search")]
macro_rules! fingerprints {
    ({ $($more:tt)* } $($item:item)*) => {{
        $($item)*

        #[derive(Debug, Serialize, Deserialize, Collection)]
        #[collection(name = "notes")]
        #[index(size)]
        #[search(text, within = size)]
        struct Note {
            size: Size,
            text: String,
            #[expires]
            until: Until,
            #[references(Note, on_delete = cascade)]
            #[serde(default = "parent")]
            parent: Option<u64>,
            $($more)*
        }

        let schematic = Note::schematic().unwrap();
        let search = schematic.search_definition(&Note::collection_name()).unwrap();
        let mut all = versions::<Note>();
        all.push(search.fingerprint);
        all
    }};
}

#[cfg(feature = "search")]
#[test]
#[allow(clippy::unnecessary_wraps)]
fn each_kind_of_index_has_the_types_of_its_fields() {
    use bonsaidb_core::key::Key;

    let first = fingerprints!({}
        #[derive(Debug, Clone, PartialEq, Serialize, Deserialize, Key)]
        enum Size { Small, Large }
        type Until = SystemTime;
        fn parent() -> Option<u64> { None }
    );
    let unrelated = fingerprints!({ author: String, }
        #[derive(Debug, Clone, PartialEq, Serialize, Deserialize, Key)]
        enum Size { Small, Large }
        type Until = SystemTime;
        fn parent() -> Option<u64> { None }
    );
    let changed = fingerprints!({}
        #[derive(Debug, Clone, PartialEq, Serialize, Deserialize, Key)]
        enum Size { Small, #[serde(alias = "Huge")] Large }
        type Until = bonsaidb_core::keyvalue::Timestamp;
        fn parent() -> Option<u64> { Some(1) }
    );
    assert_eq!((first.len(), &first), (4, &unrelated));
    assert!(first.iter().all(|one| !changed.contains(one)));
}

#[test]
fn a_default_that_reads_a_coarse_clock_is_the_same_in_each_run() {
    macro_rules! run {
        ($seconds_later:literal) => {{
            fn now() -> u64 {
                let later = SystemTime::now() + Duration::from_secs($seconds_later);
                later.duration_since(UNIX_EPOCH).unwrap().as_secs()
            }

            #[derive(Debug, Serialize, Deserialize, Collection)]
            #[collection(name = "visits")]
            #[index(at)]
            struct Visit {
                #[serde(default = "now")]
                at: u64,
            }
            versions::<Visit>()
        }};
    }
    assert_eq!(run!(0), run!(60));
}

#[test]
fn the_default_of_a_well_known_type_counts() {
    macro_rules! with_default {
        ($seconds:literal) => {{
            fn limit() -> Duration {
                Duration::from_secs($seconds)
            }

            #[derive(Debug, Serialize, Deserialize, Collection)]
            #[collection(name = "jobs")]
            #[index(limit)]
            struct Job {
                #[serde(default = "limit")]
                limit: Duration,
            }
            versions::<Job>()
        }};
    }
    assert_ne!(with_default!(10), with_default!(20));
}

/// Returns the version of an index whose condition compares a struct without `Fields`, which has a default.
macro_rules! nested_default {
    ($ty:ty, $default:expr) => {{
        #[allow(clippy::unnecessary_wraps)]
        fn value() -> Option<$ty> {
            Some($default)
        }

        #[derive(Debug, Serialize, Deserialize)]
        struct Plan {
            #[serde(default = "value")]
            value: Option<$ty>,
        }

        #[derive(Debug, Serialize, Deserialize, Collection)]
        #[collection(name = "jobs")]
        #[index(number, where = |job| job.plan.eq(Plan { value: None }))]
        struct Job {
            number: u8,
            plan: Plan,
        }
        versions::<Job>()
    }};
}

#[test]
fn a_default_time_counts_unless_it_reads_the_clock() {
    assert_ne!(
        nested_default!(SystemTime, UNIX_EPOCH),
        nested_default!(SystemTime, UNIX_EPOCH + Duration::from_secs(1))
    );
    assert_ne!(
        nested_default!(TimestampAsSeconds, "1".parse().unwrap()),
        nested_default!(TimestampAsSeconds, "2".parse().unwrap())
    );
    assert_eq!(
        nested_default!(TimestampAsSeconds, TimestampAsSeconds::now()),
        nested_default!(TimestampAsSeconds, in_a_minute())
    );
}

fn in_a_minute() -> TimestampAsSeconds {
    let later = SystemTime::now() + Duration::from_secs(60);
    later.try_into().unwrap()
}

#[test]
fn the_order_of_a_default_counts_unless_it_is_random() {
    type Both = (HashSet<(u8, u8)>, Vec<u8>);
    fn both(pair: (u8, u8), list: [u8; 2]) -> Both {
        ([pair, (7, 8)].into(), list.into())
    }
    let first = nested_default!(Both, both((1, 2), [3, 4]));
    assert_eq!(first, nested_default!(Both, both((1, 2), [3, 4])));
    assert_ne!(first, nested_default!(Both, both((1, 2), [4, 3])));
    assert_ne!(first, nested_default!(Both, both((2, 1), [3, 4])));
}

/// No fill stores such a default, so the documents change with it.
#[test]
fn a_default_that_is_never_written_counts() {
    macro_rules! skipping {
        ($seconds:literal) => {{
            fn start() -> SystemTime {
                UNIX_EPOCH + Duration::from_secs($seconds)
            }
            fn is_start(time: &SystemTime) -> bool {
                *time == start()
            }

            #[derive(Debug, Serialize, Deserialize, Collection)]
            #[collection(name = "jobs")]
            #[index(at)]
            struct Job {
                #[serde(default = "start", skip_serializing_if = "is_start")]
                at: SystemTime,
            }
            versions::<Job>()
        }};
    }
    assert_ne!(skipping!(10), skipping!(20));
}
