//! An example of transactions: atomic transfers between accounts, while readers always see the same total.

use std::thread;

use bonsaidb::core::Error;
use bonsaidb::prelude::*;
use serde::{Deserialize, Serialize};

#[derive(Debug, Clone, Serialize, Deserialize, Collection)]
#[collection(name = "accounts")]
struct Account {
    balance: i64,
}

/// Moves money. The closure runs again if another writer has changed one of the accounts first.
fn transfer(amount: i64, from: u64, to: u64, db: &impl Connection) -> Result<(), Error> {
    db.transact(|tx| {
        tx.get_mut::<Account>(&from)?.balance -= amount;
        tx.get_mut::<Account>(&to)?.balance += amount;
        Ok(())
    })
}

fn total(db: &impl Connection) -> Result<i128, Error> {
    Account::find(db).sum(|a| a.balance)
}

fn main() -> Result<(), bonsaidb::local::Error> {
    let folder = tempfile::tempdir()?;
    let db = Database::open::<Account>(StorageConfiguration::new(folder.path()))?;
    let opened = (0..4).map(|_| Account { balance: 100 });
    Account::push_all(opened, &db)?;

    thread::scope(|scope| {
        let writers = (0..4).map(|writer| {
            let db = &db;
            scope.spawn(move || {
                for round in 0..25 {
                    let (from, to) = (1 + (writer + round) % 4, 1 + (writer + round + 1) % 4);
                    transfer(1, from, to, db)?;
                }
                Ok::<_, Error>(())
            })
        });
        let writers = writers.collect::<Vec<_>>();
        for _ in 0..50 {
            assert_eq!(total(&db)?, 400);
        }
        for writer in writers {
            writer.join().expect("a writer panicked")?;
        }
        Ok::<_, Error>(())
    })?;
    println!("total after 100 transfers: {}", total(&db)?);
    assert_eq!(total(&db)?, 400);

    // The transaction log lists the committed transactions.
    let executed = db.list_executed_transactions(None, Some(1))?;
    let changes = executed[0].changes.documents().expect("documents changed");
    println!(
        "transaction {}: {} documents",
        executed[0].id,
        changes.len()
    );
    assert_eq!(changes.len(), 4);
    Ok(())
}

#[test]
fn runs() {
    main().unwrap();
}
