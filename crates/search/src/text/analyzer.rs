//! The analyzer, which turns text into the words that an index stores.
//!
//! A stem is a function of the folded form, so spellings that fold alike always find each other.

use std::ops::Range;

use twox_hash::XxHash3_128;

use super::fold::fold;
use super::language::{LANGUAGES, Language, UnknownLanguage};
use super::split::split;

/// Raise it when any text gets other words, forms or stems. Indexes are then rebuilt.
const RULES_VERSION: u32 = 1;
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
    /// The stem of the form. Without a language, it equals the form.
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

    /// Calls `each` with the byte range of each word, at consecutive positions. Pairs of CJK characters overlap.
    #[inline]
    pub fn split(&self, text: &str, each: impl FnMut(Range<usize>)) {
        split(text).for_each(each);
    }

    /// Folds and stems a word that [`split`](Self::split) found.
    pub fn word(&self, raw: &str) -> Word {
        let mut form = fold(raw);
        if form.is_empty() {
            form.push(char::REPLACEMENT_CHARACTER);
        } else if form.len() > WORD_BYTES_MAX {
            let hash = XxHash3_128::oneshot(form.as_bytes());
            form = format!("{}#{hash:032x}", truncate(&form, PREFIX_BYTES_MAX));
        }
        let stem = self
            .language
            .as_ref()
            .filter(|_| form.len() <= STEMMED_BYTES_MAX)
            .map(|language| language.stem(&form))
            .filter(|stem| (1..=WORD_BYTES_MAX).contains(&stem.len()))
            .unwrap_or_else(|| form.clone());
        Word { form, stem }
    }
}

/// The longest prefix of `text` within `bytes_max`.
pub(super) fn truncate(text: &str, bytes_max: usize) -> &str {
    let mut end = bytes_max.min(text.len());
    while !text.is_char_boundary(end) {
        end -= 1;
    }
    &text[..end]
}
