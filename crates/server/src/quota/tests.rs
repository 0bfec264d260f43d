//! Tests of quotas, with a paused clock.

use std::pin::pin;

use bonsaidb_local::internal::CpuMeter;
use tokio::time::{advance, timeout};

use super::*;

const MS: Duration = Duration::from_millis(1);

async fn is_ready<T>(future: impl Future<Output = T>) -> bool {
    timeout(50 * MS, future).await.is_ok()
}

/// Returns the share of ten seconds that requests of 10 ms get, while another user makes `short` requests beside each.
async fn share_beside(short: usize) -> f64 {
    let quotas = Quotas::new(16, 1);
    let [heavy, light] = [1, 2].map(|id| quotas.of(Principal::User(id)));
    let (begun, mut used) = (Instant::now(), Duration::ZERO);
    while begun.elapsed() < 10_000 * MS {
        let meter = Meter::of(&heavy);
        meter.run(pin!(async {})).await;
        advance(10 * MS).await;
        meter.add(10 * MS);
        meter.end(true);
        used += 10 * MS;
        for _ in 0..short {
            Meter::of(&light).end(true);
        }
    }
    used.div_duration_f64(begun.elapsed())
}

#[tokio::test(start_paused = true)]
async fn expensive_requests_are_paused_only_while_others_are_served() {
    assert!(share_beside(0).await > 0.99);
    let contended = share_beside(20).await;
    assert!((0.08..0.16).contains(&contended), "{contended}");
}

#[tokio::test(start_paused = true)]
async fn offenders_wait_together_and_other_addresses_do_not() {
    let quotas = Quotas::new(16, 1);
    let address = |last| quotas.of(Principal::Address(Some([10, 0, 0, last].into())));
    for last in 0..20 {
        let meter = Meter::default();
        meter.add(10 * MS);
        address(last).charge_unprivileged(&meter);
    }
    assert!(address(0).penalty_budget().is_some());
    address(99).charge_unprivileged(&Meter::default());
    assert!(address(99).penalty_budget().is_none());
}

#[tokio::test(start_paused = true)]
async fn a_user_that_exhausts_workers_and_memory_blocks_only_itself() {
    let quotas = Quotas::new(2, 1);
    let [greedy, other] = [1, 2].map(|id| quotas.of(Principal::User(id)));
    let permits = [greedy.acquire_worker().await, greedy.acquire_worker().await];
    assert!(!is_ready(greedy.acquire_worker()).await && is_ready(other.acquire_worker()).await);
    assert!(!quotas.is_making_progress(MS).await);
    drop(permits);

    let unsent = greedy.charge_unsent(PRINCIPAL_UNSENT_BYTES);
    assert!(!is_ready(greedy.acquire_worker()).await && is_ready(other.acquire_worker()).await);
    drop(unsent);
    assert!(is_ready(greedy.acquire_worker()).await);

    let _rooms = [
        greedy.reserve_request_memory(64 << 20).await,
        greedy.reserve_request_memory(64 << 20).await,
    ];
    assert!(
        !is_ready(greedy.reserve_request_memory(1)).await
            && is_ready(other.reserve_request_memory(64 << 20)).await
    );

    let seats = (0..CONNECTIONS_MAX)
        .map(|_| greedy.admit_connection().unwrap())
        .collect::<Vec<_>>();
    assert!(greedy.admit_connection().is_err() && other.admit_connection().is_ok());
    drop(seats);
    assert!(greedy.admit_connection().is_ok());
}

#[tokio::test(start_paused = true)]
async fn cancelled_requests_count_until_their_blocking_work_ends() {
    let quota = Quotas::new(16, 1).of(Principal::User(1));
    let meters = (0..CANCELLED_MAX)
        .map(|_| Meter::of(&quota))
        .collect::<Vec<_>>();
    for meter in &meters {
        drop(meter.begin());
    }
    assert!(!is_ready(quota.acquire_worker()).await);
    drop(meters);
    assert!(is_ready(quota.acquire_worker()).await);
}

#[tokio::test(start_paused = true)]
async fn a_stream_builds_no_message_without_capacity() {
    let quota = Quotas::new(16, 1).of(Principal::User(1));
    let (sender, receiver) = tokio::sync::oneshot::channel();
    let receiver = pin!(receiver);
    let mut next = pin!(quota.with_capacity(receiver));
    assert!(!is_ready(&mut next).await);
    let unsent = quota.charge_unsent(PRINCIPAL_UNSENT_BYTES);
    sender.send(()).unwrap();
    assert!(!is_ready(&mut next).await);
    drop(unsent);
    assert!(is_ready(next).await);
}
