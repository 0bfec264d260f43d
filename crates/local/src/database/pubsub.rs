//! Pub/sub subscribers of a database, and their authorization.

use std::sync::Arc;

use bonsaidb_core::circulate;

#[cfg(feature = "async")]
use async_trait::async_trait;
use bonsaidb_core::Result;
use bonsaidb_core::internal::request::{Needs, Resource};
use bonsaidb_core::internal::support::opaque::Opaque;
use bonsaidb_core::internal::typed::handle::PubSubHandle;
use bonsaidb_core::permissions::bonsai::{DatabaseAction, PubSubAction};
use bonsaidb_core::pubsub::{self, Receiver};
use bonsaidb_macros::twin;

use super::Target;
use crate::{Database, DatabaseNonBlocking};

use crate::auth::Principal;

/// A pub/sub subscriber on one database.
///
/// Clones are the same subscriber, and dropping the last one ends its subscriptions. Its [`Receiver`] disconnects when
/// its session ends, or the last handle of the storage is dropped.
#[derive(Clone, Debug)]
pub struct Subscriber {
    inner: circulate::Subscriber,
    receiver: Receiver,
    database: Arc<str>,
    session: Option<Opaque<Arc<Principal>>>,
    /// Set in a guest of a shared folder.
    #[cfg(feature = "shared")]
    link: Option<std::sync::Weak<dyn crate::sharing::OwnerLink>>,
}

impl Subscriber {
    /// Returns the id of the subscriber, which is unique within its database.
    pub fn id(&self) -> u64 {
        self.inner.id()
    }

    fn check(&self, action: PubSubAction, topic: &[u8]) -> Result<()> {
        let session = self.session.as_ref().map(|principal| principal.session());
        Needs::action(DatabaseAction::PubSub(action), Resource::Topic(topic))
            .check(session, &self.database)
    }
}

#[cfg(feature = "shared")]
#[twin(methods, optional)]
impl Subscriber {
    /// Delivers the messages that the owner of a shared folder has, since the present topics apply to them.
    async fn catch_up_async(&self) -> Result<()> {
        let Some(link) = self.link.as_ref().and_then(std::sync::Weak::upgrade) else {
            return Ok(());
        };
        let fetch = move || link.catch_up();
        #[only(async)]
        if let Ok(runtime) = tokio::runtime::Handle::try_current() {
            return crate::offload::offload(&runtime, fetch).await;
        }
        fetch()
    }
}

#[twin(optional)]
#[async_trait]
impl pubsub::AsyncSubscriber for Subscriber {
    async fn subscribe_to_bytes(&self, topic: Vec<u8>) -> Result<()> {
        self.check(PubSubAction::SubscribeTo, &topic)?;
        #[cfg(feature = "shared")]
        self.catch_up_async().await?;
        self.inner.subscribe_to_raw(&topic);
        Ok(())
    }

    async fn unsubscribe_from_bytes(&self, topic: &[u8]) -> Result<()> {
        self.check(PubSubAction::UnsubscribeFrom, topic)?;
        #[cfg(feature = "shared")]
        self.catch_up_async().await?;
        self.inner.unsubscribe_from_raw(topic);
        Ok(())
    }

    fn receiver(&self) -> &Receiver {
        &self.receiver
    }
}

impl PubSubHandle for Database {
    type Subscription = Subscriber;

    fn subscription(&self) -> Result<Subscriber> {
        self.check(Needs::CREATE_SUBSCRIBER)?;
        let relay = match &self.state {
            Target::Open(open) => circulate::Relay::clone(&open.relay),
            #[cfg(feature = "shared")]
            Target::Remote(remote) => {
                remote.relay(self.storage.state.configuration.subscriber_bytes)?
            }
        };
        let subscriber = relay.create_subscriber();
        let session = self
            .storage
            .bind_subscriber(self.name(), &relay, subscriber.id());
        Ok(Subscriber {
            receiver: Receiver::of(&subscriber),
            inner: subscriber,
            database: self.name().into(),
            #[cfg(feature = "shared")]
            link: self.storage.link().map(Arc::downgrade),
            session: session.map(Opaque::new),
        })
    }
}
