//! `Lowercase`: the key of a case-insensitive index.

use std::fmt::{self, Display};
use std::ops::Deref;

use super::IntoPrefixRange;
use super::converted::converted_key;
use super::prefix::{prefix_range, text_prefix_end};
use super::range::RangeRef;

/// The version of [`lowercase`], which an index of its results depends on: that of Unicode, and that of the function.
pub(crate) const FOLDING_VERSION: [u8; 4] = {
    let (major, minor, update) = char::UNICODE_VERSION;
    [major, minor, update, 1]
};

/// Returns `text` in lower case, as `lower(..)` of an index or a filter does.
///
/// This is Unicode's full case folding, so `Straße` and `STRASSE` both give `strasse`, and there is one form of sigma. Each character
/// is converted by itself, so a prefix of a text stays a prefix. Accents are kept, and nothing is normalized.
#[must_use]
pub fn lowercase(text: &str) -> String {
    if text.is_ascii() {
        return text.to_ascii_lowercase();
    }
    let mut folded = String::with_capacity(text.len());
    for one in text.chars() {
        // Its capital is `I` only in Turkic languages.
        if one == 'ı' {
            folded.push(one);
        } else {
            let capitals = one.to_lowercase().flat_map(char::to_uppercase);
            folded.extend(capitals.flat_map(char::to_lowercase));
        }
    }
    folded
}

/// Text in [lower case](lowercase): the key of `#[index(lower(field))]`.
///
/// A lookup takes this type and no plain text, so it cannot miss because of a capital letter.
///
/// ```
/// use bonsaidb_core::key::Lowercase;
///
/// assert_eq!(Lowercase::new("Ann@Example.com"), Lowercase::new("ann@example.COM"));
/// ```
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Lowercase(String);

impl Lowercase {
    /// Converts `text` to lower case.
    pub fn new(text: impl AsRef<str>) -> Self {
        Self(lowercase(text.as_ref()))
    }
}

impl Deref for Lowercase {
    type Target = str;

    fn deref(&self) -> &str {
        &self.0
    }
}

impl Display for Lowercase {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(self)
    }
}

converted_key!(
    Lowercase as String,
    Lowercase,
    |this| this.0.clone(),
    |text| Some(Self(text))
);

impl<'a> IntoPrefixRange<'a, Self> for Lowercase {
    fn to_prefix_range(&'a self) -> RangeRef<'a, Self> {
        prefix_range(self, text_prefix_end(self).map(Self))
    }
}
