//! Tests of live queries, which push a new result after each change: invalidation, permissions and shared evaluation.

use std::sync::atomic::{AtomicBool, Ordering::Relaxed};
use std::time::Duration;

use bonsaidb_core::admin::PermissionGroup;
use bonsaidb_core::connection::{AsyncStorageConnection, IdentityReference};
use bonsaidb_core::permissions::bonsai::{
    BonsaiAction, DatabaseAction, DocumentAction, database_resource_name,
};
use bonsaidb_core::permissions::{Permissions, Statement};
use bonsaidb_core::schema::SerializedCollection;
use bonsaidb_http::internal::gateway::{Access, Live, Method, Problem, respond};
use serde_json::{Value, json};
use tokio::time::timeout;

use crate::stream_fixture::{CARTS, Fixture, ORDERS, TIMEOUT, stream};

const TOTAL: &str = "/db/shop/views/orders/by-status?reduce";

#[tokio::test(flavor = "multi_thread")]
async fn only_a_changed_result_causes_an_event() {
    let fixture = Fixture::new().await;
    let mut total = fixture.stream(TOTAL).await;
    assert_eq!(total.data().await, 0);
    for expected in [3, 6] {
        fixture
            .write(Method::Post, CARTS, &json!({"items": 1}))
            .await;
        fixture
            .write(Method::Put, "/db/shop/kv/a", &json!(expected))
            .await;
        fixture.add_order(3).await;
        assert_eq!(total.data().await, expected);
    }
    assert_eq!(fixture.live.evaluations(), 3);
}

#[tokio::test(flavor = "multi_thread")]
async fn listeners_share_one_evaluation() {
    let fixture = Fixture::new().await;
    let mut streams = Vec::new();
    for _ in 0..1_000 {
        streams.push(fixture.stream(TOTAL).await);
    }
    for expected in [0, 5] {
        for stream in &mut streams {
            assert_eq!(stream.data().await, expected);
        }
        if expected == 0 {
            fixture.add_order(5).await;
        }
    }
    assert_eq!((fixture.live.evaluations(), fixture.live.groups()), (2, 1));

    drop(streams);
    let ended = async {
        while fixture.live.groups() > 0 {
            tokio::time::sleep(Duration::from_millis(1)).await;
        }
    };
    timeout(TIMEOUT, ended).await.unwrap();
}

#[tokio::test(flavor = "multi_thread")]
async fn changes_during_an_evaluation_are_not_missed() {
    let fixture = Fixture::new().await;
    let mut total = fixture.stream(TOTAL).await;
    let writing = async {
        for _ in 0..200 {
            fixture.add_order(1).await;
        }
    };
    let reading = async { while total.data().await != 200 {} };
    tokio::join!(writing, reading);
}

/// Regression: the stream kept the error until the next write.
#[tokio::test(flavor = "multi_thread")]
async fn an_unavailable_query_is_evaluated_again_without_a_change() {
    static IS_UNAVAILABLE: AtomicBool = AtomicBool::new(false);
    let mut fixture = Fixture::new().await;
    fixture.live = Live::new(
        fixture.storage.clone(),
        |storage, request| {
            Box::pin(async move {
                if IS_UNAVAILABLE.swap(false, Relaxed) {
                    return Problem::new(503, "unavailable", "there is no leader").into();
                }
                respond(&storage, Access::default(), request).await
            })
        },
        |_, task| drop(tokio::spawn(task)),
    );
    let mut total = fixture.stream(TOTAL).await;
    assert_eq!(total.data().await, 0);
    IS_UNAVAILABLE.store(true, Relaxed);
    fixture.add_order(3).await;
    let mut event = total.next().await.unwrap();
    // A slow reader gets only the latest event.
    if event.name == "problem" {
        event = total.next().await.unwrap();
    }
    assert_eq!(event.data, 3);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_revoked_permission_ends_the_stream() {
    let fixture = Fixture::new().await;
    let admin = fixture.storage.admin().await;
    let reads = BonsaiAction::Database(DatabaseAction::Document(DocumentAction::List));
    let statement = Statement::for_resource(database_resource_name("shop")).allowing(&reads);
    let group = PermissionGroup {
        name: "readers".to_owned(),
        statements: vec![statement],
    };
    let mut group = group.push_into_async(&admin).await.unwrap();
    fixture.storage.create_user("ada").await.unwrap();
    let joined = fixture
        .storage
        .add_permission_group_to_user("ada", "readers");
    joined.await.unwrap();
    let ada = fixture
        .storage
        .assume_identity(IdentityReference::user("ada").unwrap());
    let ada = ada.await.unwrap();

    let mut orders = fixture.stream_as(&ada, stream(ORDERS)).await;
    assert_eq!(orders.data().await["items"], json!([]));
    fixture.add_order(1).await;
    assert_eq!(orders.data().await["items"][0]["id"], 1);

    group.contents.statements.clear();
    group.update_async(&admin).await.unwrap();
    fixture.add_order(2).await;
    let last = orders.next().await.unwrap();
    assert_eq!(
        (&*last.name, &last.data["status"]),
        ("problem", &json!(403))
    );
    assert_eq!(orders.next().await, None);
    assert_eq!(fixture.send_as(&ada, stream(ORDERS)).await.status, 403);
}

#[tokio::test(flavor = "multi_thread")]
async fn different_permissions_are_evaluated_separately() {
    let fixture = Fixture::new().await;
    let nothing = fixture
        .storage
        .with_effective_permissions(Permissions::default());
    let _all = fixture.stream(ORDERS).await;
    let response = fixture.send_as(&nothing.unwrap(), stream(ORDERS)).await;
    assert_eq!(response.status, 403);
    let hidden = fixture.send_as(&fixture.storage, stream("/db/hidden/docs/orders"));
    assert_eq!(hidden.await.status, 404);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_live_document_survives_deletion_and_recreation() {
    let fixture = Fixture::new().await;
    let target = "/db/shop/docs/orders/7";
    assert_eq!(
        fixture
            .send_as(&fixture.storage, stream(target))
            .await
            .status,
        404
    );
    let order = json!({"status": "open", "total": 1});
    fixture.write(Method::Put, target, &order).await;
    let mut document = fixture.stream(target).await;
    assert_eq!(document.data().await, order);

    fixture.write(Method::Delete, target, &Value::Null).await;
    let problem = document.next().await.unwrap();
    assert_eq!(problem.name, "problem");
    assert_eq!(problem.data["type"], "urn:bonsaidb:document-not-found");
    fixture.write(Method::Put, target, &order).await;
    // A new listener does not get the stale error.
    assert_eq!(fixture.stream(target).await.data().await, order);
    assert_eq!(document.data().await, order);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_live_query_survives_the_recreation_of_its_database() {
    let fixture = Fixture::new().await;
    fixture.add_order(1).await;
    fixture.write(Method::Put, "/db/shop/kv/a", &json!(1)).await;
    let mut names = fixture.stream("/db").await;
    assert_eq!(names.data().await[1]["name"], "shop");
    let mut total = fixture.stream(TOTAL).await;
    assert_eq!(total.data().await, 1);
    let mut key = fixture.stream("/db/shop/kv/a").await;
    assert_eq!(key.data().await, 1);

    fixture
        .write(Method::Delete, "/db/shop?confirm=shop", &Value::Null)
        .await;
    for stream in [&mut total, &mut key] {
        let problem = stream.next().await.unwrap();
        assert_eq!(problem.data["type"], "urn:bonsaidb:database-not-found");
    }
    assert_eq!(names.data().await[1], Value::Null);
    fixture.create().await;
    fixture.add_order(2).await;
    fixture.write(Method::Put, "/db/shop/kv/a", &json!(2)).await;
    for stream in [&mut total, &mut key] {
        // The new database may be seen before it has anything.
        while stream.next().await.unwrap().data != 2 {}
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn kv_entries_support_live_queries() {
    let fixture = Fixture::new().await;
    let target = "/db/shop/kv/a";
    fixture.write(Method::Put, target, &json!("one")).await;
    let mut key = fixture.stream(target).await;
    assert_eq!(key.data().await, "one");
    let mut keys = fixture.stream("/db/shop/kv").await;
    assert_eq!(keys.data().await["items"], json!(["a"]));

    fixture.write(Method::Put, target, &json!("two")).await;
    assert_eq!(key.data().await, "two");
    fixture
        .write(Method::Put, "/db/shop/kv/b?ttl=1", &json!(1))
        .await;
    assert_eq!(keys.data().await["items"], json!(["a", "b"]));
    assert_eq!(keys.data().await["items"], json!(["a"]), "it has expired");
}

#[tokio::test(flavor = "multi_thread")]
async fn last_event_id_skips_an_unchanged_result() {
    let fixture = Fixture::new().await;
    let first = fixture.stream(TOTAL).await.next().await.unwrap();
    let again = || stream(TOTAL).with_header("Last-Event-ID", &*first.id);
    let mut total = fixture.stream_as(&fixture.storage, again()).await;
    assert!(total.is_quiet().await);
    fixture.add_order(4).await;
    assert_eq!(total.data().await, 4);
    // It has changed while the client was away.
    let mut total = fixture.stream_as(&fixture.storage, again()).await;
    assert_eq!(total.data().await, 4);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_slow_listener_gets_only_the_latest_result() {
    let fixture = Fixture::new().await;
    let mut slow = fixture.stream(TOTAL).await;
    let mut fast = fixture.stream(TOTAL).await;
    assert_eq!(fast.data().await, 0);
    for total in 1..=5 {
        fixture.add_order(1).await;
        assert_eq!(fast.data().await, total);
    }
    assert_eq!(slow.data().await, 5);
    assert!(slow.is_quiet().await);
}

#[tokio::test(flavor = "multi_thread")]
async fn routes_without_live_queries_are_rejected() {
    let fixture = Fixture::new().await;
    assert_eq!(
        fixture
            .send_as(&fixture.storage, stream("/problems"))
            .await
            .status,
        406
    );
    let without = respond(&fixture.storage, Access::default(), stream(TOTAL)).await;
    assert_eq!(without.status, 406);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_filtered_query_runs_again_only_after_a_write_that_matches() {
    let fixture = Fixture::new().await;
    let mut large = fixture
        .stream(&format!("{ORDERS}?where=total>10&count"))
        .await;
    let mut total = fixture.stream(TOTAL).await;
    assert_eq!(
        (large.data().await, total.data().await),
        (json!(0), json!(0))
    );
    // Each event of the other query proves that the write has been announced.
    for expected in 1..=3 {
        fixture.add_order(1).await;
        assert_eq!(total.data().await, expected);
    }
    assert_eq!(fixture.live.evaluations(), 2 + 3);
    for (total, expected) in [(11, 1), (2, 0)] {
        fixture
            .write(
                Method::Patch,
                &format!("{ORDERS}/1"),
                &json!({ "total": total }),
            )
            .await;
        assert_eq!(large.data().await, expected);
    }
    let misspelt = stream(&format!("{ORDERS}?where=totl>10"));
    assert_eq!(
        fixture.send_as(&fixture.storage, misspelt).await.status,
        400
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn a_newer_page_token_is_no_new_result() {
    let fixture = Fixture::new().await;
    fixture.add_order(1).await;
    let mut events = Vec::new();
    // Another target makes another group, which evaluates the query again.
    for target in ["limit=1", "limit=1&"] {
        fixture.add_order(2).await;
        let mut page = fixture.stream(&format!("{ORDERS}?{target}")).await;
        events.push(page.next().await.unwrap());
    }
    assert_ne!(events[0].data["after"], events[1].data["after"]);
    assert_eq!(events[0].id, events[1].id);
}

#[tokio::test(flavor = "multi_thread")]
async fn live_queries_give_the_restored_result() {
    let (fixture, backup) = (Fixture::new().await, tempfile::tempdir().unwrap());
    fixture
        .storage
        .backup(backup.path().to_owned())
        .await
        .unwrap();
    fixture.add_order(1).await;
    let mut streams = Vec::new();
    for target in [TOTAL, &format!("{ORDERS}?count&where=total%3E0")] {
        let mut stream = fixture.stream(target).await;
        assert_eq!(stream.data().await, 1);
        streams.push(stream);
    }
    let options = bonsaidb_local::RestoreOptions::default()
        .only("shop")
        .replace();
    fixture
        .storage
        .restore_with(backup.path().to_owned(), options)
        .await
        .unwrap();
    for expected in [0, 1] {
        for stream in &mut streams {
            assert_eq!(stream.data().await, expected);
        }
        fixture.add_order(1).await;
    }
}
