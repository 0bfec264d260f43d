//! Health checking for a client with several addresses. Each server pushes its [`Health`], and pings detect a silent one.
//!
//! The client leaves its server only when it is connected to a healthier one. So a false alarm fails no request, and
//! clients stay where they are while the whole cluster is slow or has no leader.

use std::sync::Arc;
use std::time::Duration;

use bonsaidb_wire::runtime::sleep;
use bonsaidb_wire::{Control, Health, decode};
use tokio::sync::watch;

use super::dialer::{Dialed, Dialer, random};
use crate::Result;
use crate::connect::race;
use crate::connection::{Connection, disconnected, encode_control};

/// The time without an answer to a ping after which a server is silent.
const SILENT_AFTER: Duration = Duration::from_millis(1_500);
const POLL_INTERVAL: Duration = Duration::from_millis(50);
/// The pause after a failed probe. It is also the time within which nodes recover from a common outage.
const PROBE_INTERVAL: Duration = Duration::from_millis(500);

/// Waits until the server of `connection` is unhealthy and another one is healthier, and connects to that. Returns
/// `None` if the connection is retired first.
pub(super) async fn find_replacement(
    dialer: &Dialer,
    address: usize,
    connection: &Arc<Connection>,
) -> Option<Dialed> {
    let mut monitor = Monitor::start(dialer, connection);
    loop {
        let health = monitor
            .until(|health| health >= Some(Health::Degraded))
            .await
            .ok()??;
        let others = dialer.addresses(address).into_iter().skip(1);
        let probes = others.map(|other| async move {
            loop {
                if let Ok(dialed) = probe(dialer, other, health).await {
                    return Ok(dialed);
                }
                sleep(PROBE_INTERVAL).await;
            }
        });
        tokio::select! {
            biased;
            _ = monitor.until(|now| now != Some(health)) => {}
            found = race::first(probes, disconnected(), PROBE_INTERVAL) => {
                tracing::info!(?health, "leaving a server for a healthier one");
                return found.ok();
            }
        }
    }
}

/// Waits until the server at `address` is healthier than `own`, and connects to it.
async fn probe(dialer: &Dialer, address: usize, own: Health) -> Result<Dialed> {
    // A server closes the earlier connection of an identity, and this may be another address of the same server.
    let probe = dialer.handshake(address, random()?).await?;
    let mut monitor = Monitor::start(dialer, &probe.connection);
    // The outcome of an election is open, but any answer is better than none.
    let is_known = |health: Option<Health>| {
        health.is_some_and(|health| health != Health::Electing || own == Health::Silent)
    };
    while monitor.until(is_known).await? >= Some(own) {
        monitor.until(|health| health < Some(own)).await?;
        sleep(PROBE_INTERVAL).await;
    }
    dialer.connect(address).await
}

/// The health of the server of one connection. It is `None` until the first report.
struct Monitor<'a> {
    connection: &'a Connection,
    reported: watch::Receiver<Option<Health>>,
}

impl<'a> Monitor<'a> {
    fn start(dialer: &Dialer, connection: &'a Arc<Connection>) -> Self {
        let ((sender, reported), watched) = (watch::channel(None), Arc::clone(connection));
        let on_message = move |message: Vec<u8>| _ = sender.send(decode(&message).ok());
        dialer.runtime.spawn(async move {
            let request = encode_control(0, &Control::WatchHealth).ok()?;
            watched.listen(request, Box::new(on_message)).await.ok()
        });
        Self {
            connection,
            reported,
        }
    }

    /// Waits for a health that `is_wanted`. Fails if the connection is retired.
    async fn until(
        &mut self,
        is_wanted: impl Fn(Option<Health>) -> bool,
    ) -> Result<Option<Health>> {
        while !self.connection.is_closed() {
            let left = SILENT_AFTER.saturating_sub(self.connection.silence());
            let health = if left.is_zero() {
                Some(Health::Silent)
            } else {
                *self.reported.borrow()
            };
            if is_wanted(health) {
                return Ok(health);
            }
            tokio::select! {
                Ok(()) = self.reported.changed() => {}
                () = self.connection.retired() => {}
                () = sleep(left.max(POLL_INTERVAL)) => {}
            }
        }
        Err(disconnected())
    }
}
