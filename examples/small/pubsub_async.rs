//! An example of pub/sub with the async API: one task publishes, and another awaits the messages.

use bonsaidb::core::pubsub::{AsyncPubSub, AsyncSubscriber};
use bonsaidb::local::AsyncDatabase;
use bonsaidb::local::config::{Builder, StorageConfiguration};

#[tokio::main]
async fn main() -> Result<(), Box<dyn std::error::Error>> {
    let folder = tempfile::tempdir()?;
    let db = AsyncDatabase::open::<()>(StorageConfiguration::new(folder.path())).await?;

    let subscriber = db.create_subscriber().await?;
    subscriber.subscribe_to(&"weather").await?;
    let listener = tokio::spawn(async move {
        // It ends when the storage is closed.
        while let Ok(message) = subscriber.receiver().receive_async().await {
            let degrees: i32 = message.payload()?;
            println!("{degrees} degrees");
            if degrees > 20 {
                break;
            }
        }
        Ok::<_, bonsaidb::core::Error>(())
    });

    for degrees in [18, 19, 21] {
        db.publish(&"weather", &degrees).await?;
    }
    listener.await??;
    Ok(())
}

#[test]
fn runs() {
    main().unwrap();
}
