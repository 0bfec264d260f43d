//! Errors as problem details (RFC 9457).

use bonsaidb_core::Error;
use bonsaidb_local as local;
use serde::{Deserialize, Serialize};

use crate::message::Response;

/// An error as a client sees it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Problem {
    /// Stands for the kind of the error: `urn:bonsaidb:` and the name that [`Error`] has for it, such as
    /// `unique-key-violation`. It never changes.
    #[serde(rename = "type")]
    pub kind: String,
    /// The status of HTTP.
    pub status: u16,
    /// What people read.
    pub detail: String,
    /// The revision that the document has now, where another one was expected.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub revision: Option<String>,
    /// The line of the body that is at fault, where each has a document. The first one is 1.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub line: Option<usize>,
    /// The error of a custom API, as its type is in JSON.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub error: Option<Box<serde_json::Value>>,
}

impl Problem {
    /// Returns an error of a `kind` that never changes, such as `no-such-path`.
    #[must_use]
    pub fn new(status: u16, kind: &str, detail: impl Into<String>) -> Self {
        Self {
            kind: format!("urn:bonsaidb:{kind}"),
            status,
            detail: shortened(detail.into()),
            revision: None,
            line: None,
            error: None,
        }
    }

    /// A custom API has answered with an error of its own, which is JSON.
    #[must_use]
    pub fn of_api(detail: impl Into<String>, error: &[u8]) -> Self {
        let error = serde_json::from_slice(error).ok().map(Box::new);
        Self {
            error,
            ..Self::new(422, "api-error", detail)
        }
    }

    /// The request makes no sense.
    pub(crate) fn invalid(detail: impl Into<String>) -> Self {
        Self::new(400, "invalid-request", detail)
    }

    pub(crate) fn in_line(self, line: usize) -> Self {
        let line = Some(line);
        Self { line, ..self }
    }
}

impl From<Error> for Problem {
    fn from(error: Error) -> Self {
        let status = match &error {
            Error::DatabaseNotFound(_)
            | Error::ViewNotFound
            | Error::CollectionNotFound
            | Error::ApiNotFound(_)
            | Error::DocumentNotFound(..)
            | Error::SchemaNotRegistered(_)
            | Error::UserNotFound => 404,
            Error::InvalidCredentials => 401,
            Error::PermissionDenied(_) => 403,
            Error::DocumentConflict(..)
            | Error::UniqueKeyViolation { .. }
            | Error::IncompleteView { .. }
            | Error::DatabaseNameAlreadyTaken(_)
            | Error::SchemaMismatch { .. } => 409,
            Error::NaturalIdMismatch { .. } | Error::InvalidDocument { .. } => 422,
            Error::DiskFull(_) => 507,
            Error::Networking(_) => 504,
            error if error.is_unavailable() => 503,
            Error::Other { origin, .. } => match &**origin {
                "json" => 422,
                "login" => 429,
                "filter" | "limit" | "key serialization" | "key-value" | "page token"
                | "shards" => 400,
                _ => 500,
            },
            _ => 400,
        };
        let revision = match &error {
            Error::DocumentConflict(_, header) => Some(header.revision.to_string()),
            _ => None,
        };
        let detail = match &error {
            // It is clear that the request is JSON.
            Error::Other { origin, error } if origin == "json" => error.clone(),
            error => error.to_string(),
        };
        Self {
            revision,
            ..Self::new(status, &kind(&error), detail)
        }
    }
}

impl From<local::Error> for Problem {
    fn from(error: local::Error) -> Self {
        Error::from(error).into()
    }
}

/// Cuts a detail that repeats long input.
fn shortened(mut detail: String) -> String {
    const CHARACTERS_MAX: usize = 2_000;
    if let Some((end, _)) = detail.char_indices().nth(CHARACTERS_MAX) {
        detail.replace_range(end.., "…");
    }
    detail
}

/// The name of the variant, in lower case and with hyphens.
fn kind(error: &Error) -> String {
    // What a client sends often enough to have a name of its own.
    if matches!(error, Error::Other { origin, .. } if origin == "json") {
        return "invalid-body".to_owned();
    }
    let text = format!("{error:?}");
    let name = text.split(|character: char| !character.is_ascii_alphanumeric());
    let mut kind = String::new();
    for character in name.take(1).flat_map(str::chars) {
        if character.is_ascii_uppercase() && !kind.is_empty() {
            kind.push('-');
        }
        kind.push(character.to_ascii_lowercase());
    }
    kind
}

impl From<Problem> for Response {
    fn from(problem: Problem) -> Self {
        let body = serde_json::to_vec(&problem).unwrap_or_default();
        let mut response = Self::new(problem.status, body);
        response.headers = vec![(
            "content-type".to_owned(),
            "application/problem+json".to_owned(),
        )];
        response
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn problems_are_called_as_errors_are() {
        let kind = |error: Error| Problem::from(error).kind;
        assert_eq!(kind(Error::ViewNotFound), "urn:bonsaidb:view-not-found");
        let unknown = Error::DatabaseNotFound("a".to_owned());
        assert_eq!(kind(unknown), "urn:bonsaidb:database-not-found");
        assert_eq!(kind(Error::other("a", "b")), "urn:bonsaidb:other");
        assert_eq!(kind(Error::other("json", "b")), "urn:bonsaidb:invalid-body");
    }
}
