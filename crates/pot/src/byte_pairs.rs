//! Byte pair encoding of text with a fixed table. It saves two fifths of English and nearly a third of other languages in Latin
//! letters, also of one sentence, and decodes with one lookup for each byte.
//!
//! A byte from 128 on stands for a pair of the table, 127 escapes the next byte, and any other stands for itself.

const ESCAPE: u8 = 127;
/// The number of codes that are decoded without a branch.
const CHUNK: usize = 8;
/// The bytes after its text that [`decode`] may overwrite.
pub(crate) const SLACK_BYTES: usize = 2 * CHUNK;

/// The pairs that saved most in a sample of manuals, licenses and descriptions of programs. They are part of the file format.
#[rustfmt::skip]
const PAIRS: [[u8; 2]; 128] = [
    *b" (", *b" D", *b" S", *b" T", *b" a", *b" b", *b" c", *b" d",
    *b" e", *b" f", *b" g", *b" h", *b" i", *b" m", *b" o", *b" p",
    *b" s", *b" t", *b" w", *b" y", *b"* ", *b", ", *b". ", *b": ",
    *b"a ", *b"ab", *b"ac", *b"ad", *b"ag", *b"ak", *b"al", *b"am",
    *b"an", *b"ap", *b"ar", *b"as", *b"at", *b"av", *b"ce", *b"ch",
    *b"ck", *b"co", *b"ct", *b"d ", *b"de", *b"di", *b"e ", *b"ec",
    *b"ed", *b"em", *b"en", *b"er", *b"es", *b"et", *b"ex", *b"fi",
    *b"g ", *b"gh", *b"gr", *b"he", *b"hi", *b"ho", *b"ic", *b"if",
    *b"il", *b"im", *b"in", *b"is", *b"it", *b"la", *b"le", *b"li",
    *b"ll", *b"lo", *b"lu", *b"mo", *b"mp", *b"n ", *b"ne", *b"ng",
    *b"no", *b"nt", *b"o ", *b"oc", *b"of", *b"ol", *b"om", *b"on",
    *b"oo", *b"op", *b"or", *b"os", *b"ou", *b"ow", *b"pl", *b"pu",
    *b"qu", *b"r ", *b"ra", *b"re", *b"ri", *b"ro", *b"s ", *b"se",
    *b"sh", *b"si", *b"sp", *b"st", *b"t ", *b"te", *b"th", *b"ti",
    *b"tr", *b"ts", *b"ul", *b"um", *b"un", *b"up", *b"ur", *b"us",
    *b"ut", *b"ve", *b"vi", *b"we", *b"wh", *b"wi", *b"y ", *b"yp",
];

/// The bytes of each code.
static BYTES: [[u8; 2]; 256] = {
    let (mut bytes, mut code) = ([[0; 2]; 256], 0);
    while code < 128 {
        bytes[code as usize] = [code, 0];
        bytes[128 + code as usize] = PAIRS[code as usize];
        code += 1;
    }
    bytes
};

/// The code of each pair of ASCII characters, or 0.
static CODES: [[u8; 128]; 128] = {
    let (mut codes, mut number) = ([[0; 128]; 128], 0);
    while number < 128 {
        let [first, second] = PAIRS[number as usize];
        codes[first as usize][second as usize] = 128 + number;
        number += 1;
    }
    codes
};

/// Appends the codes of any bytes.
pub(crate) fn encode(mut text: &[u8], codes: &mut Vec<u8>) {
    while let [first, rest @ ..] = text {
        let row = CODES.get(usize::from(*first));
        let pair = rest.first().and_then(|next| row?.get(usize::from(*next)));
        let pair = pair.copied().unwrap_or(0);
        if *first >= ESCAPE {
            codes.push(ESCAPE);
        }
        codes.push(if pair == 0 { *first } else { pair });
        text = &rest[usize::from(pair != 0)..];
    }
}

/// Writes the text of `codes` to `target`, and returns its length. Returns `None` if they are cut short, or it does not fit.
#[inline]
pub(crate) fn decode(mut codes: &[u8], target: &mut [u8]) -> Option<usize> {
    let mut end = 0;
    loop {
        while let Some((chunk, rest)) = codes.split_first_chunk::<CHUNK>()
            && !has_escape(*chunk)
            && let Some(place) = target
                .get_mut(end..)?
                .first_chunk_mut::<{ 2 * CHUNK + 1 }>()
        {
            let mut at = 0;
            for code in chunk {
                place[at % (2 * CHUNK)..][..2].copy_from_slice(&BYTES[usize::from(*code)]);
                at += 1 + usize::from(code >> 7);
            }
            (codes, end) = (rest, end + at);
        }
        for _ in 0..CHUNK {
            let (bytes, length) = match codes.split_off_first() {
                None => return Some(end),
                Some(&ESCAPE) => ([*codes.split_off_first()?, 0], 1),
                Some(code) => (BYTES[usize::from(*code)], 1 + usize::from(code >> 7)),
            };
            *target.get_mut(end..)?.first_chunk_mut()? = bytes;
            end += length;
        }
    }
}

/// Tests all codes at once: only a zero byte borrows when 1 is subtracted from each.
#[inline]
const fn has_escape(codes: [u8; CHUNK]) -> bool {
    let zeroed = u64::from_le_bytes(codes) ^ u64::from_le_bytes([ESCAPE; CHUNK]);
    zeroed.wrapping_sub(u64::from_le_bytes([1; CHUNK])) & !zeroed & u64::from_le_bytes([128; CHUNK])
        != 0
}

#[cfg(test)]
mod tests {
    use super::*;

    fn round_trip(text: &[u8]) -> usize {
        let (mut codes, mut decoded) = (Vec::new(), vec![0; text.len() + SLACK_BYTES]);
        encode(text, &mut codes);
        assert_eq!(decode(&codes, &mut decoded), Some(text.len()));
        assert_eq!(decoded[..text.len()], *text);
        codes.len()
    }

    #[test]
    fn any_bytes_round_trip_at_any_offset() {
        let text = b"the train is late again, so there is time to read";
        for (byte, at) in (0..=255).flat_map(|byte| (0..20).map(move |at| (byte, at))) {
            round_trip(&[&text[..at], &[byte, byte], &text[at..]].concat());
        }
        assert!(round_trip(text) < text.len() * 2 / 3);
        round_trip(b"");
    }

    #[test]
    fn codes_that_are_cut_short_or_too_long_are_refused() {
        assert_eq!(decode(&[b'a', ESCAPE], &mut [0; 50]), None);
        assert_eq!(decode(&[200; 30], &mut [0; 50]), None);
    }
}
