//! [`Call`]: the body of a guest's request.

use std::fmt::{self, Display};
use std::time::{Duration, SystemTime};

use bonsaidb_core::connection::Session;
use bonsaidb_core::internal::request::write::WriteToken;
use bonsaidb_core::internal::request::{Effect, Request, StorageRequest};
use bonsaidb_core::schema::SchemaName;
use bonsaidb_store::{DiskFolder, Folder};
use bonsaidb_wire::TypesHeader;
use serde::{Deserialize, Serialize};

use super::requirements::Requirements;
use crate::message_log::Cursor;
use crate::sharing::{BackupTask, Task};

/// An operation, and its context. A change of these types needs a new version of the protocol.
#[derive(Serialize, Deserialize)]
pub struct Call {
    /// The permissions to which the guest limits itself. It could open the files, so it is trusted.
    pub session: Option<Session>,
    pub types: Option<TypesHeader>,
    pub token: Option<WriteToken>,
    /// The time of an earlier attempt that may have run.
    pub first_sent_at: Option<SystemTime>,
    pub operation: Operation,
}

/// Each variant names its response.
#[derive(Serialize, Deserialize)]
#[allow(clippy::large_enum_variant)] // Most calls are requests.
pub enum Operation {
    /// A request to a database: its `Response`. That to a selection is the first page.
    Request(DatabaseId, Request),
    /// The next page of the connection's selection: a `Response`.
    NextPage,
    /// A request to the storage: its `Response`.
    Storage(StorageRequest),
    /// Opens a database, if the owner meets the requirements: its epoch.
    Open(String, Requirements),
    /// Reads or waits for published messages: a `Batch`.
    Messages {
        reader: [u8; 16],
        after: Option<Cursor>,
        wait: Duration,
    },
    /// Maintenance: its result, as JSON.
    Task(Task),
}

/// The database of a handle. Of the later ones with its name, only a restored one is its successor.
#[derive(Clone, Serialize, Deserialize)]
pub struct DatabaseId {
    pub name: String,
    /// The time of its creation, and its schema. `None` matches any database.
    pub origin: Option<(u64, SchemaName)>,
}

impl DatabaseId {
    pub fn named(name: &str) -> Self {
        Self {
            name: name.to_owned(),
            origin: None,
        }
    }
}

impl Call {
    pub fn new(operation: Operation, session: Option<&Session>) -> Self {
        Self {
            session: session.cloned(),
            types: None,
            token: None,
            first_sent_at: None,
            operation,
        }
    }

    pub fn effect(&self) -> Effect {
        match &self.operation {
            Operation::Request(_, request @ Request::Write(_)) if !request.changes_data() => {
                Effect::Read
            }
            // The owner is never a node of a cluster.
            Operation::Request(_, Request::Write(write)) if write.view_deletion.is_some() => {
                Effect::Transaction
            }
            Operation::Request(_, request) => request.effect(),
            Operation::Storage(request) => request.effect(),
            // The owner uses a folder for the guest.
            Operation::Task(Task::Backup(..)) => Effect::Idempotent,
            Operation::NextPage
            | Operation::Open(..)
            | Operation::Messages { .. }
            | Operation::Task(_) => Effect::Read,
        }
    }

    /// Whether the next owner may get it, even if this one has executed it.
    pub fn is_repeatable(&self) -> bool {
        self.effect().is_retryable_elsewhere(false)
    }

    /// Returns the folder of backups that it changes, or the nearest one above that exists.
    pub fn written_folder(&self) -> Option<DiskFolder> {
        use BackupTask::{Add, KeepLast, Replace};
        let Operation::Task(Task::Backup(path, Replace | Add { .. } | KeepLast(_))) =
            &self.operation
        else {
            return None;
        };
        let mut folders = path.ancestors().map(DiskFolder::new);
        Some(
            folders
                .find(|folder| folder.exists("").unwrap_or(true))
                .unwrap_or(DiskFolder::new(path)),
        )
    }

    /// Returns the time for which the owner may stay silent without doing any work.
    pub fn wait(&self) -> Duration {
        match &self.operation {
            Operation::Request(_, Request::Change(poll)) => poll.wait,
            Operation::Messages { wait, .. } => *wait,
            _ => Duration::ZERO,
        }
    }
}

/// The id and the program of a process, for messages.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Process(pub u32, pub Option<String>);

impl Process {
    pub fn current() -> Self {
        Self(std::process::id(), crate::folder::holder::program())
    }
}

impl Display for Process {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "process {}", self.0)?;
        self.1
            .iter()
            .try_for_each(|program| write!(f, " (`{program}`)"))
    }
}

#[cfg(test)]
mod tests {
    use bonsaidb_core::networking::CURRENT_PROTOCOL_VERSION;
    use bonsaidb_testkit::messages::Messages;

    use super::*;
    use crate::message_log::Batch;
    use crate::shared::admission::Join;

    #[test]
    fn all_messages_keep_their_golden_layout() {
        let name = format!("shared-{CURRENT_PROTOCOL_VERSION}");
        Messages::default()
            .without::<(Request, StorageRequest, Session)>()
            .with::<Join>()
            .with::<Process>()
            .with::<Call>()
            .with::<Batch>()
            .assert_golden(env!("CARGO_MANIFEST_DIR"), &name);
    }
}
