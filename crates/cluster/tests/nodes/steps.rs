//! Tests of steps in a cluster: it keeps serving, and its leader runs a step once all nodes declare it.

use std::sync::atomic::{AtomicBool, AtomicU64, Ordering::SeqCst};

use bonsaidb_cluster::Mode;
use bonsaidb_core::Error;
use bonsaidb_core::connection::StorageConnection;
use bonsaidb_core::find::Findable;
use bonsaidb_core::schema::{Collection, Schema, SerializedCollection};
use bonsaidb_core::search::Searchable;
use bonsaidb_core::transaction::Steps;
use bonsaidb_local::config::Builder;
use serde::{Deserialize, Serialize};

use crate::changed_types::next_number;
use crate::machines::{Machine, configuration, run, until, wait};

#[derive(Clone, Debug, Serialize, Deserialize, Collection)]
#[collection(name = "memos")]
#[index(visits)]
struct Memo {
    visits: u64,
}

#[derive(Clone, Debug, Serialize, Deserialize, Collection)]
#[collection(name = "pages")]
#[index(visits)]
struct Page {
    visits: u64,
}

#[derive(Schema)]
#[schema(name = "memos", collections = [Memo], steps = count)]
struct Counting;

#[derive(Schema)]
#[schema(name = "memos", collections = [Memo], steps = fail)]
struct Failing;

#[derive(Schema)]
#[schema(name = "memos", collections = [Page], steps = rename)]
struct Renaming;

fn count(steps: &mut Steps) {
    steps.each::<Memo>("count", |memo, _| {
        memo.contents.visits += 1;
        Ok(())
    });
}

fn fail(steps: &mut Steps) {
    steps.once("fail", |_| Err("it is broken".into()));
}

fn rename(steps: &mut Steps) {
    steps.rename_collection("pages", "memos", Page::collection_name());
    steps.each::<Page>("count", |page, _| {
        page.contents.visits += 1;
        Ok(())
    });
}

/// Returns a leader and a follower with 300 memos.
fn pair() -> [Machine; 2] {
    let machine = || Machine::with(|program| program.with_schema::<Memo>().unwrap());
    let leader = machine().bootstrap();
    run(leader.node().set_mode(Mode::Leader)).unwrap();
    let db = leader.storage.create_database::<Memo>("office", false);
    Memo::push_all(vec![Memo { visits: 0 }; 300], &db.unwrap()).unwrap();
    let follower = machine().join(&leader);
    leader.wait_converged();
    [leader, follower]
}

#[test]
fn a_step_waits_for_the_last_node() {
    let [mut leader, mut follower] = pair();
    let first = leader.deploy::<Counting>("office");
    wait(|| Memo { visits: 0 }.overwrite_into(&301, &first));
    // The leader's own run asks the follower too.
    assert!(wait(|| {
        match first.access().engine.newest().run_steps(false) {
            Err(error) if !error.to_string().contains("waits for node") => Err(error),
            outcome => Ok(outcome.is_err()),
        }
    }));
    let second = follower.deploy::<Counting>("office");
    for db in [&second, &first] {
        db.wait_for_steps().unwrap();
        let counted = Memo::find(db).filter(|memo| memo.visits.eq(1_u64)).count();
        assert_eq!(counted.unwrap(), 301);
    }
}

#[test]
fn a_failure_reaches_a_follower_and_the_database_serves() {
    let [mut leader, mut follower] = pair();
    leader.deploy::<Failing>("office");
    let db = follower.deploy::<Failing>("office");
    let failed = Error::from(db.wait_for_steps().unwrap_err());
    assert!(matches!(failed, Error::StepFailed(one) if one.cause == "it is broken"));
    Memo { visits: 0 }.push_into(&db).unwrap();
}

#[test]
fn a_rename_reaches_the_indexes_of_all_nodes_and_refuses_a_rollback() {
    let [mut leader, mut follower] = pair();
    let first = leader.deploy::<Renaming>("office");
    let waiting = first.access().engine.collection(&Page::collection_name());
    assert!(waiting.unwrap_err().to_string().contains("waits for step"));
    let second = follower.deploy::<Renaming>("office");
    for db in [&second, &first] {
        db.wait_for_steps().unwrap();
        let counted = Page::find(db).filter(|page| page.visits.eq(1_u64)).count();
        assert_eq!(counted.unwrap(), 300);
    }
    assert_eq!(
        Page { visits: 0 }.push_into(&second).unwrap().header.id,
        301
    );
    assert_eq!(follower.storage.verify().unwrap().len(), 0);

    follower.kill();
    let program = configuration(follower.path()).with_schema::<Memo>();
    follower.start_with(program.unwrap()).unwrap();
    let open = || follower.storage.database::<Memo>("office");
    until(|| matches!(open(), Err(Error::CollectionRenamed(..))));
}

/// Regression: a node kept its open indexes, whose tables the rename had dropped.
#[test]
fn lazy_views_and_searches_work_after_a_rename_without_a_restart() {
    #[derive(Clone, Debug, Serialize, Deserialize, Collection)]
    #[collection(name = "pages")]
    #[index(visits)]
    #[search(title)]
    struct Titled {
        visits: u64,
        #[serde(default)]
        title: String,
    }
    #[derive(Schema)]
    #[schema(name = "memos", collections = [Titled], steps = only_rename)]
    struct Searching;
    fn only_rename(steps: &mut Steps) {
        steps.rename_collection("pages", "memos", Titled::collection_name());
    }

    let [mut leader, mut follower] = pair();
    let first = leader.deploy::<Searching>("office");
    let second = follower.deploy::<Searching>("office");
    first.wait_for_steps().unwrap();
    second.wait_for_steps().unwrap();
    let page = Titled {
        visits: 1,
        title: "bonsai".to_owned(),
    };
    wait(|| page.clone().overwrite_into(&1, &first));
    for db in [&first, &second] {
        assert_eq!(Titled::by_visits(db).query().unwrap().len(), 300);
        assert_eq!(Titled::search(db, "bonsai").hits().unwrap().len(), 1);
    }
}

#[test]
fn two_leaders_that_race_commit_a_step_once() {
    static CALLS: AtomicU64 = AtomicU64::new(0);
    static MAY_RETURN: AtomicBool = AtomicBool::new(false);
    #[derive(Schema)]
    #[schema(name = "memos", collections = [Memo], steps = seed)]
    struct Seeding;
    fn seed(steps: &mut Steps) {
        steps.once("seed", |tx| {
            // Each call has its own id, so only the record of the step can make two conflict.
            let call = CALLS.fetch_add(1, SeqCst);
            Memo { visits: 0 }.insert_into(&(1_000 + call), tx)?;
            until(|| call > 0 || MAY_RETURN.load(SeqCst));
            Ok(())
        });
    }

    let [mut leader, mut follower] = pair();
    let first = leader.deploy::<Seeding>("office");
    let second = follower.deploy::<Seeding>("office");
    until(|| CALLS.load(SeqCst) > 0);
    follower.lead();
    second.wait_for_steps().unwrap();
    leader.lead();
    MAY_RETURN.store(true, SeqCst);
    until(|| !first.access().engine.is_running_steps());
    assert_eq!(Memo::all(&first).count().unwrap(), 301);
}

#[test]
fn a_step_after_a_rename_sees_the_defaults_that_the_fill_has_stored() {
    #[derive(Debug, Serialize, Deserialize, Collection)]
    #[collection(name = "pages")]
    struct Numbered {
        visits: u64,
        #[serde(default = "next_number")]
        number: u64,
    }
    #[derive(Schema)]
    #[schema(name = "memos", collections = [Numbered], steps = copy)]
    struct Copying;
    fn copy(steps: &mut Steps) {
        steps.rename_collection("pages", "memos", Numbered::collection_name());
        steps.each::<Numbered>("copy", |page, _| {
            page.contents.visits = page.contents.number;
            Ok(())
        });
    }

    let [mut leader, mut follower] = pair();
    leader.deploy::<Copying>("office");
    let db = follower.deploy::<Copying>("office");
    db.wait_for_steps().unwrap();
    let pages = Numbered::all(&db).query().unwrap();
    let copied = (pages.iter()).filter(|page| page.contents.visits == page.contents.number);
    assert_eq!(copied.count(), 300);
}
