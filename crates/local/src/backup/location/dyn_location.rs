//! A backup location that is chosen at run time: a folder, or a URL such as `s3://bucket/prefix`.

use std::fmt::{self, Debug};
use std::path::Path;
use std::sync::{Arc, OnceLock};

use super::{AnyBackupLocation, BackupLocation, ObjectStore};
use crate::Result;

/// The constructor of S3 locations, which a higher crate registers.
static S3: OnceLock<fn(&str, &str) -> DynLocation> = OnceLock::new();

/// A backup location of any type.
#[derive(Clone)]
pub struct DynLocation(Arc<dyn AnyBackupLocation>);

impl DynLocation {
    /// Wraps a location.
    pub fn new(location: impl BackupLocation + 'static) -> Self {
        Self(Arc::new(location))
    }

    /// Registers the process-wide handler for `s3://` URLs. `open` gets the bucket and the prefix.
    pub fn support_s3(open: fn(&str, &str) -> Self) {
        S3.get_or_init(|| open);
    }

    /// Returns whether `path` is a URL.
    #[must_use]
    pub fn is_url(path: &Path) -> bool {
        split(path).is_some()
    }

    /// Returns the location that `path` names, without accessing it.
    ///
    /// # Errors
    ///
    /// [`bonsaidb_core::Error::InvalidRequest`] for an unsupported URL.
    pub fn open(path: &Path) -> Result<Self> {
        let reason = match (split(path), S3.get()) {
            (None, _) => return Ok(Self::new(path.to_owned())),
            (Some(("s3", rest)), Some(open)) => match rest.split_once('/').unwrap_or((rest, "")) {
                ("", _) => "it names no bucket",
                (bucket, prefix) => return Ok(open(bucket, prefix)),
            },
            (Some(("s3", _)), None) => "this program was built without the feature `keystorage-s3`",
            (Some(_), _) => "name a folder, or `s3://BUCKET/PREFIX`",
        };
        Err(bonsaidb_core::Error::invalid_request(format!(
            "invalid backup location `{}`: {reason}",
            path.display()
        ))
        .into())
    }
}

fn split(path: &Path) -> Option<(&str, &str)> {
    // A mistyped `s3:/bucket` must not become a folder.
    let text = path.to_str()?;
    text.split_once("://")
        .filter(|(scheme, _)| scheme.len() != 1) // One letter is a drive of Windows.
        .or_else(|| text.starts_with("s3:").then_some(("", text)))
}

impl AnyBackupLocation for DynLocation {
    fn erased(&self) -> Box<dyn ObjectStore + '_> {
        self.0.erased()
    }
}

impl Debug for DynLocation {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("DynLocation")
            .field(&self.erased().identity())
            .finish()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_url_is_never_taken_for_a_folder() {
        assert!(DynLocation::open(Path::new("backups/s3")).is_ok());
        for (url, reason) in [
            ("s3://bucket/daily", "`keystorage-s3`"),
            ("gs://bucket", "name a folder"),
            ("s3:/bucket", "name a folder"),
        ] {
            let error = DynLocation::open(Path::new(url)).unwrap_err().to_string();
            assert!(error.contains(reason), "{error}");
        }
    }
}
