//! Key encoding of decimal numbers. Equal numbers have one key, whatever their scale: 1.0 and 1.00, or -0 and 0.
//!
//! | number | bytes |
//! |---|---|
//! | 0 | `80` |
//! | 0.DIGITS times 10^E | `c0` + E, then 2 + each pair of digits. The first digit and the last pair are not 0 |
//! | negative | the bytes of its magnitude and `00`, all inverted |
//!
//! The codec works on text, so that tools need no decimal type.

const ZERO: u8 = 0x80;
const EXPONENT_BIAS: u8 = 0xc0;
/// Keeps digits clear of the bytes that composite keys escape.
const PAIR_BIAS: u8 = 2;

/// Splits a number such as `-12.50` into whether it is negative, and its digits before and after the point.
pub(crate) fn split(text: &str) -> Option<(bool, &str, &str)> {
    let magnitude = text.strip_prefix('-').unwrap_or(text);
    let (whole, fraction) = magnitude.split_once('.').unwrap_or((magnitude, ""));
    let mut digits = whole.bytes().chain(fraction.bytes());
    let is_number = !whole.is_empty() && digits.all(|digit| digit.is_ascii_digit());
    is_number.then_some((text.starts_with('-'), whole, fraction))
}

/// Encodes a number exactly. Returns `None` for other text, for more than 28 places, and for a mantissa beyond 96 bits.
pub(crate) fn encode(text: &str) -> Option<Vec<u8>> {
    let (is_negative, whole, fraction) = split(text)?;
    let fraction = fraction.trim_end_matches('0');
    let digits = [whole, fraction].concat();
    let digits = digits.trim_start_matches('0');
    if digits.is_empty() {
        return Some(vec![ZERO]);
    }
    if fraction.len() > 28 || digits.parse::<u128>().ok()? >> 96 > 0 {
        return None;
    }
    let exponent = usize::from(EXPONENT_BIAS) + digits.len() - fraction.len();
    let mut key = vec![u8::try_from(exponent).ok()?];
    for pair in digits.trim_end_matches('0').as_bytes().chunks(2) {
        let second = pair.get(1).map_or(0, |digit| digit - b'0');
        key.push(PAIR_BIAS + (pair[0] - b'0') * 10 + second);
    }
    if is_negative {
        key = super::descending::encode(&key, None);
    }
    Some(key)
}

/// Returns the number without trailing zeros, or `None` if [`encode`] cannot have returned `key`.
pub(crate) fn decode(key: &[u8]) -> Option<String> {
    let (sign, magnitude) = match key {
        [ZERO] => return Some("0".to_owned()),
        [..ZERO, ..] => ("-", super::descending::decode(key, None).ok()?),
        _ => ("", key.to_vec()),
    };
    let (exponent, pairs) = magnitude.split_first()?;
    let mut digits = "0".repeat((EXPONENT_BIAS + 1).saturating_sub(*exponent).into());
    for pair in pairs {
        let pair = pair.checked_sub(PAIR_BIAS)?;
        digits.extend([pair / 10, pair % 10].map(|digit| char::from(b'0' + digit)));
    }
    let point = usize::from(exponent.saturating_sub(EXPONENT_BIAS)).max(1);
    let digits = format!("{digits:0<point$}");
    let (whole, fraction) = digits.split_at(point);
    let text = match fraction.trim_end_matches('0') {
        "" => format!("{sign}{whole}"),
        fraction => format!("{sign}{whole}.{fraction}"),
    };
    (encode(&text)? == key).then_some(text)
}

#[cfg(feature = "rust_decimal")]
super::converted::converted_key!(
    rust_decimal::Decimal as Vec<u8>,
    Decimal,
    // The limits of `encode` are those of this type.
    |this| encode(&this.to_string()).unwrap_or_default(),
    |key| Self::from_str_exact(&decode(&key)?).ok()
);
