//! Tests of the node-to-node transport: RPC, the admission of peers, and the limits on connections from non-members.

use futures_util::FutureExt;
use futures_util::future::select_all;
use tokio::sync::mpsc;

use super::*;

fn listen() -> (Arc<Mesh>, Member) {
    let identity = Identity::generate().unwrap();
    let mesh = Arc::new(Mesh::listen(&identity, "127.0.0.1:0".parse().unwrap()).unwrap());
    let member = Member {
        address: mesh.endpoint.local_addr().unwrap().to_string(),
        certificate: identity.certificate(),
    };
    (mesh, member)
}

fn node() -> (Arc<Mesh>, Member) {
    let (mesh, member) = listen();
    tokio::spawn(Arc::clone(&mesh).serve(|_, _, _| {}));
    (mesh, member)
}

#[tokio::test]
async fn a_non_member_has_only_one_stream() {
    let ((host, known), (non_member, new)) = (node(), node());
    non_member.set_members([(1, known)].into());
    let connection = non_member.connect(1).await.unwrap();
    let _first = connection.open_bi().await.unwrap();
    assert!(connection.open_bi().now_or_never().is_none());
    host.set_members([(2, new)].into());
    connection.open_bi().await.unwrap();
}

#[tokio::test]
async fn the_oldest_non_member_is_evicted() {
    let ((_host, known), (non_member, _)) = (node(), node());
    non_member.set_members([(1, known)].into());
    let mut connections = Vec::new();
    for _ in 0..=NON_MEMBERS_MAX {
        connections.push(non_member.connect(1).await.unwrap());
    }
    let (_, closed, _) = select_all(connections.iter().map(|one| one.closed().boxed())).await;
    assert!(closed < NON_MEMBERS_MAX / 2, "{closed}");
    assert!(connections[NON_MEMBERS_MAX].close_reason().is_none());
}

/// Two members. The test serves the requests that the client sends to node 1.
struct Pair {
    client: Arc<Mesh>,
    server: Arc<Mesh>,
    requests: mpsc::UnboundedReceiver<(Vec<u8>, Responder)>,
}

impl Pair {
    fn new() -> Self {
        let ((server, first), (client, second)) = (listen(), node());
        client.set_members([(1, first)].into());
        server.set_members([(2, second)].into());
        let ((sender, requests), mesh) = (mpsc::unbounded_channel(), Arc::clone(&server));
        tokio::spawn(Arc::clone(&server).serve(move |caller, kind, stream| {
            let (mesh, sender) = (Arc::clone(&mesh), sender.clone());
            let handle = move |request, responder| _ = sender.send((request, responder));
            if let StreamKind::Rpc(lane) = kind {
                tokio::spawn(
                    async move { mesh.serve_requests(caller, lane, stream, handle).await },
                );
            }
        }));
        Self {
            client,
            server,
            requests,
        }
    }

    /// Returns both ends of a request of this size, unless it is rejected.
    async fn send(&mut self, lane: Lane, bytes: usize) -> Option<(Call, Responder)> {
        let mut call = self.client.send(1, lane, vec![0; bytes]).await.ok()?;
        let (request, responder) = tokio::select! {
            _ = call.receive::<()>() => return None,
            request = self.requests.recv() => request?,
        };
        assert_eq!(request.len(), bytes);
        Some((call, responder))
    }
}

#[tokio::test]
async fn calls_complete_and_fail_independently() {
    let mut pair = Pair::new();
    let mut stalled = Vec::new();
    // More than the 16 MiB at which a server stops reading a client's requests.
    for _ in 0..50 {
        stalled.push(pair.send(Lane::Data, 400_000).await.unwrap());
    }
    let (mut failed, _) = stalled.pop().unwrap();
    assert!(failed.receive::<()>().await.is_err());
    let (mut call, responder) = stalled.pop().unwrap();
    responder.respond(vec![7]);
    assert_eq!(call.receive::<u8>().await.unwrap(), 7);
    pair.server.close();
    assert!(stalled[0].0.receive::<()>().await.is_err());
}

#[tokio::test]
async fn a_control_request_overtakes_a_large_one() {
    let mut pair = Pair::new();
    let _large = pair
        .client
        .send(1, Lane::Data, vec![0; 32 << 20])
        .await
        .unwrap();
    assert!(pair.send(Lane::Control, 1).await.is_some());
}

#[tokio::test]
async fn an_open_connection_does_not_outlive_the_epoch_or_the_membership() {
    let (mut pair, epoch) = (
        Pair::new(),
        EpochId {
            number: 1,
            source: 1,
        },
    );
    assert!(pair.send(Lane::Data, 1).await.is_some());
    assert!(pair.send(Lane::Control, 1).await.is_some());
    pair.server.set_epoch(epoch);
    assert!(pair.send(Lane::Data, 1).await.is_none());
    assert!(pair.send(Lane::Gossip, 1).await.is_some());
    pair.client.set_epoch(epoch);
    assert!(pair.send(Lane::Control, 1).await.is_some());
    pair.server.set_members(BTreeMap::new());
    assert!(pair.send(Lane::Control, 1).await.is_none());
    assert!(pair.send(Lane::Gossip, 1).await.is_none());
    assert!(pair.send(Lane::Join, 5_000).await.is_none());
    assert!(pair.send(Lane::Join, 100).await.is_some());
}

#[tokio::test]
async fn a_push_waits_for_credit_and_fails_when_the_caller_is_gone() {
    for is_cancelled in [true, false] {
        let mut pair = Pair::new();
        let (mut call, responder) = pair.send(Lane::Data, 1).await.unwrap();
        let push = || responder.push(vec![0; bonsaidb_wire::WINDOW_BYTES]);
        push().await.unwrap();
        assert!(push().now_or_never().is_none());
        call.receive::<u8>().await.unwrap();
        push().await.unwrap();
        if is_cancelled {
            drop(call);
        } else {
            pair.client.close();
        }
        assert!(push().await.is_err());
    }
}
