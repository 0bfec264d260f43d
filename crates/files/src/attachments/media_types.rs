//! The media types that attachments may have.

use bonsaidb_core::{Error, Result};

/// A list of media types, for [`Attachments`](super::Attachments).
pub trait MediaTypes: 'static {
    /// Types such as `application/pdf` or `audio/*`. An empty list allows all. Otherwise a PDF or one of the [`Images`] must also
    /// begin like one.
    const ALLOWED: &'static [&'static str];
}

/// All media types.
#[derive(Debug)]
pub struct AnyType;

impl MediaTypes for AnyType {
    const ALLOWED: &'static [&'static str] = &[];
}

/// JPEG, PNG, GIF and WebP: the images that have thumbnails.
#[derive(Debug)]
pub struct Images;

impl MediaTypes for Images {
    const ALLOWED: &'static [&'static str] =
        &["image/jpeg", "image/png", "image/gif", "image/webp"];
}

/// Fails unless the type that is `claimed` for a file is allowed, and so is that of its `first` bytes, once they are known.
pub(super) fn check(
    allowed: &[&str],
    name: &str,
    claimed: &str,
    first: Option<&[u8]>,
) -> Result<()> {
    let claimed = claimed
        .split(';')
        .next()
        .unwrap_or_default()
        .trim()
        .to_ascii_lowercase();
    let is_allowed = |kind: &str| {
        allowed.iter().any(|one| {
            one.strip_suffix('*')
                .map_or(*one == kind, |start| kind.starts_with(start))
        })
    };
    let has_signature = Images::ALLOWED.contains(&&*claimed) || claimed == "application/pdf";
    // A PNG that is called `.jpg` is common, and harmless.
    let is_genuine = first
        .filter(|_| has_signature)
        .is_none_or(|bytes| infer::get(bytes).is_some_and(|found| is_allowed(found.mime_type())));
    if allowed.is_empty() || (is_allowed(&claimed) && is_genuine) {
        return Ok(());
    }
    Err(Error::refused(
        "file",
        format!("must be one of {}, and `{name}` is not", allowed.join(", ")),
    ))
}
