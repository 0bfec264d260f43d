//! `Prefix`: the argument of `starts_with`, for text and for paths.

use std::path::{Path, PathBuf};

use super::Text;

/// The beginning of a value of the type `T`: text for [`Text`], and a path for a `PathBuf`.
#[diagnostic::on_unimplemented(
    message = "a field of the type `{T}` cannot start with `{Self}`",
    note = "text starts with text, and a `PathBuf` with a path"
)]
pub trait Prefix<T> {
    /// Returns its text, if it is Unicode.
    #[doc(hidden)]
    fn as_text(&self) -> Option<&str>;
}

#[diagnostic::do_not_recommend]
impl<T: Text, S: AsRef<str>> Prefix<T> for S {
    fn as_text(&self) -> Option<&str> {
        Some(self.as_ref())
    }
}

#[diagnostic::do_not_recommend]
impl<S: AsRef<Path>> Prefix<PathBuf> for S {
    fn as_text(&self) -> Option<&str> {
        self.as_ref().to_str()
    }
}

#[diagnostic::do_not_recommend]
impl<S: AsRef<Path>> Prefix<Option<PathBuf>> for S {
    fn as_text(&self) -> Option<&str> {
        self.as_ref().to_str()
    }
}
