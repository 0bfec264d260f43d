//! Tests of the HTTP event stream for the change feed and pub/sub, including resumption after a reconnect.

use std::collections::BTreeSet;

use bonsaidb_core::connection::AsyncConnection;
use bonsaidb_http::internal::gateway::Method;
use serde_json::{Value, json};

use crate::stream_fixture::{CARTS, Fixture, ORDERS, request, stream};

const CHANGES: &str = "/db/shop/events?changes=orders";

#[tokio::test(flavor = "multi_thread")]
async fn changes_have_event_ids_and_messages_have_none() {
    let fixture = Fixture::new().await;
    let both = "/db/shop/events?changes=orders&changes=carts&topics=chat";
    let mut events = fixture.stream(both).await;
    // The position comes first, in case the connection ends before any change.
    let begin = events.next().await.unwrap();
    assert_eq!(
        (begin.id.parse::<u64>().is_ok(), begin.data),
        (true, Value::Null)
    );

    fixture
        .write(Method::Post, "/db/shop/topics/chat", &json!("hello"))
        .await;
    let message = events.next().await.unwrap();
    let expected = json!({"topic": "chat", "message": "hello"});
    assert_eq!((&*message.id, message.data), ("", expected));
    for (target, collection) in [(ORDERS, "orders"), (CARTS, "carts")] {
        let document = json!({"status": "open", "total": 1, "items": 1});
        fixture.write(Method::Post, target, &document).await;
        let change = events.next().await.unwrap();
        assert_eq!(change.id, change.data["transaction"].to_string());
        assert_eq!(
            change.data["changes"],
            json!([{"collection": collection, "id": 1}])
        );
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_resumed_stream_has_no_gaps_or_duplicates() {
    const WRITERS: u64 = 4;
    const ORDERS_EACH: u64 = 100;
    let fixture = Fixture::new().await;
    let write = async || {
        for _ in 0..ORDERS_EACH {
            fixture.add_order(1).await;
        }
    };
    let read = async || {
        let (mut seen, mut last) = (BTreeSet::new(), "0".to_owned());
        // The connection ends now and then, also before anything has changed.
        for turn in 0.. {
            let again = stream(CHANGES).with_header("Last-Event-ID", last.clone());
            let mut events = fixture.stream_as(&fixture.storage, again).await;
            for _ in 0..=turn % 4 {
                let event = events.next().await.unwrap();
                last = event.id;
                for change in event.data["changes"].as_array().into_iter().flatten() {
                    let id = change["id"].as_u64().unwrap();
                    assert!(seen.insert(id), "{id} came twice");
                }
                if seen.len() as u64 == WRITERS * ORDERS_EACH {
                    return seen;
                }
            }
        }
        seen
    };
    let (seen, ..) = tokio::join!(read(), write(), write(), write(), write());
    assert_eq!(seen, (1..=WRITERS * ORDERS_EACH).collect());
}

#[tokio::test(flavor = "multi_thread")]
async fn resuming_after_trimmed_changes_fails() {
    let fixture = Fixture::with_retention(3).await;
    for _ in 0..10 {
        fixture.add_order(1).await;
    }
    let shop = fixture.storage.database_by_name("shop").await.unwrap();
    AsyncConnection::compact(&shop).await.unwrap();
    let newest = shop.last_transaction_id().await.unwrap().unwrap();
    for (last, status) in [
        (1, 410),
        (newest + 1, 410),
        (newest - 2, 200),
        (newest, 200),
    ] {
        let events = stream(CHANGES).with_header("Last-Event-ID", last.to_string());
        let lines = request(Method::Get, &format!("{CHANGES}&after={last}"));
        for request in [events, lines] {
            let response = fixture.send_as(&fixture.storage, request).await;
            assert_eq!(response.status, status, "{last} of {newest}");
        }
    }
}
