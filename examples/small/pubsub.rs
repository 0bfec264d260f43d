//! An example of pub/sub: two threads exchange messages, and a third one listens.

use std::thread;

use bonsaidb::core::Error;
use bonsaidb::core::pubsub::{PubSub, Subscriber};
use bonsaidb::local::Database;
use bonsaidb::local::config::{Builder, StorageConfiguration};

/// Replies to each number with the next one on another topic, until `last`.
fn play(db: &Database, player: &impl Subscriber, answer_on: &str, last: u32) -> Result<(), Error> {
    for message in player.receiver().clone() {
        let number: u32 = message.payload()?;
        if number < last {
            db.publish(&answer_on, &(number + 1))?;
        }
        if number + 1 >= last {
            break;
        }
    }
    Ok(())
}

fn main() -> Result<(), Box<dyn std::error::Error>> {
    let folder = tempfile::tempdir()?;
    let db = Database::open::<()>(StorageConfiguration::new(folder.path()))?;

    // Subscribe first: messages are not stored.
    let (first, second, listener) = (
        db.create_subscriber()?,
        db.create_subscriber()?,
        db.create_subscriber()?,
    );
    first.subscribe_to(&"ping")?;
    second.subscribe_to(&"pong")?;
    for topic in ["ping", "pong"] {
        listener.subscribe_to(&topic)?;
    }

    db.publish(&"ping", &1_u32)?;
    thread::scope(|scope| {
        let players = [(&first, "pong"), (&second, "ping")]
            .map(|(player, answer_on)| scope.spawn(|| play(&db, player, answer_on, 6)));
        for player in players {
            player.join().expect("players do not panic")?;
        }
        Ok::<_, Error>(())
    })?;
    for message in listener.receiver().clone().take(6) {
        println!(
            "{}: {}",
            message.topic::<String>()?,
            message.payload::<u32>()?
        );
    }
    Ok(())
}

#[test]
fn runs() {
    main().unwrap();
}
