//! Reading and writing through function pointers, for vtables. The code around a value is then compiled once, not for each type.

use serde::{Deserialize, Deserializer, Serialize, Serializer};

use crate::reader::{self, Reader};
use crate::writer::Writer;
use crate::{Error, Result, Value, atom};

/// The input of one value.
#[derive(Debug)]
pub struct Input<'a, 'de>(&'a mut Reader<'de>);

/// The output of one value.
#[derive(Debug)]
pub struct Output<'a>(&'a mut Writer);

#[allow(clippy::missing_errors_doc)] // those of `from_slice`
impl<'de> Input<'_, 'de> {
    /// Like [`from_slice`](crate::from_slice), with a function that reads the value. It may be called again after an error.
    pub fn with(
        bytes: &[u8],
        read: &mut dyn FnMut(Input<'_, '_>) -> Result<()>,
    ) -> Result<(), Error> {
        reader::read(bytes, |reader| read(Input(reader)))
    }

    /// Reads `value` with a gap in place of one `None`, which only `trailing` other `None`s follow. The type fails there, and so
    /// shows what it asks for. Returns its error, and the number of options that it has entered at the gap.
    #[doc(hidden)]
    pub fn with_gap(
        value: &Value,
        trailing: usize,
        read: &mut dyn FnMut(Input<'_, '_>) -> Result<()>,
    ) -> Option<(Error, u8)> {
        // The list has the mark of the root, so that the gap is one byte in every place.
        let mut bytes = Output::with(&|output| output.write(&[value])).ok()?;
        let gap = bytes.len().checked_sub(trailing + 1)?;
        bytes[gap] = atom::END;
        let mut options = None;
        let result = reader::read(&bytes, |reader| {
            reader.token()?;
            let result = read(Input(reader));
            options.get_or_insert(reader.somes_before(trailing + 1));
            result
        });
        result.err().zip(options)
    }

    /// Reads one field of a struct, and decodes no other. Returns `None` if it is absent or unreadable, or if its encoding is so
    /// ambiguous that its meaning could depend on the other fields.
    #[inline]
    pub fn with_field<T>(
        bytes: &'de [u8],
        name: &'static str,
        read: impl FnOnce(Input<'_, 'de>) -> Result<T>,
    ) -> Option<T> {
        let mut reader = reader::seek_field(bytes, name).filter(|reader| !reader.is_version_0())?;
        read(Input(&mut reader))
            .ok()
            .filter(|_| reader.guesses.are_none())
    }

    /// Reads the value.
    pub fn read<T: Deserialize<'de>>(self) -> Result<T, Error> {
        T::deserialize(self.0)
    }

    /// Returns the deserializer, for a function that reads the value.
    pub fn deserializer(self) -> impl Deserializer<'de, Error = Error> {
        self.0
    }
}

#[allow(clippy::missing_errors_doc)] // those of `to_vec`
impl Output<'_> {
    /// Like [`to_vec`](crate::to_vec), with a function that writes the value.
    pub fn with(write: &dyn Fn(Output<'_>) -> Result<()>) -> Result<Vec<u8>, Error> {
        let mut writer = Writer::new();
        write(Output(&mut writer))?;
        Ok(writer.finish(true))
    }

    /// Writes the value.
    pub fn write<T: Serialize>(self, value: &T) -> Result<(), Error> {
        value.serialize(self.0)
    }

    /// Returns the serializer, for a function that writes the value.
    pub fn serializer(self) -> impl Serializer<Ok = (), Error = Error> {
        self.0
    }
}
