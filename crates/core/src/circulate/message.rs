//! What is published.

use arc_bytes::OwnedBytes;
use serde::{Deserialize, Serialize};

use crate::serialization::POT;

/// A message and its topic. A clone shares the bytes.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Message {
    /// The topic, serialized.
    pub topic: OwnedBytes,
    /// What it says, serialized.
    pub payload: OwnedBytes,
}

impl Message {
    /// Returns a message with `topic` and `payload` in the Pot format.
    ///
    /// # Errors
    ///
    /// Fails if one of them cannot be serialized.
    pub fn new<Topic: Serialize + ?Sized, Payload: Serialize + ?Sized>(
        topic: &Topic,
        payload: &Payload,
    ) -> Result<Self, pot::Error> {
        Ok(Self::raw(POT.serialize(&topic)?, POT.serialize(&payload)?))
    }

    /// Returns a message of bytes as they are.
    pub fn raw<Topic: Into<OwnedBytes>, Payload: Into<OwnedBytes>>(
        topic: Topic,
        payload: Payload,
    ) -> Self {
        Self {
            topic: topic.into(),
            payload: payload.into(),
        }
    }

    /// Deserializes the topic.
    ///
    /// # Errors
    ///
    /// Fails if the topic is not a `Topic` in the Pot format.
    pub fn topic<'a, Topic: Deserialize<'a>>(&'a self) -> Result<Topic, pot::Error> {
        crate::serialization::deserialize(&self.topic)
    }

    /// Deserializes the payload.
    ///
    /// # Errors
    ///
    /// Fails if the payload is not a `Payload` in the Pot format.
    pub fn payload<'a, Payload: Deserialize<'a>>(&'a self) -> Result<Payload, pot::Error> {
        crate::serialization::deserialize(&self.payload)
    }

    /// About how much memory it takes.
    pub(super) fn bytes(&self) -> usize {
        128 + self.topic.len() + self.payload.len()
    }
}
