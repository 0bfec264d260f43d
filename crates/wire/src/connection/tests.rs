//! Tests of the RPC state machine: multiplexing, flow control, cancellation and keep-alive, between an in-memory client
//! and server with a simulated clock.

use super::*;

const NOW: Duration = Duration::ZERO;
const SECOND: Duration = Duration::from_secs(1);
const CLIENT: Identity = [1; 16];
const SERVER: Identity = [2; 16];

/// Delivers one side's output to the other in pieces, and returns its length.
fn pass(from: &mut Connection, to: &mut Connection, piece: usize, now: Duration) -> usize {
    let mut bytes = Vec::new();
    from.transmit(&mut bytes);
    for piece in bytes.chunks(piece) {
        to.receive(piece, now).unwrap();
    }
    bytes.len()
}

fn pair(client: Limits, server: Limits) -> (Connection, Connection) {
    let mut client = Connection::new(Side::Client, CLIENT, client, NOW);
    let mut server = Connection::new(Side::Server, SERVER, server, NOW);
    pass(&mut client, &mut server, 3, NOW);
    pass(&mut server, &mut client, 3, NOW);
    assert_eq!(client.event(), Some(Event::Ready(SERVER)));
    assert_eq!(server.event(), Some(Event::Ready(CLIENT)));
    (client, server)
}

fn default_pair() -> (Connection, Connection) {
    pair(Limits::new(Side::Client), Limits::new(Side::Server))
}

/// Delivers all pending output.
fn flush(client: &mut Connection, server: &mut Connection) {
    while pass(client, server, 50_000, NOW) + pass(server, client, 50_000, NOW) > 0 {}
}

fn request(client: &mut Connection, body: Vec<u8>) -> u32 {
    client.request(body, false).unwrap()
}

#[test]
fn a_large_response_does_not_hold_up_a_small_one() {
    let (mut client, mut server) = default_pair();
    let (large, small) = (request(&mut client, vec![1]), request(&mut client, vec![2]));
    pass(&mut client, &mut server, 1, NOW);
    server.respond(large, vec![7; 10_000_000], false);
    server.respond(small, vec![8], false);
    assert!(pass(&mut server, &mut client, 500, NOW) < 70_000);
    assert_eq!(client.event(), Some(Event::Response(small, vec![8])));
    flush(&mut client, &mut server);
    assert_eq!(
        client.event(),
        Some(Event::Response(large, vec![7; 10_000_000]))
    );
    assert!(client.open.is_empty() && server.open.is_empty());
}

#[test]
fn a_large_request_waits_for_admission_while_small_ones_proceed() {
    let (mut client, mut server) = default_pair();
    let first = request(&mut client, vec![1; 5_000_000]);
    let second = request(&mut client, vec![2; 3_000_000]);
    flush(&mut client, &mut server);
    assert_eq!(server.event(), Some(Event::Large(first, 5_000_000)));
    assert_eq!(server.event(), None);
    assert!(server.partial[&first].body.len() <= FRAME_BYTES_MAX);
    let small = request(&mut client, vec![3]);
    flush(&mut client, &mut server);
    assert_eq!(server.event(), Some(Event::Request(small, vec![3])));
    assert!(server.admit(first, 5_000_000));
    flush(&mut client, &mut server);
    assert!(server.event() == Some(Event::Request(first, vec![1; 5_000_000])));
    assert_eq!(server.event(), Some(Event::Large(second, 3_000_000)));
}

/// Regression: the server got no cancel frame, and leaked its reservation. The client's credit was also wrong
/// afterwards.
#[test]
fn a_large_request_that_is_cancelled_halfway_leaves_nothing() {
    let (mut client, mut server) = default_pair();
    for is_admitted in [false, true].repeat(20) {
        let id = request(&mut client, vec![1; 5_000_000]);
        flush(&mut client, &mut server);
        assert_eq!(server.event(), Some(Event::Large(id, 5_000_000)));
        assert!(!is_admitted || server.admit(id, 5_000_000));
        client.cancel(id);
        flush(&mut client, &mut server);
        assert_eq!(server.event(), Some(Event::Cancelled(id)));
        assert!(!server.admit(id, 5_000_000));
        assert!(server.partial.is_empty() && client.send_queue.is_empty());
        assert_eq!(client.request_credit, server.request_credit);
    }
}

#[test]
fn a_refused_large_request_is_not_sent_and_the_next_one_begins() {
    let (mut client, mut server) = default_pair();
    for id in [(); 40].map(|()| request(&mut client, vec![1; 600_000])) {
        flush(&mut client, &mut server);
        let Some(Event::Large(large, _)) = server.event() else {
            panic!("request {id} has not begun");
        };
        assert_eq!(server.prefix(large).unwrap()[..2], [1, 1]);
        server.refuse(large, vec![9]);
        flush(&mut client, &mut server);
        assert_eq!(client.event(), Some(Event::Fault(large, vec![9])));
    }
    assert!(server.partial.is_empty() && client.send_queue.is_empty());
    assert_eq!((client.in_flight, server.in_flight), (0, 0));
    assert_eq!(client.request_credit, server.request_credit);
}

#[test]
fn a_large_request_must_not_continue_before_admission() {
    let (mut client, mut server) = default_pair();
    let id = request(&mut client, vec![1; 5_000_000]);
    flush(&mut client, &mut server);
    let mut more = Vec::new();
    frame::write(&mut more, Kind::Part, id, &[], &[1]);
    assert!(server.receive(&more, NOW).is_err());
}

/// Regression: credit was renewed when half of it was used, and the other half was too little for the next frame.
#[test]
fn the_least_credit_is_enough_for_any_request() {
    let limits = Limits {
        request_credit: 64 << 10,
        ..Limits::new(Side::Server)
    };
    let (mut client, mut server) = pair(Limits::new(Side::Client), limits);
    for bytes in [20 << 10, 50 << 10, 1, 64 << 10] {
        let id = request(&mut client, vec![1; bytes]);
        flush(&mut client, &mut server);
        assert!(server.event() == Some(Event::Request(id, vec![1; bytes])));
    }
}

#[test]
fn requests_wait_in_the_client_while_the_server_holds_many_bytes_of_them() {
    let (mut client, mut server) = default_pair();
    let ids = [(); 100].map(|()| request(&mut client, vec![1; 500_000]));
    let mut responded = 0;
    while responded < ids.len() {
        flush(&mut client, &mut server);
        assert!(server.pending_bytes <= incoming::PENDING_BYTES_MAX + (2 << 20));
        let before = responded;
        while let Some(Event::Request(id, _)) = server.event() {
            server.respond(id, Vec::new(), false);
            responded += 1;
        }
        assert!(responded > before);
    }
}

#[test]
fn a_peer_that_pings_without_reading_is_disconnected() {
    let (_, mut server) = default_pair();
    let mut ping = Vec::new();
    frame::write(&mut ping, Kind::Ping, 0, &[], &[]);
    assert!((0..1_000_000).any(|_| server.receive(&ping, NOW).is_err()));
}

#[test]
fn pushes_wait_for_a_slow_consumer() {
    let (mut client, mut server) = default_pair();
    let list = request(&mut client, vec![1]);
    let subscriber = client.request(vec![2], true).unwrap();
    flush(&mut client, &mut server);
    server.respond(subscriber, vec![], true);
    for id in [list, subscriber] {
        let mut sent = 0;
        while server.push(id, vec![0; 10_000]).is_ok() {
            sent += 1;
        }
        assert_eq!(sent, 27);
    }
    flush(&mut client, &mut server);
    let full = Err(Unsent::Full(vec![1]));
    assert_eq!(server.push(list, vec![1]), full);
    while server.event().is_some() {}
    let mut consumed = 0;
    while let Some(event) = client.event() {
        if let Event::Push(id, bytes) = event {
            consumed += 1;
            client.return_credit(id, bytes.len());
        }
    }
    assert_eq!(consumed, 54);
    flush(&mut client, &mut server);
    assert_eq!(server.event(), Some(Event::Credit(list)));
    server.push(list, vec![1]).unwrap();
    server.respond(list, vec![2], false);
    flush(&mut client, &mut server);
    assert_eq!(client.event(), Some(Event::Push(list, vec![1])));
    assert_eq!(client.event(), Some(Event::Response(list, vec![2])));
    client.cancel(subscriber);
    flush(&mut client, &mut server);
    assert_eq!(server.push(subscriber, vec![4]), Err(Unsent::Gone));
    assert!(server.open.is_empty());
}

#[test]
fn a_long_message_comes_whole_and_in_order() {
    let (mut client, mut server) = default_pair();
    let subscriber = client.request(vec![2], true).unwrap();
    flush(&mut client, &mut server);
    server.respond(subscriber, vec![], true);
    let messages = [
        vec![1; 100],
        vec![2; 200_000],
        vec![3; 100],
        vec![4; 900_000],
    ];
    for message in &messages {
        server.push(subscriber, message.clone()).unwrap();
    }
    assert!(server.push(subscriber, vec![5]).is_err());
    flush(&mut client, &mut server);
    assert_eq!(client.event(), Some(Event::Response(subscriber, vec![])));
    for message in messages {
        client.return_credit(subscriber, message.len());
        assert_eq!(client.event(), Some(Event::Push(subscriber, message)));
    }
    flush(&mut client, &mut server);
    assert!(server.push(subscriber, vec![5]).is_ok());
}

#[test]
fn limits_hold_on_both_sides() {
    let limits = Limits {
        requests: 2,
        body_bytes: 100,
        ..Limits::new(Side::Server)
    };
    let small = Limits {
        body_bytes: 100_000,
        ..Limits::new(Side::Client)
    };
    let (mut client, mut server) = pair(small, limits);
    assert_eq!(
        client.request(vec![0; 101], false),
        Err(Refused::TooLarge(100))
    );
    let first = request(&mut client, vec![1]);
    request(&mut client, vec![2]);
    assert_eq!(client.request(vec![3], false), Err(Refused::Busy(vec![3])));
    flush(&mut client, &mut server);
    assert_eq!(server.response_bytes_max(), 100_000);
    server.respond(first, vec![0; 100_000], false);
    flush(&mut client, &mut server);
    assert_eq!(
        client.event(),
        Some(Event::Response(first, vec![0; 100_000]))
    );
    assert!(client.request(vec![3], false).is_ok());
    // A peer that violates the limit.
    let mut bytes = Vec::new();
    for id in 100..103 {
        frame::write(&mut bytes, Kind::Request, id, &[], &[]);
    }
    let violation = Violation("there are more requests than were allowed");
    assert_eq!(server.receive(&bytes, NOW), Err(violation));
}

#[test]
fn an_idle_peer_is_pinged_and_then_times_out() {
    let (mut client, mut server) = default_pair();
    assert_eq!(client.deadline(), 10 * SECOND);
    client.tick(9 * SECOND).unwrap();
    client.tick(10 * SECOND).unwrap();
    pass(&mut client, &mut server, 100, 10 * SECOND);
    pass(&mut server, &mut client, 100, 11 * SECOND);
    assert_eq!(client.deadline(), 21 * SECOND);
    client.tick(21 * SECOND).unwrap();
    client.tick(40 * SECOND).unwrap();
    assert_eq!(
        client.tick(41 * SECOND),
        Err(Violation("keep-alive timed out"))
    );
    // A frame that arrives byte by byte.
    server.receive(&[0], 30 * SECOND).unwrap();
    server.receive(&[0], 45 * SECOND).unwrap();
    assert_eq!(
        server.tick(50 * SECOND),
        Err(Violation("receiving a frame timed out"))
    );
    let mut silent = Connection::new(Side::Server, SERVER, Limits::new(Side::Server), NOW);
    assert_eq!(
        silent.tick(20 * SECOND),
        Err(Violation("the handshake timed out"))
    );
}

#[test]
fn after_bye_open_requests_complete_and_new_ones_are_refused() {
    let (mut client, mut server) = default_pair();
    let open = request(&mut client, vec![1]);
    flush(&mut client, &mut server);
    server.bye(3, "going down");
    flush(&mut client, &mut server);
    assert_eq!(client.event(), Some(Event::Bye(3, "going down".to_owned())));
    assert_eq!(client.request(vec![2], false), Err(Refused::Closed));
    server.respond(open, vec![5], false);
    flush(&mut client, &mut server);
    assert_eq!(client.event(), Some(Event::Response(open, vec![5])));
}

/// A deterministic pseudo-random generator.
struct Random(u64);

impl Random {
    fn below(&mut self, limit: u64) -> u64 {
        self.0 = self
            .0
            .wrapping_mul(6_364_136_223_846_793_005)
            .wrapping_add(1);
        (self.0 >> 33) % limit
    }

    fn length(&mut self) -> usize {
        let longest = [10, 1_000, 100_000, 900_000][usize::try_from(self.below(4)).unwrap()];
        usize::try_from(self.below(longest)).unwrap()
    }
}

/// Requests, responses, cancellations and pieces of any length, in any order: each request that was not cancelled
/// eventually gets its response, and no state leaks.
#[test]
fn every_request_gets_its_response() {
    for seed in 0..12 {
        let mut random = Random(seed);
        let (mut client, mut server) = default_pair();
        let mut wanted = BTreeMap::new();
        let mut waiting = Vec::new();
        let mut left = 60;
        while left > 0 || !wanted.is_empty() {
            match random.below(8) {
                0..=1 if left > 0 => {
                    left -= 1;
                    let mark = u8::try_from(left).unwrap();
                    let id = request(&mut client, vec![mark; random.length() + 1]);
                    wanted.insert(id, mark);
                }
                2 if left > 0 && random.below(4) == 0 => {
                    if let Some((id, _)) = wanted.pop_first() {
                        client.cancel(id);
                    }
                }
                3 if !waiting.is_empty() => {
                    let position = usize::try_from(random.below(waiting.len() as u64)).unwrap();
                    let (id, mark) = waiting.swap_remove(position);
                    server.respond(id, vec![mark; random.length() + 1], false);
                }
                4..=5 => {
                    let piece = 100 + random.length();
                    pass(&mut client, &mut server, piece, NOW);
                }
                _ => {
                    let piece = 100 + random.length();
                    pass(&mut server, &mut client, piece, NOW);
                }
            }
            while let Some(event) = server.event() {
                match event {
                    Event::Request(id, body) => waiting.push((id, body[0])),
                    Event::Large(id, length) => _ = server.admit(id, length),
                    Event::Cancelled(id) => waiting.retain(|(waiting, _)| *waiting != id),
                    other => panic!("{other:?}"),
                }
            }
            while let Some(event) = client.event() {
                let Event::Response(id, body) = event else {
                    panic!("{event:?}");
                };
                assert_eq!(wanted.remove(&id), Some(body[0]), "seed {seed}");
            }
        }
        flush(&mut client, &mut server);
        for side in [&client, &server] {
            assert!(side.open.is_empty() && side.partial.is_empty() && side.in_flight == 0);
            assert!(side.send_queue.is_empty() && side.received.is_empty());
        }
    }
}

#[test]
fn no_input_panics_or_exceeds_the_memory_limit() {
    let limits = Limits {
        body_bytes: 4_000,
        ..Limits::new(Side::Server)
    };
    let mut random = Random(1);
    for side in [Side::Server, Side::Client] {
        for _ in 0..5_000 {
            let mut victim = Connection::new(side, SERVER, limits, NOW);
            let mut hello = Vec::new();
            Connection::new(side, SERVER, limits, NOW).transmit(&mut hello);
            victim.receive(&hello, NOW).unwrap();
            victim.request(vec![1], true).unwrap();
            let mut bytes = Vec::new();
            for _ in 0..20 {
                let mut body =
                    vec![u8::try_from(random.below(5)).unwrap(); random.length() % 3_000];
                if body.len() > 4 && random.below(2) == 0 {
                    body[..4].copy_from_slice(&[0, 15, 0, 0]);
                }
                let kind = u8::try_from(random.below(12)).unwrap();
                let length = u32::try_from(body.len()).unwrap().to_le_bytes();
                let id = u8::try_from(random.below(4)).unwrap();
                bytes.extend_from_slice(&[length[0], length[1], length[2], kind, id, 0, 0, 0]);
                bytes.extend_from_slice(&body);
            }
            let _ = victim.receive(&bytes, NOW);
            assert!(victim.held_bytes() < 4 * 4_000 + 70_000);
            let mut response = Vec::new();
            victim.transmit(&mut response);
        }
    }
}
