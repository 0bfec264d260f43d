//! An example of the key-value store: values and counters under string keys.

use std::time::Duration;

use bonsaidb::core::Error;
use bonsaidb::core::keyvalue::{KeyStatus, KeyTransaction, KeyValue};
use bonsaidb::local::Database;
use bonsaidb::local::config::{Builder, StorageConfiguration};

/// Takes a lock that expires if its owner never releases it.
fn take_lock<K: KeyValue>(locks: &K, name: &str, owner: &str) -> Result<bool, Error> {
    let status = locks
        .set_key(name, &owner)
        .only_if_vacant()
        .expire_in(Duration::from_secs(60))
        .execute()?;
    Ok(status == KeyStatus::Inserted)
}

fn main() -> Result<(), Box<dyn std::error::Error>> {
    let folder = tempfile::tempdir()?;
    let db = Database::open::<()>(StorageConfiguration::new(folder.path()))?;

    // Values of any type that can be serialized.
    db.set_key("greeting", &"hello").execute()?;
    let greeting: Option<String> = db.get_key("greeting").into()?;
    println!("{}", greeting.expect("set above"));

    // Increments are atomic, and need no read.
    for _ in 0..3 {
        db.increment_key_by("visitors", 1_u64).execute()?;
    }
    println!("{:?} visitors", db.get_key("visitors").into_u64()?);

    // Namespaces keep keys apart.
    let locks = db.with_key_namespace("locks");
    println!("Ana has the lock: {}", take_lock(&locks, "printer", "Ana")?);
    println!("Bob has it, too: {}", take_lock(&locks, "printer", "Bob")?);
    println!("keys there: {:?}", locks.list_keys("").query()?);

    // A conditional transaction changes several keys atomically.
    db.set_numeric_key("tickets", 2_u64).execute()?;
    let sale = KeyTransaction::new()
        .only_if("tickets", Some(2_u64))
        .decrement("tickets", 1_u64)
        .increment("sold", 1_u64);
    println!(
        "sold: {}",
        db.execute_key_transaction(sale.clone())?.is_some()
    );
    println!(
        "sold again: {}",
        db.execute_key_transaction(sale)?.is_some()
    );
    Ok(())
}

#[test]
fn runs() {
    main().unwrap();
}
