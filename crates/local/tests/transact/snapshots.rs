//! The snapshot of an attempt, closures that only read, and the priority of a closure that keeps conflicting.

use std::cell::Cell;
use std::sync::atomic::{AtomicBool, Ordering::Relaxed};
use std::time::Duration;

use super::*;

/// Reads the balances 1, 2 and 3 through `tx` in each way, after another thread has changed all accounts.
fn read_around_a_write(tx: &impl Connection, db: &Database) -> Result<()> {
    assert_eq!(Account::get(&1, tx)?.unwrap().contents.balance, 1);
    on_other_thread(|| {
        Account::find(db).update(|a| a.branch.set(1) & a.note.set("moved"))?;
        Account::delete(&2, db)?;
        account(0, 40).push_into(db)?;
        card(1, 1).push_into(db)?;
        // The index of branches is then ahead of the snapshot. That of notes is not.
        Account::find(db).filter(|a| a.branch.eq(1)).count()
    })?;
    assert_eq!(Account::get(&2, tx)?.unwrap().contents, account(0, 2));
    assert_eq!(Account::get(&4, tx)?, None);
    assert_eq!(balances(tx), [1, 2, 3]);
    let in_branch = |branch: u32| Account::find(tx).filter(|a| a.branch.eq(branch));
    assert_eq!(in_branch(0).select(|a| a.balance).rows()?, [1, 2, 3]);
    assert_eq!(in_branch(0).sum(|a| &a.balance)?, 6);
    assert_eq!(in_branch(1).count()?, 0);
    assert_eq!(Account::find(tx).filter(|a| a.note.eq("")).count()?, 3);
    assert!(!Account::find(tx).filter(|a| a.note.eq("moved")).exists()?);
    assert!(!Card::find(tx).filter(|c| c.pin.eq(1)).exists()?);
    Ok(())
}

#[test]
fn a_closure_without_writes_runs_once_on_one_snapshot() -> Result<()> {
    for (is_read_only, is_built) in [(false, false), (false, true), (true, false), (true, true)] {
        let Fixture { db, .. } = &bank(&[1, 2, 3]);
        if is_built {
            Account::by_branch(db).query()?;
            Account::by_note(db).query()?;
        }
        let runs = Cell::new(0);
        if is_read_only {
            db.transact_read_only(|tx| {
                runs.set(runs.get() + 1);
                read_around_a_write(tx, db)
            })?;
        } else {
            db.transact(|tx| {
                runs.set(runs.get() + 1);
                read_around_a_write(tx, db)
            })?;
        }
        assert_eq!((runs.get(), balances(db)), (1, vec![1, 3, 40]));
    }
    Ok(())
}

#[test]
fn an_attempt_that_cannot_commit_still_reads_its_snapshot() -> Result<()> {
    let Fixture { db, .. } = &bank(&[1, 2, 3]);
    let seen = db.transact(|tx| {
        Offer::default().insert_into(&1, tx)?;
        if tx.attempt() == 1 {
            read_around_a_write(tx, db).unwrap();
        }
        Ok((tx.attempt(), balances(tx)))
    })?;
    assert_eq!(seen, (2, vec![1, 3, 40]));
    Ok(())
}

#[test]
fn the_snapshot_is_taken_at_the_first_read() -> Result<()> {
    let Fixture { db, .. } = &bank(&[0]);
    let seen = db.transact(|tx| {
        on_other_thread(|| deposit(db, 1, 1))?;
        Ok((deposit(tx, 1, 10)?, tx.attempt()))
    })?;
    assert_eq!(seen, (11, 1));
    Ok(())
}

#[test]
fn a_read_only_closure_cannot_write_and_lets_others_write() -> Result<()> {
    let Fixture { db, .. } = &bank(&[1, 2]);
    db.transact_read_only(|tx| {
        assert!(deposit(tx, 1, 1).is_err());
        assert!(account(0, 3).push_into(tx).is_err());
        assert!(Account::find(tx).delete().is_err());
        assert!(transfer(tx, 1, 2, 1).is_err());
        for _ in 0..20 {
            assert_eq!(balances(tx), [1, 2]);
            on_other_thread(|| transfer(db, 1, 2, 1))?;
        }
        Ok(())
    })?;
    assert_eq!(balances(db), [-19, 22]);
    let own = db.try_transact_read_only(|tx| -> Result<(), Box<dyn std::error::Error>> {
        Account::get(&1, tx)?;
        Err("mine".into())
    });
    assert_eq!(own.unwrap_err().to_string(), "mine");
    Ok(())
}

#[test]
fn a_slow_closure_finishes_among_busy_writers() {
    let Fixture { db, .. } = &bank(&[0]);
    let is_done = AtomicBool::new(false);
    let amounts = threads(5, |number| {
        if number == 0 {
            let attempts = db.transact(|tx| {
                tx.get_mut::<Account>(&1)?.balance += 1_000_000;
                std::thread::sleep(Duration::from_millis(50));
                Ok(tx.attempt())
            });
            is_done.store(true, Relaxed);
            assert!(matches!(attempts, Ok(..=8)), "{attempts:?}");
            return 1_000_000;
        }
        let mut count = 0;
        while !is_done.load(Relaxed) {
            deposit(db, 1, 1).unwrap();
            count += 1;
        }
        count
    });
    assert_eq!(balances(db), [amounts.iter().sum::<i64>()]);
}

/// The fourth attempt has priority, and waits for a writer that waits for it.
#[test]
fn priority_ends_with_its_lease() -> Result<()> {
    let Fixture { db, .. } = &bank(&[0]);
    let attempts = db.transact(|tx| {
        deposit(tx, 1, 100)?;
        if tx.attempt() <= 4 {
            on_other_thread(|| deposit(db, 1, 1))?;
        }
        Ok(tx.attempt())
    })?;
    assert_eq!((attempts, balances(db)), (5, vec![104]));
    Ok(())
}

#[test]
fn a_first_read_that_fails_takes_the_snapshot() -> Result<()> {
    let Fixture { db, .. } = &bank(&[0]);
    let offer = |rate| Offer {
        rate,
        ..Offer::default()
    };
    Offer::push_all((0..60).map(offer), db)?;
    let seen = db.transact_read_only(|tx| {
        let scan = Offer::find(tx).filter(|o| o.rate.eq(99)).scan_budget(5);
        assert!(scan.count().is_err());
        on_other_thread(|| deposit(db, 1, 1))?;
        Ok(balances(tx))
    })?;
    assert_eq!(seen, [0]);
    Ok(())
}

#[test]
fn a_closure_with_very_many_queries_keeps_their_ranges_and_notices_a_phantom() -> Result<()> {
    let Fixture { db, .. } = &bank(&[0]);
    let seen = db.transact(|tx| {
        let mut found = 0;
        for branch in 1..=10_000 {
            let accounts = Account::find(tx).filter(|a| a.branch.eq(branch));
            found += accounts.headers()?.len();
        }
        if tx.attempt() == 1 {
            on_other_thread(|| {
                account(9_999, 0)
                    .push_into(db)
                    .map(drop)
                    .map_err(Error::from)
            })?;
        }
        deposit(tx, 1, 1)?;
        Ok((tx.attempt(), found))
    })?;
    assert_eq!(seen, (2, 1));
    Ok(())
}

#[test]
fn the_last_read_of_a_closure_can_exceed_the_memory() {
    let Fixture { db, .. } = &bank(&[1]);
    let large = Account {
        note: "x".repeat(1 << 20),
        ..account(1, 0)
    };
    let counted = db.transact(|tx| {
        Account::push_all(vec![large.clone(); 17], tx)?;
        Account::find(tx).filter(|a| a.branch.eq(0)).count()
    });
    let error = counted.unwrap_err().to_string();
    assert!(error.contains("need more than 16 MiB"), "{error}");
    assert_eq!(balances(db), [1]);
}

/// The index lags by much, and catches up after the log has lost the changes since the snapshot. A query scans instead, if it may.
#[test]
fn a_closure_runs_again_if_an_index_cannot_be_matched_to_its_snapshot() -> Result<()> {
    let configuration = StorageConfiguration::default().memory_only();
    let db = &Database::open::<Account>(configuration.transactions_kept(2))?;
    Account::push_all(vec![account(0, 0); 40], db)?;
    let seen = db.transact(|tx| {
        Account::get(&1, tx)?;
        if tx.attempt() == 1 {
            on_other_thread(|| {
                for _ in 0..10 {
                    account(0, 0).push_into(db)?;
                }
                db.compact()
            })?;
        }
        let find = || Account::find(tx).filter(|a| a.note.eq(""));
        let scanned = find().headers()?;
        assert_eq!(scanned.len(), if tx.attempt() == 1 { 40 } else { 50 });
        Ok((tx.attempt(), find().require_index().headers()?.len()))
    })?;
    assert_eq!(seen, (2, 50));
    Ok(())
}
