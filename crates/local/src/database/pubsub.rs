//! Subscribers of a database, behind the guard.

use std::sync::Arc;

use bonsaidb_core::circulate;
use bonsaidb_core::connection::{HasSession, Session};
use bonsaidb_core::opaque::Opaque;
#[allow(clippy::wildcard_imports)] // the names in the tables' rows
use bonsaidb_core::operations::*;
use bonsaidb_core::pubsub::{self, PubSub, Receiver};

use crate::Database;
use crate::guard::guarded;
use crate::storage::Acting;

/// Receives the messages of the topics of a database that it subscribes to.
///
/// A clone is the same subscriber. When the last one is dropped, it is subscribed to nothing any more. Its
/// [`Receiver`] hears that nothing more comes when the session ends that made the subscriber, or when the last handle
/// of the storage is dropped.
#[derive(Clone, Debug)]
pub struct Subscriber {
    inner: circulate::Subscriber,
    receiver: Receiver,
    database: Arc<str>,
    session: Option<Opaque<Arc<Acting>>>,
}

impl Subscriber {
    /// Returns the number of the subscriber, which no other one of its database has.
    #[must_use]
    pub fn id(&self) -> u64 {
        self.inner.id()
    }

    fn session(&self) -> Option<&Session> {
        self.session.as_ref().map(|acting| acting.session())
    }
}

/// What subscribers do once it is allowed.
struct SubscriberAccess<'a>(&'a circulate::Subscriber);

#[allow(clippy::unnecessary_wraps, clippy::needless_pass_by_value)] // as the table of operations says
impl SubscriberAccess<'_> {
    fn subscribe_to_bytes(&self, topic: Vec<u8>) -> Result<(), Error> {
        self.0.subscribe_to_raw(&topic);
        Ok(())
    }

    fn unsubscribe_from_bytes(&self, topic: &[u8]) -> Result<(), Error> {
        self.0.unsubscribe_from_raw(topic);
        Ok(())
    }
}

macro_rules! subscriber {
    ($($rows:tt)*) => {
        impl pubsub::Subscriber for Subscriber {
            fn receiver(&self) -> &Receiver {
                &self.receiver
            }

            guarded! {
                |this, needs| needs.check(this.session(), &this.database),
                SubscriberAccess(&this.inner);
                $($rows)*
            }
        }
    };
}
bonsaidb_core::__subscriber_operations!(subscriber);

/// What publishers do once it is allowed.
struct PublisherAccess<'a>(&'a Database);

#[allow(clippy::unnecessary_wraps)] // as the table of operations says
impl PublisherAccess<'_> {
    fn publish_bytes(&self, topic: Vec<u8>, payload: Vec<u8>) -> Result<(), Error> {
        match self.0.routed() {
            Some(routed) => routed.publish(vec![topic], payload),
            None => self.0.data.relay.publish_raw(topic, payload),
        }
        Ok(())
    }

    fn publish_bytes_to_all(&self, topics: Vec<Vec<u8>>, payload: Vec<u8>) -> Result<(), Error> {
        match self.0.routed() {
            Some(routed) => routed.publish(topics, payload),
            None => self.0.data.relay.publish_raw_to_all(topics, payload),
        }
        Ok(())
    }
}

macro_rules! publisher {
    ($($rows:tt)*) => {
        impl PubSub for Database {
            type Subscriber = Subscriber;

            fn create_subscriber(&self) -> Result<Self::Subscriber, Error> {
                let action = DatabaseAction::PubSub(PubSubAction::CreateSuscriber);
                Needs::action(action, Resource::Database).check(self.session(), &self.data.name)?;
                let subscriber = self.data.relay.create_subscriber();
                let session = self.storage.acting_for(&self.data, subscriber.id());
                Ok(Subscriber {
                    receiver: Receiver::of(&subscriber),
                    inner: subscriber,
                    database: self.data.name.as_str().into(),
                    session: session.map(Opaque::new),
                })
            }

            guarded! {
                |this, needs| needs.check(this.session(), &this.data.name), PublisherAccess(this);
                $($rows)*
            }
        }
    };
}
bonsaidb_core::__pubsub_operations!(publisher);
