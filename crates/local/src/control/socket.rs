//! The transport of the control socket: byte streams between the processes of one user.
//!
//! The file is a Unix socket where possible. Otherwise it describes a [loopback](super::loopback) listener: on Windows, on a file
//! system without sockets, and if the path exceeds a socket address (103 bytes on macOS, 107 on Linux).

use std::io;
use std::net::{Ipv4Addr, Shutdown, SocketAddr};
use std::path::Path;
use std::time::Duration;

use bonsaidb_store::platform::resolve;
use bonsaidb_store::{DiskFolder, EntryKind, Folder};
use socket2::{Domain, SockAddr, Socket, Type};

use super::loopback::{CONNECT_TIMEOUT, Ticket};
use super::platform;

pub const FILE_NAME: &str = "_control";
const BACKLOG: i32 = 1_024;

/// A connected socket of either kind. Reading, writing, timeouts and shutdown are the same system calls for both.
pub type Stream = std::net::TcpStream;

pub(super) struct Listener {
    socket: Socket,
    /// Set on the loopback interface.
    pub ticket: Option<Ticket>,
}

impl Listener {
    /// Creates the file in `folder`, and replaces a stale one.
    pub fn bind(folder: &Path) -> io::Result<Self> {
        remove(folder);
        if platform::HAS_UNIX_SOCKETS {
            match bind_unix(&folder.join(FILE_NAME)) {
                Ok(socket) => {
                    return Ok(Self {
                        socket,
                        ticket: None,
                    });
                }
                Err(error) => tracing::debug!(%error, "the control socket uses TCP on loopback"),
            }
        }
        let socket = Socket::new(Domain::IPV4, Type::STREAM, None)?;
        socket.bind(&SocketAddr::from((Ipv4Addr::LOCALHOST, 0)).into())?;
        socket.listen(BACKLOG)?;
        let address = socket.local_addr()?.as_socket();
        let ticket = Ticket::new(address.ok_or(io::ErrorKind::AddrNotAvailable)?.port())?;
        // It needs no sync, since it ends with this process. A reader that finds it empty tries again.
        let file =
            DiskFolder::new(folder).open(FILE_NAME, bonsaidb_store::OpenMode::CreatePrivate)?;
        check_private(folder)?;
        file.write(0, &ticket.encode())?;
        Ok(Self {
            socket,
            ticket: Some(ticket),
        })
    }

    pub fn accept(&self) -> io::Result<Stream> {
        Ok(self.socket.accept()?.0.into())
    }

    /// Fails unless the peer has had access to the file.
    pub fn authenticate(&self, stream: &Stream) -> io::Result<()> {
        self.ticket
            .as_ref()
            .map_or(Ok(()), |ticket| ticket.admit(stream))
    }

    /// Ends the wait of [`accept`](Self::accept). Only Linux can shut a listener down, so others connect to it.
    pub fn interrupt(&self) {
        if self.socket.shutdown(Shutdown::Both).is_err()
            && let Ok(address) = self.socket.local_addr()
            && let Ok(socket) = Socket::new(address.domain(), Type::STREAM, None)
        {
            let _ = socket.connect_timeout(&address, CONNECT_TIMEOUT);
        }
    }
}

fn bind_unix(path: &Path) -> io::Result<Socket> {
    let socket = Socket::new(Domain::UNIX, Type::STREAM, None)?;
    socket.bind(&SockAddr::unix(path)?)?;
    // Nobody can connect before it listens.
    platform::make_private(path)?;
    socket.listen(BACKLOG)?;
    Ok(socket)
}

/// Removes the file and fails, if a ticket in it would give all permissions to users who may only read the folder.
pub(super) fn check_private(folder: &Path) -> io::Result<()> {
    if !platform::has_mere_readers(&folder.join(FILE_NAME))? {
        return Ok(());
    }
    remove(folder);
    let text = "the file system lets other users read the secret: mount it for one user only";
    Err(io::Error::new(io::ErrorKind::PermissionDenied, text))
}

/// Connects to the process that has `folder` open. The `timeout` also applies to each read and write of the stream.
///
/// # Errors
///
/// Fails if none listens, or the caller may not access the file.
pub fn connect(folder: &Path, timeout: Duration) -> io::Result<Stream> {
    let files: &dyn Folder = &DiskFolder::new(folder);
    if files.kind(FILE_NAME)? != Some(EntryKind::Other) {
        let bytes = files
            .read_start(FILE_NAME, 1_024)?
            .ok_or(io::ErrorKind::NotFound)?;
        return Ticket::decode(&bytes)
            .ok_or(io::ErrorKind::NotFound)?
            .connect(timeout);
    }
    let path = folder.join(FILE_NAME);
    let address = SockAddr::unix(&path).or_else(|_| SockAddr::unix(resolve(&path)))?;
    let socket = Socket::new(Domain::UNIX, Type::STREAM, None)?;
    socket.set_read_timeout(Some(timeout))?;
    // It also limits the wait for a suspended process whose backlog is full.
    socket.set_write_timeout(Some(timeout))?;
    socket.connect(&address)?;
    Ok(socket.into())
}

/// Removes the file. A stale one is harmless, but delays others: Windows is slow to refuse a connection.
pub fn remove(folder: &Path) {
    // Others may be reading it, and the next owner needs its name at once.
    let _ = <dyn Folder>::remove_if_exists(&DiskFolder::new(folder), FILE_NAME);
}
