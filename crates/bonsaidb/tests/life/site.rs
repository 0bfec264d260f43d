//! `Site`: the running server of one release, on a simulated disk.

use std::collections::BTreeMap;
use std::os::unix::net::UnixStream;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use bonsaidb::core::Error;
use bonsaidb::core::connection::{Range, Sort};
use bonsaidb::core::internal::catalog::{CallerTypes, versions};
use bonsaidb::core::internal::request::page::Selection;
use bonsaidb::core::permissions::Permissions;
use bonsaidb::core::schema::{CollectionName, Qualified};
use bonsaidb::core::serialization::from_slice;
use bonsaidb::prelude::*;
use bonsaidb::server::{Server, ServerConfiguration};
use bonsaidb_testkit::disk::FaultyFolder;
use serde_json::Value as Json;
use tokio::runtime::Runtime;

use super::model::{Form, Ticket};
use super::releases::{RELEASES, Release};

pub struct Site {
    pub release: usize,
    pub db: Database,
    pub storage: Storage,
    server: Server,
    runtime: Runtime,
}

pub fn configuration(folder: &Path, disk: &FaultyFolder) -> StorageConfiguration {
    StorageConfiguration::new(folder.join("data"))
        .memory_bytes(64 << 20)
        .on_folder(Arc::new(disk.clone()))
}

impl Site {
    /// Starts a release, after restoring `backup` if there is one. It listens on the file `socket` in `folder`.
    pub fn start(
        release: usize,
        folder: &Path,
        disk: &FaultyFolder,
        backup: Option<&Path>,
    ) -> Result<Self, Error> {
        let Release {
            configure, open, ..
        } = &RELEASES[release];
        let runtime = Runtime::new().unwrap();
        let mut options = ServerConfiguration::new(folder.join("data"))
            .default_permissions(Permissions::allow_all());
        options.storage = configure(configuration(folder, disk));
        let server = runtime.block_on(Server::open(options)).unwrap();
        let storage = server.to_blocking();
        if let Some(backup) = backup {
            storage.restore(backup).unwrap();
        }
        let db = open(&storage)?;
        let socket = folder.join("socket");
        let (listener, path) = (server.clone(), socket.clone());
        let task = runtime.spawn(async move { listener.listen_on_socket(path, 0o600).await });
        while UnixStream::connect(&socket).is_err() {
            assert!(!task.is_finished(), "{:?}", runtime.block_on(task));
            std::thread::sleep(Duration::from_millis(1));
        }
        Ok(Self {
            release,
            db,
            storage,
            server,
            runtime,
        })
    }

    /// Closes the server. That fails if its disk is off.
    pub fn stop(self) {
        drop((self.db, self.storage));
        let _ = self
            .runtime
            .block_on(self.server.shutdown(Some(Duration::ZERO)));
        let _ = self.runtime.block_on(self.server.close());
    }

    /// Reads the stored tickets without any release's types.
    pub fn stored_tickets(&self) -> BTreeMap<u64, (Ticket, Form)> {
        let (name, no_types) = (CollectionName::private("tickets"), CallerTypes::default());
        let all = Selection::documents(&name, Range::default(), Sort::Ascending, None, true);
        let mut access = self.db.access();
        access.caller = Some(&no_types);
        let documents = access.select(all).unwrap().documents.into_iter();
        let tickets = documents.map(|document| {
            let (version, contents) = versions::split(&document.contents);
            let (json, mut ticket) = (from_slice::<Json>(contents).unwrap(), Ticket::default());
            ticket.assign(&json, if version == 1 { 100 } else { 1 });
            let form = Form {
                revision: document.header.revision.id,
                is_in_cents: version > 1,
                has_tel: json.get("tel").is_some(),
                has_phone: json.get("phone").is_some(),
            };
            (document.header.id.deserialize().unwrap(), (ticket, form))
        });
        tickets.collect()
    }
}
