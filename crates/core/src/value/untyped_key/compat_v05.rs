//! Translation from the key encoding of BonsaiDb 0.5, whose backups use encoded document ids as file names.
//!
//! The encodings differ only here:
//!
//! | key | of 0.5 |
//! |---|---|
//! | signed integer of a fixed length | the sign bit is not flipped |
//! | `None` | `00`, and nothing after it |
//! | composite: field of variable length | `00` becomes `00 00`, or stays as it is if the type allows null bytes; then `00` |
//! | composite: after the last field | the lengths of these fields, the last one first |

use std::borrow::Cow;

use crate::value::key::{
    CompositeKeyNullHandler, EscapeNullBytes, KeyField, KeyKind, KeyLayout, KeyVariant,
    is_fieldless,
};

impl KeyLayout {
    /// Converts a key from the encoding of BonsaiDb 0.5. Returns `None` if it is invalid.
    #[doc(hidden)]
    #[must_use]
    pub fn from_v05(&self, bytes: &[u8]) -> Option<Vec<u8>> {
        translate(self, self.length(), bytes)
    }
}

/// Returns a key in our encoding.
fn translate(layout: &KeyLayout, length: Option<usize>, bytes: &[u8]) -> Option<Vec<u8>> {
    Some(match layout {
        KeyLayout::Basic(
            KeyKind::I8 | KeyKind::I16 | KeyKind::I32 | KeyKind::I64 | KeyKind::I128,
        ) => {
            if length != Some(bytes.len()) {
                return None;
            }
            flip_sign(bytes)
        }
        KeyLayout::Option(value) => match bytes.split_first() {
            None | Some((0, _)) => vec![0; length.unwrap_or(1)],
            Some((_, rest)) => {
                let length = length.map(|length| length.saturating_sub(1));
                [vec![1], translate(value, length, rest)?].concat()
            }
        },
        KeyLayout::Result(ok, error) => {
            let (variant, rest) = bytes.split_first()?;
            let value = if *variant == 0 { ok } else { error };
            [vec![*variant], translate(value, value.length(), rest)?].concat()
        }
        KeyLayout::Composite(fields) => {
            let mut composite = Composite::new(bytes);
            composite.translate_all(fields)?;
            composite.finish()?
        }
        KeyLayout::Enum { length, variants } => {
            let find = |discriminant: &[u8]| {
                let is_flipped = length.is_some() && has_sign(variants);
                let flipped = is_flipped.then(|| flip_sign(discriminant));
                let current = flipped.unwrap_or_else(|| discriminant.to_vec());
                let variant = variants
                    .iter()
                    .find(|variant| variant.discriminant == current)?;
                Some((variant, current))
            };
            if is_fieldless(variants) {
                return find(bytes).map(|(_, discriminant)| discriminant);
            }
            let mut composite = Composite::new(bytes);
            let discriminant = composite.take(*length, false)?;
            let (variant, discriminant) = find(&discriminant)?;
            composite.push(*length, &discriminant)?;
            composite.translate_all(&variant.fields)?;
            composite.finish()?
        }
        _ => bytes.to_vec(),
    })
}

fn flip_sign(bytes: &[u8]) -> Vec<u8> {
    let mut bytes = bytes.to_vec();
    if let Some(first) = bytes.first_mut() {
        *first ^= 0x80;
    }
    bytes
}

/// Guesses whether fixed-length discriminants are signed, which a layout does not record: they are then small as signed
/// numbers.
fn has_sign(variants: &[KeyVariant]) -> bool {
    let least = |is_signed: bool| {
        let sizes = variants.iter().map(|variant| {
            let bytes = variant.discriminant.iter();
            let number = bytes.fold(0, |number: u128, byte| number << 8 | u128::from(*byte));
            let zero = 1_u128 << (8 * variant.discriminant.len() - 1).min(127);
            if is_signed {
                number.abs_diff(zero)
            } else {
                number
            }
        });
        sizes.min()
    };
    variants
        .iter()
        .all(|variant| !variant.discriminant.is_empty())
        && least(true) < least(false)
}

/// The state of translating a composite key.
struct Composite<'a> {
    /// The unread input.
    rest: &'a [u8],
    translated: Vec<u8>,
}

impl<'a> Composite<'a> {
    fn new(key: &'a [u8]) -> Self {
        Self {
            rest: key,
            translated: Vec::with_capacity(key.len() + 4),
        }
    }

    fn translate_all(&mut self, fields: &[KeyField]) -> Option<()> {
        for KeyField { length, layout, .. } in fields {
            let is_option = matches!(layout, KeyLayout::Option(_));
            let field = self.take(*length, is_option)?;
            let field = translate(layout, *length, &field)?;
            self.push(*length, &field)?;
        }
        Some(())
    }

    /// Consumes the next field. `length` is the fixed length of its type, if any.
    fn take(&mut self, length: Option<usize>, is_option: bool) -> Option<Cow<'a, [u8]>> {
        let Some(length) = length else {
            let length = self.take_length()?;
            let (field, rest) = self.rest.split_at_checked(length)?;
            self.rest = rest.strip_prefix(&[0])?;
            return Some(without_escapes(field));
        };
        // 0.5 declares a fixed length for an option, and writes a single byte for `None`.
        let is_none = is_option && self.rest.first() == Some(&0);
        let (field, rest) = self
            .rest
            .split_at_checked(if is_none { 1 } else { length })?;
        self.rest = rest;
        Some(field.into())
    }

    /// Takes the length of the next field from the end of the key, where it is written backwards.
    fn take_length(&mut self) -> Option<usize> {
        let mut length = 0;
        for index in 0..3 {
            let (last, rest) = self.rest.split_last()?;
            self.rest = rest;
            length |= usize::from(last & 0x7f) << (7 * index);
            if last & 0x80 == 0 {
                return Some(length);
            }
        }
        None
    }

    fn push(&mut self, length: Option<usize>, field: &[u8]) -> Option<()> {
        if length.is_some() {
            self.translated.extend_from_slice(field);
            return Some(());
        }
        EscapeNullBytes
            .append(field.into(), &mut self.translated)
            .ok()?;
        self.translated.push(0);
        Some(())
    }

    fn finish(self) -> Option<Vec<u8>> {
        self.rest.is_empty().then_some(self.translated)
    }
}

/// Removes the doubling of null bytes. A lone null byte means that the type allows them, and nothing was doubled.
fn without_escapes(field: &[u8]) -> Cow<'_, [u8]> {
    let mut bytes = Vec::with_capacity(field.len());
    let mut rest = field;
    while let Some((byte, after)) = rest.split_first() {
        bytes.push(*byte);
        rest = match (byte, after) {
            (0, [0, after @ ..]) => after,
            (0, _) => return field.into(),
            _ => after,
        };
    }
    bytes.into()
}

#[cfg(test)]
mod tests {
    use crate::value::key::{Key, KeyEncoding};

    /// The bytes on the right are those of the published BonsaiDb 0.5.
    fn check<K: for<'k> Key<'k>>(key: &K, published: &[u8]) {
        let layout = K::layout();
        let current = key.as_ord_bytes().unwrap_or_else(|_| panic!("{layout}"));
        assert_eq!(
            layout.from_v05(published).as_deref(),
            Some(&*current),
            "{layout}"
        );
    }

    #[test]
    fn keys_of_v05_are_translated() {
        let text = str::to_owned;
        check(&42_u64, &[0, 0, 0, 0, 0, 0, 0, 42]);
        check(&-1_i32, &[255; 4]);
        check(&i16::MAX, &[0x7f, 0xff]);
        check(&text("hi"), b"hi");
        check(&Some(-2_i8), &[1, 0xfe]);
        check(&None::<u16>, &[0]);
        check(&(1_u8, 2_u16), &[1, 0, 2]);
        check(&(text("a"), 2_u8), b"a\0\x02\x01");
        check(&(text("a"), text("bc")), b"a\0bc\0\x02\x01");
        check(&(1_u8, text("x"), vec![0_u8]), b"\x01x\0\0\0\0\x02\x01");
        check(&(text("a\0b"),), b"a\0\0b\0\x04");
        check(
            &((text("a"), 2_u8), text("z")),
            b"a\0\0\x02\x01\0z\0\x01\x05",
        );
        check(&(None::<u16>, -1_i64), &[&[0][..], &[255; 8]].concat());
        for length in [127, 128, 16_383, 16_384, 65_535] {
            let tail: &[u8] = match length {
                127 => &[0x7f],
                128 => &[1, 0x80],
                16_383 => &[0x7f, 0xff],
                16_384 => &[1, 0x80, 0x80],
                _ => &[3, 0xff, 0xff],
            };
            check(
                &(vec![7_u8; length],),
                &[&vec![7; length][..], &[0], tail].concat(),
            );
        }
    }

    #[test]
    fn invalid_bytes_are_an_error() {
        let layout = <(String, i32)>::layout();
        for bytes in [
            &b""[..],
            b"a",
            b"a\0\0\0\0\0",
            b"a\0\0\0\0\0\x01\x01",
            &[0xff; 9],
        ] {
            assert_eq!(layout.from_v05(bytes), None, "{bytes:?}");
        }
        assert_eq!(i32::layout().from_v05(&[0; 5]), None);
    }
}
