//! An example of the key-value store with the async API.

use std::time::Duration;

use bonsaidb::core::keyvalue::{AsyncKeyValue, KeyStatus};
use bonsaidb::local::AsyncDatabase;
use bonsaidb::local::config::{Builder, StorageConfiguration};

#[tokio::main]
async fn main() -> Result<(), Box<dyn std::error::Error>> {
    let folder = tempfile::tempdir()?;
    let db = AsyncDatabase::open::<()>(StorageConfiguration::new(folder.path())).await?;

    // Nothing happens until a builder is awaited.
    db.set_key("greeting", &"hello").await?;
    let greeting: Option<String> = db.get_key("greeting").into().await?;
    println!("{}", greeting.expect("set above"));

    // Concurrent increments are atomic.
    let tasks = (0..8).map(|_| {
        let db = db.clone();
        tokio::spawn(async move { db.increment_key_by("visitors", 1_u64).await })
    });
    for task in tasks.collect::<Vec<_>>() {
        task.await??;
    }
    println!("{:?} visitors", db.get_key("visitors").into_u64().await?);

    let lock = db
        .with_key_namespace("locks")
        .set_key("printer", &"Ana")
        .only_if_vacant()
        .expire_in(Duration::from_secs(60))
        .await?;
    println!("Ana has the lock: {}", lock == KeyStatus::Inserted);
    Ok(())
}

#[test]
fn runs() {
    main().unwrap();
}
