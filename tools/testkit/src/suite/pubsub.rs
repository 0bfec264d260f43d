//! Conformance tests of pub/sub.

use bonsaidb_core::Error;
use bonsaidb_core::admin::{PermissionGroup, User};
use bonsaidb_core::permissions::bonsai::{
    BonsaiAction, DatabaseAction, PubSubAction, database_resource_name, pubsub_topic_resource_name,
};
use bonsaidb_core::permissions::{Permissions, Statement};
use bonsaidb_core::pubsub::{Disconnected, Message, Receiver, TryReceiveError};
use bonsaidb_core::schema::SerializedCollection;
use bonsaidb_macros::twin;

behaviours! { $ pubsub:
    a_message_reaches_the_subscribers_of_its_topic,
    equal_topics_share_one_subscription,
    a_message_to_several_topics_comes_once_for_each,
    messages_come_in_the_order_of_their_publisher,
    topics_belong_to_one_database,
    unsubscribing_ends_a_topic,
    receivers_keep_queued_messages_after_the_subscriber_is_dropped,
    clones_of_a_receiver_share_the_messages,
    each_topic_has_a_permission_of_its_own,
    a_subscriber_ends_with_its_session,
    revoking_a_permission_ends_its_subscriptions,
}

/// Receives all messages before the text "end". Over a network, delivery takes a while.
#[twin]
async fn texts_async(receiver: &Receiver) -> Vec<String> {
    let mut texts = Vec::new();
    loop {
        let message = receiver.receive_async().await.unwrap();
        match message.payload::<String>().unwrap() {
            text if text == "end" => return texts,
            text => texts.push(text),
        }
    }
}

#[twin]
mod behaviours_async {
    use bonsaidb_core::connection::{AsyncConnection, AsyncStorageConnection};
    use bonsaidb_core::pubsub::{AsyncPubSub, AsyncSubscriber};

    use super::*;
    use crate::suite::schema::{Basic, Keys};
    use crate::suite::{AsyncFixture, basic_async, concurrently_async, pause_async};

    pub async fn a_message_reaches_the_subscribers_of_its_topic<F: AsyncFixture>(fixture: &F) {
        let db = basic_async(fixture).await;
        db.publish(&"a", &"to no subscriber").await.unwrap();
        let first = db.create_subscriber().await.unwrap();
        let second = db.create_subscriber().await.unwrap();
        let empty = first.receiver().try_receive();
        assert_eq!(empty.unwrap_err(), TryReceiveError::Empty);
        first.subscribe_to(&"a").await.unwrap();
        second.subscribe_to(&"a").await.unwrap();
        second.subscribe_to(&"a").await.unwrap();
        second.subscribe_to(&"b").await.unwrap();
        db.publish(&"a", &"1").await.unwrap();
        db.publish(&"b", &"2").await.unwrap();
        db.publish(&"c", &"3").await.unwrap();
        db.publish_bytes(b"raw".to_vec(), b"4".to_vec())
            .await
            .unwrap();
        db.publish(&"a", &"end").await.unwrap();
        assert_eq!(texts_async(first.receiver()).await, ["1"]);
        assert_eq!(texts_async(second.receiver()).await, ["1", "2"]);
        first.subscribe_to_bytes(b"raw".to_vec()).await.unwrap();
        db.publish_bytes(b"raw".to_vec(), b"5".to_vec())
            .await
            .unwrap();
        let message = first.receiver().receive_async().await.unwrap();
        assert_eq!(
            (&message.topic[..], &message.payload[..]),
            (&b"raw"[..], &b"5"[..])
        );
    }

    pub async fn equal_topics_share_one_subscription<F: AsyncFixture>(fixture: &F) {
        let db = basic_async(fixture).await;
        let subscriber = db.create_subscriber().await.unwrap();
        subscriber.subscribe_to(&String::from("1")).await.unwrap();
        db.publish(&"1", &"text").await.unwrap();
        db.publish(&1_u8, &"number").await.unwrap();
        db.publish(&"1", &"end").await.unwrap();
        let message = subscriber.receiver().receive_async().await.unwrap();
        assert_eq!(message.topic::<String>().unwrap(), "1");
        assert!(texts_async(subscriber.receiver()).await.is_empty());
    }

    pub async fn a_message_to_several_topics_comes_once_for_each<F: AsyncFixture>(fixture: &F) {
        let db = basic_async(fixture).await;
        let subscriber = db.create_subscriber().await.unwrap();
        for topic in ["a", "b"] {
            subscriber.subscribe_to(&topic).await.unwrap();
        }
        db.publish_to_all(&["a", "b", "c"], &"all").await.unwrap();
        let topics = [b"x".to_vec(), b"y".to_vec()];
        db.publish_bytes_to_all(topics, Vec::new()).await.unwrap();
        for topic in ["a", "b"] {
            let message = subscriber.receiver().receive_async().await.unwrap();
            assert_eq!(message.topic::<String>().unwrap(), topic);
            assert_eq!(message.payload::<String>().unwrap(), "all");
        }
        db.publish(&"a", &"end").await.unwrap();
        assert!(texts_async(subscriber.receiver()).await.is_empty());
    }

    async fn publish_many<D: AsyncPubSub>(db: D, publisher: u32) {
        for number in 0..200_u32 {
            db.publish(&"t", &(publisher, number)).await.unwrap();
        }
    }

    pub async fn messages_come_in_the_order_of_their_publisher<F: AsyncFixture>(fixture: &F) {
        let db = basic_async(fixture).await;
        let subscriber = db.create_subscriber().await.unwrap();
        subscriber.subscribe_to(&"t").await.unwrap();
        concurrently_async(4, &db, publish_many::<F::Database>).await;
        let mut next = [0; 4];
        for _ in 0..800 {
            let message = subscriber.receiver().receive_async().await.unwrap();
            let (publisher, number) = message.payload::<(u32, u32)>().unwrap();
            let next = &mut next[publisher as usize];
            assert_eq!(number, *next);
            *next += 1;
        }
        assert_eq!(subscriber.receiver().lost(), 0);
    }

    pub async fn topics_belong_to_one_database<F: AsyncFixture>(fixture: &F) {
        let db = basic_async(fixture).await;
        let storage = db.storage();
        let other = storage
            .create_database::<Keys>("other", false)
            .await
            .unwrap();
        let subscriber = db.create_subscriber().await.unwrap();
        subscriber.subscribe_to(&"t").await.unwrap();
        other.publish(&"t", &"other").await.unwrap();
        let same = storage.database::<Basic>("basic").await.unwrap();
        same.publish(&"t", &"same").await.unwrap();
        same.publish(&"t", &"end").await.unwrap();
        assert_eq!(texts_async(subscriber.receiver()).await, ["same"]);
    }

    pub async fn unsubscribing_ends_a_topic<F: AsyncFixture>(fixture: &F) {
        let db = basic_async(fixture).await;
        let subscriber = db.create_subscriber().await.unwrap();
        for topic in ["a", "b"] {
            subscriber.subscribe_to(&topic).await.unwrap();
        }
        subscriber.unsubscribe_from(&"a").await.unwrap();
        subscriber.unsubscribe_from(&"never").await.unwrap();
        db.publish_to_all(&["a", "b"], &"x").await.unwrap();
        db.publish(&"b", &"end").await.unwrap();
        assert_eq!(texts_async(subscriber.receiver()).await, ["x"]);
    }

    pub async fn receivers_keep_queued_messages_after_the_subscriber_is_dropped<F: AsyncFixture>(
        fixture: &F,
    ) {
        let db = basic_async(fixture).await;
        let subscriber = db.create_subscriber().await.unwrap();
        subscriber.subscribe_to(&"t").await.unwrap();
        db.publish(&"t", &"before").await.unwrap();
        let receiver = subscriber.receiver().clone();
        drop(subscriber);
        let message = receiver.receive_async().await.unwrap();
        assert_eq!(message.payload::<String>().unwrap(), "before");
        assert_eq!(receiver.receive_async().await.unwrap_err(), Disconnected);
        assert_eq!(
            receiver.try_receive().unwrap_err(),
            TryReceiveError::Disconnected
        );
        assert_eq!(receiver.into_iter().count(), 0);
    }

    pub async fn clones_of_a_receiver_share_the_messages<F: AsyncFixture>(fixture: &F) {
        let db = basic_async(fixture).await;
        let subscriber = db.create_subscriber().await.unwrap();
        subscriber.subscribe_to(&"t").await.unwrap();
        let (first, second) = (subscriber.receiver().clone(), subscriber.receiver().clone());
        for text in ["1", "2", "3"] {
            db.publish(&"t", &text).await.unwrap();
        }
        db.publish(&"t", &"end").await.unwrap();
        let taken = first.receive_async().await.unwrap();
        assert_eq!(taken.payload::<String>().unwrap(), "1");
        assert_eq!(texts_async(&second).await, ["2", "3"]);
    }

    pub async fn each_topic_has_a_permission_of_its_own<F: AsyncFixture>(fixture: &F) {
        let db = basic_async(fixture).await;
        let action = |action| BonsaiAction::Database(DatabaseAction::PubSub(action));
        let topic = |topic: &str| {
            let message = Message::new(topic, "").unwrap();
            pubsub_topic_resource_name("basic", &message.topic).to_owned()
        };
        let database = database_resource_name("basic").to_owned();
        let permissions = Permissions::from(vec![
            Statement::for_resource(database).allowing(&action(PubSubAction::CreateSuscriber)),
            Statement::for_resource(topic("heard")).allowing(&action(PubSubAction::SubscribeTo)),
            Statement::for_resource(topic("said")).allowing(&action(PubSubAction::Publish)),
        ]);
        let storage = fixture.restricted(&db.storage(), permissions).await;
        let limited = storage.database::<Basic>("basic").await.unwrap();
        let subscriber = limited.create_subscriber().await.unwrap();
        subscriber.subscribe_to(&"heard").await.unwrap();
        limited.publish(&"said", &"x").await.unwrap();
        let denied = [
            subscriber.subscribe_to(&"said").await,
            subscriber.unsubscribe_from(&"heard").await,
            limited.publish(&"heard", &"x").await,
            limited.publish_to_all(&["said", "heard"], &"x").await,
        ];
        for denied in denied {
            assert_error!(denied, Error::PermissionDenied(_));
        }
        db.publish(&"heard", &"y").await.unwrap();
        db.publish(&"heard", &"end").await.unwrap();
        assert_eq!(texts_async(subscriber.receiver()).await, ["y"]);
        let nothing = fixture
            .restricted(&db.storage(), Permissions::default())
            .await;
        let nothing = nothing.database::<Basic>("basic").await.unwrap();
        assert_error!(
            nothing.create_subscriber().await,
            Error::PermissionDenied(_)
        );
    }

    pub async fn a_subscriber_ends_with_its_session<F: AsyncFixture>(fixture: &F) {
        let db = basic_async(fixture).await;
        let storage = fixture
            .restricted(&db.storage(), Permissions::allow_all())
            .await;
        let limited = storage.database::<Basic>("basic").await.unwrap();
        let subscriber = limited.create_subscriber().await.unwrap();
        subscriber.subscribe_to(&"t").await.unwrap();
        drop(storage);
        db.publish(&"t", &"before").await.unwrap();
        let message = subscriber.receiver().receive_async().await.unwrap();
        assert_eq!(message.payload::<String>().unwrap(), "before");
        drop(limited);
        assert_eq!(
            subscriber.receiver().receive_async().await.unwrap_err(),
            Disconnected
        );
    }

    pub async fn revoking_a_permission_ends_its_subscriptions<F: AsyncFixture>(fixture: &F) {
        let db = basic_async(fixture).await;
        let storage = db.storage();
        let everything = vec![Statement::allow_all_for_any_resource()];
        let group = PermissionGroup::named("all").with_group_ids(everything);
        group.push_into_async(&storage.admin().await).await.unwrap();
        storage.create_user("ada").await.unwrap();
        storage
            .add_permission_group_to_user("ada", "all")
            .await
            .unwrap();
        let ada = User::assume_identity_async("ada", &storage).await.unwrap();
        let own = ada.database::<Basic>("basic").await.unwrap();
        let subscriber = own.create_subscriber().await.unwrap();
        subscriber.subscribe_to(&"t").await.unwrap();
        db.publish(&"t", &0).await.unwrap();
        assert!(subscriber.receiver().receive_async().await.is_ok());
        storage
            .remove_permission_group_from_user("ada", "all")
            .await
            .unwrap();
        // The revocation takes effect after a short delay.
        for number in 1.. {
            db.publish(&"t", &number).await.unwrap();
            pause_async().await;
            if subscriber.receiver().try_receive().is_err() {
                break;
            }
        }
    }
}
