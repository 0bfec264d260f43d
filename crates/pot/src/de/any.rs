//! Deserialization of the binary document format Pot when the target type gives no hint (serde's `deserialize_any`):
//! for dynamic values, and for tagged, untagged and flattened types.

use std::any::type_name;

use serde::de::Visitor;

use super::access::{Entries, visit_list};
use super::visit_bytes_as_list;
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
    let token = match next(reader, type_name::<V>())? {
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
        Token::End => Err(Error::malformed()),
    }
}

/// Reads the next token, and makes the [guesses](crate::guess) about it. `visitor` is the name of the visitor's type.
fn next<'de>(reader: &mut Reader<'de>, visitor: &str) -> Result<Visited<'de>> {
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
        Token::Bytes(bytes) if reader.is_marked && is_list(reader, bytes, visitor) => {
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
/// the visitor's type name distinguishes that buffer from a dynamic value, which needs bytes.
fn is_list(reader: &mut Reader<'_>, bytes: &[u8], visitor: &str) -> bool {
    if visitor.contains("ContentVisitor") && str::from_utf8(bytes).is_ok() {
        !reader
            .guesses
            .takes_alternative(Guess::TextLikeBytesAreBytes)
    } else {
        reader.guesses.takes_alternative(Guess::BytesAreList)
    }
}
