//! Tests of buffered appends that fail, with a known or an unknown outcome.

use std::io::Write;
use std::sync::{Arc, Mutex};

use bonsaidb_core::connection::{HasSchema, HasSession, IdentityReference, Session};
use bonsaidb_core::internal::request::page::{Pages, Selection};
use bonsaidb_core::internal::request::{Request, Response, Service, StorageRequest};
use bonsaidb_core::internal::typed::handle::{DatabaseHandle, StorageHandle};
use bonsaidb_core::schema::{Schema, Schematic};
use bonsaidb_core::{Error, Result, networking};
use bonsaidb_files::{BonsaiFiles, FileConfig, FilesSchema};
use bonsaidb_local::Database;
use bonsaidb_local::config::{Builder, StorageConfiguration};

/// A connection whose next write can fail. It is its own storage.
#[derive(Clone)]
struct Flaky {
    database: Database,
    error: Arc<Mutex<Option<Error>>>,
    /// Whether the failing write commits.
    commits: bool,
}

impl Service for Flaky {
    fn call(&self, request: Request) -> Result<Response> {
        let is_write = matches!(request, Request::Write(_));
        let Some(error) = self.error.lock().unwrap().take_if(|_| is_write) else {
            return Service::call(&self.database, request);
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
    let folder = tempfile::tempdir().unwrap();
    let configuration = StorageConfiguration::new(folder.path());
    let db = Flaky {
        database: Database::open::<FilesSchema>(configuration).unwrap(),
        error: Arc::default(),
        commits,
    };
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
    ] {
        flush_twice(lost, true).unwrap_err();
    }
    let unsent = Error::Networking(networking::Error::ConnectTimeout);
    flush_twice(unsent, false).unwrap();
}
