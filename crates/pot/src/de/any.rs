//! Deserialization of the binary document format Pot when the target type gives no hint (serde's `deserialize_any`):
//! for dynamic values, and for tagged, untagged and flattened types.

use std::any::TypeId;
use std::cell::Cell;
use std::sync::LazyLock;

use serde::Deserialize;
use serde::de::{Deserializer, Visitor};

use super::access::{Entries, visit_list};
use super::visit_bytes_as_list;
use crate::fault::{Identify, Request};
use crate::guess::Guess;
use crate::reader::{Reader, Token};
use crate::scalar::key_text;
use crate::{Error, Result};

/// The value passed to a visitor.
enum Visited<'de> {
    Token(Token<'de>),
    Text(String),
    BytesAsList(&'de [u8]),
}

pub(super) fn visit<'de, V: Visitor<'de>>(
    reader: &mut Reader<'de>,
    visitor: V,
) -> Result<V::Value> {
    let token = match next(reader, typeid::of::<V::Value>)? {
        Visited::Token(token) => token,
        Visited::Text(text) => return visitor.visit_string(text),
        Visited::BytesAsList(bytes) => return visit_bytes_as_list(bytes, visitor),
    };
    match token {
        Token::None(_) => visitor.visit_none(),
        Token::Unit(_) => visitor.visit_unit(),
        Token::Bool(value) => visitor.visit_bool(value),
        Token::Signed(number) => match number.try_into() {
            Ok(number) => visitor.visit_i64(number),
            Err(_) => visitor.visit_i128(number),
        },
        Token::Unsigned(number) => match number.try_into() {
            Ok(number) => visitor.visit_u64(number),
            Err(_) => visitor.visit_u128(number),
        },
        Token::Float(number) => visitor.visit_f64(number),
        Token::Char(character) => visitor.visit_str(character.encode_utf8(&mut [0; 4])),
        Token::Text(text) => visitor.visit_borrowed_str(text),
        Token::Bytes(bytes) => visitor.visit_borrowed_bytes(bytes),
        Token::List(count) => visit_list(reader, count, visitor),
        Token::Map(count) => Entries::visit(reader, count, visitor),
        Token::Variant => Entries::visit(reader, Some(1), visitor),
        Token::End => Err(no_value()),
    }
}

#[cold]
fn no_value() -> Error {
    Error::malformed().asking(Request::Any)
}

/// Reads the next token, and makes the [guesses](crate::guess) about it. `value` is the type that the visitor makes.
fn next<'de>(reader: &mut Reader<'de>, value: Identify) -> Result<Visited<'de>> {
    let (is_key, entered) = (reader.is_at_key(), reader.entered_somes());
    let token = match reader.token()? {
        // A nested option would have called `deserialize_option`, so the type has no outer one.
        token @ Token::None(_) if entered > 0 => return Err(token.unexpected("a value")),
        Token::None(_) if reader.guesses.takes_alternative(Guess::NoneIsUnit) => Token::Unit(0),
        Token::Text(text)
            if may_be_uuid(text.as_bytes())
                && !reader.is_marked
                && !is_key
                && reader.guesses.takes_alternative(Guess::TextIsUuid) =>
        {
            Token::Bytes(text.as_bytes())
        }
        Token::Bytes(bytes) if reader.is_marked && is_list(reader, bytes, value) => {
            return Ok(Visited::BytesAsList(bytes));
        }
        Token::Variant => {
            let (name_start, name) = (reader.rest, reader.name()?);
            if reader.has_fields() {
                reader.rest = name_start;
                Token::Variant
            } else {
                Token::Text(name)
            }
        }
        token @ (Token::Bool(_) | Token::Signed(_) | Token::Unsigned(_) | Token::Float(_))
            if is_key && reader.guesses.takes_alternative(Guess::KeyIsText) =>
        {
            return Ok(key_text(token).map_or(Visited::Token(token), Visited::Text));
        }
        token => token,
    };
    Ok(Visited::Token(token))
}

/// Returns whether 16 bytes have the version and the variant of RFC 9562, or a zero, which text seldom has.
fn may_be_uuid(bytes: &[u8]) -> bool {
    bytes.len() == 16
        && (bytes.contains(&0) || (matches!(bytes[6] >> 4, 1..=8) && bytes[8] >> 6 == 2))
}

/// Returns whether bytes are shown as a list of numbers.
///
/// From serde's buffer, a `String` accepts UTF-8 bytes, so an untagged enum would come back as another variant. Only
/// its type distinguishes that buffer from a dynamic value, which needs bytes.
fn is_list(reader: &mut Reader<'_>, bytes: &[u8], value: Identify) -> bool {
    if Some(value()) == *BUFFER && str::from_utf8(bytes).is_ok() {
        !reader
            .guesses
            .takes_alternative(Guess::TextLikeBytesAreBytes)
    } else {
        reader.guesses.takes_alternative(Guess::BytesAreList)
    }
}

/// The type of serde's buffer. It is private, but an untagged enum asks for it.
static BUFFER: LazyLock<Option<TypeId>> = LazyLock::new(|| {
    #[derive(Deserialize)]
    #[serde(untagged)]
    enum Buffered {
        Unit,
    }

    let asked = Cell::new(None);
    let _ = Buffered::deserialize(Recorder(&asked));
    asked.get()
});

/// A deserializer without data, which records the type that it is asked for.
struct Recorder<'a>(&'a Cell<Option<TypeId>>);

impl<'de> Deserializer<'de> for Recorder<'_> {
    type Error = Error;

    fn deserialize_any<V: Visitor<'de>>(self, _: V) -> Result<V::Value> {
        self.0.set(Some(typeid::of::<V::Value>()));
        Err(no_value())
    }

    serde::forward_to_deserialize_any! {
        bool i8 i16 i32 i64 u8 u16 u32 u64 f32 f64 char str string bytes byte_buf option unit
        unit_struct newtype_struct seq tuple tuple_struct map struct enum identifier ignored_any
    }
}
