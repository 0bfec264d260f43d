//! Tests of multiplexing: order, fairness, flow control, and the number of writes.

use super::flow::{BORROWED_BYTES_MAX, WINDOW_BYTES_MAX, WINDOW_BYTES_MIN};
use super::frame::BODY_BYTES_MAX;
use super::multiplexer::STREAMS_MAX;
use super::*;

async fn transfer(near: &Stream, far: &Stream, bytes: usize) {
    let send = async {
        for _ in 0..bytes >> 16 {
            near.send(vec![0; 1 << 16]).await.unwrap();
        }
    };
    let receive = async {
        for _ in 0..bytes >> 16 {
            far.receive().await.unwrap().unwrap();
        }
    };
    tokio::join!(send, receive);
}

#[tokio::test]
async fn messages_of_any_size_arrive_in_order_over_tls() {
    let (near, far) = Pair::on_tcp(&Identity::generate().unwrap()).open().await;
    let sizes = [
        0,
        BODY_BYTES_MAX,
        1,
        BODY_BYTES_MAX + 1,
        WINDOW_BYTES_MAX + 1,
        2,
    ];
    let message =
        |size: usize| (0..=250).collect::<Vec<u8>>().repeat(size / 251 + 1)[..size].to_vec();
    tokio::spawn(async move {
        for size in &sizes[..5] {
            far.send(message(*size)).await.unwrap();
        }
        far.finish(message(sizes[5]));
    });
    for size in sizes {
        assert!(
            near.receive().await.unwrap() == Some(message(size)),
            "{size}"
        );
    }
    assert_eq!(near.receive().await.unwrap(), None);
    assert!(near.send(Vec::new()).await.is_err());
}

#[tokio::test(start_paused = true)]
async fn a_call_is_one_write_in_each_direction() {
    let mut pair = Pair::new();
    sleep(ms(100)).await;
    let before = pair.link.borrow().writes;
    let (mut call, responder) = pair.send(Lane::Data, 200).await.unwrap();
    responder.respond(vec![7]);
    assert_eq!(call.receive::<u8>().await.unwrap(), 7);
    drop(call);
    sleep(ms(10)).await;
    assert_eq!(pair.link.borrow().writes - before, 2);
}

/// This scheduler runs a newly woken task next.
#[tokio::test(flavor = "multi_thread", worker_threads = 1)]
async fn the_messages_of_ready_tasks_share_a_write() {
    let link = Link::default();
    let [near, _far] = link::ends(&link);
    let (socket, _) = near.connect("").await.unwrap().await.unwrap();
    let connection = Connection::new(1, Limits::LISTENER);
    tokio::spawn(connection.run(socket, |_, _| {}));
    let send = async move {
        sleep(ms(1)).await;
        let stream = || Stream::open(Arc::clone(&connection), Vec::new()).unwrap();
        let calls = (0..100).map(|_| Call::start(stream(), vec![0; 200]));
        calls.collect::<JoinSet<_>>().join_all().await
    };
    let _calls = tokio::spawn(send).await.unwrap();
    sleep(ms(20)).await;
    assert_eq!(
        link.subscribe()
            .wait_for(|link| link.writes > 0)
            .await
            .unwrap()
            .writes,
        1
    );
}

#[tokio::test(start_paused = true)]
async fn a_small_request_overtakes_a_large_one() {
    let mut pair = Pair::new();
    let large = pair
        .client
        .mesh
        .send(1, Lane::Data, vec![0; 32 << 20])
        .await
        .unwrap();
    assert!(pair.send(Lane::Data, 1).await.is_some());
    drop(large);
    assert!(
        timeout(ms(1_000), pair.server.requests.recv())
            .await
            .is_err()
    );
}

#[tokio::test(start_paused = true)]
async fn calls_complete_and_fail_independently() {
    let mut pair = Pair::new();
    let mut stalled = Vec::new();
    for _ in 0..50 {
        stalled.push(pair.send(Lane::Data, 400_000).await.unwrap());
    }
    let (mut failed, _) = stalled.pop().unwrap();
    assert!(failed.receive::<()>().await.is_err());
    let (mut call, responder) = stalled.pop().unwrap();
    responder.respond(vec![7]);
    assert_eq!(call.receive::<u8>().await.unwrap(), 7);
    pair.server.mesh.close();
    assert!(stalled[0].0.receive::<()>().await.is_err());
}

#[tokio::test(start_paused = true)]
async fn a_push_waits_for_credit_and_fails_when_the_caller_is_gone() {
    for is_cancelled in [true, false] {
        let mut pair = Pair::new();
        let (mut call, responder) = pair.send(Lane::Data, 1).await.unwrap();
        let push = |windows| responder.push(vec![0; windows * WINDOW_BYTES_MIN]);
        push(1).await.unwrap();
        assert!(timeout(ms(1_000), push(1)).await.is_err());
        call.receive::<u8>().await.unwrap();
        push(3).await.unwrap();
        if is_cancelled {
            drop(call);
        } else {
            pair.client.mesh.close();
        }
        assert!(push(1).await.is_err());
    }
}

#[tokio::test(start_paused = true)]
async fn one_stream_fills_a_long_link() {
    let mut pair = Pair::new();
    pair.link.send_modify(|link| link.latency = ms(200));
    let ((near, far), start) = (pair.open().await, Instant::now());
    transfer(&near, &far, 100 << 20).await;
    assert!(start.elapsed() < ms(5_000), "{:?}", start.elapsed());
}

#[tokio::test(start_paused = true)]
async fn stalled_streams_hold_bounded_memory_and_block_no_other() {
    let (mut pair, mut stalled, mut held) = (Pair::new(), Vec::new(), 0_usize);
    for _ in 0..6 {
        let (near, far) = pair.open().await;
        transfer(&near, &far, WINDOW_BYTES_MAX).await;
        while let Ok(sent) = timeout(ms(10), near.send(vec![0; 1 << 16])).await {
            sent.unwrap();
            held += 1 << 16;
        }
        stalled.push((near, far));
    }
    assert!(
        held.abs_diff(BORROWED_BYTES_MAX) < 8 * WINDOW_BYTES_MIN,
        "{held}"
    );
}

#[tokio::test(start_paused = true)]
async fn the_handlers_of_cancelled_calls_count_towards_the_limit() {
    let (mut pair, mut handlers) = (Pair::new(), Vec::new());
    for _ in 0..STREAMS_MAX {
        handlers.push(pair.send(Lane::Data, 1).await.unwrap().1);
    }
    assert!(pair.send(Lane::Data, 1).await.is_none());
    handlers.pop();
    assert!(pair.send(Lane::Data, 1).await.is_some());
    assert_eq!(pair.link.borrow().connects, 2 * stream::CLASSES);
}

#[test]
fn random_input_causes_no_panic_and_exceeds_no_limit() {
    let script = |seed: u32| {
        let block = |number: u32| crate::sha256::hash(&(seed * 16 + number).to_le_bytes());
        (0..16).flat_map(block).collect::<Vec<_>>()
    };
    let received: usize = (0..10_000)
        .map(|seed| super::hostile::run(&script(seed)))
        .sum();
    assert!(received > 500, "{received}");
}
