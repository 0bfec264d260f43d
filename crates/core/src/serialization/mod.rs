//! The default serialization of values: Pot that can be read
//! without the type of the value.

mod bounded;

use std::io::{Read, Write};

use pot::{Compatibility, Config};
use serde::Serialize;
use serde::de::DeserializeOwned;
use transmog::{Format, OwnedDeserializer};

pub(crate) use self::bounded::{deserialize, may_be_too_deep};

/// Pot's default mode, [`Compatibility::Full`], writes an enum variant without fields like one with
/// fields, so that a reader without the type takes what follows for the field. Both modes are read.
pub(crate) const POT: Config = Config::new().compatibility(Compatibility::V4);

/// Most keys' values, topics and messages are shorter, and need one allocation.
const SHORT_BYTES: usize = 32;

/// Serializes what is short as a rule.
pub(crate) fn serialize_short<T: Serialize + ?Sized>(value: &T) -> Result<Vec<u8>, pot::Error> {
    let mut bytes = Vec::with_capacity(SHORT_BYTES);
    POT.serialize_into(&value, &mut bytes)?;
    Ok(bytes)
}

/// The format of documents unless their collection names one: Pot, read with bounds on nesting and length.
#[derive(Clone, Copy, Debug, Default)]
pub struct DefaultFormat;

impl<T: Serialize> Format<'_, T> for DefaultFormat {
    type Error = pot::Error;

    fn serialize_into<W: Write>(&self, value: &T, writer: W) -> Result<(), pot::Error> {
        POT.serialize_into(value, writer)
    }
}

impl<T: Serialize + DeserializeOwned> OwnedDeserializer<T> for DefaultFormat {
    fn deserialize_owned(&self, data: &[u8]) -> Result<T, pot::Error> {
        deserialize(data)
    }

    fn deserialize_from<R: Read>(&self, mut reader: R) -> Result<T, pot::Error> {
        let mut data = Vec::new();
        reader.read_to_end(&mut data)?;
        deserialize(&data)
    }
}
