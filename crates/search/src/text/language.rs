//! The languages: their Snowball stemmers, and the few rules that depend on them.

use frostem::{Algorithm, Stemmer};
use unicode_normalization::UnicodeNormalization;

use super::fold::{fold, is_ignorable};

/// `Algorithm::all` would depend on the features that other crates turn on.
pub(super) const LANGUAGES: [&str; 36] = [
    "arabic",
    "armenian",
    "azerbaijani",
    "basque",
    "catalan",
    "czech",
    "danish",
    "dutch",
    "english",
    "esperanto",
    "estonian",
    "finnish",
    "french",
    "german",
    "greek",
    "hindi",
    "hungarian",
    "indonesian",
    "irish",
    "italian",
    "lithuanian",
    "nepali",
    "norwegian",
    "persian",
    "polish",
    "portuguese",
    "romanian",
    "russian",
    "serbian",
    "sesotho",
    "spanish",
    "swedish",
    "tamil",
    "turkish",
    "ukrainian",
    "yiddish",
];

/// There is no stemmer for a language.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error(
    "there is no stemmer for the language `{name}`: leave the language out, or use one of {}",
    LANGUAGES.join(", ")
)]
pub struct UnknownLanguage {
    /// The name that was given.
    pub name: String,
}

#[derive(Clone, Copy, Debug)]
pub(super) struct Language {
    algorithm: Algorithm,
}

impl Language {
    pub(super) fn new(name: &str) -> Result<Self, UnknownLanguage> {
        match Algorithm::from_name(name) {
            Ok(algorithm) if LANGUAGES.contains(&name) => Ok(Self { algorithm }),
            _ => Err(UnknownLanguage {
                name: name.to_owned(),
            }),
        }
    }

    pub(super) fn name(self) -> &'static str {
        self.algorithm.name()
    }

    /// Returns a word as the stemmer expects it: in lowercase, with its accents.
    pub(super) fn lowercase(self, raw: &str) -> String {
        // Persian separates affixes by the zero-width non-joiner.
        let codes = raw
            .chars()
            .filter(|&code| !is_ignorable(code) || code == '\u{200C}');
        let dotted = codes.nfkc().map(|code| match code {
            'İ' => 'i',
            'I' if self.has_dotless_i() => 'ı',
            _ => code,
        });
        dotted.collect::<String>().to_lowercase()
    }

    pub(super) const fn has_dotless_i(self) -> bool {
        matches!(self.algorithm, Algorithm::Azerbaijani | Algorithm::Turkish)
    }

    /// Returns the folded stem of a word in lowercase. It may be empty.
    pub(super) fn stem(self, word: &str) -> String {
        let stem = |word: &str| fold(&Stemmer::new(self.algorithm).stem(word));
        if self.algorithm == Algorithm::Tamil {
            stem(&word.nfc().collect::<String>())
        } else {
            stem(word)
        }
    }

    /// Whether a stem is known to start with the same ASCII letter as its word. Some stemmers remove prefixes.
    pub(super) fn keeps_initial(self) -> bool {
        use Algorithm::{English, French, German, Italian, Portuguese, Spanish};
        matches!(
            self.algorithm,
            English | French | German | Italian | Portuguese | Spanish
        )
    }

    /// Whether `form` before an apostrophe is an elided article or pronoun, as in "l'école".
    pub(super) fn is_elision(self, form: &str) -> bool {
        use Algorithm::{Catalan, French, Italian};
        matches!(
            (self.algorithm, form),
            (
                Catalan | French | Italian,
                "c" | "d" | "j" | "l" | "m" | "n" | "s" | "t"
            ) | (French, "qu")
                | (Italian, "all" | "dall" | "dell" | "nell" | "sull" | "un")
        )
    }

    /// Whether `form` after an apostrophe is a possessive ending, as in "John's".
    pub(super) fn is_possessive(self, form: &str) -> bool {
        self.algorithm == Algorithm::English && form == "s"
    }
}
