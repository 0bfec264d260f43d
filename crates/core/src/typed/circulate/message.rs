//! A pub/sub message: topic and payload.

use arc_bytes::OwnedBytes;
use serde::{Deserialize, Serialize};

use crate::value::serialization;

/// A topic or a payload could not be serialized or read. With the feature `compat` it is `pot::Error`, as in BonsaiDb 0.5.
#[cfg(not(feature = "compat"))]
pub type SerializationError = serialization::Error;
/// A topic or a payload could not be serialized or read. Without the feature `compat` it is [`serialization::Error`].
#[cfg(feature = "compat")]
pub type SerializationError = transmog_pot::pot::Error;

fn convert_error<T>(result: Result<T, serialization::Error>) -> Result<T, SerializationError> {
    #[cfg(feature = "compat")]
    let result = result.map_err(|error| SerializationError::Message(error.to_string()));
    result
}

pub(super) fn topic_bytes<Topic: Serialize + ?Sized>(
    topic: &Topic,
) -> Result<Vec<u8>, SerializationError> {
    convert_error(serialization::to_identifier(topic))
}

pub(super) fn payload_bytes<Payload: Serialize + ?Sized>(
    payload: &Payload,
) -> Result<Vec<u8>, SerializationError> {
    convert_error(serialization::to_vec(payload))
}

/// A message and its topic. A clone shares the bytes.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Message {
    /// The topic, serialized.
    pub topic: OwnedBytes,
    /// The payload, serialized.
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
    ) -> Result<Self, SerializationError> {
        Ok(Self::raw(topic_bytes(topic)?, payload_bytes(payload)?))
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
    pub fn topic<'a, Topic: Deserialize<'a>>(&'a self) -> Result<Topic, SerializationError> {
        convert_error(serialization::from_slice(&self.topic))
    }

    /// Deserializes the payload.
    ///
    /// # Errors
    ///
    /// Fails if the payload is not a `Payload` in the Pot format.
    pub fn payload<'a, Payload: Deserialize<'a>>(&'a self) -> Result<Payload, SerializationError> {
        convert_error(serialization::from_slice(&self.payload))
    }

    /// Returns the approximate memory use in bytes.
    pub(super) fn bytes(&self) -> usize {
        128 + self.topic.len() + self.payload.len()
    }
}
