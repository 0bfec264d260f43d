//! Tests of changes whose requests fail with a known or an unknown outcome, or are overtaken by another writer.

use std::io::Write;
use std::sync::{Arc, Mutex};

use bonsaidb_core::connection::{HasSchema, HasSession, IdentityReference, Session};
use bonsaidb_core::internal::request::page::{Pages, Selection};
use bonsaidb_core::internal::request::{Request, Response, Service, StorageRequest};
use bonsaidb_core::internal::typed::handle::{DatabaseHandle, StorageHandle};
use bonsaidb_core::schema::{Schema, Schematic};
use bonsaidb_core::{Error, Result, StorageErrorKind, networking};
use bonsaidb_files::{BonsaiFiles, FileConfig, FilesSchema, Truncate};
use bonsaidb_local::Database;
use bonsaidb_local::config::{Builder, StorageConfiguration};

type Rival = Box<dyn FnOnce() + Send>;

/// A connection whose next write can fail. It is its own storage.
#[derive(Clone)]
struct Flaky {
    database: Database,
    error: Arc<Mutex<Option<Error>>>,
    /// Whether the failing write commits.
    commits: bool,
    /// Runs after the next request.
    rival: Arc<Mutex<Option<Rival>>>,
}

impl Flaky {
    fn open(commits: bool) -> Self {
        let configuration = StorageConfiguration::default().memory_only();
        Self {
            database: Database::open::<FilesSchema>(configuration).unwrap(),
            error: Arc::default(),
            commits,
            rival: Arc::default(),
        }
    }
}

impl Service for Flaky {
    fn call(&self, request: Request) -> Result<Response> {
        let is_write = matches!(request, Request::Write(_));
        let Some(error) = self.error.lock().unwrap().take_if(|_| is_write) else {
            let response = Service::call(&self.database, request);
            if let Some(rival) = self.rival.lock().unwrap().take() {
                rival();
            }
            return response;
        };
        if self.commits {
            Service::call(&self.database, request)?;
        }
        Err(error)
    }

    fn scan(&self, selection: Selection, page_bytes: usize) -> Result<Box<dyn Pages>> {
        Service::scan(&self.database, selection, page_bytes)
    }
}

impl HasSchema for Flaky {
    fn schematic(&self) -> &Schematic {
        HasSchema::schematic(&self.database)
    }
}

impl HasSession for Flaky {
    fn session(&self) -> Option<&Session> {
        None
    }
}

impl DatabaseHandle for Flaky {
    type Parent = Self;

    fn parent(&self) -> Self {
        self.clone()
    }
}

impl StorageHandle for Flaky {
    type Child = Self;

    fn execute(&self, _: StorageRequest) -> Result<Response> {
        unreachable!()
    }

    fn admin_handle(&self) -> Self {
        unreachable!()
    }

    fn database_handle<DB: Schema>(&self, _: &str) -> Result<Self> {
        unreachable!()
    }

    fn assumed(&self, _: IdentityReference<'static>) -> Result<Self> {
        unreachable!()
    }
}

/// Fails a flush, flushes again, and drops the writer. The file must then have the bytes once.
fn flush_twice(error: Error, commits: bool) -> std::io::Result<()> {
    let db = Flaky::open(commits);
    let mut file = BonsaiFiles::build("log").create(&db).unwrap();
    let mut writer = file.append_buffered();
    writer.write_all(b"once").unwrap();
    *db.error.lock().unwrap() = Some(error);
    writer.flush().unwrap_err();
    let retried = writer.flush();
    drop(writer);
    assert_eq!(file.contents().unwrap().into_string().unwrap(), "once");
    retried
}

#[test]
fn a_buffer_is_not_appended_again_after_an_unknown_outcome() {
    for lost in [
        Error::Unavailable("no leader".to_owned()),
        Error::Networking(networking::Error::RequestTimeout),
        Error::Networking(networking::Error::Disconnected),
        Error::Networking(networking::Error::UnexpectedResponse("a page".to_owned())),
        Error::protocol("the response is malformed"),
        Error::internal("a task panicked"),
        Error::Storage {
            kind: StorageErrorKind::Io,
            message: "the sync failed".to_owned(),
        },
    ] {
        flush_twice(lost, true).unwrap_err();
    }
    let unsent = Error::Networking(networking::Error::ConnectTimeout);
    flush_twice(unsent, false).unwrap();
}

/// Regression: a truncation failed if another one removed the blocks that it was searching.
#[test]
fn a_truncation_that_another_one_overtakes_starts_again() {
    const BLOCK: usize = BonsaiFiles::BLOCK_SIZE;
    for from in [Truncate::RemovingStart, Truncate::RemovingEnd] {
        let (db, bytes) = (Flaky::open(false), vec![7; 6 * BLOCK]);
        let file = BonsaiFiles::build("log").contents(&bytes);
        let mut file = file.create(&db).unwrap();
        let same = BonsaiFiles::load("log", &db.database).unwrap().unwrap();
        let rival = move || same.truncate(BLOCK as u64, from).unwrap();
        *db.rival.lock().unwrap() = Some(Box::new(rival));
        file.truncate(3 * BLOCK as u64, from).unwrap();
        assert!(db.rival.lock().unwrap().is_none());
        assert_eq!(file.len().unwrap(), BLOCK as u64);
    }
}
