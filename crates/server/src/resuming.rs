//! Sessions that go on when their client has connected again, to this server or to one that was started anew.
//!
//! In a cluster they go on with any node. What is stored decides there, and says which node has the session and ends it.

use std::collections::HashMap;
use std::sync::{Mutex, MutexGuard};
use std::time::{Duration, Instant};

use aws_lc_rs::digest;
use bonsaidb_core::Error;
use bonsaidb_core::boxed;
use bonsaidb_core::connection::{Identity, IdentityReference, ReadLevel, Session};
use bonsaidb_core::schema::{Collection, NamedReference, SerializedCollection};
use bonsaidb_local::{AsyncDatabase, Proof};
use bonsaidb_wire::handles::Secret;
use serde::{Deserialize, Serialize};

use crate::sync::lock;

/// For how long a session can go on after its connection, or the server, has ended.
const KEPT_FOR: Duration = Duration::from_secs(600);
/// How many sessions are kept at most.
const KEPT_MAX: usize = 100_000;
/// How many an identity may have, once half of the places are taken.
const SHARE: usize = 100;

/// Whom secrets stand for: each was given to a client when it logged in.
#[derive(Debug)]
pub(crate) struct Resuming {
    kept: Mutex<HashMap<u128, Kept>>,
    database: AsyncDatabase,
}

#[derive(Debug)]
struct Kept {
    identity: IdentityReference<'static>,
    proof: Proof,
    /// The connection that has the session now.
    connection: u64,
    ended: Option<Instant>,
    /// It is kept until it is not stored any more.
    is_logged_out: bool,
    /// The node that is stored with it. When that is another one, the session has moved on.
    node: Option<u64>,
}

impl Kept {
    fn is_over(&self) -> bool {
        self.is_logged_out || self.ended.is_some_and(|ended| ended.elapsed() >= KEPT_FOR)
    }
}

impl From<StoredSession> for Kept {
    fn from(stored: StoredSession) -> Self {
        Self {
            identity: stored.identity,
            proof: stored.proof,
            is_logged_out: false,
            connection: 0,
            ended: Some(Instant::now()),
            node: stored.node,
        }
    }
}

/// A session as the next server finds it. The secret itself is not stored.
#[derive(Clone, Debug, Serialize, Deserialize, Collection)]
#[collection(name = "sessions", authority = "bonsaidb", primary_key = u128)]
pub(crate) struct StoredSession {
    #[natural_id]
    secret: u128,
    identity: IdentityReference<'static>,
    #[serde(default)]
    node: Option<u64>,
    /// The token or the password without which it does not go on.
    #[serde(default)]
    proof: Proof,
}

/// What stands for a secret, and does not tell it.
pub(crate) fn fingerprint(secret: &[u8]) -> u128 {
    let digest = digest::digest(&digest::SHA256, secret);
    let first = digest.as_ref().first_chunk().copied();
    first.map_or(0, u128::from_be_bytes)
}

impl Resuming {
    /// Takes over the sessions of the last server.
    #[boxed]
    pub async fn open(database: AsyncDatabase, node: Option<u64>) -> Result<Self, Error> {
        let stored = StoredSession::all_async(&database).await?.into_iter();
        let own = stored.filter(|session| node.is_none() || session.contents.node == node);
        let kept = own.map(|session| (session.contents.secret, session.contents.into()));
        Ok(Self {
            kept: Mutex::new(kept.collect()),
            database,
        })
    }

    fn lock(&self) -> MutexGuard<'_, HashMap<u128, Kept>> {
        lock(&self.kept)
    }

    /// Keeps a session that has begun on a connection. Returns its secret, or zeros if it cannot go on.
    #[boxed]
    pub async fn keep(
        &self,
        node: Option<u64>,
        connection: u64,
        session: &Session,
        proof: Proof,
    ) -> Result<Secret, Error> {
        let Some(identity) = session.identity().and_then(reference) else {
            return Ok(Secret::default());
        };
        let mut secret = Secret::default();
        getrandom::fill(&mut secret).map_err(Error::no_entropy)?;
        let stored = StoredSession {
            secret: fingerprint(&secret),
            identity: identity.clone(),
            node,
            proof: proof.clone(),
        };
        let expired = {
            let mut kept = self.lock();
            let mut expired = Vec::new();
            if kept.len().is_power_of_two() || kept.len() >= KEPT_MAX / 2 {
                expired = kept.extract_if(|_, one| one.is_over()).collect();
            }
            let has_its_share = || {
                kept.values()
                    .filter(|one| is_same(&one.identity, &identity))
                    .nth(SHARE)
                    .is_some()
            };
            if kept.len() >= KEPT_MAX || (kept.len() >= KEPT_MAX / 2 && has_its_share()) {
                return Ok(Secret::default());
            }
            let ended = None;
            kept.insert(
                stored.secret,
                Kept {
                    identity,
                    proof,
                    connection,
                    ended,
                    is_logged_out: false,
                    node,
                },
            );
            expired
        };
        for (secret, kept) in expired {
            self.remove(secret, kept).await;
        }
        if let Err(error) = stored.push_into_async(&self.database).await {
            tracing::warn!(error = %error.error, "a session will not go on after a restart");
        }
        Ok(secret)
    }

    /// Removes what is stored of a session that is over, unless it goes on with another node.
    async fn remove(&self, secret: u128, kept: Kept) {
        let removed = match StoredSession::get_async(&secret, &self.database).await {
            Ok(Some(found)) if kept.is_logged_out || found.contents.node == kept.node => {
                found.delete_async(&self.database).await
            }
            found => found.map(drop),
        };
        if let Err(error) = removed {
            tracing::warn!(%error, "a session that has ended is stored still");
            self.lock().entry(secret).or_insert(kept);
        }
    }

    /// Takes a session over from the node that has it, or forgets one that has ended there.
    #[boxed]
    pub async fn fetch(&self, node: u64, secret: &Secret) -> Result<(), Error> {
        let (secret, database) = (fingerprint(secret), self.database.clone());
        let current = database.with_read_level(ReadLevel::Current);
        let found = match StoredSession::get_async(&secret, &current).await {
            // A replica of a single leader goes on without it.
            Err(error) if error.is_unavailable() => {
                StoredSession::get_async(&secret, &database).await?
            }
            found => found?,
        };
        match found {
            None => drop(self.lock().remove(&secret)),
            Some(found) if found.contents.node == Some(node) => {}
            Some(mut found) => {
                found.contents.node = Some(node);
                self.lock().insert(secret, found.contents.clone().into());
                // The client does not wait for the next leader. If this fails, the session does not move once more.
                tokio::spawn(async move { found.update_async(&database).await });
            }
        }
        Ok(())
    }

    /// Removes the sessions that are over, so that no other node goes on with them. Those of nodes that are gone begin to end.
    #[cfg(feature = "cluster")]
    pub async fn sweep(&self, own: u64, is_orphan: impl Fn(u64) -> bool) -> Result<(), Error> {
        for session in StoredSession::all_async(&self.database).await? {
            let (session, mut kept) = (session.contents, self.lock());
            if session.node == Some(own) || is_orphan(session.node.unwrap_or_default()) {
                kept.entry(session.secret).or_insert_with(|| session.into());
            } else if kept
                .get(&session.secret)
                .is_some_and(|one| one.ended.is_some())
            {
                kept.remove(&session.secret);
            }
        }
        let over = self
            .lock()
            .extract_if(|_, one| one.is_over())
            .collect::<Vec<_>>();
        for (secret, kept) in over {
            self.remove(secret, kept).await;
        }
        Ok(())
    }

    /// Returns who has the session, which goes on on another connection, and what has proven that.
    pub fn resume(
        &self,
        secret: &Secret,
        connection: u64,
    ) -> Option<(IdentityReference<'static>, Proof)> {
        let mut sessions = self.lock();
        let kept = sessions.get_mut(&fingerprint(secret))?;
        if kept.is_over() {
            return None;
        }
        (kept.connection, kept.ended) = (connection, None);
        Some((kept.identity.clone(), kept.proof.clone()))
    }

    /// Forgets a session that was logged out.
    #[boxed]
    pub async fn forget(&self, secret: &Secret) {
        let secret = fingerprint(secret);
        let forgotten = self.lock().remove(&secret);
        if let Some(kept) = forgotten {
            self.remove(
                secret,
                Kept {
                    is_logged_out: true,
                    ..kept
                },
            )
            .await;
        }
    }

    /// Takes note that the connection of sessions has ended.
    pub fn disconnected(&self, connection: u64, secrets: impl Iterator<Item = Secret>) {
        let mut sessions = self.lock();
        for secret in secrets {
            // It may go on elsewhere already.
            if let Some(kept) = sessions
                .get_mut(&fingerprint(&secret))
                .filter(|one| one.connection == connection)
            {
                kept.ended = Some(Instant::now());
            }
        }
    }
}

fn is_same(one: &IdentityReference<'_>, other: &IdentityReference<'_>) -> bool {
    matches!((one, other), (IdentityReference::User(one), IdentityReference::User(other)) | (IdentityReference::Role(one), IdentityReference::Role(other)) if one == other)
}

fn reference(identity: &Identity) -> Option<IdentityReference<'static>> {
    match identity {
        Identity::User { id, .. } => Some(IdentityReference::User(NamedReference::Key(*id))),
        Identity::Role { id, .. } => Some(IdentityReference::Role(NamedReference::Key(*id))),
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use bonsaidb_core::connection::SessionAuthentication;
    use bonsaidb_local::config::{Builder, StorageConfiguration};

    use super::*;

    #[tokio::test]
    async fn a_session_goes_on_for_whoever_knows_its_secret() {
        let folder = tempfile::tempdir().unwrap();
        let configuration = StorageConfiguration::new(folder.path().join("sessions"));
        let database = AsyncDatabase::open::<StoredSession>(configuration)
            .await
            .unwrap();
        let resuming = Resuming::open(database.clone(), None).await.unwrap();
        let identity = Identity::User {
            id: 7,
            username: "mate".to_owned(),
        };
        let session = Session {
            authentication: SessionAuthentication::Identity(Arc::new(identity)),
            ..Session::default()
        };
        let proof = Proof::default();
        let secret = resuming.keep(None, 1, &session, proof).await.unwrap();
        assert!(resuming.resume(&[1; 16], 2).is_none());
        let who = resuming.resume(&secret, 2);
        assert!(matches!(
            who,
            Some((IdentityReference::User(NamedReference::Key(7)), _))
        ));
        // The first connection ends later than the second one began.
        resuming.disconnected(1, [secret].into_iter());
        assert!(resuming.lock()[&fingerprint(&secret)].ended.is_none());
        resuming.disconnected(2, [secret].into_iter());
        assert!(resuming.lock()[&fingerprint(&secret)].ended.is_some());
        // The next server has it, too, until it is logged out.
        let next = Resuming::open(database.clone(), None).await.unwrap();
        assert!(next.resume(&secret, 1).is_some());
        next.forget(&secret).await;
        assert!(next.resume(&secret, 3).is_none());
        let next = Resuming::open(database, None).await.unwrap();
        assert!(next.resume(&secret, 3).is_none());
        let nobody = Session::default();
        let secret = next.keep(None, 1, &nobody, Proof::default()).await.unwrap();
        assert_eq!(secret, [0; 16]);
    }
}
