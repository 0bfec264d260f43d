//! `Lowercase`: the key of a case-insensitive index.

use std::fmt::{self, Display};
use std::ops::Deref;

use super::IntoPrefixRange;
use super::converted::converted_key;
use super::prefix::{prefix_range, text_prefix_end};
use super::range::RangeRef;

/// Returns `text` in lower case, as `lower(..)` of an index or a filter does.
///
/// Unlike [`str::to_lowercase`], this converts each character by itself, and has one form of sigma. So a prefix of a
/// text stays a prefix. Accents are kept, and nothing is normalized.
#[must_use]
pub fn lowercase(text: &str) -> String {
    if text.is_ascii() {
        return text.to_ascii_lowercase();
    }
    let lower = text.chars().flat_map(char::to_lowercase);
    lower
        .map(|one| if one == 'ς' { 'σ' } else { one })
        .collect()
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
