//! Exact conversions between `f32` and IEEE 754 binary16, in which documents store the floats that fit.

/// 2^-24, the smallest subnormal binary16.
const SUBNORMAL: f32 = 1. / 16_777_216.;

#[inline]
pub(crate) fn widen(half: u16) -> f32 {
    let (exponent, fraction) = (u32::from(half >> 10 & 31), half & 1023);
    let magnitude = match exponent {
        0 => (f32::from(fraction) * SUBNORMAL).to_bits(),
        31 => 255 << 23 | u32::from(fraction) << 13,
        _ => (exponent + 112) << 23 | u32::from(fraction) << 13,
    };
    f32::from_bits(u32::from(half >> 15) << 31 | magnitude)
}

/// Returns the binary16 that has the same value. Not-a-number has none.
#[allow(clippy::cast_possible_truncation, clippy::cast_sign_loss)] // The result is checked.
pub(crate) fn narrow(float: f32) -> Option<u16> {
    let bits = float.to_bits();
    let magnitude = match bits >> 23 & 255 {
        ..=112 => (float.abs() / SUBNORMAL) as u16,
        exponent @ ..=142 => ((exponent - 112) << 10 | bits >> 13 & 1023) as u16,
        _ => 31 << 10,
    };
    let half = (bits >> 16) as u16 & 1 << 15 | magnitude;
    (widen(half).to_bits() == bits).then_some(half)
}
