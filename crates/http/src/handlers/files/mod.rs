//! The routes for files: attachments of documents, and plain files with paths.

pub mod attachments;
mod download;
pub mod form;
pub mod plain;
#[cfg(feature = "thumbnails")]
mod thumbnail;
mod upload;

use bonsaidb_core::Error;
use bonsaidb_core::key::time::TimestampAsNanoseconds;
use serde_json::{Value, json};

use super::status::rfc3339;
use super::{Problem, Result};

const UNKNOWN_TYPE: &str = "application/octet-stream";

/// The media types that a browser may display, with their file extensions. None of them can hold a script.
const INLINE_TYPES: &[(&str, &[&str])] = &[
    ("image/avif", &["avif"]),
    ("image/gif", &["gif"]),
    ("image/jpeg", &["jpg", "jpeg"]),
    ("image/png", &["png"]),
    ("image/webp", &["webp"]),
    ("audio/mpeg", &["mp3"]),
    ("audio/ogg", &["ogg"]),
    ("audio/wav", &["wav"]),
    ("video/mp4", &["mp4"]),
    ("video/webm", &["webm"]),
    ("text/plain", &["txt", "log", "md"]),
];

/// The metadata of a file.
struct Description {
    name: String,
    size: u64,
    media_type: String,
    created_at: TimestampAsNanoseconds,
}

impl Description {
    fn json(&self) -> Result<Value> {
        let created = rfc3339(self.created_at.try_into().map_err(Error::from)?)?;
        Ok(json!({
            "name": self.name,
            "size": self.size,
            "type": self.media_type,
            "created": created
        }))
    }
}

/// Returns the media type for the extension of a name.
fn guess_type(name: &str) -> &'static str {
    let extension = name
        .rsplit_once('.')
        .unwrap_or_default()
        .1
        .to_ascii_lowercase();
    let found = INLINE_TYPES
        .iter()
        .find(|(_, extensions)| extensions.contains(&&*extension));
    found.map_or(UNKNOWN_TYPE, |(media_type, _)| media_type)
}

fn not_found(name: &str) -> Problem {
    Problem::new(404, "file-not-found", format!("there is no file `{name}`"))
}
