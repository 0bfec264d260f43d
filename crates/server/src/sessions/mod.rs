//! The session store: it maps the secrets that clients present to storage handles, across connections, restarts and nodes.
//!
//! A *resumable* session belongs to one connection of the wire protocol at a time. A *bearer* session is presented with each HTTP request.
//!
//! 1. The store keeps only fingerprints of secrets, in memory and on disk. A secret of one kind never opens a session of the other.
//! 2. The storage alone decides whether credentials are revoked, from the credential that a session records. The store adds logout and expiry.
//! 3. A cached handle is always revalidated: an HTTP session reads its record again after any commit of records, and in a
//!    cluster at each use. So a logout takes effect at once.
//! 4. In a cluster, the record of a resumable session names the node that owns and expires it.

mod last_bearer;
mod records;
#[cfg(test)]
mod tests;

use std::collections::HashMap;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};

use bonsaidb_core::admin::{AuthenticationToken, User};
use bonsaidb_core::connection::{
    AsyncStorageConnection, HasSession, Identity, IdentityReference, ReadLevel,
};
use bonsaidb_core::document::DocumentId;
use bonsaidb_core::internal::boxed;
use bonsaidb_core::internal::request::write::{Modification, Mutation, Target};
use bonsaidb_core::schema::{Collection, NamedCollection, NamedReference, SerializedCollection};
use bonsaidb_core::transaction::{Operation, Transaction};
use bonsaidb_core::{Error, Result};
use bonsaidb_engine::sync::lock;
use bonsaidb_local::internal::Credentials;
use bonsaidb_local::{AsyncDatabase, AsyncStorage};
use bonsaidb_wire::Secret;

pub use self::last_bearer::LastBearer;
pub use self::records::fingerprint;
pub(crate) use self::records::{StoredSession, WebSession};

/// The time in which a session can be resumed after its connection, or the server, has ended.
const RESUME_WINDOW: Duration = Duration::from_secs(600);
/// The maximum number of resumable sessions.
const RESUMABLE_MAX: usize = 100_000;
/// The limit per identity, which applies when half of that number is reached.
const RESUMABLE_PER_IDENTITY: usize = 100;
/// The capacity of the cache of bearer sessions, which is cleared when it is full.
const BEARERS_MAX: usize = 10_000;
const RENEWAL_INTERVAL_S: u64 = 24 * 60 * 60;
/// The prefix that distinguishes the secret of an HTTP session from an authentication token.
const WEB_PREFIX: &str = "bdb_session_";

/// The sessions of a server, by the fingerprints of their secrets.
#[derive(Debug)]
pub struct SessionStore {
    storage: AsyncStorage,
    records: AsyncDatabase,
    resumable: Mutex<HashMap<u128, Resumable>>,
    bearers: Mutex<HashMap<u128, BearerSession>>,
}

#[derive(Debug)]
struct Resumable {
    record: StoredSession,
    state: Attachment,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Attachment {
    Connection(u64),
    DetachedAt(Instant),
    /// The record still has to be deleted.
    LoggedOut,
}

/// The session of an authentication token, or of an HTTP login.
pub type BearerSession = Arc<Bearer>;

/// The state of a [`BearerSession`].
#[derive(Debug)]
pub struct Bearer {
    pub storage: AsyncStorage,
    /// The key of the [`WebSession`]. A token has none.
    pub record: Option<u128>,
    /// The commit count before the record was last read, and its expiry: 0 if it is gone.
    confirmed: Mutex<(Option<u64>, u64)>,
    /// The time of the last attempt to extend it, in minutes since the Unix epoch.
    renewed_minute: AtomicU64,
}

impl Resumable {
    fn detached(record: StoredSession) -> Self {
        let state = Attachment::DetachedAt(Instant::now());
        Self { record, state }
    }

    fn is_expired(&self) -> bool {
        match self.state {
            Attachment::Connection(_) => false,
            Attachment::DetachedAt(time) => time.elapsed() >= RESUME_WINDOW,
            Attachment::LoggedOut => true,
        }
    }
}

impl SessionStore {
    /// Loads the resumable sessions that this server owned before its restart.
    pub(crate) async fn open(
        storage: &AsyncStorage,
        records: &AsyncDatabase,
        node: Option<u64>,
    ) -> Result<Self> {
        let stored = StoredSession::all_async(records).await?.into_iter();
        let own = stored.filter(|record| node.is_none() || record.contents.node == node);
        let own = own.map(|record| (record.header.id, Resumable::detached(record.contents)));
        Ok(Self {
            storage: storage.clone(),
            records: records.clone(),
            resumable: Mutex::new(own.collect()),
            bearers: Mutex::default(),
        })
    }

    /// Makes the session of `storage` resumable. Returns its secret, or zeros if it is anonymous or a limit is reached.
    #[boxed]
    pub(crate) async fn attach(
        &self,
        node: Option<u64>,
        connection: u64,
        storage: &AsyncStorage,
    ) -> Result<Secret> {
        let mut secret = Secret::default();
        let Some(identity) = identity_of(storage) else {
            return Ok(secret);
        };
        getrandom::fill(&mut secret).map_err(Error::no_entropy)?;
        let record = StoredSession {
            secret_hash: fingerprint(secret),
            identity,
            node,
            proof: Credentials(storage).proof(),
        };
        let count = lock(&self.resumable).len();
        if count.is_power_of_two() || count >= RESUMABLE_MAX / 2 {
            self.delete_expired().await;
        }
        if !self.try_insert(record.clone(), Attachment::Connection(connection)) {
            return Ok(Secret::default());
        }
        if let Err(error) = record.push_into_async(&self.records).await {
            tracing::warn!(error = %error.error, "a session cannot be resumed after a restart");
        }
        Ok(secret)
    }

    fn try_insert(&self, record: StoredSession, state: Attachment) -> bool {
        let mut all = lock(&self.resumable);
        let is_own =
            |other: &&Resumable| is_same_identity(&other.record.identity, &record.identity);
        let mut own = all.values().filter(is_own);
        let fits = all.len() < RESUMABLE_MAX / 2
            || (all.len() < RESUMABLE_MAX && own.nth(RESUMABLE_PER_IDENTITY).is_none());
        if fits {
            all.insert(record.secret_hash, Resumable { record, state });
        }
        fits
    }

    /// Moves a session to `connection`. Fails with `InvalidCredentials` if it is unknown, expired or revoked.
    #[boxed]
    pub(crate) async fn resume(
        &self,
        node: Option<u64>,
        connection: u64,
        secret: &Secret,
    ) -> Result<AsyncStorage> {
        if let Some(node) = node {
            self.take_over(node, fingerprint(secret)).await?;
        }
        let record = match lock(&self.resumable).get_mut(&fingerprint(secret)) {
            Some(session) if !session.is_expired() => {
                session.state = Attachment::Connection(connection);
                session.record.clone()
            }
            _ => return Err(Error::InvalidCredentials),
        };
        let restored = Credentials(&self.storage)
            .resume_session(record.identity, record.proof)
            .await;
        // The connection does not get the session, so it would never detach it.
        match restored.inspect_err(|_| self.detach(connection, secret)) {
            Err(error) if !error.is_unavailable() => Err(Error::InvalidCredentials),
            restored => restored,
        }
    }

    /// Takes a session over from the node that owns it, or forgets one that has ended there.
    async fn take_over(&self, node: u64, key: u128) -> Result<()> {
        let records = self.records.clone();
        let current = records.with_read_level(ReadLevel::Current);
        let found = match StoredSession::get_async(&key, &current).await {
            // In single-leader mode, a replica keeps serving without its leader.
            Err(error) if error.is_unavailable() => {
                StoredSession::get_async(&key, &records).await?
            }
            found => found?,
        };
        match found {
            None => drop(lock(&self.resumable).remove(&key)),
            Some(found) if found.contents.node == Some(node) => {}
            Some(mut found) => {
                found.contents.node = Some(node);
                lock(&self.resumable).insert(key, Resumable::detached(found.contents.clone()));
                // The client does not wait for a leader. If this fails, the session cannot move again.
                tokio::spawn(async move { found.update_async(&records).await });
            }
        }
        Ok(())
    }

    /// Starts the resume window of a session, unless it has moved to another connection.
    pub(crate) fn detach(&self, connection: u64, secret: &Secret) {
        if let Some(session) = lock(&self.resumable).get_mut(&fingerprint(secret))
            && session.state == Attachment::Connection(connection)
        {
            session.state = Attachment::DetachedAt(Instant::now());
        }
    }

    /// Ends a resumable session.
    pub(crate) async fn log_out(&self, secret: &Secret) {
        let session = lock(&self.resumable).remove(&fingerprint(secret));
        if let Some(mut session) = session {
            session.state = Attachment::LoggedOut;
            self.delete(session).await;
        }
    }

    /// Deletes expired sessions, so that no other node resumes them, and starts the resume window for those of lost nodes.
    #[cfg(feature = "cluster")]
    pub(crate) async fn sweep(&self, own: u64, is_lost: impl Fn(u64) -> bool) -> Result<()> {
        for record in StoredSession::all_async(&self.records).await? {
            let (key, record) = (record.header.id, record.contents);
            let mut all = lock(&self.resumable);
            if record.node == Some(own) || is_lost(record.node.unwrap_or_default()) {
                all.entry(key).or_insert(Resumable::detached(record));
            } else if let Some(Attachment::DetachedAt(_)) = all.get(&key).map(|one| one.state) {
                all.remove(&key);
            }
        }
        self.delete_expired().await;
        Ok(())
    }

    async fn delete_expired(&self) {
        let expired = lock(&self.resumable)
            .extract_if(|_, session| session.is_expired())
            .collect::<Vec<_>>();
        for (_, session) in expired {
            self.delete(session).await;
        }
    }

    /// Deletes the record of an ended session, unless another node has taken it over. A failure is retried by a later sweep.
    #[boxed]
    async fn delete(&self, session: Resumable) {
        let (key, node) = (session.record.secret_hash, session.record.node);
        let is_logged_out = session.state == Attachment::LoggedOut;
        let deleted = match StoredSession::get_async(&key, &self.records).await {
            Ok(Some(found)) if is_logged_out || found.contents.node == node => {
                found.delete_async(&self.records).await
            }
            found => found.map(drop),
        };
        if let Err(error) = deleted {
            tracing::warn!(%error, "the record of an ended session could not be deleted");
            lock(&self.resumable).entry(key).or_insert(session);
        }
    }

    /// Stores an HTTP session for the user of `login`. Returns its secret, which contains the unguessable text `random`.
    #[boxed]
    pub async fn create_bearer(&self, login: &AsyncStorage, random: &str) -> Result<String> {
        let Some(IdentityReference::User(user)) = identity_of(login) else {
            return Err(Error::InvalidCredentials);
        };
        let user = User::load_async(user, &self.storage.admin().await).await?;
        // The session must not be bound to a password that was set after the login.
        let user = user.filter(|_| !Credentials(login).is_revoked());
        let user = user.ok_or(Error::InvalidCredentials)?;
        let secret = format!("{WEB_PREFIX}{random}");
        let record = WebSession::new(&secret, user.header.id, &user.contents);
        // Each login deletes the expired records in a random sample.
        let sample = WebSession::list_async(record.secret_hash.., &self.records).limit(10);
        for other in sample.await? {
            if other.contents.is_expired() {
                self.delete_web(other.header.id).await?;
            }
        }
        record.push_into_async(&self.records).await?;
        Ok(secret)
    }

    /// Deletes all HTTP sessions of a user. It reads those of all users.
    #[boxed]
    pub async fn delete_web_of(&self, user: u64) -> Result<()> {
        let mut next = Some(0);
        while let Some(start) = next {
            let page = WebSession::list_async(start.., &self.records)
                .limit(1_000)
                .await?;
            next = page.last().and_then(|last| last.header.id.checked_add(1));
            for session in page.iter().filter(|session| session.contents.user == user) {
                self.delete_web(session.header.id).await?;
            }
        }
        Ok(())
    }

    /// Like [`find_bearer`](Self::find_bearer), with the cache of a connection.
    pub async fn find_cached_bearer(
        &self,
        last: &LastBearer,
        anonymous: &AsyncStorage,
        secret: &str,
    ) -> Result<Option<BearerSession>> {
        let found = match last.get(secret) {
            Some(session) if self.is_valid(&session).await? => Some(session),
            _ => self
                .find_bearer(anonymous, secret)
                .await?
                .inspect(|session| last.set(secret, session)),
        };
        Ok(found.inspect(|session| self.renew(session)))
    }

    /// Extends an HTTP session in the background, once a day. An update cannot bring back a record that a logout has deleted.
    fn renew(&self, session: &Bearer) {
        let (Some(key), now) = (session.record, records::now()) else {
            return;
        };
        let expires_at = now + records::WEB_SESSION_LIFETIME.as_secs();
        if lock(&session.confirmed).1 + RENEWAL_INTERVAL_S < expires_at
            && session.renewed_minute.swap(now / 60, Ordering::Relaxed) != now / 60
        {
            let records = self.records.clone();
            tokio::spawn(async move {
                let mut record = WebSession::get_async(&key, &records).await.ok()??;
                record.contents.expires_at = expires_at;
                record.update_async(&records).await.ok() // After a failure, a later request tries again.
            });
        }
    }

    /// Returns the session of an authentication token or of an HTTP session's secret, if it is valid.
    #[boxed]
    pub async fn find_bearer(
        &self,
        anonymous: &AsyncStorage,
        secret: &str,
    ) -> Result<Option<BearerSession>> {
        let key = fingerprint(secret);
        let cached = lock(&self.bearers).get(&key).cloned();
        if let Some(session) = cached {
            if self.is_valid(&session).await? {
                return Ok(Some(session));
            }
            lock(&self.bearers).remove(&key);
            return Ok(None);
        }
        let session = match self.load_bearer(anonymous, secret).await {
            Ok(session) if self.is_valid(&session).await? => session,
            Ok(_) | Err(Error::InvalidCredentials) => return Ok(None),
            Err(error) => return Err(error),
        };
        let mut bearers = lock(&self.bearers);
        let _evicted = (bearers.len() >= BEARERS_MAX).then(|| std::mem::take(&mut *bearers));
        bearers.insert(key, session.clone());
        drop(bearers); // The evicted handles are dropped outside the lock.
        Ok(Some(session))
    }

    #[boxed]
    async fn load_bearer(&self, anonymous: &AsyncStorage, secret: &str) -> Result<BearerSession> {
        let record = secret.starts_with(WEB_PREFIX).then(|| fingerprint(secret));
        let storage = if let Some(key) = &record {
            let mut found = WebSession::get_async(key, &self.records).await?;
            if found.is_none() {
                // Another node may have created it a moment ago.
                let current = self.records.with_read_level(ReadLevel::Current);
                found = WebSession::get_async(key, &current).await?;
            }
            let found = found.ok_or(Error::InvalidCredentials)?.contents;
            Credentials(&self.storage).await_accounts().await?;
            let user = IdentityReference::user(found.user)?;
            Credentials(&self.storage)
                .resume_session(user, found.proof())
                .await?
        } else {
            let token = AuthenticationToken::from_text(secret);
            let (id, token) = token.ok_or(Error::InvalidCredentials)?;
            anonymous.authenticate_with_token(id, &token).await?
        };
        Ok(Arc::new(Bearer {
            storage,
            record,
            confirmed: Mutex::default(),
            renewed_minute: AtomicU64::new(0),
        }))
    }

    /// Returns whether a session is neither revoked, expired nor logged out.
    pub async fn is_valid(&self, session: &BearerSession) -> Result<bool> {
        if let Some(key) = &session.record {
            let commits = self.records.as_blocking().commit_count();
            let (confirmed, mut expires_at) = *lock(&session.confirmed);
            if commits.is_none() || commits != confirmed {
                expires_at = self.read_expiry(*key).await?;
                *lock(&session.confirmed) = (commits, expires_at);
            }
            if records::now() >= expires_at {
                return Ok(false);
            }
        }
        Credentials(&self.storage).await_accounts().await?;
        // Unlike a connection, an HTTP session does not survive its own change of the password.
        Ok(!Credentials(&session.storage).are_stale())
    }

    #[boxed]
    async fn read_expiry(&self, key: u128) -> Result<u64> {
        let record = WebSession::get_async(&key, &self.records).await?;
        Ok(record.map_or(0, |record| record.contents.expires_at))
    }

    /// Ends an HTTP session. An authentication token stays valid.
    pub async fn log_out_bearer(&self, session: &BearerSession) -> Result<()> {
        match session.record {
            Some(key) => self.delete_web(key).await,
            None => Ok(()),
        }
    }

    #[boxed]
    async fn delete_web(&self, key: u128) -> Result<()> {
        let _cached = lock(&self.bearers).remove(&key);
        // In any revision, since a request may be extending it.
        let deletion = Modification::new(
            Target::Id(DocumentId::new::<u128, _>(&key)?),
            Mutation::Delete,
        );
        let deletion =
            Transaction::from(Operation::modify(WebSession::collection_name(), deletion));
        match deletion.apply_async(&self.records).await {
            Err(Error::DocumentNotFound(..)) => Ok(()),
            deleted => deleted.map(drop),
        }
    }
}

fn identity_of(storage: &AsyncStorage) -> Option<IdentityReference<'static>> {
    match storage.session()?.identity()? {
        Identity::User { id, .. } => Some(IdentityReference::User(NamedReference::Key(*id))),
        Identity::Role { id, .. } => Some(IdentityReference::Role(NamedReference::Key(*id))),
        _ => None,
    }
}

fn is_same_identity(one: &IdentityReference<'_>, other: &IdentityReference<'_>) -> bool {
    matches!(
        (one, other),
        (IdentityReference::User(one), IdentityReference::User(other))
            | (IdentityReference::Role(one), IdentityReference::Role(other))
            if one == other
    )
}
