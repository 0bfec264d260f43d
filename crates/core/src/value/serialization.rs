//! The default serialization format of documents, view values, key-value entries, pub/sub messages and custom APIs:
//! [Pot](https://docs.rs/pot).
//!
//! Whatever `serde_json` can round-trip reads back equal. Reading as another type gives the same value, or an error that names the field.
//!
//! ```
//! use bonsaidb_core::serialization::{Value, from_slice, to_vec};
//!
//! let bytes = to_vec(&("ada", 1815_u32))?;
//! assert_eq!(from_slice::<(String, f64)>(&bytes)?, ("ada".to_owned(), 1815.));
//! assert_eq!(Value::from_slice(&bytes)?.to_string(), "[ada, 1815]");
//! # Ok::<_, bonsaidb_core::serialization::Error>(())
//! ```

use std::io::{Read, Write};

pub use bonsaidb_pot::{Error, Value, from_slice, to_identifier, to_vec};
use serde::Serialize;
use serde::de::DeserializeOwned;
use transmog::{BorrowedDeserializer, Format, OwnedDeserializer};

/// The format of collections and views that name none.
#[derive(Clone, Copy, Debug, Default)]
pub struct DefaultFormat;

impl<T: Serialize> Format<'_, T> for DefaultFormat {
    type Error = Error;

    fn serialize(&self, value: &T) -> Result<Vec<u8>, Error> {
        to_vec(value)
    }

    fn serialize_into<W: Write>(&self, value: &T, mut writer: W) -> Result<(), Error> {
        Ok(writer.write_all(&to_vec(value)?)?)
    }
}

impl<'a, T: Serialize + serde::Deserialize<'a>> BorrowedDeserializer<'a, T> for DefaultFormat {
    fn deserialize_borrowed(&self, data: &'a [u8]) -> Result<T, Error> {
        from_slice(data)
    }
}

impl<T: Serialize + DeserializeOwned> OwnedDeserializer<T> for DefaultFormat {
    fn deserialize_owned(&self, data: &[u8]) -> Result<T, Error> {
        from_slice(data)
    }

    fn deserialize_from<R: Read>(&self, mut reader: R) -> Result<T, Error> {
        let mut data = Vec::new();
        reader.read_to_end(&mut data)?;
        from_slice(&data)
    }
}
