//! Tests of steps in a cluster: it keeps serving, and its leader runs a step once all nodes declare it.

use bonsaidb_cluster::Mode;
use bonsaidb_core::Error;
use bonsaidb_core::connection::{ReadLevel, StorageConnection};
use bonsaidb_core::find::Findable;
use bonsaidb_core::schema::{Collection, Schema, SerializedCollection};
use bonsaidb_core::transaction::Steps;
use bonsaidb_local::Database;
use bonsaidb_local::config::Builder;
use serde::{Deserialize, Serialize};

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

fn deploy<S: Schema>(machine: &mut Machine) -> Database {
    machine.kill();
    let program = configuration(machine.path()).with_schema::<S>().unwrap();
    machine.start_with(program).unwrap();
    let db = wait(|| machine.storage.database::<S>("office"));
    db.with_read_level(ReadLevel::Current)
}

#[test]
fn a_step_waits_for_the_last_node() {
    let [mut leader, mut follower] = pair();
    let first = deploy::<Counting>(&mut leader);
    wait(|| Memo { visits: 0 }.overwrite_into(&301, &first));
    // The leader's own run asks the follower too.
    assert!(wait(|| {
        match first.access().engine.newest().run_steps(false) {
            Err(error) if !error.to_string().contains("waits for node") => Err(error),
            outcome => Ok(outcome.is_err()),
        }
    }));
    let second = deploy::<Counting>(&mut follower);
    for db in [&second, &first] {
        db.wait_for_steps().unwrap();
        let counted = Memo::find(db).filter(|memo| memo.visits.eq(1_u64)).count();
        assert_eq!(counted.unwrap(), 301);
    }
}

#[test]
fn a_failure_reaches_a_follower_and_the_database_serves() {
    let [mut leader, mut follower] = pair();
    deploy::<Failing>(&mut leader);
    let db = deploy::<Failing>(&mut follower);
    let failed = Error::from(db.wait_for_steps().unwrap_err());
    assert!(matches!(failed, Error::StepFailed(one) if one.cause == "it is broken"));
    Memo { visits: 0 }.push_into(&db).unwrap();
}

#[test]
fn a_rename_reaches_the_indexes_of_all_nodes_and_refuses_a_rollback() {
    let [mut leader, mut follower] = pair();
    let first = deploy::<Renaming>(&mut leader);
    let waiting = first.access().engine.collection(&Page::collection_name());
    assert!(waiting.unwrap_err().to_string().contains("waits for step"));
    let second = deploy::<Renaming>(&mut follower);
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
