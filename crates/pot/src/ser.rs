//! The serde `Serializer` for Pot, the self-describing binary format of documents.

use serde::ser::{self, Serialize, Serializer};

use crate::writer::{OpenContainer, Writer};
use crate::{Error, Result, atom};

thread_local! {
    /// Whether the last serializer to answer `is_human_readable` was ours.
    static WAS_ASKED: std::cell::Cell<bool> = const { std::cell::Cell::new(false) };
}

/// Whether a serializer is human-readable, and does not write Pot. A type with a form for JSON keeps its stored form by asking this.
#[doc(hidden)]
pub fn is_text(serializer: &impl serde::Serializer) -> bool {
    WAS_ASKED.set(false);
    serializer.is_human_readable() && !WAS_ASKED.get()
}

macro_rules! scalars {
    ($($serialize:ident($type:ty) => $write:ident,)*) => {$(
        #[inline]
        fn $serialize(self, value: $type) -> Result<()> {
            self.$write(value.into());
            Ok(())
        }
    )*};
}

impl<'a> Serializer for &'a mut Writer {
    type Ok = ();
    type Error = Error;
    type SerializeSeq = Compound<'a>;
    type SerializeTuple = Compound<'a>;
    type SerializeTupleStruct = Compound<'a>;
    type SerializeTupleVariant = Compound<'a>;
    type SerializeMap = Compound<'a>;
    type SerializeStruct = Compound<'a>;
    type SerializeStructVariant = Compound<'a>;

    scalars! {
        serialize_i8(i8) => signed,
        serialize_i16(i16) => signed,
        serialize_i32(i32) => signed,
        serialize_i64(i64) => signed,
        serialize_u8(u8) => unsigned,
        serialize_u16(u16) => unsigned,
        serialize_u32(u32) => unsigned,
        serialize_u64(u64) => unsigned,
        serialize_f32(f32) => f32,
        serialize_f64(f64) => f64,
        serialize_char(char) => char,
        serialize_str(&str) => text,
        serialize_bytes(&[u8]) => bytes,
    }

    /// serde always reads tagged, untagged and flattened parts as human-readable, and a serializer cannot recognize
    /// them.
    #[inline]
    fn is_human_readable(&self) -> bool {
        self.needs_marks.set(true);
        WAS_ASKED.set(true);
        true
    }

    #[inline]
    fn serialize_bool(self, value: bool) -> Result<()> {
        self.special(if value { atom::TRUE } else { atom::FALSE });
        Ok(())
    }

    fn serialize_i128(self, number: i128) -> Result<()> {
        match number.try_into() {
            Ok(number) => self.signed(number),
            Err(_) => self.number(atom::SIGNED, &number.to_le_bytes()),
        }
        Ok(())
    }

    fn serialize_u128(self, number: u128) -> Result<()> {
        match number.try_into() {
            Ok(number) => self.unsigned(number),
            Err(_) => self.number(atom::UNSIGNED, &number.to_le_bytes()),
        }
        Ok(())
    }

    fn serialize_none(self) -> Result<()> {
        self.null(atom::NONE)
    }

    fn serialize_some<T: Serialize + ?Sized>(self, value: &T) -> Result<()> {
        self.begin_some();
        value.serialize(self)
    }

    fn serialize_unit(self) -> Result<()> {
        self.null(atom::UNIT)
    }

    fn serialize_unit_struct(self, _: &'static str) -> Result<()> {
        self.null(atom::UNIT)
    }

    fn serialize_unit_variant(self, _: &'static str, _: u32, variant: &'static str) -> Result<()> {
        self.symbol(variant);
        Ok(())
    }

    fn serialize_newtype_struct<T: Serialize + ?Sized>(
        self,
        _: &'static str,
        value: &T,
    ) -> Result<()> {
        value.serialize(self)
    }

    fn serialize_newtype_variant<T: Serialize + ?Sized>(
        self,
        _: &'static str,
        _: u32,
        variant: &'static str,
        value: &T,
    ) -> Result<()> {
        self.open_variant(variant)?;
        value
            .serialize(&mut *self)
            .map_err(|error| error.in_field(variant))?;
        self.close_variant();
        Ok(())
    }

    #[inline]
    fn serialize_seq(self, count: Option<usize>) -> Result<Compound<'a>> {
        Compound::open(self, atom::LIST, count.unwrap_or(0))
    }

    fn serialize_tuple(self, count: usize) -> Result<Compound<'a>> {
        Compound::open(self, atom::LIST, count)
    }

    fn serialize_tuple_struct(self, _: &'static str, count: usize) -> Result<Compound<'a>> {
        Compound::open(self, atom::LIST, count)
    }

    fn serialize_tuple_variant(
        self,
        _: &'static str,
        _: u32,
        variant: &'static str,
        count: usize,
    ) -> Result<Compound<'a>> {
        self.open_variant(variant)?;
        Compound::open(self, atom::LIST, count)
    }

    fn serialize_map(self, count: Option<usize>) -> Result<Compound<'a>> {
        Compound::open(self, atom::MAP, count.unwrap_or(0))
    }

    #[inline]
    fn serialize_struct(self, _: &'static str, count: usize) -> Result<Compound<'a>> {
        self.expect_fields();
        Compound::open(self, atom::MAP, count)
    }

    fn serialize_struct_variant(
        self,
        _: &'static str,
        _: u32,
        variant: &'static str,
        count: usize,
    ) -> Result<Compound<'a>> {
        self.open_variant(variant)?;
        Compound::open(self, atom::MAP, count)
    }
}

/// A list, map or struct that is being written.
#[derive(Debug)]
pub(crate) struct Compound<'a> {
    writer: &'a mut Writer,
    open: OpenContainer,
}

impl<'a> Compound<'a> {
    #[inline]
    fn open(writer: &'a mut Writer, kind: u8, count: usize) -> Result<Self> {
        let open = writer.open(kind, count)?;
        Ok(Self { writer, open })
    }

    #[inline]
    fn element<T: Serialize + ?Sized>(&mut self, value: &T) -> Result<()> {
        self.open.count += 1;
        value
            .serialize(&mut *self.writer)
            .map_err(|error| error.at_index(self.open.count - 1))
    }

    #[inline]
    fn field<T: Serialize + ?Sized>(&mut self, name: &'static str, value: &T) -> Result<()> {
        self.open.count += 1;
        self.writer.symbol(name);
        value
            .serialize(&mut *self.writer)
            .map_err(|error| error.in_field(name))
    }

    #[inline]
    fn close(self, is_variant: bool) {
        self.writer.close(self.open);
        if is_variant {
            self.writer.close_variant();
        }
    }
}

macro_rules! compounds {
    ($($trait:ident::$method:ident($($name:ident)?) => $write:ident, $is_variant:literal;)*) => {$(
        impl ser::$trait for Compound<'_> {
            type Ok = ();
            type Error = Error;

            #[inline]
            fn $method<T: Serialize + ?Sized>(
                &mut self,
                $($name: &'static str,)? value: &T
            ) -> Result<()> {
                self.$write($($name,)? value)
            }

            #[inline]
            fn end(self) -> Result<()> {
                self.close($is_variant);
                Ok(())
            }
        }
    )*};
}

compounds! {
    SerializeSeq::serialize_element() => element, false;
    SerializeTuple::serialize_element() => element, false;
    SerializeTupleStruct::serialize_field() => element, false;
    SerializeTupleVariant::serialize_field() => element, true;
    SerializeStruct::serialize_field(name) => field, false;
    SerializeStructVariant::serialize_field(name) => field, true;
}

impl ser::SerializeMap for Compound<'_> {
    type Ok = ();
    type Error = Error;

    fn serialize_key<T: Serialize + ?Sized>(&mut self, key: &T) -> Result<()> {
        self.open.count += 1;
        key.serialize(&mut *self.writer)
    }

    fn serialize_value<T: Serialize + ?Sized>(&mut self, value: &T) -> Result<()> {
        value.serialize(&mut *self.writer)
    }

    fn end(self) -> Result<()> {
        self.close(false);
        Ok(())
    }
}
