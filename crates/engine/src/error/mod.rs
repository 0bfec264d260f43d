//! The error type of the engine, which `bonsaidb-local` shares and re-exports.

mod to_core;

use std::io;
use std::path::{Path, PathBuf};
use std::string::FromUtf8Error;
use std::sync::Arc;

use bonsaidb_core as core;
use bonsaidb_core::actionable::PermissionDenied;
use bonsaidb_core::connection::ChangesError;
use bonsaidb_core::key::{KeyLayout, NextValueError};
use bonsaidb_core::pubsub;
use bonsaidb_core::schema::{CollectionName, InsertError, InvalidNameError, ViewName, view};
use bonsaidb_store as store;

use crate::schema_change::{self, SchemaChange};

pub(crate) type Result<T, E = Error> = std::result::Result<T, E>;

/// An error of a storage or database on this machine.
#[derive(thiserror::Error, Debug)]
pub enum Error {
    /// The storage engine failed.
    #[error(transparent)]
    Store(#[from] store::Error),
    /// A record could not be serialized or deserialized.
    #[error("serialization: {0}")]
    Serialization(core::serialization::Error),
    /// An internal thread or channel has stopped.
    #[error("a part of the storage has stopped working: open it again")]
    InternalCommunication,
    /// A transaction names more than 65,536 collections.
    #[error("the transaction names more than 65,536 collections")]
    TransactionTooLarge,
    /// A retry arrived after a later write in the same slot had replaced its idempotency record.
    #[error(
        "write {number} of slot {slot} was followed by write {last} already, and its result is no \
         longer stored"
    )]
    OutdatedWrite {
        /// The slot of the client.
        slot: u16,
        /// The number of the write.
        number: u64,
        /// The number of the last write in the slot.
        last: u64,
    },
    /// Two different transactions used the same idempotency token.
    #[error(
        "write {number} of slot {slot} was another transaction: an idempotency token must not be \
         reused"
    )]
    ReusedWriteToken {
        /// The slot of the client.
        slot: u16,
        /// The number of the write.
        number: u64,
    },
    /// A key of the key-value store is too long.
    #[error("a key and its namespace have {bytes} bytes together; the limit is 524,288")]
    KeyTooLong {
        /// The length of the key and its namespace.
        bytes: usize,
    },
    /// A key-value entry, or all entries of a transaction together, exceed 256 MiB.
    #[error(
        "a value, or the values of a transaction, have {bytes} bytes; the limit is 268,435,456"
    )]
    ValueTooLong {
        /// The length of the values.
        bytes: usize,
    },
    /// An increment or decrement met a key that holds bytes.
    #[error(
        "the key holds bytes, which cannot be incremented or decremented: set it with \
         `set_numeric_key`"
    )]
    NotANumber,
    /// A condition of a key-value transaction does not hold. It aborts the plan; callers get `None`.
    #[doc(hidden)]
    #[error("a condition does not hold")]
    ConditionFailed,
    /// Another transaction has locked a key. The async handles await its end, and retry.
    #[doc(hidden)]
    #[error("a key is locked")]
    KeyLocked,
    /// The key-value cache accepts no write before a flush. The async handles await one, and retry.
    #[doc(hidden)]
    #[error("the key-value cache needs a flush")]
    FlushNeeded,
    /// A login was rate-limited, after too many failed or queued attempts.
    #[error("too many logins have failed or are waiting; try again in a minute")]
    TooManyLogins,
    /// A view's function failed.
    #[error(transparent)]
    View(#[from] view::Error),
    /// The vault failed.
    #[cfg(feature = "encryption")]
    #[error(transparent)]
    Vault(#[from] VaultError),
    /// A collection requires encryption, and this build lacks the feature.
    #[error("the collection is to be encrypted, which requires the feature `encryption`")]
    EncryptionDisabled,
    /// A value is compressed, and this build lacks the feature.
    #[error("{what} is compressed: turn on the feature `compression` of `bonsaidb`")]
    CompressionDisabled {
        /// The name of the value.
        what: String,
    },
    /// An error that is common to all kinds of connection.
    #[error(transparent)]
    Core(#[from] core::Error),
    /// A blocking task panicked or was cancelled.
    #[cfg(feature = "async")]
    #[error("a task did not finish: {0}")]
    TaskJoin(tokio::task::JoinError),
    /// A file could not be read or written.
    #[error(transparent)]
    Io(#[from] io::Error),
    /// A background job failed; every thread that waited for it gets this error.
    #[error("{0}")]
    Job(Arc<Error>),
    /// A backup location failed.
    #[error("{0}")]
    Backup(Box<dyn core::AnyError>),
    /// A command could not read a password.
    #[error("password: {0}")]
    CommandLinePassword(ReadPasswordError),
    /// The backup location is empty, or its first backup was interrupted.
    #[error(
        "there is no finished backup in this location: specify the backup's own folder, not a \
         parent or a subfolder"
    )]
    NoBackup,
    /// A backup does not have a database that is to be restored from it.
    #[error("the backup has no database `{database}`: it has {}", stored.join(", "))]
    NotInBackup {
        /// The requested database.
        database: String,
        /// The databases in the backup.
        stored: Vec<String>,
    },
    /// A backup or restore is incomplete. A backup skipped damaged documents, key-value entries, records or databases,
    /// and stored everything else. A restore from several repositories found databases in none of them, and restored
    /// the rest.
    #[error(
        "everything was copied but {count} damaged or missing documents, keys, records or \
         databases, of which there may be an earlier state: `Storage::verify` lists what is \
         damaged in a storage. The first: {first}"
    )]
    IncompleteBackup {
        /// The number of damaged or missing items.
        count: u64,
        /// The description of the first problem.
        first: String,
    },
    /// A restore would lose the documents of a collection that the schema lacks.
    /// `RestoreOptions::skip_unknown_collections` accepts that.
    #[error(
        "the backup of database `{database}` has documents of `{collection}`, which the schema \
         lacks: add that collection to the schema, or leave it out with \
         `RestoreOptions::skip_unknown_collections`. A restore into a new database keeps them, \
         unless the backup is of 0.5"
    )]
    UnknownCollectionInBackup {
        /// The database.
        database: String,
        /// The collection.
        collection: CollectionName,
    },
    /// No incremental backup has the state of a database after a transaction.
    #[error(
        "no backup has database `{database}` as it was after transaction {transaction}: the name \
         is misspelt, the transaction is not backed up yet, history was disabled then, or the \
         backup is damaged or was removed"
    )]
    StateNotInBackups {
        /// The database.
        database: String,
        /// The id of the transaction.
        transaction: u64,
    },
    /// A restore into an existing database exceeds the 1 GiB of one transaction.
    #[error(
        "database `{database}` already exists, so the restore is one transaction and limited to 1 \
         GiB: delete it first, or restore it under another name with `Storage::restore_with`"
    )]
    RestoreTooLarge {
        /// The database.
        database: String,
    },
    /// The file with the storage's id is damaged, or is missing from a folder that has data.
    #[error(
        "{} is missing or damaged: make sure that no process has the storage open, then restore \
         the file from a copy, or write the storage's id into it: {}",
        path.display(),
        id.map_or(
            "any number will do without a vault key. Otherwise convert the name of that key's file \
             from hexadecimal to decimal"
                .to_owned(),
            |id| id.to_string()
        )
    )]
    InvalidStorageId {
        /// The file.
        path: PathBuf,
        /// The id, if a vault key in the folder reveals it.
        id: Option<u64>,
    },
    /// A known process has the folder open. [`folder_in_use`](Self::folder_in_use) also recognizes an unknown one, such as a reader.
    #[error(
        "{} is in use: process {process_id}{} has it open{}",
        path.display(),
        program.as_ref().map_or_else(String::new, |name| format!(" (`{name}`)")),
        if *process_id == std::process::id() {
            ", and this process has that id"
        } else {
            ". Two programs can use one folder if both set `shared(true)`"
        }
    )]
    InUse {
        /// The file that is locked.
        path: PathBuf,
        /// The id of the process, in its own container or machine.
        process_id: u32,
        /// The file name of its program, if that is known.
        program: Option<String>,
    },
    /// A shared storage has waited in vain for the process that has its folder open.
    #[error(
        "{} is in use: process {process_id}{} has it open, and has not answered in time. Resume \
         it if it is suspended, or restart it with `shared(true)`, as the same user. A restart \
         also replaces a deleted `_control`",
        path.display(),
        program.as_ref().map_or_else(String::new, |name| format!(" (`{name}`)")),
    )]
    OwnerTimeout {
        /// The folder.
        path: PathBuf,
        /// The id of the process, in its own container.
        process_id: u32,
        /// The file name of its program, if that is known.
        program: Option<String>,
    },
    /// The catalog lists a database whose files are missing.
    #[error(
        "the database in {} is missing: put its file back, or delete the database and then restore \
         it from a backup. If a running program still reads it, make a new backup first",
        path.display()
    )]
    MissingDatabase {
        /// The folder of the database.
        path: PathBuf,
    },
    /// The operation needs the files of a database, and this node has no replica.
    #[error("this node does not have database `{0}`: `cluster status` shows which nodes do")]
    Elsewhere(String),
    /// Databases exist, but the admin database with their catalog is missing.
    #[error(
        "{} or its file is missing, which lists the databases of the storage, and there are \
         databases: {}. Restore a backup into a new folder, or rebuild the list with \
         `Storage::recover`",
        path.display(),
        databases.join(", ")
    )]
    MissingList {
        /// The folder of the administration database.
        path: PathBuf,
        /// The databases on disk.
        databases: Vec<String>,
    },
    /// The recovery of a database was interrupted.
    #[error(
        "the recovery of database `{database}` was interrupted: recover it again \
         (`recover_database`, with the feature `maintenance`)"
    )]
    UnfinishedRecovery {
        /// The database.
        database: String,
    },
    /// A database of this name has documents on disk, but is not in the catalog.
    #[error(
        "{} has documents, but is not on the list of databases: add it with `Storage::recover`, or \
         move the folder away",
        path.display()
    )]
    UnlistedDatabase {
        /// The folder of the database.
        path: PathBuf,
    },
    /// The schema of a database outside of the catalog cannot be inferred from its file.
    #[error(
        "{} does not record its schema, and its collections match no single registered schema: \
         register the one that it was created with",
        path.display()
    )]
    UnknownSchema {
        /// The folder of the database.
        path: PathBuf,
    },
    /// The folder has files of the published BonsaiDb 0.5, which this version does not read.
    #[error(
        "{} was written by BonsaiDb 0.5, whose files this version does not read: make a backup \
         with 0.5, and restore it into a new folder with `Storage::restore`",
        path.display()
    )]
    PublishedFormat {
        /// The folder of the storage.
        path: PathBuf,
    },
    /// The folder has the format of an earlier preview of 0.6, which this version does not read. It is left unchanged.
    #[error(
        "{} has an earlier format, which this version does not read: make an incremental backup \
         (`backups add`) with the version that wrote it, but at least commit 5e431dfc, and restore \
         that into a new folder",
        path.display()
    )]
    OlderFormat {
        /// The folder of the storage.
        path: PathBuf,
    },
    /// The documents of a collection have keys of another type than the schema declares.
    #[error(
        "the documents of `{collection}` in database `{database}` have primary keys of the type \
         {former}, and the schema says {wanted}: open it with the former type, or give the \
         collection another name and copy the documents into it"
    )]
    ChangedPrimaryKey {
        /// The database.
        database: String,
        /// The collection.
        collection: CollectionName,
        /// The stored key type.
        former: Box<KeyLayout>,
        /// The key type in the schema.
        wanted: Box<KeyLayout>,
    },
    /// The program's types would misread or delete stored documents without an error. The database is unchanged.
    #[error(
        "the types of this program do not fit the data of `{database}`:{}",
        schema_change::list(changes)
    )]
    IncompatibleType {
        /// The database. For `check_history`, the schema.
        database: String,
        /// All that is refused, each with its remedy.
        changes: Vec<SchemaChange>,
    },
    /// A view is not up to date, and the storage was opened read-only. With
    /// [`AccessPolicy::NoUpdate`](core::connection::AccessPolicy::NoUpdate) a lazy view serves its stale index.
    #[error(
        "view `{view}` is not up to date, and nothing can be indexed in a storage that is opened \
         read-only: run the command `reindex`, or query it with write access. \
         `AccessPolicy::NoUpdate` (in commands and by HTTP: `stale`) returns the entries that it \
         has; their documents may need the program's types"
    )]
    OutdatedView {
        /// The view.
        view: ViewName,
    },
    /// No entity has this name.
    #[error("there is no {kind} `{name}`")]
    NameNotFound {
        /// The kind of entity, such as a group.
        kind: &'static str,
        /// The name.
        name: String,
        /// Some of the names that exist, if the session may list them.
        existing: Vec<String>,
    },
    /// A text cannot name a user, a group or a role.
    #[error("a name must have 1 to {bytes_max} bytes, and no control characters")]
    InvalidAccountName {
        /// The length of the longest name.
        bytes_max: usize,
    },
    /// An entity with this name exists already.
    #[error("there is a {kind} `{name}` already")]
    NameTaken {
        /// The kind of entity, such as a group.
        kind: &'static str,
        /// The name.
        name: String,
    },
    /// A stored record does not decode.
    #[error("a record of {what} is damaged: `Storage::verify` lists any other damage")]
    Damaged {
        /// The owner of the record.
        what: String,
    },
}

/// An error of the vault, which holds the encryption keys.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
#[cfg(feature = "encryption")]
pub enum VaultError {
    /// A key is wrong or unusable.
    #[error("the vault cannot be used: {0}")]
    Encryption(String),
    /// The vault key storage failed.
    #[error("the vault key cannot be read or written: {0}")]
    VaultKeyStorage(String),
    /// The vault could not be made, or a file of it is missing.
    #[error("the vault cannot be opened: {0}")]
    Initializing(String),
    /// The vault key storage has no key for this storage.
    #[error(
        "there is no vault key for this storage: put the key back, by default into its folder \
         `vault-keys`, or configure the `vault_key_storage` that has it"
    )]
    VaultKeyNotFound,
    /// An encrypted backup would be lost together with the storage.
    #[error(
        "the vault key is in the folder of the storage, and encrypted backups cannot be read \
         without it: give the configuration a `vault_key_storage` elsewhere, or make the backups \
         `plain`"
    )]
    VaultKeyInDataFolder,
}

/// An error of reading a password from the terminal.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum ReadPasswordError {
    /// Escape or Ctrl+C was pressed, or the input ended.
    #[error("no password was entered")]
    Cancelled,
    /// The confirmation differs from the password.
    #[error("the passwords are not the same")]
    PasswordConfirmationFailed,
    /// The terminal failed.
    #[error("the terminal cannot be used: {0}")]
    Io(io::Error),
}

bonsaidb_core::internal::impl_from! { for ReadPasswordError:
    |error: io::Error| Self::Io(error);
}

impl Error {
    /// Returns the folder, if the error is that another process or handle has it open.
    #[must_use]
    pub fn folder_in_use(&self) -> Option<&Path> {
        match self {
            // The path is that of the lock file.
            Self::InUse { path, .. } | Self::Store(store::Error::InUse { path }) => path.parent(),
            Self::OwnerTimeout { path, .. } => Some(path),
            _ => None,
        }
    }

    /// Whether files of the storage are missing.
    #[doc(hidden)]
    pub const fn is_missing_files(&self) -> bool {
        matches!(
            self,
            Self::MissingList { .. }
                | Self::MissingDatabase { .. }
                | Self::Store(store::Error::MissingLog { .. })
        )
    }

    /// Whether a transaction was not applied because this node is not, or was not, the leader.
    #[doc(hidden)]
    pub fn is_not_leader(&self) -> bool {
        matches!(
            self,
            Self::Store(store::Error::Displaced { .. } | store::Error::NotLeading { .. })
        )
    }

    /// Returns an I/O error that names `path`.
    #[doc(hidden)]
    pub fn io_at(path: &Path, error: &io::Error) -> Self {
        let text = format!("{}: {error}", path.display());
        Self::Io(io::Error::new(error.kind(), text))
    }

    /// Whether nothing can be written: the storage is read-only, or a commit has failed, most likely
    /// because the disk is full.
    #[doc(hidden)]
    pub const fn is_refused_write(&self) -> bool {
        use store::Error::{CommitFailed, Poisoned, ReadOnly};
        matches!(
            self,
            Self::Store(ReadOnly | CommitFailed { .. } | Poisoned { .. })
        )
    }

    /// Whether the database is closed or deleted, so that a retry is futile.
    #[doc(hidden)]
    pub const fn is_closed(&self) -> bool {
        matches!(
            self,
            Self::Store(store::Error::Closed | store::Error::DatabaseDeleted(_))
        )
    }

    /// Whether the id space is exhausted.
    #[doc(hidden)]
    pub const fn is_id_exhausted(&self) -> bool {
        matches!(
            self,
            Self::Core(core::Error::DocumentPush(_, NextValueError::WouldWrap))
        )
    }

    /// Whether one stored value cannot be decoded, or has lost a piece. Others can be read.
    #[doc(hidden)]
    pub const fn is_damaged_value(&self) -> bool {
        matches!(self, Self::Damaged { .. })
    }

    /// Whether a page is damaged, with all that is stored in it.
    #[doc(hidden)]
    pub const fn is_damaged_page(&self) -> bool {
        use store::Error::{Corrupted, DamagedPage};
        matches!(self, Self::Store(Corrupted { .. } | DamagedPage { .. }))
    }

    /// Returns true if a value or a page is damaged.
    #[doc(hidden)]
    pub const fn is_damaged_data(&self) -> bool {
        self.is_damaged_value() || self.is_damaged_page()
    }

    /// Whether the error is corruption of one database, which leaves the others readable.
    #[doc(hidden)]
    pub fn is_damage(&self) -> bool {
        use store::Error::{Encrypted, Io, MissingLog, OtherDatabase, OutdatedFile};
        if let Self::Store(error @ Io { .. }) = self {
            return !error.is_too_many_open_files();
        }
        self.is_damaged_data()
            || matches!(
                self,
                Self::MissingDatabase { .. }
                    | Self::Store(
                        Encrypted { .. }
                            | MissingLog { .. }
                            | OtherDatabase { .. }
                            | OutdatedFile { .. }
                    )
            )
    }

    /// A password could not be hashed. The API of 0.5 prescribes [`core::Error::Other`].
    #[doc(hidden)]
    pub fn password_hashing(error: impl std::fmt::Display) -> Self {
        Self::Core(core::Error::other("password hashing", error))
    }

    /// Returns the error for an unreadable record of `what`.
    #[doc(hidden)]
    pub fn damaged(what: impl Into<String>) -> Self {
        Self::Damaged { what: what.into() }
    }
}

bonsaidb_core::internal::impl_from! { for Error:
    [T] |error: InsertError<T>| Self::Core(error.error);
    #[cfg(feature = "compat")]
    |error: core::transmog_pot::pot::Error| Self::Serialization(serde::de::Error::custom(error));
    |error: core::serialization::Error| Self::Serialization(error);
    #[cfg(feature = "async")]
    |error: tokio::task::JoinError| Self::TaskJoin(error);
    |error: ReadPasswordError| Self::CommandLinePassword(error);
    |error: InvalidNameError| Self::Core(error.into());
    |error: PermissionDenied| Self::Core(error.into());
    |error: FromUtf8Error| Self::Core(error.into());
    |error: ChangesError| Self::Core(error.into());
    |_: pubsub::Disconnected| Self::InternalCommunication;
    |_: pubsub::TryReceiveError| Self::InternalCommunication;
    |error: std::str::Utf8Error| Self::Core(core::Error::InvalidUnicode(error.to_string()));
    |error: Arc<Self>| Self::Job(error);
}

/// Formats the message with the chain of sources that a foreign error may have, and omits redundant ones.
pub fn with_sources(error: &dyn std::error::Error) -> String {
    let mut text = error.to_string();
    let mut cause = error.source();
    while let Some(error) = cause {
        let more = error.to_string();
        if !text.contains(&more) {
            text.push_str(": ");
            text.push_str(&more);
        }
        cause = error.source();
    }
    text
}
