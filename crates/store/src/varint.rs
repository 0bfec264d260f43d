//! Variable-length integers (LEB128): 7 bits in each byte, the lowest first, and the top bit set in all but the last.

/// Appends `number` to `buffer`.
#[inline]
pub fn push(mut number: u64, buffer: &mut Vec<u8>) {
    while number >= 0x80 {
        buffer.push(number.to_le_bytes()[0] | 0x80);
        number >>= 7;
    }
    buffer.push(number.to_le_bytes()[0]);
}

/// Takes a number off the front of `bytes`. Returns `None` if it is cut short or has more than 64 bits.
#[inline]
pub fn split(bytes: &mut &[u8]) -> Option<u64> {
    let (mut number, mut shift) = (0, 0);
    loop {
        let byte = bytes.split_off_first()?;
        if shift == 63 && *byte > 1 {
            return None;
        }
        number |= u64::from(byte & 0x7f) << shift;
        if byte & 0x80 == 0 {
            return Some(number);
        }
        shift += 7;
    }
}

/// Like [`split`], for a length.
#[inline(always)]
#[allow(clippy::inline_always)] // Most lengths have one byte, which costs less than the call.
pub fn split_length(bytes: &mut &[u8]) -> Option<usize> {
    match bytes {
        [length @ ..0x80, rest @ ..] => {
            *bytes = rest;
            Some(usize::from(*length))
        }
        _ => split(bytes)?.try_into().ok(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn numbers_of_every_length_round_trip() {
        for number in [0, 1, 127, 128, 16_383, 16_384, u32::MAX.into(), u64::MAX] {
            let mut buffer = Vec::new();
            push(number, &mut buffer);
            assert_eq!(split(&mut buffer.as_slice()), Some(number));
            assert_eq!(split(&mut &buffer[..buffer.len() - 1]), None);
        }
        assert_eq!(split(&mut &[0xff; 11][..]), None);
    }
}
