//! The semantics of key-value commands (get, set, increment, decrement and delete): a pure function from the current
//! entry to the new entry and the result.

use bonsaidb_core as core;
use bonsaidb_core::keyvalue::{
    Command, KeyCheck, KeyStatus, Numeric, Output, SetCommand, Timestamp, Value,
};

use super::entry::{Entry, VALUE_BYTES_MAX};
use crate::{Error, Result};

/// The effect of a command on an entry.
#[derive(Debug, PartialEq)]
pub(super) enum EntryChange {
    None,
    Remove,
    Put(Entry),
}

impl EntryChange {
    /// The entry that the key has afterwards.
    pub fn into_entry(self) -> Option<Entry> {
        match self {
            Self::Put(entry) => Some(entry),
            Self::None | Self::Remove => None,
        }
    }
}

/// Evaluates a command on the current entry, without side effects.
pub(super) fn execute(
    before: Option<&Entry>,
    command: Command,
    now: impl FnOnce() -> Timestamp,
) -> Result<(Output, EntryChange)> {
    Ok(match command {
        Command::Set(set) => execute_set(before, set)?,
        Command::SetExpiringIn(mut set, duration) => {
            set.expiration = Some(now() + duration);
            execute_set(before, set)?
        }
        Command::Get { delete } => {
            let value = before.map(|entry| entry.value.clone());
            let change = match before {
                Some(_) if delete => EntryChange::Remove,
                _ => EntryChange::None,
            };
            (Output::Value(value), change)
        }
        Command::Increment { amount, saturating } => {
            update_counter(before, |number| number.incremented_by(&amount, saturating))?
        }
        Command::Decrement { amount, saturating } => {
            update_counter(before, |number| number.decremented_by(&amount, saturating))?
        }
        Command::Delete if before.is_some() => {
            (Output::Status(KeyStatus::Deleted), EntryChange::Remove)
        }
        Command::Delete => (Output::Status(KeyStatus::NotChanged), EntryChange::None),
    })
}

#[inline]
fn execute_set(before: Option<&Entry>, set: SetCommand) -> Result<(Output, EntryChange)> {
    let value = set.value.validate()?;
    if let Value::Bytes(bytes) = &value
        && bytes.len() > VALUE_BYTES_MAX
    {
        return Err(Error::ValueTooLong { bytes: bytes.len() });
    }
    let is_refused = match set.check {
        None => false,
        Some(KeyCheck::OnlyIfPresent) => before.is_none(),
        Some(KeyCheck::OnlyIfVacant) => before.is_some(),
    };
    if is_refused {
        return Ok((Output::Status(KeyStatus::NotChanged), EntryChange::None));
    }
    let expiration = match before {
        Some(entry) if set.keep_existing_expiration => entry.expiration,
        _ => set.expiration.map(normalize),
    };
    let output = match before {
        before if set.return_previous_value => {
            Output::Value(before.map(|entry| entry.value.clone()))
        }
        Some(_) => Output::Status(KeyStatus::Updated),
        None => Output::Status(KeyStatus::Inserted),
    };
    Ok((output, EntryChange::Put(Entry { value, expiration })))
}

/// Carries excess nanoseconds into seconds, because timestamps are compared field by field.
fn normalize(time: Timestamp) -> Timestamp {
    let start = Timestamp {
        seconds: time.seconds,
        nanos: 0,
    };
    start + std::time::Duration::from_nanos(u64::from(time.nanos))
}

fn update_counter(
    before: Option<&Entry>,
    change: impl FnOnce(&Numeric) -> core::Result<Numeric>,
) -> Result<(Output, EntryChange)> {
    let number = match before.map(|entry| &entry.value) {
        None => change(&Numeric::UnsignedInteger(0))?,
        Some(Value::Numeric(number)) => change(number)?,
        Some(Value::Bytes(_)) => return Err(Error::NotANumber),
    };
    let value = Value::Numeric(number);
    let after = Entry {
        value: value.clone(),
        expiration: before.and_then(|entry| entry.expiration),
    };
    Ok((Output::Value(Some(value)), EntryChange::Put(after)))
}
