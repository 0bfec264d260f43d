//! Key encoding of strings: their UTF-8 bytes, which sort by code point. A `char` is its code point, as a `u32`.

use std::borrow::Cow;
use std::str::Utf8Error;
use std::string::FromUtf8Error;
use std::sync::Arc;

use super::converted::converted_key;
use super::{ByteSource, Key};
use crate::value::key::basic::basic_encoding;

impl<'k> Key<'k> for String {
    const CAN_OWN_BYTES: bool = true;

    fn from_ord_bytes<'e>(bytes: ByteSource<'k, 'e>) -> Result<Self, Self::Error> {
        Self::from_utf8(bytes.into_owned())
    }
}

impl<'k> Key<'k> for Cow<'k, str> {
    const CAN_OWN_BYTES: bool = true;

    fn from_ord_bytes<'e>(bytes: ByteSource<'k, 'e>) -> Result<Self, Self::Error> {
        match bytes.into_borrowed() {
            Cow::Borrowed(bytes) => std::str::from_utf8(bytes).map(Cow::Borrowed),
            Cow::Owned(bytes) => String::from_utf8(bytes)
                .map(Cow::Owned)
                .map_err(|error| error.utf8_error()),
        }
    }
}

macro_rules! impl_text_encoding {
    ($text:ty, $key:ty, $error:ty) => {
        basic_encoding!(
            [] $text => $key,
            String,
            None,
            $error,
            |this| Ok(Cow::Borrowed(this.as_bytes()))
        );
    };
}

impl_text_encoding!(String, String, FromUtf8Error);
impl_text_encoding!(str, String, FromUtf8Error);
impl_text_encoding!(Cow<'_, str>, Self, Utf8Error);

macro_rules! impl_pointer_key {
    ($($pointer:ty),+) => {$(
        impl_text_encoding!($pointer, Self, Utf8Error);

        impl<'k> Key<'k> for $pointer {
            const CAN_OWN_BYTES: bool = false;

            fn from_ord_bytes<'e>(bytes: ByteSource<'k, 'e>) -> Result<Self, Self::Error> {
                std::str::from_utf8(&bytes).map(Self::from)
            }
        }
    )+};
}

impl_pointer_key!(Box<str>, Arc<str>);

converted_key!(char as u32, Char, |this| u32::from(*this), Self::from_u32);
