//! The operations of a closure, its errors and its retries.

use super::*;

#[test]
fn queries_see_own_writes() -> Result<()> {
    let Fixture { db, .. } = &bank(&[1, 2, 3]);
    db.transact(|tx| {
        tx.get_mut::<Account>(&1)?.branch = 1;
        Account::delete(&2, tx)?;
        account(0, 10).overwrite_into(&9, tx)?;
        let branch = Account::find(tx).filter(|a| a.branch.eq(0));
        assert_eq!(branch.clone().sum(|a| &a.balance)?, 13);
        assert_eq!(branch.clone().update(|a| a.balance.increment(1))?, 2);
        assert!(
            branch
                .clone()
                .update(|a| a.balance.increment(i64::MAX - 5))
                .is_err()
        );
        assert_eq!(branch.clone().stream()?.count(), 2);
        let deleted = branch
            .order_by(|a| a.balance.desc())
            .limit(1)
            .delete_returning()?;
        assert_eq!(deleted[0].contents.balance, 11);
        assert!(Account::get(&9, tx)?.is_none());
        assert_eq!(balances(db), [1, 2, 3]);
        Ok(())
    })?;
    assert_eq!(balances(db), [1, 4]);
    Ok(())
}

#[test]
fn a_new_id_can_be_referred_to_and_is_never_shared() -> Result<()> {
    let Fixture { db, .. } = &bank(&[1]);
    let (id, header) = db.transact(|tx| {
        account(0, 2).insert_into(&2, tx)?;
        let id = account(0, 3).push_into(tx)?.header.id;
        card(7, id).push_into(tx)?;
        assert!(matches!(
            card(7, id).push_into(tx).map_err(Error::from),
            Err(Error::DocumentConflict(..))
        ));
        if tx.attempt() == 1 {
            on_other_thread(|| account(0, 4).insert_into(&id, db).map_err(Error::from))?;
        }
        Ok((id, Card::get(&7, tx)?.unwrap().header))
    })?;
    let stored = Card::get(&7, db)?.unwrap();
    assert_eq!(
        (stored.header, stored.contents.account),
        (header, Ref::new(id))
    );
    assert_eq!(balances(db), [1, 2, 4, 3]);
    Ok(())
}

#[test]
fn failures_and_reads_commit_nothing() -> Result<()> {
    let Fixture { db, .. } = &bank(&[1]);
    Card::push_all([card(1, 1), card(2, 1)], db)?;
    let last = db.last_transaction_id()?;
    let own = db.try_transact(|tx| -> Result<(), Box<dyn std::error::Error>> {
        Account::delete(&1, tx)?;
        Err("mine".into())
    });
    assert_eq!(own.unwrap_err().to_string(), "mine");
    let moved = db.transact(|tx| tx.get_mut::<Card>(&1).map(|card| card.number = 3));
    assert!(matches!(moved, Err(Error::NaturalIdMismatch { .. })));
    let duplicate = db.transact(|tx| tx.get_mut::<Card>(&1).map(|card| card.pin = 2));
    assert!(matches!(duplicate, Err(Error::UniqueKeyViolation { .. })));
    transfer(db, 1, 1, 5)?;
    assert_eq!(db.last_transaction_id()?, last);
    Ok(())
}

#[test]
fn a_nested_closure_joins_and_its_error_undoes_only_its_own_writes() -> Result<()> {
    let Fixture { db, .. } = &bank(&[10, 0, 0]);
    db.transact(|tx| {
        transfer(tx, 1, 2, 3)?;
        let failed = tx.transact(|inner| {
            transfer(inner, 2, 3, 1)?;
            Account::delete(&1, inner)?;
            account(1, 9).push_into(inner)?;
            assert_eq!(Account::find(inner).filter(|a| a.branch.eq(1)).count()?, 1);
            transfer(inner, 2, 99, 1)
        });
        assert!(matches!(failed, Err(Error::DocumentNotFound(..))));
        assert_eq!(balances(tx), [7, 3, 0]);
        assert_eq!(Account::find(tx).filter(|a| a.branch.eq(0)).count()?, 3);
        assert_eq!(Account::find(tx).filter(|a| a.branch.eq(1)).count()?, 0);
        assert_eq!(balances(db), [10, 0, 0]);
        Ok(())
    })?;
    assert_eq!(balances(db), [7, 3, 0]);

    let failed = db.transact(|tx| {
        transfer(tx, 1, 2, 3)?;
        deposit(tx, 99, 1)
    });
    assert!(matches!(failed, Err(Error::DocumentNotFound(..))));
    assert_eq!(balances(db), [7, 3, 0]);
    Ok(())
}

#[test]
fn the_reads_of_a_failed_nested_closure_are_validated() -> Result<()> {
    let Fixture { db, .. } = &bank(&[0]);
    db.transact(|tx| {
        if transfer(tx, 1, 2, 5).is_err() {
            deposit(tx, 1, 100)?;
        }
        if tx.attempt() == 1 {
            on_other_thread(|| account(0, 0).insert_into(&2, db).map_err(Error::from))?;
        }
        Ok(())
    })?;
    assert_eq!(balances(db), [-5, 5]);
    Ok(())
}

#[test]
fn contended_votes_take_few_attempts() -> Result<()> {
    let folder = tempfile::tempdir().unwrap();
    let db = Database::open::<Account>(StorageConfiguration::new(folder.path()))?;
    account(0, 0).push_into(&db)?;
    let vote = |()| {
        db.transact(|tx| {
            tx.get_mut::<Account>(&1)?.balance += 1;
            Ok(tx.attempt())
        })
        .unwrap()
    };
    let attempts = threads(32, |_| [(); 20].map(vote)).concat();
    assert_eq!(balances(&db), [640]);
    let (total, most) = (attempts.iter().sum::<u32>(), attempts.iter().max());
    println!("{total} attempts, at most {most:?}");
    assert!(total < 3 * 640);
    Ok(())
}

#[cfg(feature = "async")]
#[test]
fn futures_are_send_and_need_no_time_driver() -> Result<()> {
    use bonsaidb_core::transaction::AsyncTransact;
    use tokio::sync::Notify;

    let Fixture { db, .. } = &bank(&[0]);
    let runtime = tokio::runtime::Builder::new_current_thread()
        .build()
        .unwrap();
    let handle = db.to_async_with_runtime(runtime.handle().clone());
    let task = runtime.spawn(async move {
        let (db, note) = (&handle, String::from("borrowed"));
        let (has_read, has_written) = (&Notify::new(), &Notify::new());
        let closure = db.transact(async |tx| {
            tx.get_mut::<Account>(&1).await?.note.push_str(&note);
            let noted = Account::find_async(tx).filter(|a| a.note.eq(&note));
            let (count, updated) = tokio::join!(
                noted.clone().count(),
                noted.update(|a| a.balance.increment(1))
            );
            assert_eq!((count?, updated?), (1, 1));
            if tx.attempt() == 1 {
                has_read.notify_one();
                has_written.notified().await;
            }
            Ok(())
        });
        // The same task polls both, so only the poll tells this write from one of the closure.
        let other_writer = async {
            has_read.notified().await;
            let written = Account::update_fields_async(&1, db, |a| a.balance.set(10)).await;
            has_written.notify_one();
            written
        };
        let (committed, written) = tokio::join!(closure, other_writer);
        written.and(committed)
    });
    runtime.block_on(task).unwrap()?;
    assert_eq!(balances(db), [11]);
    Ok(())
}
