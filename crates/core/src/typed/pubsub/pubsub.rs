//! The pub/sub traits: publishers and subscribers.

#[cfg(feature = "async")]
use async_trait::async_trait;
use bonsaidb_collections::IteratorExt;
use bonsaidb_macros::twin;
use serde::Serialize;

use crate::Result;
use crate::typed::pubsub::Receiver;
use crate::value::serialization::{to_identifier, to_vec};

/// Pub/sub on the topics of one database.
///
/// @async The blocking form is [`PubSub`].
/// @blocking The asynchronous form is [`AsyncPubSub`].
///
/// A message goes to every subscriber that is subscribed to its topic at that moment, once, and in the order in which they
/// were published. Publishing does not wait for subscribers, and succeeds without any.
///
/// @blocking ```
/// @blocking use bonsaidb_core::Error;
/// @blocking use bonsaidb_core::pubsub::{PubSub, Subscriber};
/// @blocking
/// @blocking fn greet<P: PubSub>(database: &P) -> Result<(), Error> {
/// @blocking     let subscriber = database.create_subscriber()?;
/// @blocking     subscriber.subscribe_to(&"greetings")?;
/// @blocking
/// @blocking     database.publish(&"greetings", &"hello")?;
/// @blocking     let message = subscriber.receiver().receive().expect("connected");
/// @blocking     assert_eq!(message.payload::<String>()?, "hello");
/// @blocking     Ok(())
/// @blocking }
/// @blocking ```
#[twin(optional)]
#[async_trait]
pub trait AsyncPubSub: Send + Sync {
    /// The subscriber type.
    type Subscriber: AsyncSubscriber;

    /// Returns a subscriber without topics.
    ///
    /// # Errors
    ///
    /// [`Error::PermissionDenied`](crate::Error::PermissionDenied).
    async fn create_subscriber(&self) -> Result<Self::Subscriber>;

    /// Publishes `payload` to all subscribers of `topic`.
    ///
    /// # Errors
    ///
    /// [`Error::PermissionDenied`](crate::Error::PermissionDenied), and [`Error::Other`](crate::Error::Other) if one of them cannot be serialized.
    #[strip(Send, Sync)]
    async fn publish<Topic: Serialize + Send + Sync, Payload: Serialize + Send + Sync>(
        &self,
        topic: &Topic,
        payload: &Payload,
    ) -> Result<()> {
        let (topic, payload) = (to_identifier(topic)?, to_vec(payload)?);
        self.publish_bytes(topic, payload).await
    }

    /// Publishes bytes to all subscribers of the topic with these bytes.
    ///
    /// # Errors
    ///
    /// [`Error::PermissionDenied`](crate::Error::PermissionDenied).
    async fn publish_bytes(&self, topic: Vec<u8>, payload: Vec<u8>) -> Result<()>;

    /// Publishes `payload` to each topic. A subscriber of two of them gets two messages.
    ///
    /// # Errors
    ///
    /// The errors of [`publish`](Self::publish); then it is published to no topic.
    #[strip(Send, Sync)]
    async fn publish_to_all<
        'topics,
        Topics: IntoIterator<Item = &'topics Topic> + Send + 'topics,
        Topic: Serialize + Send + 'topics,
        Payload: Serialize + Send + Sync,
    >(
        &self,
        topics: Topics,
        payload: &Payload,
    ) -> Result<()> {
        let topics = topics.into_iter().map(to_identifier);
        let topics = topics.try_collect_vec()?;
        self.publish_bytes_to_all(topics, to_vec(payload)?).await
    }

    /// Publishes bytes to the subscribers of each topic.
    ///
    /// # Errors
    ///
    /// [`Error::PermissionDenied`](crate::Error::PermissionDenied) if one of the topics is not allowed; then it is published to none.
    async fn publish_bytes_to_all(
        &self,
        topics: impl IntoIterator<Item = Vec<u8>> + Send,
        payload: Vec<u8>,
    ) -> Result<()>;
}

/// Receives the messages of its topics. Dropping it unsubscribes from all of them; its [receivers](Receiver) keep the
/// queued messages.
#[twin(optional)]
#[async_trait]
pub trait AsyncSubscriber: Send + Sync {
    /// Subscribes to `topic`.
    ///
    /// # Errors
    ///
    /// [`Error::PermissionDenied`](crate::Error::PermissionDenied), and [`Error::Other`](crate::Error::Other) if the topic cannot be serialized.
    #[strip(Send, Sync)]
    async fn subscribe_to<Topic: Serialize + Send + Sync>(&self, topic: &Topic) -> Result<()> {
        self.subscribe_to_bytes(to_identifier(topic)?).await
    }

    /// Subscribes to the topic with these bytes.
    ///
    /// # Errors
    ///
    /// [`Error::PermissionDenied`](crate::Error::PermissionDenied).
    async fn subscribe_to_bytes(&self, topic: Vec<u8>) -> Result<()>;

    /// Unsubscribes from `topic`.
    ///
    /// # Errors
    ///
    /// [`Error::PermissionDenied`](crate::Error::PermissionDenied), and [`Error::Other`](crate::Error::Other) if the topic cannot be serialized.
    #[strip(Send, Sync)]
    async fn unsubscribe_from<Topic: Serialize + Send + Sync>(&self, topic: &Topic) -> Result<()> {
        self.unsubscribe_from_bytes(&to_identifier(topic)?).await
    }

    /// Unsubscribes from the topic with these bytes.
    ///
    /// # Errors
    ///
    /// [`Error::PermissionDenied`](crate::Error::PermissionDenied).
    async fn unsubscribe_from_bytes(&self, topic: &[u8]) -> Result<()>;

    /// Returns the receiver of the messages.
    fn receiver(&self) -> &Receiver;
}
