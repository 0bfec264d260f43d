//! Tests of the requests that a server relays to other nodes, and of its workers while they wait.

use std::time::Duration;

use bonsaidb::client::AsyncClient;
use bonsaidb::core::connection::{AsyncConnection, AsyncStorageConnection, ReadLevel};
use bonsaidb::core::document::{DocumentId, OwnedDocument};
use bonsaidb::core::internal::request::query::{Projection, Query};
use bonsaidb::core::internal::request::{AsyncService, Request};
use bonsaidb::core::keyvalue::AsyncKeyValue;
use bonsaidb::core::schema::{Collection, SerializedCollection};
use bonsaidb::core::transaction::Operation;
use bonsaidb::server::cluster::{Mode, PlacementPolicy};
use futures_util::FutureExt;
use futures_util::future::select_all;
use tokio::time::sleep;

use crate::cluster_clients::TestNode;
use crate::remote_transfer::{Farm, Note};

#[tokio::test(flavor = "multi_thread")]
async fn a_node_without_a_replica_relays_the_bytes_of_its_clients() {
    let leader = TestNode::new(None).await;
    let relay = TestNode::new(Some(&leader)).await;
    let client = AsyncClient::new(relay.url()).unwrap();
    let farm = client.create_database::<Farm>("farm", false).await.unwrap();
    let policy = PlacementPolicy::default().with_nodes([leader.node().id()]);
    leader.node().place("farm", policy).await.unwrap();
    leader.node().wait_converged().await.unwrap();

    // Long requests are decoded on other threads, and a long list has several pages.
    for id in 1..=3 {
        Note("x".repeat(100_000))
            .insert_into_async(&id, &farm)
            .await
            .unwrap();
        assert_eq!(farm.increment_key_by("count", 1_u64).await.unwrap(), id);
    }
    assert_eq!(farm.get_key("count").into_u64().await.unwrap(), Some(3));
    assert_eq!(Note::all_async(&farm).await.unwrap().len(), 3);
    let ids = (2..9_000).collect::<Vec<u64>>();
    assert_eq!(
        Note::get_multiple_async(&ids, &farm).await.unwrap().len(),
        2
    );

    // Bytes that differ from the request show which of the two has travelled.
    let local = relay.server().database::<Farm>("farm").await.unwrap();
    let call = async |mut request: Request, sent: Request| {
        let encoded = || bonsaidb_wire::encode(&sent).unwrap().into();
        (*local)
            .clone()
            .relaying(&mut request, encoded)
            .call(request)
            .await
            .unwrap()
    };
    let insert = |id: u64| {
        Request::write(
            Operation::insert_serialized::<Note>(Some(&id), &Note(String::new())).unwrap(),
        )
    };
    let get = |id| Request::Get(Note::collection_name(), DocumentId::from_u64(id));
    call(insert(10), insert(11)).await;
    let found = Option::<OwnedDocument>::try_from(call(get(10), get(11)).await).unwrap();
    assert_eq!(found.unwrap().header.id, DocumentId::from_u64(11));

    // The bytes would lack the scan budget of the session, or have the operations of all shards.
    let sharded = relay
        .server()
        .create_sharded_database::<Note>("sharded", 2, false)
        .await
        .unwrap();
    let find = Request::Select(Query::new(Note::collection_name()).select(Projection::Headers));
    for (database, mut request) in [(&local, find), (&sharded, insert(1))] {
        drop(
            (**database)
                .clone()
                .relaying(&mut request, || panic!("a changed request is relayed")),
        );
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn requests_that_wait_for_a_quorum_hold_no_worker() {
    let first = TestNode::new(None).await;
    let mut others = [
        TestNode::new(Some(&first)).await,
        TestNode::new(Some(&first)).await,
    ];
    first.node().set_mode(Mode::Quorum).await.unwrap();
    let client = AsyncClient::new(first.url()).unwrap();
    let database = client.database::<()>("test").await.unwrap();
    database.last_transaction_id().await.unwrap();
    for other in &mut others {
        other.stop().await;
    }

    // The first wave waits for a read index or a commit, and the second for the lease, which has expired by then.
    let (stale, mut waiting) = (
        database.with_read_level(ReadLevel::Within(Duration::MAX)),
        Vec::new(),
    );
    for pause_ms in [1_200, 300] {
        // Each kind alone would occupy all 16 workers.
        for _ in 0..20 {
            for method in ["GET", "DELETE"] {
                waiting.push(first.request(method, "/api/db/test/kv/count").boxed());
            }
            waiting.push(async { format!("{:?}", database.last_transaction_id().await) }.boxed());
        }
        let read = async {
            sleep(Duration::from_millis(pause_ms)).await;
            stale.last_transaction_id().await.unwrap();
        };
        tokio::select! {
            () = read => {}
            (ended, ..) = select_all(&mut waiting) => panic!("the read has waited for {ended}"),
        }
    }
}
