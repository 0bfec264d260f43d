//! The error type of the storage engine.

use std::fmt::{self, Display, Write as _};
use std::io;
use std::path::PathBuf;
use std::sync::Arc;

use crate::ids::TableId;

pub(crate) type Result<T, E = Error> = std::result::Result<T, E>;

/// The action of an [`Error::Io`] that is a failed sync.
pub(crate) const SYNC: &str = "sync";
/// The action of a failed write.
pub(crate) const WRITE: &str = "write";
/// The action that has found a temporary file damaged.
pub(crate) const VERIFY: &str = "verify";

/// An error of the storage engine.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum Error {
    /// A write was attempted on a read-only store.
    #[error("the storage was opened read-only, and cannot be written to")]
    ReadOnly,
    /// The store was closed.
    #[error("the storage is closed: open it again")]
    Closed,
    /// A progress callback cancelled the operation.
    #[error("the operation was cancelled")]
    Cancelled,
    /// The database was deleted while this handle was open.
    #[error("database `{0}` was deleted")]
    DatabaseDeleted(String),
    /// There is no database of this name, and a read-only store cannot create it.
    #[error("database `{0}` does not exist")]
    DatabaseNotFound(String),
    /// The file belongs to a database of another name: its folder was renamed or copied.
    #[error(
        "{} is the file of database `{database}`: give its folder that name again, or remove it if \
         it is a copy",
        path.display()
    )]
    OtherDatabase {
        /// The file.
        path: PathBuf,
        /// The name of the database that it belongs to.
        database: String,
    },
    /// The name cannot be that of a folder on every file system.
    #[error("`{0}` cannot be the name of a database")]
    InvalidName(String),
    /// Another process or another handle holds the lock.
    #[error(
        "{} is in use: another process, or another handle of this one, has it open",
        path.display()
    )]
    InUse {
        /// The file that is locked.
        path: PathBuf,
    },
    /// WAL segments are missing that hold the last writes of databases which were not closed.
    #[error(
        "{} is missing or incomplete, and held the last writes of databases that were not closed: \
         {}. Or their files were replaced by older ones. Put the missing WAL files back, or accept \
         that these writes are lost (`accept_missing_log`)",
        path.display(),
        databases.join(", ")
    )]
    MissingLog {
        /// The folder of the WAL.
        path: PathBuf,
        /// The databases that were not closed.
        databases: Vec<String>,
    },
    /// The file of a database lacks writes that it once had, and the WAL no longer has them.
    #[error(
        "{} is older than its last writes: it was replaced by an older copy, or the disk has lost \
         a write. Put the right file back, salvage it (`recover_database`, with the feature \
         `maintenance`), or accept the loss (`accept_missing_log`)",
        path.display()
    )]
    OutdatedFile {
        /// The file.
        path: PathBuf,
    },
    /// The operating system refused an operation on a file.
    #[error("cannot {action} {}: {cause}", path.display())]
    Io {
        /// The attempted operation.
        action: &'static str,
        /// The file or folder.
        path: PathBuf,
        /// The underlying error.
        cause: io::Error,
    },
    /// The structure of the file of a database is damaged.
    #[error(
        "{} is damaged: {detail}. Restore it from a backup, or salvage its readable data \
         (`recover_database`, with the feature `maintenance`)",
        path.display()
    )]
    Corrupted {
        /// The damaged file.
        path: PathBuf,
        /// A description of the damage.
        detail: String,
    },
    /// A WAL segment is corrupt beyond a torn last write.
    #[error(
        "{} is damaged: {detail}. Restore a backup into a new folder, or keep the writes before \
         the damage and accept the loss of the others (`accept_missing_log`, or \
         `recover_database`)",
        path.display()
    )]
    CorruptedLog {
        /// The damaged file.
        path: PathBuf,
        /// A description of the damage.
        detail: String,
    },
    /// A file cannot be [salvaged](crate::salvage()), because its catalog is lost.
    #[error(
        "nothing can be salvaged from {}: the names of its tables are lost, or its key if it was \
         encrypted. Restore it from a backup",
        path.display()
    )]
    Lost {
        /// The damaged file.
        path: PathBuf,
    },
    /// A page is damaged, and none of its values can be read. Other pages are unaffected.
    #[error(
        "a page of database `{database}` is damaged, with its values{keys} in table {table}. \
         Restore the file from a backup, or salvage the other values (`recover_database`, with \
         the feature `maintenance`)"
    )]
    DamagedPage {
        /// The database.
        database: String,
        /// The name and number of the table.
        table: String,
        /// The neighbouring keys.
        keys: KeyGap,
    },
    /// A file is encrypted, and there is no key that fits.
    #[error("{} is encrypted, and cannot be read: {detail}", path.display())]
    Encrypted {
        /// The encrypted file.
        path: PathBuf,
        /// The reason.
        detail: String,
    },
    /// The file was written by another version of this crate.
    #[error(
        "{} has format {found}, and this version reads {supported}: use the one that wrote it",
        path.display()
    )]
    OtherFormat {
        /// The file.
        path: PathBuf,
        /// The format of the file.
        found: u32,
        /// The format that this version reads.
        supported: u32,
    },
    /// Writing or syncing the transaction failed, or it was refused because memtables are full and cannot be
    /// written to the file.
    ///
    /// If the cause [is transient](Error::is_transient), the transaction was rolled back, and can be retried. Otherwise its
    /// outcome is unknown until reopening, though atomic, and later writes fail with [`Error::Poisoned`].
    #[error("a commit to database `{database}` failed{}: {cause}", outcome(cause))]
    CommitFailed {
        /// The database.
        database: String,
        /// The underlying error.
        cause: Arc<Error>,
    },
    /// An earlier commit or checkpoint failed, so writes are refused until the store is reopened.
    #[error(
        "database `{database}` refuses writes since a commit failed{}: {cause}",
        remedy(cause)
    )]
    Poisoned {
        /// The database.
        database: String,
        /// The error of the earlier commit.
        cause: Arc<Error>,
    },
    /// A thread panicked while it wrote. This is the cause of an [`Error::CommitFailed`] or [`Error::Poisoned`].
    #[error("a thread panicked while it was writing")]
    Panicked,
    /// The database is replicated, and this node is not its leader.
    #[error("another node is the leader of database `{database}`: send writes there")]
    NotLeading {
        /// The database.
        database: String,
    },
    /// The transaction was rolled back, because a new leader's entry took its index.
    #[error(
        "the transaction was rolled back, since another node is the leader of database \
         `{database}`: try again"
    )]
    Displaced {
        /// The database.
        database: String,
    },
    /// This node lost its quorum, or closed the database, before the Raft group had decided on the transaction. It may still be committed.
    #[error(
        "this node stopped leading database `{database}` before the transaction was decided, and \
         it may still be committed: check whether it was"
    )]
    Undecided {
        /// The database.
        database: String,
    },
    /// The table does not exist, or was dropped.
    #[error("table {table} of database `{database}` does not exist or was dropped")]
    TableMissing {
        /// The database.
        database: String,
        /// The number of the table.
        table: TableId,
    },
    /// All numbers for tables are used up.
    #[error("database `{database}` has run out of table numbers")]
    TooManyTables {
        /// The database.
        database: String,
    },
    /// A key is longer than [`KEY_BYTES_MAX`](crate::KEY_BYTES_MAX).
    #[error("a key of {bytes} bytes in table {table} is over the limit of {limit} bytes")]
    KeyTooLarge {
        /// The table.
        table: TableId,
        /// The length of the key.
        bytes: usize,
        /// The greatest length allowed.
        limit: usize,
    },
    /// A value is longer than [`VALUE_BYTES_MAX`](crate::VALUE_BYTES_MAX).
    #[error("a value of {bytes} bytes in table {table} is over the limit of {limit} bytes")]
    ValueTooLarge {
        /// The table.
        table: TableId,
        /// The length of the value.
        bytes: usize,
        /// The greatest length allowed.
        limit: usize,
    },
    /// The writes of one transaction are together over the configured limit.
    #[error("a transaction of {bytes} bytes is over the limit of {limit} bytes")]
    TransactionTooLarge {
        /// The size of its keys and values.
        bytes: usize,
        /// The configured limit.
        limit: usize,
    },
    /// The store is used in a child of `fork`.
    #[error(
        "the storage was opened before `fork`, and a child process cannot use it: open it after \
         forking"
    )]
    Forked,
    /// [`Database::try_submit`](crate::Database::try_submit) needed a lease, and wrote nothing.
    #[error("the transaction has to wait for a lease")]
    WouldBlock,
    /// A plan attempted another write to its own database.
    #[error("a plan for database `{database}` attempted a nested write to it")]
    NestedWrite {
        /// The database.
        database: String,
    },
    /// An import overlapped concurrent writes.
    #[error("an import into database `{database}` overlapped concurrent writes")]
    ImportConflict {
        /// The database.
        database: String,
    },
    /// A write set without replicated writes tried to append, but has no unique number.
    #[error("table {table} can be appended to only together with changes of replicated tables")]
    AppendInDerived {
        /// The table.
        table: TableId,
    },
    /// Imports are not replicated, so a replicated database takes them only into node-local tables.
    #[error("rows cannot be imported into table {table}, which is replicated: use transactions")]
    ReplicatedInImport {
        /// The table.
        table: TableId,
    },
    /// A Raft snapshot arrived while another one was being received.
    #[error("database `{database}` is receiving another snapshot: try again")]
    SnapshotInProgress {
        /// The database.
        database: String,
    },
    /// Derived writes tried to change a replicated table.
    #[error("derived writes cannot change table {table}, which is replicated")]
    ReplicatedInDerived {
        /// The table.
        table: TableId,
    },
}

/// The readable keys on both sides of lost values. `None` means unknown or absent.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct KeyGap {
    /// The last key before them.
    pub after: Option<Vec<u8>>,
    /// The first key after them.
    pub before: Option<Vec<u8>>,
}

impl Display for KeyGap {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match [&self.after, &self.before].map(|key| key.as_deref().map(display_key)) {
            [Some(after), Some(before)] => write!(f, " between keys {after} and {before}"),
            [Some(after), None] => write!(f, " after key {after}"),
            [None, Some(before)] => write!(f, " before key {before}"),
            [None, None] => Ok(()),
        }
    }
}

impl Error {
    /// Returns whether the root cause is a full disk or an exceeded quota.
    ///
    /// Nothing is lost: free some space and retry. Only [`Error::Poisoned`] needs a reopening. A failed sync never
    /// counts, because its effect is unknown.
    pub fn is_disk_full(&self) -> bool {
        match self {
            Self::Io { action, cause, .. } => *action != SYNC && is_full(cause),
            Self::CommitFailed { cause, .. } | Self::Poisoned { cause, .. } => cause.is_disk_full(),
            _ => false,
        }
    }

    /// Returns whether the root cause is a failed call that has left nothing in doubt, so that it can be retried: a full
    /// disk, too many open files, a failed read. A failed sync never is, nor a write that the device has failed.
    pub fn is_transient(&self) -> bool {
        match self {
            Self::Io { action, .. } => {
                ![SYNC, WRITE, VERIFY].contains(action) || self.is_disk_full()
            }
            Self::CommitFailed { cause, .. } => cause.is_transient(),
            _ => false,
        }
    }

    pub(crate) fn commit_failed(database: &str, cause: &Arc<Self>) -> Self {
        let (database, cause) = (database.to_owned(), Arc::clone(cause));
        Self::CommitFailed { database, cause }
    }
}

/// Returns the outcome of a failed commit and the remedy, for its message.
fn outcome(cause: &Error) -> &'static str {
    if cause.is_disk_full() {
        " because the disk is full: free some space, then try again"
    } else if cause.is_transient() {
        ", and nothing was written; try again"
    } else {
        ", and its outcome is unknown; open the storage again"
    }
}

/// Returns the remedy for a poisoned database, for its message.
fn remedy(cause: &Error) -> &'static str {
    if cause.is_disk_full() {
        " because the disk is full: free some space, then open the storage again"
    } else {
        "; open the storage again"
    }
}

/// Returns whether a call failed because the disk is full, or a quota exceeded.
pub(crate) fn is_full(source: &io::Error) -> bool {
    matches!(
        source.kind(),
        io::ErrorKind::StorageFull | io::ErrorKind::QuotaExceeded
    )
}

/// Returns a key as it appears in messages: hexadecimal, at most its first 24 bytes.
pub(crate) fn display_key(key: &[u8]) -> String {
    const SHOWN_MAX: usize = 24;
    let mut text = String::with_capacity(2 * SHOWN_MAX + 24);
    for byte in key.iter().take(SHOWN_MAX) {
        let _ = write!(text, "{byte:02x}");
    }
    if key.len() > SHOWN_MAX {
        let _ = write!(text, "... ({} bytes)", key.len());
    } else if key.is_empty() {
        text.push_str("(empty)");
    }
    text
}
