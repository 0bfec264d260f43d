//! The anomalies that serializability excludes. Each test forces one by another thread that writes during the first attempt.

use bonsaidb_testkit::disk::Random;

use super::*;

#[test]
fn no_lost_update() -> Result<()> {
    let Fixture { db, .. } = &bank(&[0]);
    db.transact(|tx| {
        tx.get_mut::<Account>(&1)?.balance += 1;
        if tx.attempt() == 1 {
            on_other_thread(|| deposit(db, 1, 10))?;
        }
        Ok(())
    })?;
    assert_eq!(balances(db), [11]);
    Ok(())
}

#[test]
fn no_write_skew() -> Result<()> {
    let Fixture { db, .. } = &bank(&[50, 50]);
    db.transact(|tx| {
        let both = Account::get_multiple(&[1, 2], tx)?;
        if both.iter().map(|one| one.contents.balance).sum::<i64>() >= 100 {
            tx.get_mut::<Account>(&1)?.balance -= 100;
        }
        if tx.attempt() == 1 {
            on_other_thread(|| deposit(db, 2, -100))?;
        }
        Ok(())
    })?;
    assert_eq!(balances(db), [50, -50]);
    Ok(())
}

#[test]
fn the_absence_of_a_document_is_validated() -> Result<()> {
    let Fixture { db, .. } = &bank(&[0]);
    db.transact(|tx| {
        if Account::get(&7, tx)?.is_none() {
            tx.get_mut::<Account>(&1)?.balance = 1;
        }
        if tx.attempt() == 1 {
            on_other_thread(|| account(0, 7).insert_into(&7, db).map_err(Error::from))?;
        }
        Ok(())
    })?;
    assert_eq!(balances(db), [0, 7]);
    Ok(())
}

#[test]
fn only_a_write_that_changes_the_result_of_a_query_is_a_conflict() -> Result<()> {
    type Write = fn(&Database) -> Result<u64>;

    let Fixture { db, .. } = &bank(&[1, 2]);
    let writes: [(Write, u32); 5] = [
        (|db| Ok(account(0, 3).push_into(db)?.header.id), 2),
        (|db| Ok(account(1, 4).push_into(db)?.header.id), 1),
        (|db| Account::find(db).update(|a| a.balance.increment(1)), 1),
        (
            |db| Account::find(db).limit(1).update(|a| a.branch.set(1)),
            2,
        ),
        (
            |db| Account::find(db).filter(|a| a.branch.eq(0)).delete(),
            2,
        ),
    ];
    for (write, expected) in writes {
        let attempts = db.transact(|tx| {
            // The query is validated with the first of these writes, and without the second.
            account(0, 0).push_into(tx)?;
            Account::find(tx).filter(|a| a.branch.eq(0)).count()?;
            account(0, 0).push_into(tx)?;
            if tx.attempt() == 1 {
                on_other_thread(|| write(db))?;
            }
            Ok(tx.attempt())
        })?;
        assert_eq!(attempts, expected);
    }
    Ok(())
}

#[test]
fn a_closure_never_sees_read_skew() -> Result<()> {
    let Fixture { db, .. } = &bank(&[50, 50]);
    let read = |tx: &bonsaidb_core::transaction::Tx<'_>, id: u64, by_query| -> Result<i64> {
        let found = if by_query {
            Account::find(tx).skip(id - 1).first()?
        } else {
            Account::get(&id, tx)?
        };
        Ok(found.unwrap().contents.balance)
    };
    for by_query in [[false, false], [false, true], [true, false], [true, true]] {
        db.transact(|tx| {
            let first = read(tx, 1, by_query[0])?;
            on_other_thread(|| transfer(db, 1, 2, 10))?;
            assert_eq!(first + read(tx, 2, by_query[1])?, 100);
            Ok(())
        })?;
    }
    Ok(())
}

#[test]
fn a_concurrent_bank_keeps_its_total() {
    let Fixture { db, .. } = &bank(&[100; 8]);
    threads(8, |seed| {
        let mut random = Random::new(seed);
        for _ in 0..40 {
            let [a, b] = [(); 2].map(|()| random.number() % 8 + 1);
            transfer(db, a, b, 7).unwrap();
            let audit = db.transact(|tx| {
                let one = tx.get_mut::<Account>(&a)?.balance;
                let others = Account::find(tx)
                    .filter(|x| x.branch.eq(0) & x.id().ne(a))
                    .sum(|x| &x.balance)?;
                assert_eq!(others, i128::from(800 - one));
                Ok(())
            });
            audit.unwrap();
        }
    });
    assert_eq!(balances(db).iter().sum::<i64>(), 800);
}

#[test]
fn concurrent_closures_keep_a_quota() {
    let Fixture { db, .. } = &bank(&[]);
    threads(8, |_| {
        for branch in 0..40 {
            let opened = db.transact(|tx| {
                if Account::find(tx).filter(|a| a.branch.eq(branch)).count()? < 2 {
                    account(branch, 0).push_into(tx)?;
                }
                Ok(())
            });
            opened.unwrap();
        }
    });
    assert_eq!(balances(db).len(), 80);
}

#[test]
fn the_order_of_a_hash_map_is_no_conflict() -> Result<()> {
    let Fixture { db, .. } = &bank(&[]);
    Offer {
        fees: (0..20).zip(0..).collect(),
        ..Offer::default()
    }
    .push_into(db)?;
    db.transact(|tx| {
        assert_eq!(tx.attempt(), 1);
        Offer::find(tx).select(|o| (o.rate, o.fees)).first()?;
        on_other_thread(|| Offer::default().push_into(db).map_err(Error::from))?;
        Ok(account(0, 0).push_into(tx)?)
    })?;
    Ok(())
}

#[derive(Debug, Serialize, Deserialize, Collection)]
#[collection(name = "counters")]
struct Counter {
    value: u32,
}

/// Regression: the validation compared the header of the unreadable document, and so missed the change of the one after it.
#[test]
fn a_query_that_skips_an_unreadable_document_loses_no_update() -> Result<()> {
    for selects in [false, true] {
        let db = Database::open::<Counter>(StorageConfiguration::default().memory_only())?;
        (db.collection::<Counter>()).insert_bytes(&1, b"no counter".to_vec())?;
        Counter { value: 0 }.insert_into(&2, &db)?;
        db.transact(|tx| {
            let find = Counter::find(tx).skip_unreadable().limit(1);
            let (id, value) = if selects {
                (3, find.select(|c| c.value).rows()?[0])
            } else {
                (2, find.documents()?[0].contents.value)
            };
            if tx.attempt() == 1 {
                let add = || Counter::update_fields(&2, &db, |c| c.value.increment(10)).unwrap();
                std::thread::scope(|scope| _ = scope.spawn(add));
            }
            if selects {
                Counter { value: value + 1 }.insert_into(&id, tx)?;
            } else {
                tx.get_mut::<Counter>(&id)?.value = value + 1;
            }
            Ok(())
        })?;
        let last = Counter::get(&(2 + u64::from(selects)), &db)?;
        assert_eq!(last.map(|last| last.contents.value), Some(11));
    }
    Ok(())
}
