//! `Site`: the running server of one release, and the `Machine` that keeps its files.

use std::collections::BTreeMap;
use std::fmt::Debug;
use std::fs;
use std::os::unix::net::UnixStream;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::{Duration, Instant};

use bonsaidb::core::Error;
use bonsaidb::core::connection::{Range, Sort};
use bonsaidb::core::internal::catalog::{CallerTypes, versions};
use bonsaidb::core::internal::request::page::Selection;
use bonsaidb::core::permissions::Permissions;
use bonsaidb::core::schema::{CollectionName, Qualified};
use bonsaidb::core::serialization::from_slice;
use bonsaidb::prelude::*;
use bonsaidb::server::{Server, ServerConfiguration};
use bonsaidb_testkit::disk::{FaultyFolder, Random};
use bonsaidb_testkit::ports::free_address;

use bonsaidb::core::admin::User;
use bonsaidb::core::document::{KeyId, OwnedDocument};
use bonsaidb::local::internal::{Databases, Limits};
use bonsaidb::server::cluster::Node;
use serde_json::Value as Json;
use tokio::runtime::Runtime;

use super::model::{Form, Ticket};
use super::releases::{DATABASE, RELEASES};
use super::users::{Comment, DOCUMENTS_MAX, Document, USERS};

/// The longest wait for something that must happen.
pub const TIMEOUT: Duration = Duration::from_secs(60);

const LIMITS: Limits = Limits {
    stored_bytes: 1 << 30,
    documents: DOCUMENTS_MAX,
    document_bytes: 1 << 20,
    writes_per_minute: 1_000_000,
};

/// Waits for a value that background work brings about.
#[track_caller]
#[allow(clippy::needless_pass_by_value)] // as in `assert_eq!`
pub fn eventually<T: Debug + PartialEq>(expected: T, mut read: impl FnMut() -> T) {
    let (started, mut found) = (Instant::now(), read());
    while found != expected && started.elapsed() < TIMEOUT {
        std::thread::sleep(Duration::from_millis(5));
        found = read();
    }
    assert_eq!(found, expected);
}

#[derive(Clone, Copy, PartialEq)]
pub enum Layout {
    Server,
    /// A server with guests. Their socket needs a real folder, so the simulated disk is unused.
    Shared,
    Cluster,
}

#[derive(Clone)]
pub struct Machine {
    pub folder: PathBuf,
    pub disk: FaultyFolder,
    pub layout: Layout,
    pub is_encrypted: bool,
}

impl Machine {
    pub fn new(folder: &Path, layout: Layout, is_encrypted: bool, seed: u64) -> Self {
        Self {
            folder: folder.to_owned(),
            disk: FaultyFolder::new(seed),
            layout,
            is_encrypted,
        }
    }

    /// Returns a machine with the same settings and no data.
    pub fn replacement(&self, folder: &Path, seed: u64) -> Self {
        let _ = fs::remove_dir_all(folder.join("data"));
        fs::create_dir_all(folder).unwrap();
        Self::new(folder, self.layout, self.is_encrypted, seed)
    }

    pub fn configuration(&self) -> StorageConfiguration {
        let mut options =
            StorageConfiguration::new(self.folder.join("data")).memory_bytes(64 << 20);
        options.default_encryption_key = self.is_encrypted.then_some(KeyId::Master);
        match self.layout {
            Layout::Shared => options.shared(true).lock_wait(TIMEOUT),
            _ => options.on_folder(Arc::new(self.disk.clone())),
        }
    }

    /// Opens the database without a server.
    pub fn open(&self, release: usize) -> Result<Database, Error> {
        let storage = Storage::open((RELEASES[release].configure)(self.configuration()))?;
        let db = (RELEASES[release].handle)(&storage)?;
        db.limit_end_users(LIMITS);
        Ok(db)
    }

    /// Ends its server by a shutdown, a kill or a power loss.
    pub fn stop(&mut self, site: Site, random: &mut Random) {
        match random.below(3) {
            0 => {}
            1 => self.disk = self.disk.kill(),
            _ => self.disk = self.disk.restart(random.number()),
        }
        site.stop();
    }

    /// Whether any of its files has a text.
    pub fn reveals(&self, text: &str) -> bool {
        let has_text = |bytes: Vec<u8>| String::from_utf8_lossy(&bytes).contains(text);
        let (mut paths, simulated) = (vec![self.folder.join("data")], self.disk.files());
        while let Some(path) = paths.pop() {
            match fs::read_dir(&path) {
                Ok(entries) => paths.extend(entries.flatten().map(|entry| entry.path())),
                Err(_) if fs::read(path).is_ok_and(has_text) => return true,
                Err(_) => {}
            }
        }
        simulated
            .iter()
            .filter_map(|name| self.disk.content(name))
            .any(has_text)
    }
}

pub struct Site {
    pub release: usize,
    pub db: Database,
    pub storage: Storage,
    server: Server,
    runtime: Runtime,
}

fn size(document: &OwnedDocument) -> u64 {
    (document.header.id.len() + document.contents.len()) as u64
}

impl Site {
    /// Starts a release, after restoring `backup` if there is one. It listens on the file `socket` in the machine's folder.
    pub fn start(release: usize, machine: &Machine, backup: Option<&Path>) -> Result<Self, Error> {
        let (program, folder) = (&RELEASES[release], &machine.folder);
        let runtime = Runtime::new().unwrap();
        let mut options = ServerConfiguration::new(folder.join("data"))
            .default_permissions(Permissions::allow_all());
        options.storage = (program.configure)(machine.configuration());
        let server = runtime.block_on(Server::open(options)).unwrap();
        let was_node = server.node().is_some();
        if machine.layout == Layout::Cluster && !was_node {
            runtime
                .block_on(server.init_cluster(&free_address().to_string()))
                .unwrap();
        }
        let storage = server.to_blocking();
        if let Some(backup) = backup {
            storage.restore(backup).unwrap();
        }
        // A node cannot count the teams while their rename waits for the other nodes.
        let open = if was_node {
            program.handle
        } else {
            program.open
        };
        let db = open(&storage)?;
        db.limit_end_users(LIMITS);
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

    /// Creates the end users. A sign-up would hash passwords, and choose ids that no seed repeats.
    pub fn create_users(&self) {
        for id in USERS {
            let user = User::default_with_username(format!("user{id}"));
            user.insert_into(&id, &self.storage.admin()).unwrap();
        }
    }

    pub fn node(&self) -> &Node {
        self.server.node().unwrap()
    }

    pub fn block_on<T>(&self, future: impl Future<Output = T>) -> T {
        self.runtime.block_on(future)
    }

    /// Closes the server. That fails if its disk is off.
    pub fn stop(self) {
        drop((self.db, self.storage));
        let _ = self
            .runtime
            .block_on(self.server.shutdown(Some(Duration::ZERO)));
        let _ = self.runtime.block_on(self.server.close());
    }

    /// Reads a collection without any release's types.
    fn stored(&self, name: &'static str) -> impl Iterator<Item = (u64, OwnedDocument)> {
        self.db.last_transaction_id().unwrap(); // A node catches up for this read.
        let (name, no_types) = (CollectionName::private(name), CallerTypes::default());

        let replica = Databases(&self.storage).open_local(DATABASE).unwrap();
        let mut access = replica.access();
        access.caller = Some(&no_types);
        let mut documents = Vec::new();
        // A new leader is unavailable during its fill.
        eventually(None, || {
            let all = Selection::documents(&name, Range::default(), Sort::Ascending, None, true);
            match access.select(all).map_err(Error::from) {
                Err(Error::Unavailable(reason)) => return Some(reason),
                page => documents = page.unwrap().documents,
            }
            None
        });
        documents
            .into_iter()
            .map(|one| (one.header.id.deserialize().unwrap(), one))
    }

    pub fn stored_comments(&self) -> BTreeMap<u64, Comment> {
        let all = self.stored("comments");
        all.map(|(id, one)| (id, from_slice(&one.contents).unwrap()))
            .collect()
    }

    pub fn comment_sizes(&self) -> BTreeMap<Document, u64> {
        let all = self.stored("comments");
        all.map(|(id, one)| (Document::Comment(id), size(&one)))
            .collect()
    }

    pub fn stored_tickets(&self) -> BTreeMap<u64, (Ticket, Form)> {
        let tickets = self.stored("tickets").map(|(id, document)| {
            let (version, contents) = versions::split(&document.contents);
            let (json, mut ticket) = (from_slice::<Json>(contents).unwrap(), Ticket::default());
            ticket.assign(&json, if version == 1 { 100 } else { 1 });
            let form = Form {
                revision: document.header.revision.id,
                bytes: size(&document),
                is_in_cents: version > 1,
                has_tel: json.get("tel").is_some(),
                has_phone: json.get("phone").is_some(),
            };
            (id, (ticket, form))
        });
        tickets.collect()
    }
}
