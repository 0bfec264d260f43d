//! HTTP error responses: the mapping of database errors to status codes and JSON problem details (RFC 9457).

use bonsaidb_core::internal::expr::syntax::ParseError;
use bonsaidb_core::schema::InsertError;
use bonsaidb_core::{Error, QuotaExceeded, Refusal};
use bonsaidb_local as local;
use bonsaidb_transfer as transfer;
use serde::{Deserialize, Serialize};

use crate::message::{Body, Response};

pub(crate) type Result<T, E = Problem> = std::result::Result<T, E>;

/// An error as a client sees it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Problem {
    /// The problem type: `urn:bonsaidb:` and the name of the [`Error`] variant, such as `unique-key-violation`. It is
    /// stable.
    #[serde(rename = "type")]
    pub kind: String,
    /// The HTTP status code.
    pub status: u16,
    /// A human-readable explanation.
    pub detail: String,
    /// The document's current revision, after a conflict.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub revision: Option<Box<str>>,
    /// The 1-based number of the offending line in an NDJSON body, or of the offending change of a transaction.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub line: Option<u32>,
    /// The query parameter at fault, such as `where`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub parameter: Option<Box<str>>,
    /// The 1-based position of a syntax error in that parameter, in characters.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub column: Option<u16>,
    /// The field that a validator has refused, or the path of one that does not fit its type.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub field: Option<Box<str>>,
    /// The error value of a custom API.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub error: Option<Box<serde_json::Value>>,
    /// The seconds to wait before a retry, which go into the header `Retry-After`.
    #[serde(skip)]
    pub retry_after: Option<u8>,
}

impl Problem {
    /// Returns an error of a `kind` that never changes, such as `no-such-path`.
    pub fn new(status: u16, kind: &str, detail: impl Into<String>) -> Self {
        Self {
            kind: format!("urn:bonsaidb:{kind}"),
            status,
            detail: truncate(detail.into()),
            revision: None,
            line: None,
            parameter: None,
            column: None,
            field: None,
            error: None,
            retry_after: None,
        }
    }

    /// Returns the problem for a custom API's own `error`, which is JSON.
    pub fn of_api(detail: impl Into<String>, error: &[u8]) -> Self {
        let error = serde_json::from_slice(error).ok().map(Box::new);
        Self {
            error,
            ..Self::new(422, "api-error", detail)
        }
    }

    /// The problem of a body that has more than `limit` bytes.
    pub(crate) fn body_too_long(limit: usize) -> Self {
        let detail = format!("the body of this request is limited to {} KiB", limit >> 10);
        Self::new(413, "body-too-long", detail)
    }

    /// Turns a denial into a request to log in.
    pub(crate) fn into_login_required(mut self) -> Self {
        self.status = 401;
        self.detail.insert_str(0, "log in: ");
        self
    }

    /// Returns 400 Bad Request.
    pub(crate) fn invalid(detail: impl Into<String>) -> Self {
        Self::new(400, "invalid-request", detail)
    }

    /// Returns 404 Not Found, for a path that this server does not serve.
    pub(crate) fn no_such_path(detail: impl Into<String>) -> Self {
        Self::new(404, "no-such-path", detail)
    }

    /// Returns the problem of an invalid query parameter.
    pub(crate) fn of_parameter(name: &str, error: impl Into<Self>) -> Self {
        let problem = error.into();
        Self {
            detail: format!("{name}: {}", problem.detail),
            parameter: Some(name.into()),
            ..problem
        }
    }

    pub(crate) fn at_line(self, line: impl TryInto<u32>) -> Self {
        let line = line.try_into().ok();
        Self { line, ..self }
    }
}

impl From<Error> for Problem {
    fn from(error: Error) -> Self {
        let (status, kind) = classify(&error);
        let revision = match &error {
            Error::DocumentConflict(_, header) => Some(header.revision.to_string().into()),
            _ => None,
        };
        let detail = match &error {
            // Omit the prefix that names JSON.
            Error::InvalidJson { message, .. } => message.clone(),
            // A page shows it to its user, who knows no collections.
            Error::Refused(refusal) => Refusal {
                collection: None,
                ..(**refusal).clone()
            }
            .to_string(),
            error => error.to_string(),
        };
        let retry_after = match &error {
            Error::Overloaded { retry_after, .. }
            | Error::QuotaExceeded(QuotaExceeded::Rate(retry_after)) => {
                retry_after.as_millis().div_ceil(1_000).try_into().ok()
            }
            _ => None,
        };
        let field = match &error {
            Error::Refused(refusal) if !refusal.field.is_empty() => {
                Some(refusal.field.as_str().into())
            }
            Error::InvalidJson { field, .. } => field.as_deref().map(Box::from),
            _ => None,
        };
        Self {
            revision,
            field,
            retry_after,
            ..Self::new(status, kind, detail)
        }
    }
}

impl<T> From<InsertError<T>> for Problem {
    fn from(failed: InsertError<T>) -> Self {
        failed.error.into()
    }
}

impl From<ParseError> for Problem {
    fn from(error: ParseError) -> Self {
        Self {
            column: error.column.try_into().ok(),
            ..Self::invalid(error.in_any_text())
        }
    }
}

impl From<local::Error> for Problem {
    fn from(error: local::Error) -> Self {
        match error {
            local::Error::NameNotFound {
                kind,
                name,
                existing,
            } => not_found(kind, &name, existing.into_iter()),
            local::Error::NameTaken { .. } => {
                Self::new(409, "unique-key-violation", error.to_string())
            }
            local::Error::InvalidAccountName { .. } => {
                Self::new(422, "invalid-name", error.to_string())
            }
            error => Error::from(error).into(),
        }
    }
}

impl From<transfer::Error> for Problem {
    fn from(error: transfer::Error) -> Self {
        match error {
            transfer::Error::Row { number, cause, .. } => Self::from(cause).at_line(number),
            transfer::Error::Database(error) => error.into(),
            transfer::Error::Dangling(broken) => Error::ReferenceNotFound(broken).into(),
            transfer::Error::Checkpoint(detail) => Self::new(409, "checkpoint-conflict", detail),
            error => Self::new(422, "invalid-body", error.to_string()),
        }
    }
}

/// The maximum number of alternatives that a 404 lists.
const ALTERNATIVES_MAX: usize = 20;

/// Returns a 404 that lists the existing `names`.
pub(crate) fn not_found(what: &str, text: &str, names: impl Iterator<Item = String>) -> Problem {
    let mut names = names.map(|name| format!("`{name}`")).collect::<Vec<_>>();
    names.sort();
    let shown = names.len().min(ALTERNATIVES_MAX);
    let rest = if shown < names.len() { ", .." } else { "" };
    let others = match &names[..shown] {
        [] => "there are none".to_owned(),
        names => format!("there are {}{rest}", names.join(", ")),
    };
    let kind = format!("{what}-not-found");
    Problem::new(404, &kind, format!("there is no {what} `{text}`: {others}"))
}

/// Truncates a detail, which may echo long input.
fn truncate(mut detail: String) -> String {
    const CHARACTERS_MAX: usize = 2_000;
    if let Some((end, _)) = detail.char_indices().nth(CHARACTERS_MAX) {
        detail.replace_range(end.., "…");
    }
    detail
}

/// Returns the HTTP status and the problem type. There is no default: a new variant must choose both.
const fn classify(error: &Error) -> (u16, &'static str) {
    match error {
        Error::SchemaAlreadyRegistered(_) => (400, "schema-already-registered"),
        Error::ViewAlreadyRegistered(_) => (400, "view-already-registered"),
        Error::InvalidDatabaseName(_) => (400, "invalid-database-name"),
        Error::CollectionAlreadyDefined => (400, "collection-already-defined"),
        Error::DocumentIdTooLong => (400, "document-id-too-long"),
        Error::DocumentPush(..) => (400, "document-push"),
        Error::InvalidName(_) => (400, "invalid-name"),
        Error::Password(_) => (400, "password"),
        Error::InvalidUnicode(_) => (400, "invalid-unicode"),
        Error::ReduceUnimplemented => (400, "reduce-unimplemented"),
        Error::NotANumber => (400, "not-a-number"),
        Error::Time(_) => (400, "time"),
        Error::Unsupported(_) => (400, "unsupported"),
        Error::InvalidRequest(_) | Error::UnknownField(_) => (400, "invalid-request"),
        Error::LimitExceeded(_) => (400, "limit-exceeded"),
        Error::InvalidCredentials => (401, "invalid-credentials"),
        Error::PermissionDenied(_) => (403, "permission-denied"),
        Error::DatabaseNotFound(_) => (404, "database-not-found"),
        Error::ViewNotFound => (404, "view-not-found"),
        Error::CollectionNotFound | Error::CollectionRenamed(..) => (404, "collection-not-found"),
        Error::ApiNotFound(_) => (404, "api-not-found"),
        Error::DocumentNotFound(..) => (404, "document-not-found"),
        Error::SchemaNotRegistered(_) => (404, "schema-not-registered"),
        Error::UserNotFound => (404, "user-not-found"),
        Error::DocumentConflict(..) | Error::TransactionConflict { .. } => {
            (409, "document-conflict")
        }
        Error::UniqueKeyViolation { .. } => (409, "unique-key-violation"),
        Error::ReferenceNotFound(_) => (409, "reference-not-found"),
        Error::DocumentReferenced(_) => (409, "document-referenced"),
        Error::NewerDocument(_) => (409, "newer-document"),
        Error::IncompleteView(_) => (409, "incomplete-view"),
        Error::DatabaseNameAlreadyTaken(_) => (409, "database-name-already-taken"),
        Error::SchemaMismatch { .. } => (409, "schema-mismatch"),
        Error::Expired(_) => (410, "expired"),
        Error::NaturalIdMismatch { .. } => (422, "natural-id-mismatch"),
        Error::InvalidDocument { .. } => (422, "invalid-document"),
        Error::InvalidJson { .. } => (422, "invalid-body"),
        Error::Refused(_) => (422, "refused"),
        Error::TooManyLogins => (429, "too-many-failures"),
        Error::Internal(_) => (500, "internal"),
        Error::Other { .. } => (500, "other"),
        Error::Storage { .. } => (500, "storage"),
        Error::UserCode(_) | Error::Panicked { .. } => (500, "user-code"),
        Error::StepFailed(_) => (500, "step-failed"),
        Error::Protocol(_) => (502, "protocol"),
        Error::Overloaded { .. } => (503, "overloaded"),
        Error::QuotaExceeded(QuotaExceeded::Rate(_)) => (429, "too-many-writes"),
        Error::QuotaExceeded(QuotaExceeded::DocumentBytes(_)) => (413, "document-too-large"),
        Error::QuotaExceeded(_) => (403, "quota-exceeded"),
        Error::Unavailable(_) => (503, "unavailable"),
        Error::Networking(_) => (504, "networking"),
        Error::DiskFull(_) => (507, "disk-full"),
    }
}

impl From<Problem> for Response {
    fn from(problem: Problem) -> Self {
        let body = serde_json::to_vec(&problem).unwrap_or_default();
        let media_type = "application/problem+json";
        let response = Self::with_type(problem.status, media_type, Body::Whole(body));
        match problem.retry_after {
            Some(seconds) => response.with_header("retry-after", seconds.to_string()),
            None => response,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn problem_types_are_named_after_error_variants() {
        let kind = |error: Error| Problem::from(error).kind;
        assert_eq!(kind(Error::ViewNotFound), "urn:bonsaidb:view-not-found");
        let unknown = Error::DatabaseNotFound("a".to_owned());
        assert_eq!(kind(unknown), "urn:bonsaidb:database-not-found");
        assert_eq!(kind(Error::other("json", "b")), "urn:bonsaidb:other");
        assert_eq!(kind(Error::invalid_json("b")), "urn:bonsaidb:invalid-body");
    }
}
