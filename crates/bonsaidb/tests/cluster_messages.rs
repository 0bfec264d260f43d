//! Tests of pub/sub when publishers and subscribers move between nodes: messages arrive at most once, and in order.

use bonsaidb::client::AsyncClient;
use bonsaidb::core::connection::AsyncStorageConnection;
use bonsaidb::core::internal::request::RequestContext;
use bonsaidb::core::internal::request::write::WriteToken;
use bonsaidb::core::pubsub::{AsyncPubSub, AsyncSubscriber};
use bonsaidb::local::AsyncDatabase;

use crate::cluster_clients::{TestNode, wait_until};

/// Publishes `number` as the write with that number of one client.
async fn publish(node: &TestNode, number: u16) {
    let token = Some(WriteToken {
        client: [1; 16],
        slot: number,
        number: number.into(),
    });
    let database = node.server().database::<()>("test").await.unwrap();
    let database = AsyncDatabase::clone(&database).with_context(RequestContext {
        token,
        ..RequestContext::default()
    });
    database.publish(&"topic", &number).await.unwrap();
}

async fn subscribe<D: AsyncPubSub>(database: D) -> D::Subscriber {
    let subscriber = database.create_subscriber().await.unwrap();
    subscriber.subscribe_to(&"topic").await.unwrap();
    subscriber
}

/// Returns the next number, and the count of losses.
async fn next(subscriber: &impl AsyncSubscriber) -> (u16, u64) {
    let message = subscriber.receiver().receive_async().await.unwrap();
    assert_eq!(message.topic::<String>().unwrap(), "topic");
    (message.payload().unwrap(), subscriber.receiver().lost())
}

#[tokio::test(flavor = "multi_thread")]
async fn overtaken_messages_are_counted_and_a_retry_on_a_restarted_node_is_dropped() {
    let mut leader = TestNode::new(None).await;
    let replica = TestNode::new(Some(&leader)).await;
    let client = AsyncClient::build(replica.url())
        .with_url(leader.url())
        .build()
        .unwrap();
    let moving = subscribe(client.database::<()>("test").await.unwrap()).await;
    let staying = subscribe(replica.server().database::<()>("test").await.unwrap()).await;

    // The publisher has moved from the leader, which passes its backlog on late.
    publish(&replica, 2).await;
    assert_eq!([next(&moving).await, next(&staying).await], [(2, 0); 2]);
    for number in 1..=3 {
        publish(&leader, number).await;
    }
    assert_eq!([next(&moving).await, next(&staying).await], [(3, 1); 2]);

    leader.stop().await;
    leader.start().await;
    replica.node().stop().await; // Its server still answers.
    wait_until(async || moving.receiver().lost() == 2).await;
    for number in 3..=4 {
        publish(&leader, number).await;
    }
    assert_eq!(next(&moving).await, (4, 2));
}

#[tokio::test(flavor = "multi_thread")]
async fn concurrent_messages_of_one_client_all_arrive() {
    let leader = TestNode::new(None).await;
    let replica = TestNode::new(Some(&leader)).await;
    // A second address makes the client stamp its messages. Nobody listens there, because a client that leaves a busy node misses some.
    let client = AsyncClient::build(replica.url())
        .with_url("ws://127.0.0.1:1".parse().unwrap())
        .build()
        .unwrap();
    let database = client.database::<()>("test").await.unwrap();
    let near = subscribe(database.clone()).await;
    let far = subscribe(leader.server().database::<()>("test").await.unwrap()).await;
    let publishers = vec![database.clone(); 500]
        .into_iter()
        .map(|database| async move { database.publish(&"topic", &1).await.unwrap() });
    publishers
        .collect::<tokio::task::JoinSet<_>>()
        .join_all()
        .await;
    database.publish(&"topic", &2).await.unwrap();
    for expected in [1; 500].into_iter().chain([2]) {
        assert_eq!([next(&near).await, next(&far).await], [(expected, 0); 2]);
    }
}
