//! [`Exact`]: a decimal number that is parsed without rounding.

/// The number `digits * 10^exponent`, whose digits do not end in zero.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) struct Exact {
    pub is_negative: bool,
    pub digits: u128,
    pub exponent: i32,
}

impl Exact {
    /// Parses text such as `007`, `-.5` or `1.2e+06`, with up to 38 significant digits.
    pub fn parse(text: &str) -> Option<Self> {
        let unsigned = text.strip_prefix(['-', '+']).unwrap_or(text);
        let (mut digits, mut zeros, mut exponent) = (0_u128, 0_i32, 0_i32);
        let (mut has_point, mut has_digit) = (false, false);
        for (at, byte) in unsigned.bytes().enumerate() {
            match byte {
                b'0' => zeros += i32::from(digits > 0),
                b'1'..=b'9' => {
                    digits = digits
                        .checked_mul(power(zeros + 1)?)?
                        .checked_add((byte - b'0').into())?;
                    zeros = 0;
                }
                b'.' if !has_point => {
                    has_point = true;
                    continue;
                }
                b'e' | b'E' => {
                    exponent += i32::from(unsigned[at + 1..].parse::<i16>().ok()?);
                    break;
                }
                _ => return None,
            }
            (has_digit, exponent) = (true, exponent - i32::from(has_point));
        }
        has_digit.then_some(Self {
            is_negative: digits > 0 && text.starts_with('-'),
            digits,
            exponent: if digits > 0 { exponent + zeros } else { 0 },
        })
    }

    /// Returns the absolute value of an integer.
    pub fn magnitude(self) -> Option<u128> {
        self.digits.checked_mul(power(self.exponent)?)
    }

    pub fn without_exponent(self) -> Option<String> {
        let sign = if self.is_negative { "-" } else { "" };
        if self.exponent >= 0 {
            return Some(format!("{sign}{}", self.magnitude()?));
        }
        let (one, width) = (
            power(-self.exponent)?,
            self.exponent.unsigned_abs() as usize,
        );
        Some(format!(
            "{sign}{}.{:0width$}",
            self.digits / one,
            self.digits % one
        ))
    }

    /// Returns the integer that is nearest to the product.
    pub fn times(self, factor: u64) -> Option<i128> {
        let product = self.digits.checked_mul(factor.into())?;
        let magnitude = match power(-self.exponent) {
            Some(divisor) => product.checked_add(divisor / 2)? / divisor,
            None => product.checked_mul(power(self.exponent)?)?,
        };
        Some(i128::try_from(magnitude).ok()? * if self.is_negative { -1 } else { 1 })
    }
}

fn power(exponent: i32) -> Option<u128> {
    10_u128.checked_pow(exponent.try_into().ok()?)
}

/// Returns whether untyped text is a `bool` or a number in JSON that keeps its value. The codes `007` and `1e5` are none.
pub(super) fn is_json_scalar(text: &str) -> bool {
    let Some(exact) = Exact::parse(text) else {
        return matches!(text, "true" | "false");
    };
    serde_json::from_str::<serde_json::Number>(text).is_ok_and(|number| {
        let printed = number.to_string();
        let is_code = text.contains(['e', 'E']) && !text.contains(['.', '+', '-']);
        printed == text || (!is_code && Exact::parse(&printed) == Some(exact))
    })
}
