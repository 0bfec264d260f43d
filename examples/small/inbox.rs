//! An example of async index queries: the newest messages of a mail folder, and its unread count.

use bonsaidb::prelude::*;
use serde::{Deserialize, Serialize};

#[derive(Clone, Debug, Serialize, Deserialize, Collection)]
#[collection(name = "messages")]
#[index(folder, received)]
#[index(folder, where = |m| m.is_read.eq(false))]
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

    let inbox = Message::find_async(&db).filter(|m| m.folder.eq("inbox"));
    let newest = inbox.clone().order_by(|m| m.received.desc()).limit(3);
    for mut message in newest.documents().await? {
        println!("{}", message.contents.subject);
        message.contents.is_read = true;
        message.update_async(&db).await?;
    }

    let unread = inbox.filter(|m| m.is_read.eq(false)).count().await?;
    println!("{unread} unread");
    assert_eq!(unread, 1);
    Ok(())
}

#[test]
fn runs() {
    main().unwrap();
}
