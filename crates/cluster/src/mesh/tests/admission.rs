//! Tests of admission: certificates, membership, epochs, protocol versions, and the limits on non-members.

use std::task::Waker;

use tokio::io::AsyncReadExt;

use super::frame::Kind;
use super::listener::UNTRUSTED_MAX;
use super::multiplexer::Multiplexer;
use super::*;

impl Pair {
    async fn dial_as_non_member(&self) -> Box<dyn ByteStream> {
        let (endpoint, host) = (&self.client.mesh.endpoint, &self.server.member);
        let handshake = endpoint.connect(host).await.unwrap();
        endpoint
            .hello(Role::NonMember)
            .exchange(handshake, host.certificate)
            .await
            .unwrap()
            .0
    }
}

#[tokio::test]
async fn a_node_with_another_certificate_is_refused_by_both_sides() {
    for impersonates_server in [true, false] {
        let mut pair = Pair::on_tcp(&Identity::generate().unwrap());
        let (node, expected) = if impersonates_server {
            (&mut pair.server, "another node has this address")
        } else {
            (&mut pair.client, "the dialer is not a member")
        };
        node.member.certificate[0] ^= 1;
        let opened = pair
            .introduced()
            .client
            .mesh
            .open(1, StreamKind::Raft(1))
            .await;
        assert_eq!(opened.err().unwrap().to_string(), expected);
    }
}

#[tokio::test(start_paused = true)]
async fn an_open_connection_does_not_outlive_the_epoch_or_the_membership() {
    let (mut pair, epoch) = (
        Pair::new(),
        EpochId {
            number: 1,
            source: 1,
        },
    );
    assert!(pair.send(Lane::Data, 1).await.is_some());
    pair.server.mesh.set_epoch(epoch);
    assert!(pair.send(Lane::Data, 1).await.is_none());
    assert!(pair.send(Lane::Gossip, 1).await.is_some());
    pair.client.mesh.set_epoch(epoch);
    let (near, _far) = pair.open().await;
    pair.server.mesh.set_members(BTreeMap::new());
    assert!(pair.send(Lane::Control, 1).await.is_none());
    assert!(pair.send(Lane::Gossip, 1).await.is_none());
    assert!(timeout(ms(1_100), near.receive()).await.unwrap().is_err());
    sleep(ms(2_000)).await;
    assert!(!pair.client.mesh.is_removed());
    pair.server
        .mesh
        .set_removed([pair.client.member.certificate].into());
    sleep(ms(1_100)).await;
    assert!(pair.client.mesh.is_removed());
}

#[tokio::test(start_paused = true)]
async fn a_non_member_may_send_one_small_join_request_at_a_time() {
    let mut pair = Pair::new();
    pair.server.mesh.set_members(BTreeMap::new());
    let connection = Connection::new(1, Limits::LISTENER);
    tokio::spawn(connection.run(pair.dial_as_non_member().await, |_, _| {}));
    let mut send = async |kind: StreamKind, bytes| {
        let stream = Stream::open(
            Arc::clone(&connection),
            encode(&(EpochId::default(), kind)).unwrap(),
        );
        let _call = Call::start(stream.unwrap(), vec![0; bytes]).await.unwrap();
        timeout(ms(10), pair.server.requests.recv()).await.ok()
    };
    for kind in [
        StreamKind::Rpc(Lane::Gossip),
        StreamKind::Rpc(Lane::Data),
        StreamKind::Raft(1),
    ] {
        assert!(send(kind, 1).await.is_none());
    }
    let join = StreamKind::Rpc(Lane::Join);
    let first = send(join, 100).await.unwrap();
    assert!(send(join, 100).await.is_none());
    drop(first);
    assert!(send(join, 5_000).await.is_none());
    assert!(!connection.is_open() && pair.server.streams.is_empty());
}

#[tokio::test(start_paused = true)]
async fn non_members_and_handshakes_are_evicted_but_members_are_not() {
    let mut pair = Pair::new();
    let (near, _far) = pair.open().await;
    sleep(ms(100)).await;
    let (mut oldest, mut silent) = (pair.dial_as_non_member().await, Vec::new());
    for _ in 0..UNTRUSTED_MAX {
        silent.push(
            pair.client
                .mesh
                .endpoint
                .connect(&pair.server.member)
                .await
                .unwrap()
                .await
                .unwrap()
                .0,
        );
    }
    let mut newest = pair.dial_as_non_member().await;
    let closes_within = async |socket: &mut Box<dyn ByteStream>, time| {
        timeout(ms(time), socket.read_u8()).await.is_ok()
    };
    assert!(closes_within(&mut oldest, 10).await && closes_within(&mut silent[0], 10).await);
    assert!(
        !closes_within(&mut silent[1], 10).await && closes_within(&mut silent[1], 15_000).await
    );
    assert!(!closes_within(&mut newest, 10).await && closes_within(&mut newest, 45_000).await);
    assert!(near.receive().now_or_never().is_none());
}

#[tokio::test(start_paused = true)]
async fn nodes_use_their_highest_common_version() {
    for (versions, common) in [
        ([(1, 3), (2, 5)], 3),
        ([(2, 5), (1, 2)], 2),
        ([(1, 300), (1, 300)], 300),
    ] {
        let (near, far) = Pair::speaking(versions).open().await;
        assert_eq!((near.version(), far.version()), (common, common));
    }
}

#[tokio::test(start_paused = true)]
async fn nodes_without_a_common_version_name_both_ranges() {
    let Pair {
        server,
        client,
        link,
    } = Pair::speaking([(3, 4), (2, 2)]);
    let called = client
        .mesh
        .send(1, Lane::Gossip, Vec::new())
        .await
        .map(drop);
    for error in [called, client.mesh.join(&server.member, &()).await].map(Result::unwrap_err) {
        assert_eq!(error.kind(), ErrorKind::Unsupported);
        assert!(
            error
                .to_string()
                .contains("protocol 3 to 4, and this node speaks 2:"),
            "{error}"
        );
    }
    assert!(server.requests.is_empty());
    assert_eq!(
        client.mesh.versions_of(1),
        Some(server.mesh.endpoint.versions)
    );
    link.send_modify(|link| link.is_cut = true);
    sleep(ms(4_000)).await;
    assert_eq!(client.mesh.versions_of(1), None);
}

#[test]
fn a_peer_that_ignores_flow_control_or_does_not_read_is_disconnected() {
    for (kind, body) in [(Kind::Message, &[0; 10_000][..]), (Kind::Ping, &[])] {
        let (mut streams, mut input) = (Multiplexer::new(Limits::MEMBER), Vec::new());
        frame::write(&mut input, Kind::Open, 1, &[]);
        assert!((0..100_000).any(|_| {
            frame::write(&mut input, kind, 1, body);
            streams.receive(&mut input, &mut Vec::new()).is_err()
        }));
    }
}

/// Each sequence of five steps, where a step is a frame of any kind or a local action.
#[test]
fn no_sequence_of_frames_panics_or_leaks_a_stream() {
    for sequence in 0..9_u32.pow(5) {
        let (mut streams, mut handles) = (Multiplexer::new(Limits::NON_MEMBER), Vec::new());
        let mut receive = |streams: &mut Multiplexer, step| {
            let mut input = [&[8, 0, step][..], &[0xFF; 16]].concat();
            match step {
                6 => streams.transmit(&mut Vec::new(), 1 << 20),
                7 => handles
                    .drain(..)
                    .for_each(|(id, _)| streams.release(id, Some(vec![1]))),
                8 if !handles.is_empty() => {
                    _ = streams.poll_send(u64::MAX, &mut vec![1], Waker::noop());
                }
                _ => return streams.receive(&mut input, &mut handles).is_ok(),
            }
            true
        };
        // Afterwards both sides end the stream, and there must be room for a new one.
        let steps = (0..5).map(|at| u8::try_from(sequence / 9_u32.pow(at) % 9).unwrap());
        if steps
            .chain([4, 7, 6])
            .all(|step| receive(&mut streams, step))
        {
            assert!(receive(&mut streams, 0) && receive(&mut streams, 2));
            assert_eq!(handles.len(), 1, "{sequence}");
        }
    }
}
