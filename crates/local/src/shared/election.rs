//! [`Election`]: a process's attempts to lock the folder, or else to reach the process that has.
//!
//! A process that [yields](StorageConfiguration::yields) serves nobody. A writer that finds it locks the file `lock_pending`. The
//! other sees that, closes the folder, and leaves it alone until that lock is free.

use std::io::ErrorKind;
use std::path::PathBuf;
use std::sync::atomic::{AtomicBool, Ordering::Relaxed};
use std::sync::{Arc, Mutex, OnceLock};
use std::thread;
use std::time::{Duration, Instant};

use bonsaidb_core::{self as core, StorageErrorKind};
use bonsaidb_store::{DiskFolder, Folder, OpenMode};

use super::admission::{Join, WriteProof};
use super::call::Process;
use super::owner::Owner;
use super::peer::{Failure, Peer, Socket};
use crate::config::{Role, StorageConfiguration};
use crate::control::FileId;
use crate::folder::holder;
use crate::sharing::Sharing;
use crate::storage_id::ID_FILE;
use crate::sync::lock;
use crate::{Error, Result, Storage, StorageId, control};

/// No database can have this name.
const PENDING_FILE: &str = "lock_pending";
/// The interval at which a process that yields looks for a writer.
const YIELD_INTERVAL: Duration = Duration::from_millis(20);
/// The most intervals for which a backup or another task delays a writer. They are shorter than its timeout.
const YIELD_DELAYS_MAX: u32 = 25;

/// The first and the longest pause between two attempts.
const BACKOFF: [Duration; 2] = [Duration::from_micros(250), Duration::from_millis(5)];
/// A shorter timeout would mistake a busy machine for a suspended owner.
const TIMEOUT_MIN: Duration = Duration::from_secs(1);

pub struct Election {
    pub path: PathBuf,
    folder: Arc<dyn Folder>,
    /// That of an opening. It gets the schemas that are registered later.
    pub configuration: Mutex<StorageConfiguration>,
    /// Held during an opening.
    seat: Mutex<Seat>,
    /// The storage, once this process owns it permanently.
    pub won: OnceLock<Storage>,
    /// The id in the folder when this process first used it, and the identity of its file, which a copy lacks.
    id: OnceLock<(StorageId, Option<FileId>)>,
    /// Whether this process has had the folder open as one that yields.
    has_been_yielding: AtomicBool,
    #[cfg(feature = "encryption")]
    key: Mutex<Option<zeroize::Zeroizing<[u8; 32]>>>,
}

enum Seat {
    Vacant,
    Taken(Storage),
    Closed,
}

impl Election {
    pub fn new(mut configuration: StorageConfiguration) -> Result<Self> {
        let mut path = configuration.folder_path();
        if configuration.role != Role::Tool {
            path = std::path::absolute(path)?; // A program may change its working directory before a takeover.
        }
        configuration.path = Some(path.clone());
        Ok(Self {
            folder: Arc::new(DiskFolder::new(&path)),
            path,
            configuration: Mutex::new(configuration),
            seat: Mutex::new(Seat::Vacant),
            won: OnceLock::new(),
            id: OnceLock::new(),
            has_been_yielding: AtomicBool::new(false),
            #[cfg(feature = "encryption")]
            key: Mutex::default(),
        })
    }

    /// Returns a connection to the owner, which may be this process from now on. Only one that `writes` can change anything.
    pub fn run(&self, writes: bool) -> Result<Peer> {
        let configuration = lock(&self.configuration).clone();
        let timeout = configuration.lock_wait.max(TIMEOUT_MIN);
        let (mut pending, mut pause, mut waited) = (None, BACKOFF[0], Duration::ZERO);
        loop {
            let begun = Instant::now();
            let gives_way =
                configuration.yields() && pending.is_none() && is_pending(&*self.folder);
            if !gives_way && let Some(storage) = self.try_open(pending.is_some())? {
                return Ok(Peer::in_process(storage));
            }
            if !matches!(configuration.role, Role::Owner | Role::Recovery)
                && let Some(peer) = self.try_join(&configuration, writes, timeout)?
            {
                return Ok(peer);
            }
            if waited >= timeout {
                return Err(self.timeout());
            }
            // Two tools would evict each other for ever.
            let may_evict = !configuration.read_only && !self.has_been_yielding.load(Relaxed);
            if may_evict && pending.is_none() && !waited.is_zero() {
                pending = self.folder.open(PENDING_FILE, OpenMode::LockExclusive).ok();
            }
            thread::sleep(pause);
            pause = (2 * pause).min(BACKOFF[1]);
            // The time for which this process was suspended does not count.
            waited += begun.elapsed().min(TIMEOUT_MIN / 3);
        }
    }

    /// Returns the storage, if this process has it open.
    pub fn storage(&self) -> Option<Storage> {
        match &*lock(&self.seat) {
            Seat::Taken(storage) if !storage.state.sharing.has_ended() => Some(storage.clone()),
            _ => None,
        }
    }

    /// Closes the storage if this process has it open, and never opens it again.
    pub fn close(&self) -> Result<()> {
        let seat = std::mem::replace(&mut *lock(&self.seat), Seat::Closed);
        match seat {
            Seat::Taken(storage) if !storage.state.sharing.has_ended() => storage.close(),
            _ => Ok(()),
        }
    }

    /// Returns `None` if another process has the lock.
    fn try_open(&self, has_waited: bool) -> Result<Option<Storage>> {
        let mut seat = lock(&self.seat);
        match &*seat {
            Seat::Closed => return Err(bonsaidb_store::Error::Closed.into()),
            Seat::Taken(storage) if !storage.state.sharing.has_ended() => {
                return Ok(Some(storage.clone()));
            }
            _ => *seat = Seat::Vacant,
        }
        let mut configuration = lock(&self.configuration).clone();
        configuration.lock_wait = Duration::ZERO;
        if self.id.get().is_some() {
            self.storage_id()?; // A takeover creates no storage,
            configuration.accept_missing_log = false; // and accepts no later loss.
        }
        let sharing = Sharing::Owner(Owner::new(&configuration, has_waited)?);
        let storage = match Storage::open_files(configuration, sharing) {
            Err(error) if error.folder_in_use().is_some() => return Ok(None),
            opened => opened?,
        };
        self.is_first_storage(storage.unique_id());
        if storage.state.sharing.yields() {
            self.has_been_yielding.store(true, Relaxed);
            let (storage, folder) = (storage.clone(), Arc::clone(&self.folder));
            control::spawn("bonsaidb-yield", move || yield_to_writer(storage, &*folder))?;
        } else {
            self.won.get_or_init(|| storage.clone());
        }
        *seat = Seat::Taken(storage.clone());
        Ok(Some(storage))
    }

    /// Returns `None` if nobody serves the folder at this moment.
    fn try_join(
        &self,
        configuration: &StorageConfiguration,
        writes: bool,
        timeout: Duration,
    ) -> Result<Option<Peer>> {
        let socket = match Socket::connect(&self.path, timeout) {
            Ok(socket) => socket,
            Err(error) if control::is_timeout(&error) => return Err(self.timeout()),
            Err(error) if error.kind() == ErrorKind::InvalidData => {
                return Err(self.incompatible("another version of BonsaiDb: restart it, or end it"));
            }
            Err(_) => return Ok(None),
        };
        let key = self.key(configuration, self.storage_id()?)?;
        let proof = WriteProof::of(&*self.folder, &socket.challenge);
        if writes {
            proof.create()?;
        }
        let join = Join::new(&socket.challenge, key.as_ref());
        match socket.join(&join) {
            Ok(peer) => {
                proof.leave_to_owner();
                Ok(Some(peer))
            }
            Err(Failure::Lost { .. }) => Ok(None),
            Err(Failure::Timeout) => Err(self.timeout()),
            Err(Failure::Fault(fault)) => match fault.into() {
                #[cfg(feature = "encryption")]
                core::Error::InvalidCredentials
                    if lock(&self.key).take().is_some() || key.is_some() =>
                {
                    Ok(None)
                } // It was rotated.
                core::Error::InvalidCredentials => Err(self.incompatible(
                    "encryption: this program needs that feature too, and the file `master-keys`",
                )),
                error => Err(error.into()),
            },
        }
    }

    /// Returns the id of the storage. Fails if it is not the one that this process has used.
    pub fn storage_id(&self) -> Result<StorageId> {
        let file = self.folder.open(ID_FILE, OpenMode::Read);
        let stored = file.and_then(|file| StorageId::read(&*file));
        let stored = stored.map_err(|error| Error::io_at(&self.folder.locate(ID_FILE), &error))?;
        let given = lock(&self.configuration).unique_id.map(StorageId::from);
        let found = given.or(stored.map(|(id, _)| id));
        found
            .filter(|found| self.is_first_storage(*found))
            .ok_or_else(|| {
                let message = format!(
                    "{} was replaced while it was open: open it again",
                    self.path.display()
                );
                core::Error::Storage {
                    kind: StorageErrorKind::Closed,
                    message,
                }
                .into()
            })
    }

    fn is_first_storage(&self, id: StorageId) -> bool {
        let file = FileId::of(&self.folder.locate(ID_FILE)).ok();
        let (first_id, first_file) = *self.id.get_or_init(|| (id, file));
        id == first_id
            && !file
                .zip(first_file)
                .is_some_and(|(file, first)| file.is_other_than(first))
    }

    /// Returns the key for the [admission](super::admission), if the storage has a vault.
    #[cfg(feature = "encryption")]
    fn key(&self, configuration: &StorageConfiguration, id: StorageId) -> Result<Option<[u8; 32]>> {
        let mut key = lock(&self.key);
        if key.is_none() && self.folder.exists("master-keys")? {
            let keys = configuration.vault_key_storage.clone();
            let vault = crate::vault::Vault::open(id, keys, &self.folder, true)?;
            *key = vault.map(|vault| vault.sharing_key());
        }
        Ok(key.as_deref().copied())
    }

    #[cfg(not(feature = "encryption"))]
    #[allow(clippy::unused_self, clippy::unnecessary_wraps)] // the same signature as with the feature
    fn key(&self, _: &StorageConfiguration, _: StorageId) -> Result<Option<[u8; 32]>> {
        Ok(None)
    }

    fn timeout(&self) -> Error {
        let lock = self.folder.locate(ID_FILE);
        // A reader writes no record.
        let Some((process_id, program)) =
            holder::read(&*self.folder).or_else(|| control::locker(&lock))
        else {
            return bonsaidb_store::Error::InUse { path: lock }.into();
        };
        if matches!(
            crate::sync::lock(&self.configuration).role,
            Role::Owner | Role::Recovery
        ) {
            return Error::InUse {
                path: lock,
                process_id,
                program,
            };
        }
        Error::OwnerTimeout {
            path: self.path.clone(),
            process_id,
            program,
        }
    }

    fn incompatible(&self, difference: &str) -> Error {
        let owner = holder::read(&*self.folder).map(|(id, name)| Process(id, name).to_string());
        let (owner, path) = (owner.as_deref().unwrap_or("a process"), self.path.display());
        let message = format!("{owner} has {path} open with {difference}");
        core::Error::Storage {
            kind: StorageErrorKind::Incompatible,
            message,
        }
        .into()
    }
}

/// Whether a writer waits for the folder.
fn is_pending(folder: &dyn Folder) -> bool {
    let probe = folder.open(PENDING_FILE, OpenMode::LockShared);
    probe.is_err_and(|error| error.kind() == ErrorKind::WouldBlock)
}

fn yield_to_writer(storage: Storage, folder: &dyn Folder) {
    let mut delays = 0;
    loop {
        thread::sleep(YIELD_INTERVAL);
        let Some(owner) = storage
            .state
            .sharing
            .owner()
            .filter(|owner| !owner.is_stopping())
        else {
            return;
        };
        if is_pending(folder) {
            if delays == YIELD_DELAYS_MAX || owner.tasks().try_write().is_ok() {
                return storage.close_quietly();
            }
            delays += 1;
        }
    }
}
