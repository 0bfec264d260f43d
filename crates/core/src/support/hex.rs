//! Hexadecimal encoding.

use std::fmt::{self, Write};

/// Writes the digits, in lower case.
///
/// # Errors
///
/// The errors of `to`.
pub fn write(to: &mut impl Write, bytes: &[u8]) -> fmt::Result {
    let mut halves = bytes.iter().flat_map(|byte| [byte >> 4, byte & 0xf]);
    halves.try_for_each(|half| to.write_char(b"0123456789abcdef"[usize::from(half)].into()))
}

/// Returns the digits, in lower case.
pub fn encode(bytes: &[u8]) -> String {
    let mut text = String::with_capacity(2 * bytes.len());
    let _ = write(&mut text, bytes); // Writing to a string cannot fail.
    text
}

/// Returns the bytes, if the text is pairs of digits in either case, and nothing else.
pub fn decode(text: &str) -> Option<Vec<u8>> {
    let byte = |pair: &[u8]| Some(digit(pair[0])? << 4 | digit(*pair.get(1)?)?);
    text.as_bytes().chunks(2).map(byte).collect()
}

/// Returns the value of one digit of either case.
pub(crate) fn digit(digit: u8) -> Option<u8> {
    char::from(digit).to_digit(16)?.try_into().ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn bytes_round_trip_through_hexadecimal() {
        assert_eq!(encode(&[0, 0x0a, 0xff]), "000aff");
        assert_eq!(decode("000aFf").unwrap(), [0, 0x0a, 0xff]);
        assert!(decode("").unwrap().is_empty());
    }

    /// Regression: names in backups were parsed as numbers, so `+f` was accepted for `0f`.
    #[test]
    fn only_pairs_of_digits_are_read() {
        for text in ["+f", "-1", "f", "0g", " 1", "é"] {
            assert_eq!(decode(text), None, "{text}");
        }
    }
}
