//! Tests of the dialer: partitions, slow peers, slow links and restarts.

use super::stream::CLASSES;
use super::*;

#[tokio::test(start_paused = true)]
async fn connections_open_ahead_of_use_and_stay_on_a_long_link() {
    let mut pair = Pair::new();
    pair.link.send_modify(|link| link.latency = ms(200));
    assert!(timeout(ms(100), pair.open()).await.is_err());
    pair.client.mesh.wait_for_dials().await;
    sleep(ms(410)).await;
    let mesh = Arc::clone(&pair.client.mesh);
    assert!(
        mesh.open(1, StreamKind::Heartbeat(1))
            .now_or_never()
            .unwrap()
            .is_ok()
    );
    let ((near, far), connects) = (pair.open().await, pair.link.borrow().connects);
    // The other connections are idle, and only the listener sends on this one.
    for _ in 0..300 {
        far.send(Vec::new()).await.unwrap();
        near.receive().await.unwrap();
    }
    assert_eq!(pair.link.borrow().connects, connects);
}

#[tokio::test(start_paused = true)]
async fn a_partition_fails_calls_in_flight_and_then_new_ones_at_once() {
    let mut pair = Pair::new();
    let (mut call, responder) = pair.send(Lane::Data, 1).await.unwrap();
    pair.link.send_modify(|link| link.is_cut = true);
    assert!(
        timeout(ms(3_500), call.receive::<()>())
            .await
            .unwrap()
            .is_err()
    );
    assert!(
        pair.send(Lane::Control, 1)
            .now_or_never()
            .unwrap()
            .is_none()
    );
    sleep(ms(15_000)).await;
    assert!(responder.push(Vec::new()).await.is_err());
}

#[tokio::test(start_paused = true)]
async fn nodes_reconnect_soon_after_a_partition_of_any_length() {
    let mut pair = Pair::new();
    for length in (800..5_000).step_by(130).chain([60_000]) {
        pair.link.send_modify(|link| link.is_cut = true);
        sleep(ms(length)).await;
        pair.link.send_modify(|link| link.is_cut = false);
        sleep(ms(600)).await;
        for lane in [Lane::Gossip, Lane::Control, Lane::Data] {
            let sent = timeout(ms(10), pair.send(lane, 1)).await;
            assert!(matches!(sent, Ok(Some(_))), "{length} ms, {lane:?}");
        }
    }
}

#[tokio::test(start_paused = true)]
async fn a_starved_peer_connects_and_keeps_its_connections() {
    let mut pair = Pair::new();
    let link = pair.link.clone();
    let pause = async |length| {
        link.send_modify(|link| link.is_paused = true);
        sleep(ms(length)).await;
        link.send_modify(|link| link.is_paused = false);
    };
    let ((), (near, far)) = tokio::join!(pause(10_000), pair.open());
    for length in [1_000, 3_000, 12_000] {
        pause(length).await;
        near.send(vec![7]).await.unwrap();
        assert_eq!(far.receive().await.unwrap().unwrap(), [7]);
        sleep(ms(500)).await;
    }
    // A pause of this process itself.
    tokio::time::advance(ms(60_000)).await;
    assert!(timeout(ms(1_000), near.receive()).await.is_err());
    pause(16_000).await;
    assert!(near.receive().await.is_err());
}

#[tokio::test(start_paused = true)]
async fn a_long_upload_is_not_mistaken_for_silence() {
    let mut pair = Pair::new();
    pair.link
        .send_modify(|link| link.time_per_byte = Duration::from_micros(10));
    assert!(pair.send(Lane::Data, 3 << 20).await.is_some());
    assert_eq!(pair.link.borrow().connects, 2 * CLASSES);
}

#[tokio::test]
async fn a_node_restarts_on_its_port_and_is_reached_at_once() {
    let identity = Identity::generate().unwrap();
    let mut pair = Pair::on_tcp(&identity);
    let address = pair.server.member.address.parse().unwrap();
    let (mut call, _responder) = pair.send(Lane::Data, 1).await.unwrap();
    pair.server.mesh.close();
    drop(TlsSockets::bind(&identity, address).unwrap());
    assert!(call.receive::<()>().await.is_err());
    assert!(pair.send(Lane::Data, 1).await.is_none());
    pair.server = TestNode::on_tcp(&identity, address);
    pair = pair.introduced();
    pair.server.mesh.open(2, StreamKind::Raft(1)).await.unwrap();
    assert!(pair.send(Lane::Data, 1).await.is_some());
}

#[tokio::test(start_paused = true)]
async fn relayed_calls_get_a_connection_that_recovers_and_closes_with_the_others() {
    let mut pair = Pair::new();
    pair.open().await;
    let (mesh, link, kind) = (
        Arc::clone(&pair.client.mesh),
        pair.link.clone(),
        StreamKind::Rpc(Lane::Data),
    );
    let mut relay = async || {
        (
            mesh.relay(1, vec![7]).await.unwrap(),
            pair.server.requests.recv().await.unwrap(),
        )
    };
    let (mut first, _responder) = relay().await;
    sleep(ms(100)).await;
    let (mut second, _responder) = relay().await;
    assert_eq!(link.borrow().connects, 2 * CLASSES + 1);

    // Only the first call has used the node's own connection.
    let (_, dialer) = mesh.address(1, kind).unwrap();
    dialer.connection(kind.class()).await.unwrap().close();
    assert!(first.receive::<()>().now_or_never().unwrap().is_err());
    assert!(second.receive::<()>().now_or_never().is_none());

    link.send_modify(|link| link.is_cut = true);
    assert!(
        timeout(ms(3_500), second.receive::<()>())
            .await
            .unwrap()
            .is_err()
    );
    link.send_modify(|link| link.is_cut = false);
    sleep(ms(600)).await;
    assert!(dialer.connection_here(kind.class()).is_some());
    let (mut third, _responder) = relay().await;
    mesh.close();
    assert!(third.receive::<()>().now_or_never().unwrap().is_err());
}
