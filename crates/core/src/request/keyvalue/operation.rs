//! The request and response types of the key-value store: get, set, increment, decrement and delete.

use std::time::Duration;

use serde::{Deserialize, Serialize};

use crate::request::keyvalue::{Numeric, Value};
use crate::value::key::timestamp::Timestamp;
use crate::{Error, Result};

/// One atomic operation on one key.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct KeyOperation {
    /// The namespace of the key. The empty one is the same as none.
    pub namespace: Option<String>,
    /// The key.
    pub key: String,
    /// The command.
    pub command: Command,
}

/// A command on one key.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub enum Command {
    /// Sets the value.
    Set(SetCommand),
    /// Reads the value.
    Get {
        /// Whether it is deleted as well.
        delete: bool,
    },
    /// Adds to the number. A missing key counts as 0.
    Increment {
        /// The amount. The stored number is converted to its type.
        amount: Numeric,
        /// Whether integers saturate instead of wrapping.
        saturating: bool,
    },
    /// Subtracts from the number. A missing key counts as 0.
    Decrement {
        /// The amount. The stored number is converted to its type.
        amount: Numeric,
        /// Whether integers saturate instead of wrapping.
        saturating: bool,
    },
    /// Deletes the key.
    Delete,
    /// Sets the value with a time to live, measured by the database's clock from execution. It overrides the command's
    /// `expiration`.
    SetExpiringIn(SetCommand, Duration),
}

impl Command {
    /// Returns whether the command only reads.
    #[doc(hidden)] // for the engine
    pub const fn is_read(&self) -> bool {
        matches!(self, Self::Get { delete: false })
    }
}

/// The arguments of [`Command::Set`].
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct SetCommand {
    /// The value.
    pub value: Value,
    /// The expiration time; `None` for never.
    pub expiration: Option<Timestamp>,
    /// Whether an existing key keeps its expiration, or its lack of one.
    pub keep_existing_expiration: bool,
    /// A precondition. If it fails, nothing changes.
    pub check: Option<KeyCheck>,
    /// Whether the output is the previous value instead of a status.
    pub return_previous_value: bool,
}

impl SetCommand {
    /// Returns a command that sets `value` unconditionally, without an expiration.
    pub fn new(value: impl Into<Value>) -> Self {
        Self {
            value: value.into(),
            expiration: None,
            keep_existing_expiration: false,
            check: None,
            return_previous_value: false,
        }
    }

    /// Returns the command, with a value that expires after `duration` if there is one.
    #[must_use]
    pub const fn expiring_in(self, duration: Option<Duration>) -> Command {
        match duration {
            Some(duration) => Command::SetExpiringIn(self, duration),
            None => Command::Set(self),
        }
    }
}

/// A condition for setting a key.
#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
pub enum KeyCheck {
    /// Only if the key has a value.
    OnlyIfPresent,
    /// Only if the key has no value.
    OnlyIfVacant,
}

/// The result of a key-value operation.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub enum Output {
    /// The effect on the key.
    Status(KeyStatus),
    /// The requested value; `None` if the key is missing.
    Value(Option<Value>),
}

/// The effect of an operation on its key.
#[derive(Copy, Clone, Debug, Eq, PartialEq, Serialize, Deserialize)]
pub enum KeyStatus {
    /// The key was created.
    Inserted,
    /// The value was replaced.
    Updated,
    /// The key was deleted.
    Deleted,
    /// Nothing changed.
    NotChanged,
}

impl Output {
    /// Returns the status.
    pub(crate) fn status(self) -> Result<KeyStatus> {
        match self {
            Self::Status(status) => Ok(status),
            Self::Value(_) => Err(unexpected()),
        }
    }

    /// Returns the value.
    pub(crate) fn value(self) -> Result<Option<Value>> {
        match self {
            Self::Value(value) => Ok(value),
            Self::Status(_) => Err(unexpected()),
        }
    }

    /// Returns the previous value, or `None` if nothing changed.
    pub(crate) fn previous(self) -> Result<Option<Value>> {
        match self {
            Self::Status(KeyStatus::NotChanged) => Ok(None),
            output => output.value(),
        }
    }

    /// Returns the number.
    pub(crate) fn number(self) -> Result<Numeric> {
        match self {
            Self::Value(Some(Value::Numeric(number))) => Ok(number),
            _ => Err(unexpected()),
        }
    }
}

fn unexpected() -> Error {
    Error::protocol("the response does not belong to the operation")
}
