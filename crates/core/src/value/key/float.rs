//! Key encoding of `f32` and `f64` in a total order: -0 equals 0, and all NaNs are one value above infinity.
//!
//! The key is the IEEE 754 bits, with the sign bit set for a positive number, and all bits inverted for a negative one.

use super::converted::converted_key;

macro_rules! impl_float_key {
    ($float:ty as $bits:ty, $layout:ident) => {
        const _: () = {
            const SIGN: $bits = 1 << (<$bits>::BITS - 1);

            fn ordered(value: $float) -> $bits {
                if value.is_nan() {
                    <$bits>::MAX
                } else if value < 0.0 {
                    !value.to_bits()
                } else {
                    value.to_bits() | SIGN
                }
            }

            converted_key!($float as $bits, $layout, |value| ordered(*value), |key| {
                let value = Self::from_bits(if key < SIGN { !key } else { key ^ SIGN });
                (ordered(value) == key).then_some(value)
            });
        };
    };
}

impl_float_key!(f32 as u32, F32);
impl_float_key!(f64 as u64, F64);
