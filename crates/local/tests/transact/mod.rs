//! Tests of closure transactions, field updates, and deletions and updates by filter.

mod admission;
mod beside;
mod closures;
mod commits;
mod hot_document;
mod isolation;
mod modifications;
mod own_writes;
mod parts;
mod permissions;
mod same_calls;
mod snapshots;

use std::sync::Arc;

use bonsaidb_core::connection::{Connection, StorageConnection};
use bonsaidb_core::find::{Findable, UpdateFields};
use bonsaidb_core::schema::{Collection, Ref, Schema, SerializedCollection};
use bonsaidb_core::transaction::Transact;
use bonsaidb_core::{Error, Result};
use bonsaidb_local::config::{Builder, StorageConfiguration};
use bonsaidb_local::{Database, Storage};
use bonsaidb_testkit::disk::FaultyFolder;
use serde::{Deserialize, Serialize};

#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, Collection)]
#[collection(name = "accounts")]
#[index(branch, reduce = sum(balance))]
#[index(note)]
struct Account {
    branch: u32,
    balance: i64,
    note: String,
}

#[derive(Clone, Debug, Serialize, Deserialize, Collection)]
#[collection(name = "cards")]
#[index(pin, unique)]
struct Card {
    #[natural_id]
    number: u32,
    pin: u32,
    #[references(on_delete = cascade)]
    account: Ref<Account>,
}

#[derive(Debug, Default, Serialize, Deserialize, Collection)]
#[collection(name = "offers")]
struct Offer {
    #[serde(deserialize_with = "percent")]
    rate: u8,
    fees: std::collections::HashMap<u8, u8>,
    #[expires]
    until: Option<std::time::SystemTime>,
}

fn percent<'de, D: serde::Deserializer<'de>>(deserializer: D) -> Result<u8, D::Error> {
    Some(u8::deserialize(deserializer)?)
        .filter(|rate| *rate <= 100)
        .ok_or_else(|| serde::de::Error::custom("more than 100"))
}

#[derive(Debug, Schema)]
#[schema(name = "bank", collections = [Account, Card, Offer])]
struct Bank;

struct Fixture {
    db: Database,
    disk: FaultyFolder,
    _folder: tempfile::TempDir,
}

/// Returns a bank whose accounts are in branch 0, with ids from 1.
fn bank(balances: &[i64]) -> Fixture {
    let (folder, disk) = (tempfile::tempdir().unwrap(), FaultyFolder::new(0));
    let configuration = StorageConfiguration::new(folder.path())
        .memory_bytes(32 << 20)
        .keep_history(true)
        .scan_budget(50)
        .on_folder(Arc::new(disk.clone()));
    let storage = Storage::open(
        configuration
            .with_schema::<Bank>()
            .unwrap()
            .with_schema::<Account>()
            .unwrap(),
    )
    .unwrap();
    let db = storage.create_database::<Bank>("bank", false).unwrap();
    Account::push_all(balances.iter().map(|balance| account(0, *balance)), &db).unwrap();
    Fixture {
        db,
        disk,
        _folder: folder,
    }
}

fn account(branch: u32, balance: i64) -> Account {
    Account {
        branch,
        balance,
        note: String::new(),
    }
}

fn card(number: u32, account: u64) -> Card {
    Card {
        number,
        pin: number,
        account: Ref::new(account),
    }
}

fn balances(db: &impl Connection) -> Vec<i64> {
    Account::all(db)
        .query()
        .unwrap()
        .iter()
        .map(|one| one.contents.balance)
        .collect()
}

fn deposit(db: &impl Connection, id: u64, amount: i64) -> Result<i64> {
    Ok(
        Account::update_fields(&id, db, |a| a.balance.increment(amount))?
            .contents
            .balance,
    )
}

fn transfer(db: &impl Connection, a: u64, b: u64, n: i64) -> Result<()> {
    db.transact(|tx| {
        tx.get_mut::<Account>(&a)?.balance -= n;
        tx.get_mut::<Account>(&b)?.balance += n;
        Ok(())
    })?;
    Ok(())
}

/// Runs `work` as another writer does. A closure's own thread may write only through its transaction.
fn on_other_thread<T: Send>(work: impl FnOnce() -> T + Send) -> T {
    std::thread::scope(|scope| scope.spawn(work).join().unwrap())
}

fn threads<T: Send>(count: u64, work: impl Fn(u64) -> T + Sync) -> Vec<T> {
    let (work, start) = (&work, &std::sync::Barrier::new(count.try_into().unwrap()));
    std::thread::scope(|scope| {
        let threads = (0..count)
            .map(|number| {
                scope.spawn(move || {
                    start.wait();
                    work(number)
                })
            })
            .collect::<Vec<_>>();
        threads
            .into_iter()
            .map(|thread| thread.join().unwrap())
            .collect()
    })
}
