//! Folding: one spelling for words that differ in case, accents, width or normalization form.

use unicode_normalization::UnicodeNormalization;
use unicode_normalization::char::is_combining_mark;

/// Returns the folded word, without the apostrophes of a compound. It may be empty.
pub(super) fn fold(word: &str) -> String {
    if word
        .bytes()
        .all(|byte| byte.is_ascii_graphic() && byte != b'\'')
    {
        return word.to_ascii_lowercase();
    }
    let mut folded = String::with_capacity(word.len());
    // Normalization may put other marks between a letter and its own.
    let mut base = None;
    for code in word.nfkd() {
        if is_ignorable(code) || matches!(code, '\0'..=' ' | '\'') || is_accent(code, base) {
            continue;
        }
        // The round trip is full case folding: ẞ, ß, SS, ss. It also joins ς with σ, and ı with i.
        for upper in code.to_lowercase().flat_map(char::to_uppercase) {
            upper
                .to_lowercase()
                .for_each(|lower| push_plain(&mut folded, lower));
        }
        if !is_combining_mark(code) {
            base = folded.chars().next_back();
        }
    }
    if folded.is_ascii() {
        return folded;
    }
    let mut composed = String::with_capacity(folded.len());
    for code in folded.nfc() {
        match code {
            // In the scripts of India, some vowel signs are typed in two halves.
            '\u{980}'..='\u{DFF}' => composed.extend(code.nfd()),
            _ => composed.push(code),
        }
    }
    composed
}

/// Whether `code` affects only how a word is displayed.
pub(super) fn is_ignorable(code: char) -> bool {
    matches!(u32::from(code),
        0xAD // soft hyphen
        | 0x640 // Arabic tatweel
        | 0x34F | 0x200B..=0x200D | 0x2060..=0x2064 | 0xFEFF // zero-width spaces and joiners
        | 0x61C | 0x200E | 0x200F | 0x202A..=0x202E | 0x2066..=0x206F // text direction
        | 0x115F | 0x1160 | 0x3164 | 0xFFA0 // Hangul fillers
        | 0x180B..=0x180F | 0xFE00..=0xFE0F | 0xE_0100..=0xE_01EF // variation selectors
        | 0x1_F3FB..=0x1_F3FF // skin tones
    )
}

/// Whether `code` is a mark that people leave out after the folded letter `base`.
fn is_accent(code: char, base: Option<char>) -> bool {
    match (base, u32::from(code)) {
        // In Cyrillic, only ё and stress marks are optional: й, ї, ў, ѓ and ќ are letters.
        (Some('г' | 'к'), 0x301) => false,
        (Some('е'), 0x308) | (_, 0x300 | 0x301) => true,
        (Some('\u{400}'..='\u{52F}'), _) => false,
        (_, code_point) => {
            matches!(code_point,
                0x300..=0x36F | 0x1AB0..=0x1AFF | 0x1DC0..=0x1DFF // diacritics
                | 0x20D0..=0x20FF | 0xFE20..=0xFE2F // more diacritics
                | 0x590..=0x74F | 0x870..=0x8FF | 0xFB1E // Hebrew, Arabic, Syriac
            ) && is_combining_mark(code)
        }
    }
}

/// Appends a lowercase letter, and replaces the variants for which Unicode has no decomposition.
fn push_plain(folded: &mut String, letter: char) {
    let plain = match letter {
        'æ' => "ae",
        'œ' => "oe",
        'þ' => "th",
        'đ' | 'ð' => "d",
        'ħ' => "h",
        'ł' => "l",
        'ø' => "o",
        'ŧ' => "t",
        // Arabic and Persian keyboards have different code points for yeh, kaf and the digits.
        '\u{6CC}' | '\u{649}' => "\u{64A}",
        '\u{6A9}' => "\u{643}",
        '\u{660}'..='\u{669}' | '\u{6F0}'..='\u{6F9}' => {
            return folded.extend(char::from_digit(u32::from(letter) % 16, 10));
        }
        // Alef wasla.
        '\u{671}' => "\u{627}",
        _ => return folded.push(letter),
    };
    folded.push_str(plain);
}
