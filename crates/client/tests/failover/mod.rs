//! Tests of a client whose servers are cut off, frozen, down or overloaded, on a paused clock.

mod scripted;

use std::collections::BTreeSet;
use std::time::Duration;

use bonsaidb_client::AsyncClient;
use bonsaidb_core::connection::AsyncStorageConnection;
use bonsaidb_core::internal::request::write::Write;
use bonsaidb_core::internal::request::{AsyncService, Request};
use bonsaidb_core::keyvalue::KeyTransaction;
use bonsaidb_core::pubsub::{AsyncPubSub, AsyncSubscriber};
use bonsaidb_core::transaction::Transaction;
use bonsaidb_core::{Error, Result};
use bonsaidb_wire::Health;
use tokio::join;
use tokio::time::{Instant, sleep};

use self::scripted::cluster;

const SECOND: Duration = Duration::from_secs(1);

/// Returns the server that has answered, and the whole seconds that it took.
async fn send(client: &AsyncClient, request: Request) -> Result<(u64, u64)> {
    let begun = Instant::now();
    let response = client.database::<()>("db").await?.call(request).await?;
    Ok((response.try_into()?, begun.elapsed().as_secs()))
}

async fn write(client: &AsyncClient) -> Result<(u64, u64)> {
    send(client, Request::write(Transaction::new())).await
}

async fn after(seconds: u32, change: impl FnOnce()) {
    sleep(SECOND * seconds).await;
    change();
}

fn overloaded() -> Error {
    Error::Overloaded {
        database: "db".to_owned(),
        retry_after: SECOND,
    }
}

#[tokio::test(start_paused = true)]
async fn requests_in_flight_move_to_a_healthy_node_unless_only_theirs_can_deduplicate_them() {
    for health in [Health::Degraded, Health::CutOff] {
        let ([first, second, third], client) = cluster();
        first.script().delay = SECOND * 30;
        second.report(health);
        let (written, read, user, ()) = join!(
            write(&client),
            send(&client, Request::CountShards),
            client.create_user("ada"),
            after(2, || first.report(health))
        );
        assert_eq!(
            (written.unwrap(), read.unwrap(), user.unwrap()),
            ((2, 2), (2, 2), 0)
        );
        let (sent, retried) = (&first.script().requests, &third.script().requests);
        assert_eq!(retried.len(), 2);
        assert!(
            retried
                .iter()
                .all(|retry| sent.iter().any(|first| first.1 == retry.1))
        );
    }
}

#[tokio::test(start_paused = true)]
async fn a_frozen_node_is_left_within_two_seconds() {
    let ([first, second], client) = cluster();
    write(&client).await.unwrap();
    first.script().is_frozen = true;
    second.report(Health::Electing);
    assert_eq!(write(&client).await.unwrap(), (1, 1));
}

#[tokio::test(start_paused = true)]
async fn a_long_request_survives_a_stall_of_its_node() {
    let ([first, second], client) = cluster();
    (first.script().delay, second.script().delay) = (SECOND * 40, SECOND * 40);
    let (written, (), ()) = join!(
        write(&client),
        after(30, || first.script().is_frozen = true),
        after(35, || first.script().is_frozen = false)
    );
    assert_eq!(written.unwrap(), (0, 40));
}

#[tokio::test(start_paused = true)]
async fn a_conditional_write_takes_the_response_of_its_retry() {
    let ([first, second], client) = cluster();
    (first.script().delay, second.script().delay) = (SECOND * 20, SECOND * 20);
    let request = Request::Write(Write::with_keys(Transaction::new(), KeyTransaction::new()));
    let (written, (), ()) = join!(
        send(&client, request),
        after(10, || first.script().is_frozen = true),
        after(15, || first.script().is_frozen = false)
    );
    assert_eq!(written.unwrap().0, 1);
}

#[tokio::test(start_paused = true)]
async fn a_client_stays_during_an_election_and_an_outage_of_all_nodes() {
    use Health::{CutOff, Electing, Ready};
    let ([first, second], client) = cluster();
    write(&client).await.unwrap();
    for (own, other) in [
        (Electing, Ready),
        (CutOff, Electing),
        (CutOff, CutOff),
        (Ready, Ready),
    ] {
        second.report(other);
        sleep(SECOND / 4).await;
        first.report(own);
        sleep(SECOND * 5).await;
        assert_eq!(write(&client).await.unwrap(), (0, 0), "{own:?}");
    }
}

/// Regression: a new request failed at once.
#[tokio::test(start_paused = true)]
async fn a_request_waits_ten_seconds_while_all_nodes_are_down() {
    let (([first, second], client), begun) = (cluster(), Instant::now());
    (first.script().is_down, second.script().is_down) = (true, true);
    let error = write(&client).await.unwrap_err();
    assert!(
        error.is_unavailable() && error.to_string().contains("refused"),
        "{error}"
    );
    assert_eq!(begun.elapsed().as_secs(), 10);
    let (written, ()) = join!(write(&client), after(8, || second.script().is_down = false));
    assert_eq!(written.unwrap(), (1, 8));
}

#[tokio::test(start_paused = true)]
async fn a_refused_write_is_retried_as_hinted_with_jitter_until_its_timeout() {
    let ([server], client) = cluster();
    server.script().error = Some(overloaded());
    assert!(matches!(
        write(&client).await,
        Err(Error::Overloaded { .. })
    ));
    let pauses = server
        .script()
        .requests
        .windows(2)
        .map(|pair| pair[1].0 - pair[0].0)
        .collect::<BTreeSet<_>>();
    assert!(
        pauses.len() > 10 && pauses.iter().all(|pause| pause.as_secs() == 1),
        "{pauses:?}"
    );
    let (written, ()) = join!(write(&client), after(50, || server.script().error = None));
    written.unwrap();
}

#[tokio::test(start_paused = true)]
async fn the_refusal_of_an_undecided_write_is_not_reported_as_definite() {
    let ([first, second], client) = cluster();
    first.script().error = Some(Error::unavailable("no leader"));
    second.script().error = Some(overloaded());
    assert!(write(&client).await.unwrap_err().is_unavailable());
}

/// Regression: when the partition healed, the subscriber got the backlog of its first node again.
#[tokio::test(start_paused = true)]
async fn an_idle_subscriber_leaves_a_cut_off_node_and_gets_no_message_twice() {
    let ([first, second], client) = cluster();
    let database = client.database::<()>("db").await.unwrap();
    let subscriber = database.create_subscriber().await.unwrap();
    first.deliver(&[2, 3, 4], false);
    after(1, || first.report(Health::CutOff)).await;
    after(1, || second.deliver(&[1, 2, 3, 6], false)).await;
    second.deliver(&[4, 5], true);
    sleep(SECOND).await;
    let payloads =
        std::iter::from_fn(|| Some(subscriber.receiver().try_receive().ok()?.payload[0]));
    assert_eq!(payloads.collect::<Vec<_>>(), [2, 3, 4, 6]);
    assert_eq!(subscriber.receiver().lost(), 2, "the move, and message 5");
}
