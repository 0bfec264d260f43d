//! The control socket of a storage, as a server and its commands use it.

use std::io;

use crate::Storage;
pub use crate::control::{Accepted, Service, Stream, connect};
use crate::control::{ControlSocket, remove};
use crate::sync::lock;

/// Sets or removes the service for commands. The socket exists while there is one, or while the storage is shared.
pub fn serve_commands(storage: &Storage, commands: Option<Service>) -> io::Result<()> {
    let state = &**storage.state;
    let mut socket = lock(&state.control);
    match (&*socket, commands) {
        // Without the exclusive lock, the file is another process's.
        _ if !state
            .holder
            .as_ref()
            .is_some_and(crate::folder::holder::LockHolder::is_held) => {}
        (Some(_), None) if state.sharing.owner().is_none() => *socket = None,
        (Some(socket), commands) => socket.set_commands(commands),
        (None, None) => remove(&state.path),
        (None, commands) => *socket = Some(ControlSocket::open(&state.path, None, commands)?),
    }
    Ok(())
}

/// Whether another process executes the requests of a storage.
pub fn is_guest(storage: &Storage) -> bool {
    storage.link().is_some_and(|link| link.is_remote())
}
