//! The client's pub/sub subscriber. With several addresses, it fails over to the next server when its connection ends.

use std::collections::BTreeSet;
use std::sync::{Arc, Weak};
use std::time::Duration;

use async_trait::async_trait;
use bonsaidb_core::pubsub::{AsyncSubscriber, Receiver};
use bonsaidb_core::{Error, Result};
use bonsaidb_wire::runtime::Instant;
use bonsaidb_wire::{Control, Delivery, decode};
use tokio::sync::{Mutex, oneshot};

use super::AsyncClient;
use super::inbox::Inbox;
use crate::connection::{Connection, ConnectionGuard, disconnected, encode_control};
use crate::deadline::pause;
use crate::link::Link;
use crate::session::RemoteSession;

/// The time for which a subscriber looks for another server, and the interval between its attempts.
const FAILOVER_TIMEOUT: Duration = Duration::from_secs(60);
const FAILOVER_INTERVAL: Duration = Duration::from_millis(500);

/// A subscriber of a database on a server. Dropping it ends its subscriptions. Its [`Receiver`] is disconnected when
/// the connection is lost.
///
/// If the client has several addresses, it fails over to the next server instead. It misses the messages published in
/// between, which [`Receiver::lost`] counts as one. It gets no message twice, and those of each publisher in order.
#[derive(Debug)]
pub struct AsyncRemoteSubscriber {
    subscription: Arc<Mutex<Subscription>>,
    receiver: Receiver,
}

/// The topics and the server of a subscriber. It keeps neither the client nor the session alive.
#[derive(Debug)]
struct Subscription {
    link: Weak<Link>,
    session: Option<Weak<RemoteSession>>,
    timeout: Duration,
    database: String,
    inbox: Weak<Inbox>,
    topics: BTreeSet<Vec<u8>>,
    registration: Registration,
}

/// [`Control::Subscribe`] or [`Control::Unsubscribe`].
type TopicChange = fn(u32, Vec<u8>) -> Control;

/// The registration of a subscriber on one connection.
#[derive(Debug)]
struct Registration {
    connection: Weak<Connection>,
    id: u32,
    /// Closed when that connection delivers no more messages.
    ended: Option<oneshot::Receiver<()>>,
}

impl Registration {
    async fn create(
        client: &AsyncClient,
        database: &str,
        inbox: &Arc<Inbox>,
    ) -> Result<Self, crate::Error> {
        let listen = |connection: Arc<ConnectionGuard>, request| async move {
            let (inbox, mut lost_before) = (Arc::clone(inbox), 0);
            let (alive, ended) = oneshot::channel();
            let path = connection.number;
            let on_message = move |message: Vec<u8>| {
                let _ = &alive;
                let pushed = decode(&message).and_then(|Delivery { lost, message }| {
                    inbox.queue.add_lost(lost.saturating_sub(lost_before));
                    lost_before = lost;
                    inbox.push(message, path)
                });
                if let Err(error) = pushed {
                    tracing::warn!(%error, "a message cannot be read");
                }
            };
            let id = connection.listen(request, Box::new(on_message)).await?;
            Ok(Self {
                connection: Arc::downgrade(&connection),
                id,
                ended: Some(ended),
            })
        };
        let control = if client.link.can_fail_over() {
            Control::CreateStampedSubscriber(database.to_owned())
        } else {
            Control::CreateSubscriber(database.to_owned())
        };
        let prepared = client.prepare(None, &control, control.effect())?;
        client.link.call_with(&prepared, listen).await
    }

    fn is_lost(&self) -> bool {
        self.connection
            .upgrade()
            .is_none_or(|connection| connection.is_closed())
    }

    async fn call(
        &self,
        change: TopicChange,
        topic: &[u8],
        timeout: Duration,
    ) -> Result<(), crate::Error> {
        let connection = self.connection.upgrade().ok_or_else(disconnected)?;
        let request = encode_control(0, &change(self.id, topic.to_vec()))?;
        connection.call_within(request, timeout).await.map(drop)
    }
}

impl Drop for Registration {
    fn drop(&mut self) {
        // Messages published before are still delivered.
        if let Some(connection) = self.connection.upgrade()
            && let Ok(request) = encode_control(0, &Control::EndSubscriber(self.id))
        {
            connection.send_and_forget(request);
        }
    }
}

impl Subscription {
    /// Returns the client, if it still exists and has another address.
    fn client(&self) -> Option<AsyncClient> {
        let link = self.link.upgrade().filter(|link| link.can_fail_over())?;
        let mut client = AsyncClient::over(link, self.timeout);
        if let Some(session) = &self.session {
            client.session = Some(session.upgrade()?);
        }
        Some(client)
    }

    /// Subscribes to the same topics on another connection. Returns whether it succeeded.
    async fn fail_over(&mut self) -> bool {
        let begun = Instant::now();
        while begun.elapsed() < FAILOVER_TIMEOUT {
            let (Some(client), Some(inbox)) = (self.client(), self.inbox.upgrade()) else {
                break;
            };
            inbox.begin_gap();
            match self.resubscribe(&client, &inbox).await {
                Ok(registration) => {
                    inbox.end_gap();
                    self.registration = registration;
                    return true;
                }
                Err(crate::Error::Core(Error::PermissionDenied(_))) => break,
                Err(_) => pause(&client.link.runtime, FAILOVER_INTERVAL).await,
            }
        }
        false
    }

    /// Changes a topic, on the next server if the connection is lost.
    async fn change(&mut self, change: TopicChange, topic: &[u8]) -> Result<(), crate::Error> {
        let changed = self.registration.call(change, topic, self.timeout).await;
        if changed.is_err() && self.registration.is_lost() && self.fail_over().await {
            return self.registration.call(change, topic, self.timeout).await;
        }
        changed
    }

    async fn resubscribe(
        &self,
        client: &AsyncClient,
        inbox: &Arc<Inbox>,
    ) -> Result<Registration, crate::Error> {
        let registration = Registration::create(client, &self.database, inbox).await?;
        for topic in &self.topics {
            match registration
                .call(Control::Subscribe, topic, self.timeout)
                .await
            {
                Err(crate::Error::Core(Error::PermissionDenied(_))) => {} // The permission has been revoked.
                subscribed => subscribed?,
            }
        }
        Ok(registration)
    }
}

/// Fails over whenever the connection is lost. The inbox stays open meanwhile.
async fn supervise(subscription: Weak<Mutex<Subscription>>, _inbox: Arc<Inbox>) -> Option<()> {
    loop {
        let ended = {
            let mut subscription = subscription.upgrade()?.lock_owned().await;
            if subscription.registration.is_lost() {
                subscription.fail_over().await;
            }
            subscription.registration.ended.take()?
        };
        let _ = ended.await; // Its sender is dropped.
    }
}

impl AsyncRemoteSubscriber {
    pub(super) async fn create(client: &AsyncClient, database: &str) -> Result<Self, crate::Error> {
        let inbox = Arc::new(Inbox::new(client.link.can_fail_over()));
        let receiver = Receiver::of_queue(&inbox.queue);
        let subscription = Arc::new(Mutex::new(Subscription {
            registration: Registration::create(client, database, &inbox).await?,
            link: Arc::downgrade(&client.link),
            session: client.session.as_ref().map(Arc::downgrade),
            timeout: client.timeout,
            database: database.to_owned(),
            inbox: Arc::downgrade(&inbox),
            topics: BTreeSet::new(),
        }));
        if client.link.can_fail_over() {
            client
                .link
                .runtime
                .spawn(supervise(Arc::downgrade(&subscription), inbox));
        }
        Ok(Self {
            subscription,
            receiver,
        })
    }
}

#[async_trait]
impl AsyncSubscriber for AsyncRemoteSubscriber {
    async fn subscribe_to_bytes(&self, topic: Vec<u8>) -> Result<()> {
        let mut subscription = self.subscription.lock().await;
        subscription.change(Control::Subscribe, &topic).await?;
        subscription.topics.insert(topic);
        Ok(())
    }

    async fn unsubscribe_from_bytes(&self, topic: &[u8]) -> Result<()> {
        let mut subscription = self.subscription.lock().await;
        subscription.change(Control::Unsubscribe, topic).await?;
        subscription.topics.remove(topic);
        Ok(())
    }

    fn receiver(&self) -> &Receiver {
        &self.receiver
    }
}
