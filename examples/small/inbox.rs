//! An example of async index queries: the newest messages of a mail folder, and its unread count.

use bonsaidb::core::schema::{Collection, SerializedCollection};
use bonsaidb::local::AsyncDatabase;
use bonsaidb::local::config::{Builder, StorageConfiguration};
use serde::{Deserialize, Serialize};

#[derive(Clone, Debug, Serialize, Deserialize, Collection)]
#[collection(name = "messages")]
#[index(folder, received)]
#[index(folder, is_read, name = by_state)]
struct Message {
    folder: String,
    received: u64,
    is_read: bool,
    subject: String,
}

#[tokio::main]
async fn main() -> Result<(), bonsaidb::core::Error> {
    let place = tempfile::tempdir().expect("a temporary folder");
    let db = AsyncDatabase::open::<Message>(StorageConfiguration::new(place.path())).await?;
    let subjects = ["Hello", "Lunch?", "You have won", "Minutes", "Lunch!"];
    let messages = subjects
        .iter()
        .zip(100..)
        .map(|(subject, received)| Message {
            folder: if subject.contains("won") {
                "spam"
            } else {
                "inbox"
            }
            .to_owned(),
            received,
            is_read: false,
            subject: subject.to_string(),
        });
    Message::push_all_async(messages, &db).await?;

    let newest = Message::by_folder_and_received_async(&db)
        .with_first_field("inbox")
        .descending()
        .limit(3);
    for mut message in newest.documents().await? {
        println!("{}", message.contents.subject);
        message.contents.is_read = true;
        message.update_async(&db).await?;
    }

    let unread = ("inbox".to_owned(), false);
    let unread = Message::by_state_async(&db)
        .with_key(&unread)
        .count()
        .await?;
    println!("{unread} unread");
    assert_eq!(unread, 1);
    Ok(())
}

#[test]
fn runs() {
    main().unwrap();
}
