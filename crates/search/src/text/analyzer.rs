//! The analyzer, which turns text into the words that an index stores.
//!
//! A word has the stem of its spelling, so inflections find each other. It also has that of its folded form, so spellings that
//! fold alike always do.

use std::ops::Range;

use twox_hash::XxHash3_128;

use super::compound;
use super::fold::fold;
use super::language::{LANGUAGES, Language, UnknownLanguage};
use super::split::split;

/// Raise it when any text gets other words, forms or stems. Indexes are then rebuilt.
const RULES_VERSION: u32 = 2;
/// The version that `Cargo.toml` pins: any release of frostem may change stems.
const STEMMER_VERSION: &str = "3.20261223.1";

const WORD_BYTES_MAX: usize = 255;
/// What remains of a longer word, before `#` and 32 digits of its hash.
pub(super) const PREFIX_BYTES_MAX: usize = WORD_BYTES_MAX - 33;
/// Longer words are not natural language, and are their own stems.
const STEMMED_BYTES_MAX: usize = 128;

/// Splits text into words, and folds and stems them.
#[derive(Clone, Debug)]
pub struct Analyzer {
    pub(super) language: Option<Language>,
}

/// An analyzed word. Both strings have 1 to 255 bytes, and no NUL.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Word {
    /// The word without case and accents. A long word is shortened to a prefix and a hash.
    pub form: String,
    /// The folded stem. Without a language, it equals the form.
    pub stem: String,
}

impl Analyzer {
    /// The names of the languages.
    pub const LANGUAGES: &[&str] = &LANGUAGES;

    /// Returns the analyzer for a language such as `english`. Without a language, it does not stem.
    ///
    /// # Errors
    ///
    /// [`UnknownLanguage`] if there is no stemmer of that name.
    pub fn new(language: Option<&str>) -> Result<Self, UnknownLanguage> {
        let language = language.map(Language::new).transpose()?;
        Ok(Self { language })
    }

    /// Names all that the output depends on. An index that was built with another version must be rebuilt.
    pub fn version(&self) -> String {
        let stemmer = match &self.language {
            Some(language) => format!("frostem {STEMMER_VERSION} {}", language.name()),
            None => "no stemmer".to_owned(),
        };
        // The application's compiler and lock file choose these tables.
        format!(
            "rules {RULES_VERSION}; {stemmer}; Unicode letters {:?}, segmentation {:?}, \
             normalization {:?}",
            char::UNICODE_VERSION,
            unicode_segmentation::UNICODE_VERSION,
            unicode_normalization::UNICODE_VERSION,
        )
    }

    /// Calls `each` with the byte range of each word, at consecutive positions. It includes the following parts of a compound,
    /// and the next CJK character, so ranges overlap.
    #[inline]
    pub fn split(&self, text: &str, each: impl FnMut(Range<usize>)) {
        split(text)
            .map(|word| compound::extend(text, word))
            .for_each(each);
    }

    /// Returns what the index has at a position that [`split`](Self::split) found, each with the bytes of `raw` that it covers.
    /// The first is the word as it is written. Their stems differ.
    pub fn words(&self, raw: &str) -> Vec<(Word, usize)> {
        if raw.bytes().all(|byte| byte.is_ascii_alphabetic())
            && let (word, None) = self.readings(raw)
        {
            return vec![(word, raw.len())];
        }
        let (mut all, mut part_stems) = (Vec::with_capacity(1), Vec::new());
        let mut add = |word: Word, bytes| {
            if all
                .iter()
                .all(|(known, _): &(Word, _)| known.stem != word.stem)
            {
                all.push((word, bytes));
            }
        };
        let alone = |stem: String| Word {
            form: stem.clone(),
            stem,
        };
        let first = 0..split(raw).next().map_or(raw.len(), |word| word.end);
        for part in compound::parts(raw, first) {
            let (mut word, mut plain) = self.readings(&raw[part.clone()]);
            if part.start > 0 {
                // The stem of "l'école" is at the next position already.
                part_stems.push(word.stem);
                (word, plain) = self.readings(&compound::join(&raw[..part.end]));
            }
            let version = version_number(&raw[..part.end]).map(str::to_owned);
            // A prefix needs the form of a compound, even if its stem is known.
            let is_known = part.start > 0 && part_stems.contains(&word.stem);
            if part.end < raw.len() {
                part_stems.push(word.stem.clone());
            }
            add(if is_known { alone(word.form) } else { word }, part.end);
            for stem in plain.into_iter().chain(version) {
                if !part_stems.contains(&stem) {
                    add(alone(stem), part.end);
                }
            }
        }
        all
    }

    /// Folds and stems one word. It also returns the stem that the word has without its accents, if that may differ.
    pub(super) fn readings(&self, raw: &str) -> (Word, Option<String>) {
        let mut form = fold(raw);
        if form.is_empty() {
            form.push(char::REPLACEMENT_CHARACTER);
        } else if form.len() > WORD_BYTES_MAX {
            let hash = XxHash3_128::oneshot(form.as_bytes());
            form = format!("{}#{hash:032x}", truncate(&form, PREFIX_BYTES_MAX));
        }
        let Some(language) = self.language.filter(|_| form.len() <= STEMMED_BYTES_MAX) else {
            let stem = form.clone();
            return (Word { form, stem }, None);
        };
        let stem_of = |word: &str| {
            Some(language.stem(word))
                .filter(|stem| (1..=WORD_BYTES_MAX).contains(&stem.len()))
                .unwrap_or_else(|| form.clone())
        };
        let is_plain = raw.eq_ignore_ascii_case(&form) && !language.has_dotless_i();
        let (stem, plain) = if is_plain || raw.len() > 4 * STEMMED_BYTES_MAX {
            (stem_of(&form), None)
        } else {
            (stem_of(&language.lowercase(raw)), Some(stem_of(&form)))
        };
        (Word { form, stem }, plain)
    }
}

/// Returns the digits of a word such as `v1`, so that `1.2.3` finds "v1.2.3".
pub(super) fn version_number(raw: &str) -> Option<&str> {
    let digits = raw.strip_prefix(['v', 'V'])?;
    ((1..=8).contains(&digits.len()) && digits.bytes().all(|byte| byte.is_ascii_digit()))
        .then_some(digits)
}

/// The longest prefix of `text` within `bytes_max`.
pub(super) fn truncate(text: &str, bytes_max: usize) -> &str {
    let mut end = bytes_max.min(text.len());
    while !text.is_char_boundary(end) {
        end -= 1;
    }
    &text[..end]
}
