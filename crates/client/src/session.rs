//! The login sessions of a client, and their resumption after a reconnect.

use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Weak};

use bonsaidb_core as core;
use bonsaidb_core::connection::Session;

use bonsaidb_wire::{Control, Login, NewSession, Secret, decode};
use tokio::sync::Mutex;

use crate::connection::{Connection, Failure, encode_control};
use crate::{Error, Result};

/// A session of a client. It ends when the last handle is dropped.
#[derive(Debug)]
pub(crate) struct RemoteSession {
    pub session: Session,
    is_resumable: bool,
    secret: Secret,
    /// The connection that has the session, and its number there.
    binding: Mutex<Binding>,
    /// Whether the session has expired on the server.
    is_lost: AtomicBool,
}

#[derive(Debug)]
struct Binding {
    connection: Weak<Connection>,
    number: u64,
}

impl Binding {
    fn open_connection(&self) -> Option<Arc<Connection>> {
        self.connection.upgrade().filter(|one| !one.is_closed())
    }
}

impl RemoteSession {
    pub fn new(connection: &Arc<Connection>, new: NewSession, may_resume: bool) -> Self {
        let (connection, number) = (Arc::downgrade(connection), new.number);
        Self {
            is_resumable: may_resume
                && new.secret != Secret::default()
                && new.session.identity().is_some(),
            session: new.session,
            secret: new.secret,
            binding: Mutex::new(Binding { connection, number }),
            is_lost: AtomicBool::new(false),
        }
    }

    /// Whether requests still run as this session.
    pub fn is_live(&self) -> bool {
        if self.is_lost.load(Ordering::Relaxed) {
            return false;
        }
        // Without resuming, it lives as long as its connection.
        self.is_resumable
            || self
                .binding
                .try_lock()
                .is_ok_and(|binding| binding.open_connection().is_some())
    }

    /// Returns the number of the session on `connection`, and resumes it there if needed. An expired session has the
    /// number 0, which makes its requests anonymous.
    pub async fn number_on(&self, connection: &Arc<Connection>) -> Result<u64> {
        let mut binding = self.binding.lock().await;
        if binding.connection.as_ptr() == Arc::as_ptr(connection) {
            return Ok(binding.number);
        }
        if !self.is_resumable || self.is_lost.load(Ordering::Relaxed) {
            self.is_lost.store(true, Ordering::Relaxed);
            return Ok(0);
        }
        let request = encode_control(0, &Control::Login(Login::Resume(self.secret)))?;
        let number = match connection.call(request).await {
            Ok(response) => decode::<NewSession>(&response.last)?.number,
            Err(Failure::Final(Error::Core(core::Error::InvalidCredentials))) => {
                self.is_lost.store(true, Ordering::Relaxed);
                0
            }
            // The request itself then fails, and is retried.
            Err(Failure::Unsent | Failure::Lost) => return Ok(0),
            Err(failure) => return Err(failure.into()),
        };
        *binding = Binding {
            connection: Arc::downgrade(connection),
            number,
        };
        Ok(number)
    }
}

impl Drop for RemoteSession {
    /// Ends the session on the server, if it is still connected.
    fn drop(&mut self) {
        let binding = self.binding.get_mut();
        if binding.number > 0
            && let Some(connection) = binding.open_connection()
            && let Ok(request) = encode_control(binding.number, &Control::EndSession)
        {
            connection.send_and_forget(request);
        }
    }
}
