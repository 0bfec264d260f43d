//! The error type of S3 requests.

use std::error::Error as StdError;

type Cause = Box<dyn StdError + Send + Sync>;

/// A failed S3 operation. Its message names the object, the bucket and the endpoint.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum Error {
    /// No credentials were given, and the standard AWS sources have none.
    #[error(
        "there are no credentials for {bucket}: set `AWS_ACCESS_KEY_ID` and \
         `AWS_SECRET_ACCESS_KEY`, or run `aws configure` ({})",
        root_cause(&**cause)
    )]
    NoCredentials {
        /// The bucket.
        bucket: String,
        /// The error of the last credential provider.
        cause: Cause,
    },
    /// The bucket does not exist.
    #[error("there is no {bucket}: create it, or correct its name")]
    NoBucket {
        /// The bucket.
        bucket: String,
    },
    /// The credentials are wrong, or lack a permission.
    #[error(
        "{location}: access was refused, check the credentials and their permissions ({})",
        root_cause(&**cause)
    )]
    Refused {
        /// The object in question.
        location: String,
        /// The server's response.
        cause: Cause,
    },
    /// A required object is missing.
    #[error("there is no {location}")]
    Missing {
        /// The object in question.
        location: String,
    },
    /// An object is corrupt.
    #[error("{location} is damaged, restore it from a backup ({})", root_cause(&**cause))]
    Damaged {
        /// The object in question.
        location: String,
        /// The decoding error.
        cause: Cause,
    },
    /// Any other failure, such as an unreachable endpoint.
    #[error("{location} cannot be read or written: {}", root_cause(&**cause))]
    Failed {
        /// The bucket or object in question.
        location: String,
        /// The underlying error.
        cause: Cause,
    },
}

impl Error {
    pub(crate) fn new(location: String, bucket: &str, error: object_store::Error) -> Self {
        use object_store::Error::{PermissionDenied, Unauthenticated};

        if is_missing_bucket(&error) {
            let bucket = bucket.to_owned();
            return Self::NoBucket { bucket };
        }
        let is_refused = matches!(error, PermissionDenied { .. } | Unauthenticated { .. });
        let cause = Box::new(error);
        if is_refused {
            Self::Refused { location, cause }
        } else {
            Self::Failed { location, cause }
        }
    }
}

/// Returns whether the bucket is missing. `object_store` exposes S3's error code only as text.
pub(crate) fn is_missing_bucket(error: &object_store::Error) -> bool {
    root_cause(error).starts_with("NoSuchBucket")
}

/// Returns the root cause of an error. For an S3 response, that is its code and message.
fn root_cause(mut error: &(dyn StdError + 'static)) -> String {
    while let Some(cause) = error.source() {
        error = cause;
    }
    let text = error.to_string();
    let element = |name: &str| {
        let (_, rest) = text.split_once(&format!("<{name}>"))?;
        Some(rest.split_once("</")?.0)
    };
    match (element("Code"), element("Message")) {
        (Some(code), Some(message)) => format!("{code}: {message}"),
        (Some(code), None) => code.to_owned(),
        _ => text,
    }
}
