//! Field updates, and deletions and updates by filter.

use std::sync::atomic::{AtomicBool, Ordering::Relaxed};

use bonsaidb_core::internal::request::query::Query;
use bonsaidb_core::internal::request::write::{Modification, Mutation, Target, Write};
use bonsaidb_core::internal::request::{Request, Service};
use bonsaidb_core::transaction::{Operation, Transaction};

use super::*;

fn delete_all() -> Modification {
    Modification::new(
        Target::Query(Query::new(Account::collection_name())),
        Mutation::Delete,
    )
}

#[test]
fn constraints_hold_and_a_failure_changes_nothing() -> Result<()> {
    let Fixture { db, .. } = &bank(&[1, i64::MAX]);
    Card::push_all([card(1, 1), card(2, 2)], db)?;
    let last = db.last_transaction_id()?;
    assert!(matches!(
        deposit(db, 3, 1),
        Err(Error::DocumentNotFound(..))
    ));
    assert!(matches!(
        Card::update_fields(&1, db, |c| c.number.set(3)),
        Err(Error::NaturalIdMismatch { .. })
    ));
    assert!(matches!(
        Card::find(db).update(|c| c.pin.set(3)),
        Err(Error::UniqueKeyViolation { .. })
    ));
    assert!(matches!(
        Card::find(db).update(|c| c.account.set(Ref::new(3))),
        Err(Error::ReferenceNotFound(_))
    ));
    assert!(matches!(
        Account::update_fields(&1, db, |a| a.note.set("x".repeat(1 << 20))),
        Err(Error::InvalidDocument { .. })
    ));
    let overflow = Account::find(db)
        .update(|a| a.balance.increment(1))
        .unwrap_err();
    assert!(overflow.to_string().contains("document 2"), "{overflow}");
    assert_eq!(
        Account::find(db)
            .filter(|a| a.id().eq(1) & a.balance.eq(2))
            .delete()?,
        0
    );
    assert_eq!(db.last_transaction_id()?, last);

    // Unique keys are checked on the end state, and the count leaves out cascades.
    assert_eq!(Card::find(db).update(|c| c.pin.increment(1))?, 2);
    assert_eq!(Account::find(db).skip(1).delete()?, 1);
    let feed = db.list_executed_transactions(last.map(|last| last + 1), None)?;
    let changes = feed
        .iter()
        .flat_map(|one| &one.changes.documents().unwrap().documents);
    assert_eq!(
        changes.map(|change| change.deleted).collect::<Vec<_>>(),
        [false, false, true, true]
    );
    Ok(())
}

#[test]
fn a_modification_sees_earlier_operations() -> Result<()> {
    let Fixture { db, .. } = &bank(&[1]);
    let push = |balance| Operation::push_serialized::<Account>(&account(0, balance));
    Transaction::from(push(2)?)
        .with(Operation::modify(Account::collection_name(), delete_all()))
        .with(push(3)?)
        .with(Operation::update_fields::<Account>(&3, |a| {
            a.balance.increment(1)
        })?)
        .apply(db)?;
    assert_eq!(balances(db), [4]);
    Ok(())
}

#[test]
fn a_dry_run_and_a_malformed_operation_change_nothing() -> Result<()> {
    let Fixture { db, .. } = &bank(&[1, 2]);
    assert_eq!(
        delete_all().dry_run(Account::collection_name(), db)?.count,
        2
    );
    let two = Write {
        operations: vec![Operation::modify(Account::collection_name(), delete_all()); 2],
        dry_run: true,
        ..Write::default()
    };
    assert!(matches!(
        db.call(Request::Write(two)),
        Err(Error::InvalidRequest(_))
    ));
    assert!(matches!(
        delete_all().apply(Card::collection_name(), db),
        Err(Error::InvalidRequest(_))
    ));
    assert_eq!(balances(db), [1, 2]);
    Ok(())
}

#[test]
fn each_job_goes_to_one_worker() {
    let Fixture { db, .. } = &bank(&[0; 300]);
    let next = || {
        Account::find(db)
            .filter(|a| a.branch.eq(0))
            .limit(1)
            .update_returning(|a| a.branch.set(1) & a.balance.increment(1))
            .unwrap()
            .pop()
    };
    let taken = threads(12, |_| {
        let count = std::iter::from_fn(next).count();
        assert!(
            !balances(db).contains(&0),
            "a worker found no job though one was left"
        );
        count
    });
    assert_eq!(taken.iter().sum::<usize>(), 300);
    assert_eq!(balances(db), [1; 300]);
}

#[test]
fn a_large_update_makes_progress_among_small_ones() {
    let Fixture { db, .. } = &bank(&[0; 1_000]);
    let is_done = AtomicBool::new(false);
    let deposits = threads(4, |number| {
        if number == 0 {
            let updated = Account::find(db).update(|a| a.balance.increment(1));
            is_done.store(true, Relaxed);
            return updated.unwrap();
        }
        let mut count = 0;
        while !is_done.load(Relaxed) {
            deposit(db, count % 1_000 + 1, 1).unwrap();
            count += 1;
        }
        count
    });
    assert_eq!(deposits[0], 1_000);
    assert_eq!(
        balances(db).iter().sum::<i64>().cast_unsigned(),
        deposits.iter().sum::<u64>()
    );
}

#[test]
fn what_does_not_fit_into_memory_needs_batches() -> Result<()> {
    let Fixture { db, .. } = &bank(&[]);
    Account::push_all(
        vec![
            Account {
                note: "x".repeat(60_000),
                ..account(0, 0)
            };
            300
        ],
        db,
    )?;
    let error = Account::find(db)
        .update(|a| a.balance.increment(1))
        .unwrap_err();
    assert!(
        matches!(&error, Error::LimitExceeded(text) if text.contains("non_atomic")),
        "{error}"
    );
    assert_eq!(
        Account::find(db)
            .non_atomic()
            .update(|a| a.balance.increment(1))?,
        300
    );
    assert_eq!(balances(db), [1; 300]);
    Ok(())
}

#[test]
fn batches_change_each_document_once_though_it_moves_in_the_index() -> Result<()> {
    let Fixture { db, .. } = &bank(&vec![0; 2_500]);
    let by_branch = Account::find(db).order_by(|a| a.branch.asc());
    assert_eq!(
        by_branch
            .non_atomic()
            .update(|a| a.branch.increment(1) & a.balance.increment(1))?,
        2_500
    );
    assert_eq!(balances(db), vec![1; 2_500]);
    Ok(())
}

#[cfg(feature = "shards")]
#[test]
fn shards_allow_only_batches_and_single_documents() -> Result<()> {
    let Fixture { db, .. } = &bank(&[]);
    let db = &db
        .storage()
        .create_sharded_database::<Account>("sharded", 3, false)?;
    for id in 1..=9 {
        account(0, 0).insert_into(&id, db)?;
        deposit(db, id, id.cast_signed())?;
    }
    assert!(matches!(transfer(db, 1, 1, 1), Err(Error::Unsupported(_))));
    assert!(matches!(
        Account::find(db).delete(),
        Err(Error::Unsupported(text)) if text.contains("non_atomic")
    ));
    assert_eq!(
        Account::find(db)
            .order_by(|a| a.balance.desc())
            .limit(6)
            .non_atomic()
            .delete()?,
        6
    );
    assert_eq!(balances(db), [1, 2, 3]);
    Ok(())
}

#[test]
fn an_update_must_leave_a_document_that_decodes() -> Result<()> {
    let Fixture { db, .. } = &bank(&[]);
    Offer::default().push_into(db)?;
    assert!(Offer::find(db).update(|o| o.rate.increment(101)).is_err());
    assert_eq!(
        Offer::update_fields(&1, db, |o| o.rate.increment(100))?
            .contents
            .rate,
        100
    );
    Ok(())
}

#[test]
fn an_expired_document_is_absent() -> Result<()> {
    let Fixture { db, .. } = &bank(&[]);
    Offer {
        until: Some(std::time::UNIX_EPOCH),
        ..Offer::default()
    }
    .push_into(db)?;
    assert_eq!(Offer::find(db).update(|o| o.rate.set(1))?, 0);
    assert!(matches!(
        Offer::update_fields(&1, db, |o| o.rate.set(1)),
        Err(Error::DocumentNotFound(..))
    ));
    db.transact(|tx| Ok(Offer::default().insert_into(&1, tx)?))?;
    Ok(())
}

#[test]
fn the_scan_budget_applies() {
    let Fixture { db, .. } = &bank(&[0; 9]);
    let all = Account::find(db).filter(|a| a.balance.eq(0)).scan_budget(5);
    assert!(matches!(all.delete(), Err(Error::LimitExceeded(_))));
    assert_eq!(balances(db).len(), 9);
}

#[test]
fn the_queries_of_a_transaction_share_a_limit() {
    let Fixture { db, .. } = &bank(&[0; 500]);
    let nothing = Account::find(db)
        .filter(|a| a.balance.eq(1))
        .scan_budget(1_000)
        .into_query();
    let delete = Modification::new(Target::Query(nothing), Mutation::Delete);
    let operations = vec![Operation::modify(Account::collection_name(), delete); 1_000];
    assert!(matches!(
        Transaction { operations }.apply(db),
        Err(Error::LimitExceeded(text)) if text.contains("4 scan budgets")
    ));
}
