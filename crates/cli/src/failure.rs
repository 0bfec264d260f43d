//! Error reporting of the command line: the message that it prints, and the exit status for each kind of error.

use std::process::ExitCode;

use bonsaidb_core as core;
use bonsaidb_http::Problem;
use bonsaidb_local as local;
use bonsaidb_server::BackendError;

/// An error message with its exit status.
#[derive(Debug, thiserror::Error)]
#[error("{text}")]
struct Failure {
    status: u8,
    text: String,
}

pub(crate) const USAGE: u8 = 2;
pub(crate) const NOT_FOUND: u8 = 3;
pub(crate) const CONFLICT: u8 = 4;
pub(crate) const FORBIDDEN: u8 = 5;
/// The server does not respond, or the folder is locked.
pub(crate) const UNREACHABLE: u8 = 6;
pub(crate) const DAMAGED: u8 = 7;
/// `schema check` has found a database that the program would not open.
pub(crate) const REFUSED: u8 = 8;

pub(crate) fn failure(status: u8, text: impl Into<String>) -> anyhow::Error {
    let text = text.into();
    Failure { status, text }.into()
}

/// Returns the error for `--sqlite` in a program without SQLite.
#[cfg(not(feature = "sqlite"))]
pub(crate) fn no_sqlite() -> anyhow::Error {
    failure(
        USAGE,
        "this program has no SQLite: build it with the feature `sqlite` of `bonsaidb`",
    )
}

/// An error response of the JSON API.
#[derive(Debug, thiserror::Error)]
#[error("{}", .0.detail)]
pub(crate) struct ApiError(pub Problem);

/// Maps an HTTP status to an exit status.
const fn from_http_status(status: u16) -> u8 {
    match status {
        404 => NOT_FOUND,
        409 | 412 => CONFLICT,
        401 | 403 => FORBIDDEN,
        503 | 504 => UNREACHABLE,
        _ => 1,
    }
}

/// Rust APIs that error messages recommend, and their equivalents on the command line.
///
/// This changes only wording. It works on text because the errors of a remote server arrive as text.
const EQUIVALENTS: &[(&str, &str)] = &[
    (
        ": check the spelling and the case, or create it with `create_database`",
        ": `info` lists the databases, and `create-database` creates one",
    ),
    ("`create_database`", "`create-database`"),
    ("`delete_database`", "`delete-database`"),
    ("with `overwrite`", "with `--overwrite`"),
    ("`skip_unreadable`", "`--skip-unreadable`"),
    ("`non_atomic()`", "`--non-atomic`"),
    (
        "`accept_missing_log`",
        "`--accept-missing-log`, before the command",
    ),
    ("`with_certificate`", "`--pinned-certificate`"),
    (
        "`install_self_signed_certificate`",
        "`certificate install-self-signed`",
    ),
    ("`set_numeric_key`", "`kv set`"),
    ("`Storage::verify`", "`verify`"),
    ("`Storage::restore`", "`restore`"),
    ("`Storage::abandon_restores`", "`backup abandon`"),
    ("`Storage::restore_with`", "`backup restore --only --as`"),
    (
        "`RestoreOptions::skip_unknown_collections`",
        "`backup restore --skip-unknown-collections`",
    ),
    ("`RestoreOptions::replace`", "`backup restore --replace`"),
    (
        "`RestoreOptions::ignore_placement`",
        "`backup restore --ignore-placement`",
    ),
    ("`RestoreOptions::only`", "`backup restore --only`"),
    (
        "`IncrementalBackups::restore_backup`",
        "`backup restore --backup`",
    ),
    (
        "`AccessPolicy::NoUpdate` (in commands and by HTTP: `stale`)",
        "`--stale`",
    ),
    (
        ": pass it to `with_schema` of the storage's configuration",
        " in this program: use the one that has its types, with the same commands",
    ),
];

/// Formats an error and its causes for a user of the command line, without repetitions.
pub(crate) fn format_error(error: &anyhow::Error) -> String {
    let mut message = error.to_string();
    for cause in error.chain().skip(1).map(ToString::to_string) {
        if !message.contains(&cause) {
            message = format!("{message}: {cause}");
        }
    }
    for (api, command) in EQUIVALENTS {
        message = message.replace(api, command);
    }
    message
}

/// Returns the exit status for an error: 2 usage, 3 not found, 4 conflict, 5 permission denied, 6 unreachable server or
/// locked folder, 7 damaged data, 8 a refusal that `schema check` has found, and otherwise 1.
#[must_use]
pub fn exit_code(error: &anyhow::Error) -> ExitCode {
    let status = error.chain().find_map(|cause| {
        if let Some(failure) = cause.downcast_ref::<Failure>() {
            return Some(failure.status);
        }
        if let Some(ApiError(problem)) = cause.downcast_ref() {
            return Some(match problem.status {
                400 => USAGE,
                status => from_http_status(status),
            });
        }
        let local = cause.downcast_ref();
        #[cfg(feature = "cluster")]
        let local = match cause.downcast_ref() {
            Some(bonsaidb_server::cluster::NodeError::Storage(error)) => Some(error),
            _ => local,
        };
        let error = match local {
            Some(local::Error::NameNotFound { .. }) => return Some(NOT_FOUND),
            Some(local::Error::NameTaken { .. }) => return Some(CONFLICT),
            Some(local::Error::InvalidAccountName { .. }) => return Some(USAGE),
            Some(
                local::Error::Core(error)
                | local::Error::View(core::schema::view::Error::Core(error)),
            ) => error,
            Some(error) => return error.folder_in_use().map(|_| UNREACHABLE),
            None => cause.downcast_ref::<core::Error>()?,
        };
        Some(from_http_status(Problem::from(error.clone()).status))
    });
    ExitCode::from(status.unwrap_or(1))
}

/// Unwraps the error of an in-process server, so that it can be downcast and has no "server:" prefix.
pub fn unwrap_backend<E: std::error::Error + Send + Sync + 'static>(
    error: BackendError<E>,
) -> anyhow::Error {
    match error {
        BackendError::Backend(error) => error.into(),
        BackendError::Server(bonsaidb_server::Error::Core(error)) => error.into(),
        BackendError::Server(bonsaidb_server::Error::Database(error)) => match error {
            bonsaidb_local::Error::Core(error) => error.into(),
            error => error.into(),
        },
        BackendError::Server(error) => error.into(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_invalid_account_name_is_a_usage_error() {
        let error = local::Error::InvalidAccountName { bytes_max: 255 };
        assert_eq!(exit_code(&error.into()), ExitCode::from(USAGE));
    }

    #[test]
    fn advice_names_no_rust_api_that_has_a_command() {
        let name = || "notes".to_owned();
        for error in [
            core::Error::DatabaseNotFound(name()).into(),
            core::Error::SchemaNotRegistered("private.notes".parse().unwrap()).into(),
            local::Error::UnknownCollectionInBackup {
                database: name(),
                collection: "private.pins".parse().unwrap(),
            },
            local::Error::RestoreTooLarge { database: name() },
            local::Error::IncompleteBackup {
                count: 1,
                first: name(),
            },
        ] {
            let message = format_error(&error.into());
            assert!(
                !message.contains("::") && !message.contains('_'),
                "{message}"
            );
        }
    }
}
