//! The compression of integers and keys: varints, bit packing and front coding. Each `split` takes a value off the front of its input.

use bonsaidb_store::varint;

use crate::error::{Result, intact};

/// The number of integers that share a bit width. A small group confines the cost of an outlier.
const GROUP: usize = 16;
/// The longest group, and room to read 8 bytes at any of its offsets.
const WINDOW: usize = 4 * GROUP + 8;

#[inline]
pub fn push(number: impl TryInto<u64>, output: &mut Vec<u8>) {
    varint::push(number.try_into().unwrap_or(u64::MAX), output);
}

#[inline]
pub fn split<T: TryFrom<u64>>(input: &mut &[u8]) -> Result<T> {
    intact(varint::split(input).and_then(|number| number.try_into().ok()))
}

/// Appends bytes after their length.
#[inline]
pub fn push_bytes(bytes: &[u8], output: &mut Vec<u8>) {
    push(bytes.len(), output);
    output.extend_from_slice(bytes);
}

#[inline]
pub fn split_bytes<'a>(input: &mut &'a [u8]) -> Result<&'a [u8]> {
    let length = split::<usize>(input)?;
    intact(input.split_off(..length))
}

pub fn common_prefix(one: &[u8], other: &[u8]) -> usize {
    one.iter().zip(other).take_while(|(a, b)| a == b).count()
}

/// Appends `key` as its difference from `previous`, which then becomes the key.
pub fn push_key(key: &[u8], previous: &mut Vec<u8>, output: &mut Vec<u8>) {
    let shared = common_prefix(key, previous);
    push(shared, output);
    push_bytes(&key[shared..], output);
    key.clone_into(previous);
}

/// Replaces `key` by its successor.
#[inline]
pub fn split_key(input: &mut &[u8], key: &mut Vec<u8>) -> Result<()> {
    key.truncate(split(input)?);
    match split_bytes(input)? {
        [byte] => key.push(*byte),
        rest => key.extend_from_slice(rest),
    }
    Ok(())
}

/// Appends integers in groups: a bit width, and that many bits of each, lowest first. A group of one is a varint.
pub fn push_packed(numbers: &[u32], output: &mut Vec<u8>) {
    for group in numbers.chunks(GROUP) {
        if let [only] = group {
            return push(*only, output);
        }
        let width = u32::BITS - group.iter().fold(0, |all, one| all | one).leading_zeros();
        output.push(width.to_le_bytes()[0]);
        let end = output.len() + (group.len() * width as usize).div_ceil(8);
        let (mut buffer, mut bits) = (0_u64, 0);
        for number in group {
            buffer |= u64::from(*number) << bits;
            bits += width;
            if bits >= 32 {
                output.extend_from_slice(&buffer.to_le_bytes()[..4]);
                (buffer, bits) = (buffer >> 32, bits - 32);
            }
        }
        output.extend_from_slice(&buffer.to_le_bytes());
        output.truncate(end);
    }
}

/// Replaces `numbers` by the next `count` packed integers.
pub fn split_packed(input: &mut &[u8], count: usize, numbers: &mut Vec<u32>) -> Result<()> {
    intact(input.get(..count / GROUP))?;
    numbers.resize(count, 0);
    for group in numbers.chunks_mut(GROUP) {
        if let [only] = group {
            *only = split(input)?;
            break;
        }
        let width = usize::from(*intact(
            input.split_off_first().filter(|width| **width <= 32),
        )?);
        let mut padded;
        let window = if let Some(window) = input.first_chunk::<WINDOW>() {
            window
        } else {
            padded = [0; WINDOW];
            padded[..input.len()].copy_from_slice(input);
            &padded
        };
        intact(input.split_off(..(group.len() * width).div_ceil(8)))?;
        match (group.first_chunk_mut(), UNROLLED.get(width)) {
            (Some(group), Some(unrolled)) => unrolled(window, group),
            _ => unpack(window, width, group),
        }
    }
    Ok(())
}

type Unpack = fn(&[u8; WINDOW], &mut [u32; GROUP]);

macro_rules! unrolled {
    ($($width:literal)*) => { [$(|window, group| unpack(window, $width, group)),*] };
}

/// For each common width, a function whose offsets and shifts are constants.
const UNROLLED: [Unpack; 15] = unrolled!(0 1 2 3 4 5 6 7 8 9 10 11 12 13 14);

#[inline]
#[allow(clippy::cast_possible_truncation)] // The mask has at most 32 bits.
fn unpack(window: &[u8; WINDOW], width: usize, group: &mut [u32]) {
    for (index, number) in group.iter_mut().enumerate() {
        let bit = index * width;
        let word = window[bit / 8 % (4 * GROUP)..]
            .first_chunk()
            .map_or(0, |word| u64::from_le_bytes(*word));
        *number = (word >> (bit % 8) & ((1 << width) - 1)) as u32;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn integers_of_every_width_and_count_round_trip() {
        for (width, count) in (0..=32).flat_map(|width| (1..70).map(move |count| (width, count))) {
            let number = |at: u32| (!at.wrapping_mul(0x9e37_79b9)).unbounded_shr(32 - width);
            let numbers = (0..count).map(number).collect::<Vec<_>>();
            let (mut bytes, mut read) = (Vec::new(), vec![7; 3]);
            push_packed(&numbers, &mut bytes);
            let mut input = &bytes[..];
            split_packed(&mut input, numbers.len(), &mut read).unwrap();
            assert_eq!((&read, input.len()), (&numbers, 0));
            assert!(
                split_packed(&mut &bytes[..bytes.len() - 1], numbers.len(), &mut read).is_err()
            );
        }
    }
}
