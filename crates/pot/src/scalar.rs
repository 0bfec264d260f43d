//! Decoding of numbers, strings and other scalars in a binary document: a fast path for the expected encoding, and
//! conversions from others. These are lossless, except that an `f64` rounds to the `f32` with the same decimal digits.

use std::any::type_name;
use std::borrow::Cow;
use std::str::FromStr;

use crate::fault::Request;
use crate::guess::Guess;
use crate::reader::{self, Reader, Token};
use crate::{Result, atom};

impl<'de> Reader<'de> {
    /// Returns whether the next atom is the key of a map. JSON has these as text, whatever their type.
    #[inline]
    pub fn is_at_key(&self) -> bool {
        self.key_at == self.rest.len()
    }

    /// Returns the content of the next atom if it is an unmarked one of this kind, and the remaining bytes.
    #[inline]
    fn plain(&self, kind: u8) -> Option<(&'de [u8], &'de [u8])> {
        let (header, content, rest) = atom::split(self.rest)?;
        (header.kind == kind && header.padding == 0).then_some((content, rest))
    }

    #[inline]
    pub fn integer<T: TryFrom<i128> + TryFrom<u128> + FromStr>(&mut self) -> Result<T> {
        if let Some((number, rest)) = short_integer(self.rest)
            && let Ok(number) = T::try_from(number)
        {
            self.rest = rest;
            return Ok(number);
        }
        self.convert_to_integer()
    }

    #[inline(never)]
    #[allow(clippy::cast_possible_truncation)] // The float is whole and in range.
    fn convert_to_integer<T: TryFrom<i128> + TryFrom<u128> + FromStr>(&mut self) -> Result<T> {
        let (is_key, token) = (self.is_at_key(), self.token()?);
        let number = match token {
            Token::Signed(number) => number.try_into().ok(),
            Token::Unsigned(number) => number.try_into().ok(),
            Token::Float(number) if number.fract() == 0. && number.abs() < 1e38 => {
                (number as i128).try_into().ok()
            }
            Token::Text(text) if is_key => text.parse().ok(),
            _ => None,
        };
        number.ok_or_else(|| token.unexpected(type_name::<T>()).asking(Request::Integer))
    }

    #[inline]
    pub fn f64(&mut self) -> Result<f64> {
        if let Some((content, rest)) = self.plain(atom::FLOAT)
            && let Some(number) = reader::float(content)
        {
            self.rest = rest;
            return Ok(number);
        }
        self.convert_to_float("f64")
    }

    fn convert_to_float(&mut self, expected: &str) -> Result<f64> {
        /// Returns the float that is this integer.
        #[allow(clippy::cast_precision_loss)]
        fn exact(magnitude: u128) -> Option<f64> {
            let unused = magnitude.leading_zeros() + magnitude.trailing_zeros();
            (unused >= u128::BITS - f64::MANTISSA_DIGITS).then_some(magnitude as f64)
        }

        let (is_key, token) = (self.is_at_key(), self.token()?);
        let number = match token {
            Token::Float(number) => Some(number),
            Token::Signed(number @ ..0) => exact(number.unsigned_abs()).map(|number| -number),
            Token::Signed(number) => exact(number.unsigned_abs()),
            Token::Unsigned(number) => exact(number),
            Token::Text(text) if is_key => text.parse().ok(),
            _ => None,
        };
        number.ok_or_else(|| token.unexpected(expected).asking(Request::Float))
    }

    /// Reads an `f32`, which may be stored as the `f64` with the same decimal digits, as JSON's 0.1 is.
    #[allow(clippy::cast_possible_truncation, clippy::float_cmp)]
    pub fn f32(&mut self) -> Result<f32> {
        let wide = self.convert_to_float("f32")?;
        let narrow = wide as f32;
        if f64::from(narrow) == wide || wide.is_nan() || is_shortest_text(wide, narrow) {
            Ok(narrow)
        } else {
            Err(Token::Float(wide).unexpected("f32"))
        }
    }

    #[inline]
    pub fn bool(&mut self) -> Result<bool> {
        if let [first @ (atom::FALSE | atom::TRUE), rest @ ..] = self.rest {
            self.rest = rest;
            return Ok(*first == atom::TRUE);
        }
        match (self.is_at_key(), self.token()?) {
            (_, Token::Bool(value)) => Ok(value),
            (true, Token::Text(text @ ("true" | "false"))) => Ok(text == "true"),
            (_, other) => Err(other.unexpected("bool").asking(Request::Bool)),
        }
    }

    pub fn char(&mut self) -> Result<char> {
        let token = self.token()?;
        let character = match token {
            Token::Char(character) => Some(character),
            Token::Text(text) => text.parse().ok(),
            Token::Unsigned(number) if !self.is_marked => reader::character(number),
            _ => None,
        };
        character.ok_or_else(|| token.unexpected("a character").asking(Request::Text))
    }

    #[inline]
    pub fn text(&mut self) -> Result<Cow<'de, str>> {
        if let Some((content, rest)) = self.plain(atom::BYTES)
            && let Ok(text) = str::from_utf8(content)
        {
            self.rest = rest;
            return Ok(text.into());
        }
        self.convert_to_text()
    }

    /// Reads owned text. The copy is aligned and padded, so the standard library validates it in words instead of bytes.
    pub fn string(&mut self) -> Result<String> {
        const STEP: usize = 16;
        if let Some((content @ [_, ..], rest)) = self.plain(atom::BYTES) {
            let mut padded = Vec::with_capacity(content.len() + STEP - 1);
            padded.extend_from_slice(content);
            padded.extend_from_slice(&[0; STEP - 1]);
            padded.truncate(content.len().next_multiple_of(STEP));
            if let Ok(mut text) = String::from_utf8(padded) {
                text.truncate(content.len());
                self.rest = rest;
                return Ok(text);
            }
        }
        self.text().map(Cow::into_owned)
    }

    fn convert_to_text(&mut self) -> Result<Cow<'de, str>> {
        let (is_key, token) = (self.is_at_key(), self.token()?);
        let text = match token {
            Token::Text(text) => Some(text.into()),
            Token::Bytes(bytes) => str::from_utf8(bytes).ok().map(Cow::from),
            Token::Char(character) => Some(character.to_string().into()),
            Token::Variant if self.is_version_0() => Some(self.name()?.into()),
            _ => key_text(token).filter(|_| is_key).map(Cow::from),
        };
        text.ok_or_else(|| token.unexpected("text").asking(Request::Text))
    }

    pub fn bytes(&mut self) -> Result<Cow<'de, [u8]>> {
        if let Some((header, content, rest)) = atom::split(self.rest)
            && header.kind == atom::BYTES
        {
            self.rest = rest;
            return Ok(content.into());
        }
        match self.token()? {
            Token::List(count) => (0..count)
                .map(|index| self.integer::<u8>().map_err(|error| error.at_index(index)))
                .collect(),
            other => Err(other.unexpected("bytes").asking(Request::Bytes)),
        }
    }

    pub fn unit(&mut self) -> Result<()> {
        match self.token()? {
            Token::Unit(_) => Ok(()),
            other => Err(other.unexpected("`()`").asking(Request::Unit)),
        }
    }

    /// Enters a `Some`, or reads a `None` and returns `false`.
    #[inline]
    pub fn is_some(&mut self) -> Result<bool> {
        if let [atom::NONE, rest @ ..] = self.rest {
            self.rest = rest;
            return Ok(false);
        }
        let is_null = |first: &u8| matches!(first & !atom::CONTINUES, atom::NONE | atom::UNIT);
        if self.rest.first().is_some_and(is_null) && self.is_none()? {
            return self.token().map(|_| false);
        }
        self.enter_some().map(|()| true)
    }

    fn is_none(&mut self) -> Result<bool> {
        Ok(match self.peek()? {
            Token::Unit(_) if !self.is_marked => self.guesses.takes_alternative(Guess::NullIsNone),
            Token::None(somes) | Token::Unit(somes) => {
                somes <= self.entered_somes() || self.guesses.takes_alternative(Guess::NullIsNone)
            }
            _ => false,
        })
    }
}

/// Returns whether `wide` is a shortest decimal text of `narrow`. There can be two, at the same distance.
fn is_shortest_text(wide: f64, narrow: f32) -> bool {
    let (text, exact) = (format!("{narrow:e}"), f64::from(narrow));
    let distance = text
        .parse()
        .map_or(0., |printed: f64| (printed - exact).abs());
    format!("{wide:e}").len() <= text.len() && (wide - exact).abs() < distance * 1.001
}

/// Returns the unmarked integer of at most 8 bytes at the start of `bytes`, and the remaining bytes.
#[inline]
pub(crate) fn short_integer(bytes: &[u8]) -> Option<(i128, &[u8])> {
    let (first, after) = bytes.split_first()?;
    let length = usize::from(first & 7) + 1;
    let (content, rest) = after.split_at_checked(length)?;
    let word = after.first_chunk().map_or_else(
        || {
            content
                .iter()
                .rev()
                .fold(0, |word, byte| word << 8 | u64::from(*byte))
        },
        |word| u64::from_le_bytes(*word),
    );
    let unused = 64 - 8 * length;
    match first & !7 {
        atom::UNSIGNED => Some(((word << unused >> unused).into(), rest)),
        atom::SIGNED => Some(((word.cast_signed() << unused >> unused).into(), rest)),
        _ => None,
    }
}

/// Returns the text that JSON has for a number or `bool` as the key of a map.
pub(crate) fn key_text(token: Token<'_>) -> Option<String> {
    match token {
        Token::Bool(value) => Some(value.to_string()),
        Token::Signed(number) => Some(number.to_string()),
        Token::Unsigned(number) => Some(number.to_string()),
        Token::Float(number) => Some(format!("{number:?}")),
        _ => None,
    }
}
