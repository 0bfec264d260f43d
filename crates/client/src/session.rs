//! The sessions of a client, and their resumption after a reconnect.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use bonsaidb_core as core;
use bonsaidb_core::connection::{Session, SessionAuthentication};
use bonsaidb_core::opaque::Opaque;
use bonsaidb_wire::{Control, Login, NewSession, Secret, decode};
use tokio::sync::Mutex;

use crate::Error;
use crate::connection::{Connection, Failure};
use crate::link::{Link, on_connection};

/// A session of a client. It ends when the last handle is dropped.
#[derive(Debug)]
pub(crate) struct RemoteSession {
    pub session: Session,
    link: Opaque<Arc<Link>>,
    secret: Secret,
    /// The connection that has the session, and its number there.
    binding: Mutex<Binding>,
    /// Whether the session has expired on the server.
    is_lost: AtomicBool,
}

#[derive(Clone, Copy, Debug)]
struct Binding {
    connection: u64,
    number: u64,
}

impl RemoteSession {
    pub fn new(link: Opaque<Arc<Link>>, connection: u64, new: NewSession) -> Self {
        let number = new.number;
        Self {
            session: new.session,
            link,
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
        let binding = self.binding.try_lock().map(|binding| binding.connection);
        let is_resumed = self.link.options.resumes_sessions && self.secret != Secret::default();
        is_resumed || binding.is_ok_and(|binding| self.link.current_connection(binding).is_some())
    }

    /// Returns the number of the session on `connection`, and resumes it there if needed. An expired session has the
    /// number 0, which makes its requests anonymous.
    pub async fn number_on(&self, link: &Link, connection: &Connection) -> Result<u64, Error> {
        let mut binding = self.binding.lock().await;
        if binding.connection == connection.number {
            return Ok(binding.number);
        }
        let is_unproven = !matches!(
            self.session.authentication,
            SessionAuthentication::Identity(_)
        );
        if !link.options.resumes_sessions || is_unproven || self.is_lost.load(Ordering::Relaxed) {
            self.is_lost.store(true, Ordering::Relaxed);
            return Ok(0);
        }
        let request = on_connection(0, &Control::Login(Login::Resume(self.secret)))?;
        let number = match connection.call(request).await {
            Ok(response) => decode::<NewSession>(&response.last)?.number,
            Err(Failure::Final(Error::Core(core::Error::InvalidCredentials))) => {
                self.is_lost.store(true, Ordering::Relaxed);
                0
            }
            // The request itself then fails, and is retried.
            Err(Failure::Unsent | Failure::Lost) => return Ok(0),
            Err(Failure::Final(error)) => return Err(error),
        };
        *binding = Binding {
            connection: connection.number,
            number,
        };
        Ok(number)
    }
}

impl Drop for RemoteSession {
    /// Ends the session on the server, if it is still connected.
    fn drop(&mut self) {
        let binding = *self.binding.get_mut();
        if binding.number > 0
            && let Some(connection) = self.link.current_connection(binding.connection)
            && let Ok(request) = on_connection(binding.number, &Control::EndSession)
        {
            connection.send_and_forget(request);
        }
    }
}
