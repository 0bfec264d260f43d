//! Writes from within a closure that bypass its transaction. They used to commit at once, and again in each of 64 attempts.

use std::panic::{AssertUnwindSafe, catch_unwind};

use bonsaidb_core::keyvalue::KeyValue;

use super::*;

type Write = fn(&Database) -> Result<()>;

const WRITES: [Write; 9] = [
    |db| Account::get(&1, db)?.unwrap().update(db),
    |db| Ok(account(0, 5).push_into(db).map(drop)?),
    |db| deposit(db, 1, -10).map(drop),
    |db| Account::delete(&1, db).map(drop),
    |db| Account::find(db).delete().map(drop),
    |db| Account::upsert(db).by_id(&1).one(account(0, 5)).map(drop),
    |db| transfer(db, 1, 2, 10),
    |db| db.set_key("key", &"text").execute().map(drop),
    |db| db.increment_key_by("key", 1_u64).execute().map(drop),
];

#[test]
fn a_write_through_any_handle_is_refused_and_changes_nothing() -> Result<()> {
    let Fixture { db, .. } = &bank(&[1_000, 0]);
    for handle in [db, &db.clone(), &db.storage().database::<Bank>("bank")?] {
        for (number, write) in WRITES.into_iter().enumerate() {
            for has_read in [false, true] {
                let result = db.transact(|tx| {
                    assert_eq!(tx.attempt(), 1);
                    if has_read {
                        deposit(tx, 2, 10)?;
                    }
                    write(handle)
                });
                assert!(
                    matches!(result, Err(Error::InvalidRequest(_))),
                    "write {number}: {result:?}"
                );
            }
        }
    }
    assert_eq!(balances(db), [1_000, 0]);
    assert_eq!(db.get_key("key").query()?, None);
    Ok(())
}

#[test]
fn reads_other_databases_and_other_threads_are_not_refused() -> Result<()> {
    let Fixture { db, .. } = &bank(&[1, 2]);
    let Fixture { db: namesake, .. } = &bank(&[]);
    let sibling = &db.storage().create_database::<Bank>("sibling", false)?;
    db.transact(|tx| {
        deposit(tx, 1, 10)?;
        assert_eq!(balances(db), [1, 2]);
        assert_eq!(db.transact(|inner| Ok(balances(inner)))?, [1, 2]);
        // The query updates a lazy index, which is no write of the closure.
        assert_eq!(Account::find(db).filter(|a| a.branch.eq(0)).count()?, 2);
        for other in [namesake, sibling] {
            account(0, 3).push_into(other)?;
            other.transact(|inner| {
                assert!(matches!(deposit(db, 2, 1), Err(Error::InvalidRequest(_))));
                deposit(inner, 1, 1)
            })?;
        }
        // The end of the inner closures has not ended the refusal.
        assert!(matches!(deposit(db, 2, 1), Err(Error::InvalidRequest(_))));
        on_other_thread(|| deposit(db, 2, 20))
    })?;
    assert_eq!(balances(db), [11, 22]);
    assert_eq!([balances(namesake), balances(sibling)], [[4], [4]]);
    Ok(())
}

#[test]
fn a_panic_ends_the_refusal() -> Result<()> {
    let Fixture { db, .. } = &bank(&[0]);
    let panicked = catch_unwind(AssertUnwindSafe(|| {
        db.transact(|tx| -> Result<()> {
            deposit(tx, 1, 10)?;
            panic!("on purpose")
        })
    }));
    assert!(panicked.is_err());
    assert_eq!(deposit(db, 1, 1)?, 1);
    Ok(())
}

#[cfg(feature = "async")]
#[tokio::test]
async fn another_task_on_the_same_thread_is_not_refused() -> Result<()> {
    use bonsaidb_core::transaction::AsyncTransact;

    async fn add_one(db: bonsaidb_local::AsyncDatabase) -> Result<()> {
        let updated = Account::update_fields_async(&2, &db, |a| a.balance.increment(1));
        updated.await.map(drop)
    }

    let fixture = bank(&[0, 0]);
    let db = &fixture.db.to_async();
    db.transact(async |tx| {
        tx.get_mut::<Account>(&1).await?.balance += 10;
        // The second round follows a suspension of the closure.
        for _ in 0..2 {
            let refused = add_one(db.clone()).await;
            assert!(matches!(refused, Err(Error::InvalidRequest(_))));
            tokio::spawn(add_one(db.clone())).await.unwrap()?;
        }
        Ok(())
    })
    .await?;
    assert_eq!(balances(&fixture.db), [10, 2]);
    Ok(())
}
