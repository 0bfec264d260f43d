//! The conversion of the engine's errors to those that every kind of connection returns.

use bonsaidb_core::schema::view;
use bonsaidb_core::{self as core, StorageErrorKind};
use bonsaidb_store as store;

use super::{Error, with_sources};

impl From<Error> for core::Error {
    fn from(error: Error) -> Self {
        match error {
            Error::Core(error) | Error::View(view::Error::Core(error)) => error,
            other => to_core(&other),
        }
    }
}

/// Converts an error by reference, so that a thread that waited for a job gets the same error as the one that ran it.
fn to_core(error: &Error) -> core::Error {
    let message = with_sources(error);
    let kind = match error {
        Error::Core(error) | Error::View(view::Error::Core(error)) => return error.clone(),
        Error::Store(error) => return store_to_core(error, message),
        Error::Job(shared) => return to_core(shared),
        Error::OwnerTimeout { .. } => return core::Error::Unavailable(message),
        Error::TooManyLogins => return core::Error::TooManyLogins,
        Error::KeyLocked | Error::FlushNeeded => return core::Error::Internal(message),
        Error::OutdatedWrite { .. } => return core::Error::Expired(message),
        Error::Elsewhere(_) => return core::Error::Unsupported(message),
        Error::KeyTooLong { .. } | Error::ValueTooLong { .. } | Error::RestoreTooLarge { .. } => {
            return core::Error::LimitExceeded(message);
        }
        Error::ReusedWriteToken { .. }
        | Error::ConditionFailed
        | Error::NoBackup
        | Error::NotInBackup { .. }
        | Error::StateNotInBackups { .. }
        | Error::NameNotFound { .. }
        | Error::InvalidAccountName { .. }
        | Error::NameTaken { .. } => return core::Error::InvalidRequest(message),
        Error::Damaged { .. }
        | Error::IncompleteBackup { .. }
        | Error::InvalidStorageId { .. }
        | Error::MissingDatabase { .. }
        | Error::MissingList { .. }
        | Error::UnfinishedRecovery { .. }
        | Error::UnlistedDatabase { .. } => StorageErrorKind::Damaged,
        Error::CompressionDisabled { .. }
        | Error::UnknownSchema { .. }
        | Error::PublishedFormat { .. }
        | Error::OlderFormat { .. }
        | Error::UnknownCollectionInBackup { .. }
        | Error::IncompatibleType { .. }
        | Error::ChangedPrimaryKey { .. } => StorageErrorKind::Incompatible,
        Error::InUse { .. } => StorageErrorKind::Locked,
        Error::OutdatedView { .. } => StorageErrorKind::ReadOnly,
        // The errors that 0.5 has too. Its API prescribes their form.
        _ => return core::Error::other("bonsaidb-local", message),
    };
    core::Error::Storage { kind, message }
}

fn store_to_core(error: &store::Error, message: String) -> core::Error {
    use store::Error as E;
    let kind = match error {
        E::DatabaseDeleted(name) => return core::Error::DatabaseNotFound(name.clone()),
        E::InvalidName(name) => return core::Error::InvalidDatabaseName(name.clone()),
        E::NotLeading { .. } | E::Displaced { .. } | E::Undecided { .. } => {
            return core::Error::Unavailable(message);
        }
        E::KeyTooLarge { .. }
        | E::ValueTooLarge { .. }
        | E::TransactionTooLarge { .. }
        | E::TooManyTables { .. } => return core::Error::LimitExceeded(message),
        E::NestedWrite { .. } => return core::Error::UserCode(message),
        // The API of 0.5 prescribes the form of a failure to decrypt.
        E::Encrypted { .. } => return core::Error::other("bonsaidb-local", message),
        // Free space alone does not help a poisoned database.
        E::Io { .. } | E::CommitFailed { .. } if error.is_disk_full() => {
            return core::Error::DiskFull(message);
        }
        E::Io { .. } | E::CommitFailed { .. } | E::Poisoned { .. } => StorageErrorKind::Io,
        E::Corrupted { .. }
        | E::CorruptedLog { .. }
        | E::OutdatedFile { .. }
        | E::DamagedPage { .. }
        | E::Lost { .. }
        | E::MissingLog { .. }
        | E::OtherDatabase { .. } => StorageErrorKind::Damaged,
        E::OtherFormat { .. } => StorageErrorKind::Incompatible,
        E::InUse { .. } => StorageErrorKind::Locked,
        E::ReadOnly => StorageErrorKind::ReadOnly,
        E::Closed | E::Forked => StorageErrorKind::Closed,
        _ => return core::Error::Internal(message),
    };
    core::Error::Storage { kind, message }
}

#[cfg(test)]
mod tests {
    use std::io;
    use std::sync::Arc;

    use super::*;

    /// Regression: the error of a database that had to be reopened only advised to free disk space.
    #[test]
    fn a_poisoned_database_is_not_reported_as_a_full_disk() {
        let cause = Arc::new(store::Error::Io {
            action: "write",
            path: "data.btree".into(),
            cause: io::ErrorKind::StorageFull.into(),
        });
        let database = "garden".to_owned();
        let error = core::Error::from(Error::Store(store::Error::Poisoned { database, cause }));
        assert!(
            matches!(
                error,
                core::Error::Storage {
                    kind: StorageErrorKind::Io,
                    ..
                }
            ),
            "{error}"
        );
        assert!(error.to_string().contains("open the storage again"));
    }

    #[test]
    fn an_error_shared_by_many_is_the_same_for_all() {
        let deleted = || Error::Store(store::Error::DatabaseDeleted("gone".to_owned()));
        for error in [
            deleted(),
            Error::Job(Arc::new(deleted())),
            Error::Job(Arc::new(Error::Job(Arc::new(deleted())))),
        ] {
            let error = core::Error::from(error);
            assert!(
                matches!(&error, core::Error::DatabaseNotFound(name) if name == "gone"),
                "{error}"
            );
        }
        let unimplemented = Error::View(view::Error::Core(core::Error::ReduceUnimplemented));
        assert!(matches!(
            core::Error::from(Error::Job(Arc::new(unimplemented))),
            core::Error::ReduceUnimplemented
        ));
    }
}
