//! Writes that wait for their sync, commits that are rolled back, and retries under one idempotency token.

use std::sync::mpsc;
use std::thread;
use std::time::{Duration, Instant};

use bonsaidb_core::document::DocumentId;
use bonsaidb_core::internal::request::write::reads::{
    AttemptId, ClosureRead, Read, ReadValue, Reads,
};
use bonsaidb_core::internal::request::write::{Write, WriteToken};
use bonsaidb_core::internal::request::{Request, Response, Service};
use bonsaidb_core::transaction::{Operation, Transaction};
use bonsaidb_testkit::disk::Faults;

use super::*;

/// Returns the commit of a closure that has read accounts.
fn commit(attempt: AttemptId, operation: Operation) -> Request {
    Request::Write(Write {
        reads: Some(Box::new(Reads::Attempt(
            Account::collection_name(),
            attempt,
            Vec::new(),
        ))),
        ..operation.into()
    })
}

/// Begins an attempt, and returns the balance that it reads.
fn begin(db: &Database, id: u64) -> (AttemptId, Option<i64>) {
    let read = Read::Documents(
        [(Account::collection_name(), DocumentId::from_u64(id))]
            .into_iter()
            .collect(),
    );
    let response = db.call(Request::ClosureRead(Box::new(ClosureRead::first(read))));
    let Ok(Response::ClosureRead(result)) = response else {
        panic!("{response:?}")
    };
    let ReadValue::Documents(found) = &result.found else {
        panic!("{result:?}")
    };
    let balance = found[0]
        .as_ref()
        .map(|one| Account::document_contents(one).unwrap().balance);
    (result.attempt.unwrap(), balance)
}

/// Waits until the queued writes give an account this balance.
fn await_queued(db: &Database, id: u64, balance: i64) {
    let deadline = Instant::now() + Duration::from_secs(60);
    while begin(db, id).1 != Some(balance) {
        assert!(
            Instant::now() < deadline,
            "a write waits for another's sync"
        );
        thread::sleep(Duration::from_millis(1));
    }
}

fn with_token(db: &Database, slot: u16) -> Database {
    db.with_token(WriteToken {
        client: [7; 16],
        slot,
        number: 1,
    })
}

#[test]
fn all_forms_of_an_increment_share_a_sync() {
    let Fixture { db, disk, .. } = &bank(&[0]);
    let increment = |number| match number % 4 {
        0 => deposit(db, 1, 1).map(drop),
        1 => Account::find(db)
            .filter(|a| a.id().eq(1))
            .update(|a| a.balance.increment(1))
            .map(drop),
        2 => Account::find(db)
            .update(|a| a.balance.increment(1))
            .map(drop),
        _ => Transaction::from(Operation::update_fields::<Account>(&1, |a| {
            a.balance.increment(1)
        })?)
        .apply(db)
        .map(drop),
    };
    thread::scope(|scope| {
        let _held = disk.hold_syncs();
        scope.spawn(|| threads(32, |number| increment(number).unwrap()));
        await_queued(db, 1, 32);
        assert_eq!(balances(db), [0]);
    });
    assert_eq!(balances(db), [32]);
}

#[test]
fn a_filter_sees_queued_writes() {
    let Fixture { db, disk, .. } = &bank(&[1, 1, 0]);
    thread::scope(|scope| {
        let _held = disk.hold_syncs();
        scope.spawn(|| transfer(db, 1, 3, 1).unwrap());
        await_queued(db, 3, 1);
        scope.spawn(|| {
            Account::find(db)
                .filter(|a| a.balance.eq(1))
                .limit(2)
                .update(|a| a.balance.set(9))
                .unwrap()
        });
        await_queued(db, 2, 9);
    });
    assert_eq!(balances(db), [0, 9, 9]);
}

#[test]
fn no_result_depends_on_a_write_that_is_rolled_back() {
    let Fixture { db, disk, .. } = &bank(&[0]);
    let (seen, balance) = mpsc::channel();
    thread::scope(|scope| {
        let held = disk.hold_syncs();
        scope.spawn(|| deposit(db, 1, 1).unwrap());
        await_queued(db, 1, 1);
        // It does not fit into the space that the WAL has allocated.
        let large = Account {
            note: "x".repeat(12 << 20),
            ..account(0, 2)
        };
        let failing = scope.spawn(|| large.overwrite_into(&1, db).is_err());
        await_queued(db, 1, 2);
        disk.set_faults(Faults {
            room_bytes: Some(0),
            ..Faults::default()
        });
        let reader = scope.spawn(|| {
            db.transact(|tx| {
                let balance = Account::get(&1, tx)?.unwrap().contents.balance;
                seen.send(balance).unwrap();
                Ok(balance)
            })
        });
        assert_eq!(balance.recv(), Ok(2));
        thread::sleep(Duration::from_millis(100));
        assert!(!reader.is_finished());
        drop(held);
        assert!(failing.join().unwrap());
        let result = reader.join().unwrap();
        assert!(
            matches!(result, Ok(1) | Err(Error::DiskFull(_))),
            "{result:?}"
        );
    });
}

#[test]
fn a_retry_returns_the_first_result() -> Result<()> {
    let Fixture { db, .. } = &bank(&[0, 0, 0]);
    for _ in 0..2 {
        let taken = Account::find(&with_token(db, 0))
            .filter(|a| a.balance.eq(0))
            .limit(1)
            .update_returning(|a| a.balance.set(1))?;
        assert_eq!(taken, [Account::get(&1, db)?.unwrap()]);
        assert_eq!(
            Account::find(&with_token(db, 1))
                .filter(|a| a.balance.eq(5))
                .delete()?,
            0
        );
        assert_eq!(deposit(&with_token(db, 2), 3, 5)?, 5);
    }
    assert_eq!(balances(db), [1, 0, 5]);
    Ok(())
}

#[test]
fn a_copy_of_a_commit_has_the_outcome_of_the_first() -> Result<()> {
    let Fixture { db, .. } = &bank(&[]);
    let insert = Operation::insert_serialized::<Account>(Some(&1), &account(0, 7))?;
    let outdated = commit(begin(db, 1).0, insert.clone());
    account(0, 0).insert_into(&1, db)?;
    for _ in 0..2 {
        assert!(matches!(
            with_token(db, 0).call(outdated.clone()),
            Err(Error::TransactionConflict { .. })
        ));
        Account::find(db).delete()?;
    }
    let current = commit(begin(db, 1).0, insert);
    for _ in 0..2 {
        with_token(db, 1).call(current.clone())?;
    }
    assert_eq!(balances(db), [7]);
    Ok(())
}

#[test]
fn a_validation_without_writes_cannot_commit() -> Result<()> {
    let Fixture { db, .. } = &bank(&[0]);
    let check = Operation::check_document_exists::<Account>(&1)?;
    let checks = commit(begin(db, 1).0, check);
    assert!(matches!(db.call(checks), Err(Error::InvalidRequest(_))));
    Ok(())
}

#[test]
fn only_keys_alone_are_buffered() -> Result<()> {
    use bonsaidb_core::keyvalue::{KeyTransaction, KeyValue};

    let Fixture { db, .. } = &bank(&[]);
    let write = Write {
        operations: vec![Operation::push_serialized::<Account>(&account(0, 7))?],
        ..KeyTransaction::new().increment("opened", 1_u64).into()
    };
    for _ in 0..2 {
        with_token(db, 0).call(Request::Write(write.clone()))?;
    }
    assert_eq!(balances(db), [7]);
    assert_eq!(db.get_key("opened").into_u64()?, Some(1));
    Ok(())
}
