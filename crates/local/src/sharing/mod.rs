//! The part that a storage has in a shared folder, and the traits through which its handles reach the module `shared`.

mod task;
mod traits;

use std::sync::Arc;

use bonsaidb_core as core;
use serde::de::DeserializeOwned;

pub use self::task::{BackupTask, Task};
pub use self::traits::{OwnerLink, Remote, Serving};
use crate::control::{ControlSocket, FILE_NAME};
use crate::{Result, Storage};

/// The most times that a process begins a task, and has to yield the folder during it.
const TASK_ATTEMPTS_MAX: usize = 8;

/// The part that a storage has in the sharing of its folder.
pub enum Sharing {
    /// It has the files open for itself.
    Exclusive,
    /// It has the files open.
    Owner(Arc<dyn Serving>),
    /// It has no files. When its process takes over, the link opens a second storage, which is an owner.
    Guest {
        link: Arc<dyn OwnerLink>,
        admin: Arc<dyn Remote>,
    },
}

impl Sharing {
    /// Opens the socket of an owner that has locked `folder`, unless it serves nobody.
    pub fn listen(&self, folder: &dyn bonsaidb_store::Folder) -> Result<Option<ControlSocket>> {
        let socket = self
            .owner()
            .filter(|owner| !owner.yields())
            .map(|owner| Arc::clone(owner).listen(folder))
            .transpose();
        socket.map_err(|error| crate::Error::io_at(&folder.locate(FILE_NAME), &error))
    }

    #[inline]
    pub fn owner(&self) -> Option<&Arc<dyn Serving>> {
        match self {
            Self::Owner(owner) => Some(owner),
            _ => None,
        }
    }

    #[inline]
    pub const fn link(&self) -> Option<&Arc<dyn OwnerLink>> {
        match self {
            Self::Guest { link, .. } => Some(link),
            _ => None,
        }
    }

    pub fn yields(&self) -> bool {
        self.owner().is_some_and(|owner| owner.yields())
    }

    /// Whether this is an owner that has begun to close.
    pub fn has_ended(&self) -> bool {
        self.owner().is_some_and(|owner| owner.is_stopping())
    }
}

impl Drop for Sharing {
    fn drop(&mut self) {
        // Guests may be waiting for an opening that has failed.
        if let Some(owner) = self.owner() {
            owner.start(std::sync::Weak::new());
        }
    }
}

/// A guard that closes a storage with the last handle of the program. The threads that serve guests have handles too.
pub struct CloseOnDrop(pub Storage);

impl Drop for CloseOnDrop {
    fn drop(&mut self) {
        struct Close(Storage);

        impl Drop for Close {
            fn drop(&mut self) {
                self.0.clone().close_quietly();
            }
        }

        if !self.0.state.is_forked() && !self.0.state.sharing.has_ended() {
            let close = Close(self.0.clone());
            #[cfg(feature = "async")]
            let close = crate::folder::closing::drop_in_background(&self.0.state.path, close);
            drop(close);
        }
    }
}

impl Storage {
    pub(crate) fn close_quietly(self) {
        if let Err(error) = self.close() {
            tracing::warn!(%error, "failed to close a shared storage");
        }
    }

    /// Returns the link to the owner, if this handle has no files.
    #[inline]
    pub(crate) fn link(&self) -> Option<&Arc<dyn OwnerLink>> {
        self.state.sharing.link()
    }

    /// Runs `work` if this process has the files open, and otherwise sends the same `task` to the owner.
    pub(crate) fn on_owner<T: DeserializeOwned>(
        &self,
        link: &Arc<dyn OwnerLink>,
        task: impl FnOnce() -> Result<Task>,
        work: impl Fn(&Self) -> Result<T>,
    ) -> Result<T> {
        for _ in 0..TASK_ATTEMPTS_MAX {
            let Ok(storage) = link.files(self)? else {
                return self.ask(&**link, task()?);
            };
            let _running = storage
                .state
                .sharing
                .owner()
                .map(|owner| owner.tasks().read());
            let result = work(&storage);
            if !storage.state.sharing.has_ended() {
                return result;
            }
        }
        Err(core::Error::unavailable(format!(
            "writers have interrupted this work on {} {TASK_ATTEMPTS_MAX} times: repeat it while \
             one of them keeps the folder open",
            self.state.path.display()
        ))
        .into())
    }

    pub(crate) fn ask<T: DeserializeOwned>(&self, link: &dyn OwnerLink, task: Task) -> Result<T> {
        let response = link.ask(self, task)?;
        Ok(serde_json::from_slice(&response).map_err(core::Error::protocol)?)
    }

    /// Returns the storage with the files, or refuses `operation` if that is in another process.
    pub(crate) fn as_owner(&self, link: &Arc<dyn OwnerLink>, operation: &str) -> Result<Self> {
        link.files(self)?.map_err(|owner| {
            core::Error::unsupported(format!(
                "`{operation}` works only in the process that owns {}, which is {owner}: call it \
                 there, or end that process",
                self.state.path.display()
            ))
            .into()
        })
    }
}
