//! The sessions of one connection: login, resumption and logout. Their numbers are local to the connection.

use bonsaidb_core::Error;
use bonsaidb_core::connection::HasSession;
use bonsaidb_local::AsyncStorage;
use bonsaidb_wire::{NewSession, Secret};

use super::{Connection, limits};
use crate::login_limiter::{counted_address, for_address};

impl Connection {
    /// Returns the handle of a session. An unknown or ended session gets the anonymous handle.
    pub(super) fn storage_for(&self, session: u64) -> AsyncStorage {
        let anonymous = self.client.anonymous();
        if session == 0 {
            return anonymous.clone();
        }
        let sessions = self.client.sessions();
        sessions.get(&session).unwrap_or(anonymous).clone()
    }

    pub(super) fn check_privacy(&self) -> Result<(), Error> {
        if self.is_private {
            return Ok(());
        }
        Err(Error::invalid_request(
            "passwords need an encrypted connection: use `wss://` or `bonsaidb://`, or serve with `--behind-proxy` and the address of a proxy that terminates TLS",
        ))
    }

    /// Returns the session of a secret, if it is already on this connection.
    pub(super) fn resumed_before(&self, secret: &Secret) -> Option<NewSession> {
        let number = *self
            .lock()
            .secrets
            .iter()
            .find(|(_, other)| *other == secret && *secret != Secret::default())?
            .0;
        let storage = self
            .client
            .sessions()
            .get(&number)
            .filter(|storage| !storage.as_blocking().is_revoked())
            .cloned()?;
        Some(NewSession {
            number,
            secret: *secret,
            session: storage.session()?.clone(),
        })
    }

    /// Returns a handle for the session of a secret, unless it is revoked or expired.
    pub(super) async fn resume(&self, secret: &Secret) -> Result<AsyncStorage, Error> {
        let (sessions, node) = (&self.server.state.sessions, self.server.state.node_id());
        sessions.resume(node, self.number, secret).await
    }

    /// Registers the session of `storage` on this connection. A resumed session keeps its `secret`.
    pub(super) async fn begin_session(
        &self,
        storage: AsyncStorage,
        secret: Option<Secret>,
    ) -> Result<NewSession, Error> {
        let session = storage.session().cloned().unwrap_or_default();
        self.prove_by_login(&session)?;
        let storage = for_address(&storage, counted_address(*self.client.address()));
        let secret = if let Some(secret) = secret {
            secret
        } else {
            let (sessions, node) = (&self.server.state.sessions, self.server.state.node_id());
            sessions.attach(node, self.number, &storage).await?
        };
        let mut state = self.lock();
        limits::check_handles(state.secrets.len(), "sessions")?;
        state.last_session += 1;
        let number = state.last_session;
        state.secrets.insert(number, secret);
        drop(state);
        self.client.sessions().insert(number, storage);
        Ok(NewSession {
            number,
            secret,
            session,
        })
    }

    pub(super) async fn end_session(&self, number: u64) {
        let ended = self.client.sessions().remove(&number);
        let secret = self.lock().secrets.remove(&number);
        if let Some(secret) = secret {
            self.server.state.sessions.log_out(&secret).await;
        }
        let session = ended.and_then(|storage| storage.session().cloned());
        if let Some(session) = session {
            self.server.notify_logged_out(&self.client, session).await;
        }
    }
}
