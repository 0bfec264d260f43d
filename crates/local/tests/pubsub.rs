//! Tests of pub/sub with many topics, and with slow subscribers.

use bonsaidb_core::pubsub::{PubSub, Subscriber};
use bonsaidb_local::Database;
use bonsaidb_local::config::{Builder, StorageConfiguration};

#[test]
fn a_subscriber_that_never_reads_keeps_the_newest_messages() {
    let folder = tempfile::tempdir().unwrap();
    let configuration = StorageConfiguration::new(folder.path()).subscriber_bytes(100_000);
    let db = Database::open::<()>(configuration).unwrap();
    let [sleeper, reader] = [(); 2].map(|()| db.create_subscriber().unwrap());
    for subscriber in [&sleeper, &reader] {
        subscriber.subscribe_to(&"t").unwrap();
    }
    for number in 0..5_000_u32 {
        db.publish(&"t", &number).unwrap();
        let read = reader.receiver().try_receive().unwrap();
        assert_eq!(read.payload::<u32>().unwrap(), number);
    }
    let lost = sleeper.receiver().lost();
    assert!(lost > 4_000 && lost < 5_000, "{lost}");
    let next = sleeper.receiver().receive().unwrap();
    assert_eq!(u64::from(next.payload::<u32>().unwrap()), lost);
    assert_eq!(reader.receiver().lost(), 0);
    // A single message over the queue limit is still delivered.
    db.publish(&"t", &"x".repeat(1_000_000)).unwrap();
    let large = reader.receiver().receive().unwrap();
    assert!(large.payload.len() > 1_000_000);
}

#[test]
fn a_hundred_thousand_topics_are_subscribed_and_unsubscribed() {
    const TOPICS: u32 = 100_000;
    let folder = tempfile::tempdir().unwrap();
    let db = Database::open::<()>(StorageConfiguration::new(folder.path())).unwrap();
    let subscribers = [(); 2].map(|()| db.create_subscriber().unwrap());
    for topic in 0..TOPICS {
        for subscriber in &subscribers {
            subscriber.subscribe_to(&topic).unwrap();
        }
    }
    let topics = (0..TOPICS).step_by(1_000).collect::<Vec<_>>();
    db.publish_to_all(&topics, &()).unwrap();
    let [first, second] = subscribers;
    drop(first);
    db.publish(&1_u32, &()).unwrap();
    let receiver = second.receiver().clone();
    drop(second);
    assert_eq!(receiver.count(), 101);
}

#[test]
fn closing_the_storage_ends_receivers() {
    let folder = tempfile::tempdir().unwrap();
    let db = Database::open::<()>(StorageConfiguration::new(folder.path())).unwrap();
    let subscriber = db.create_subscriber().unwrap();
    subscriber.subscribe_to(&"t").unwrap();
    let waiting = subscriber.receiver().clone();
    let waiting = std::thread::spawn(move || waiting.count());
    db.publish(&"t", &1).unwrap();
    drop(db);
    assert_eq!(waiting.join().unwrap(), 1);
    drop(subscriber);
}
