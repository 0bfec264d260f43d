//! The in-memory table of login sessions, each with its user or role and its cached permissions, which are refreshed
//! when accounts change.
//!
//! A session ends when its last handle is dropped. Its permissions follow changes of its user, groups and roles: each
//! check compares the commit count of the admin database. It is revoked when its token is deleted or expires, or
//! another session changes its password.

use std::collections::HashMap;
use std::io;
#[cfg(feature = "token-authentication")]
use std::sync::atomic::AtomicBool;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex, OnceLock, Weak};
use std::time::Duration;

use bonsaidb_core::circulate::Relay;
use bonsaidb_core::connection::{Session, SessionAuthentication, SessionId};
use bonsaidb_core::permissions::Permissions;

use super::Proof;
use super::grants::Grants;
use super::proof::has_expired;
use super::subscriptions::{SessionSubscriber, Subscriptions};
use crate::sync::lock;
use crate::{Error, Result};

/// The stored accounts, from which sessions derive their permissions.
pub trait AccountStore: Send + Sync {
    /// Returns a number that changes whenever users, groups, roles or tokens may have changed.
    fn version(&self) -> u64;

    /// Reads the current grants of an identity.
    fn grants(
        self: Arc<Self>,
        authentication: &SessionAuthentication,
        proof: &Proof,
    ) -> Result<Grants>;
}

/// The live sessions that have an id.
pub struct Sessions {
    live: Arc<Mutex<SessionTable>>,
    storage: Weak<dyn AccountStore>,
    /// The permissions of every authenticated session.
    pub baseline: Permissions,
    subscriptions: Arc<Subscriptions>,
}

type SessionTable = HashMap<SessionId, Weak<Registration>>;

/// A registered session, which lives as long as any of its handles.
struct Registration {
    id: SessionId,
    authentication: SessionAuthentication,
    proof: Arc<Mutex<Proof>>,
    sessions: Arc<Mutex<SessionTable>>,
    /// Whether the session's token challenge was used, successfully or not.
    #[cfg(feature = "token-authentication")]
    is_challenge_used: AtomicBool,
}

impl Drop for Registration {
    fn drop(&mut self) {
        lock(&self.sessions).remove(&self.id);
    }
}

/// The session that a handle acts for.
pub struct SessionHandle {
    principal: Arc<Principal>,
    /// Keeps the session registered, if it has an id.
    registration: Option<Arc<Registration>>,
    /// The subscribers that were made by this handle.
    subscribers: Mutex<Vec<Arc<SessionSubscriber>>>,
}

/// The identity and current permissions of a handle or a subscriber.
pub struct Principal {
    first: Version,
    /// The source of the permissions, or `None` if they are fixed.
    source: Option<GrantSource>,
}

/// An append-only list of session states. The last is current; earlier ones stay because callers may borrow them.
struct Version {
    session: Session,
    next: OnceLock<Box<Self>>,
}

struct GrantSource {
    storage: Weak<dyn AccountStore>,
    proof: Arc<Mutex<Proof>>,
    /// The expiry of the proof's token, since the Unix epoch.
    expiry: Option<Duration>,
    /// Whether the program has added permissions of its own.
    has_extra_permissions: bool,
    /// Permissions in addition to the identity's grants.
    additional: Permissions,
    /// The commit count of the admin database when the grants were last read.
    admin_commits: AtomicU64,
    /// The grants of the newest version.
    grants: Mutex<Grants>,
    /// The session without permissions, for when it has expired or its grants are unreadable.
    denied: Session,
}

impl Sessions {
    pub fn new(
        storage: Weak<dyn AccountStore>,
        baseline: Permissions,
        subscriptions: Arc<Subscriptions>,
    ) -> Self {
        Self {
            live: Arc::default(),
            storage,
            baseline,
            subscriptions,
        }
    }

    /// Begins a session under a new id.
    pub fn begin(
        &self,
        authentication: SessionAuthentication,
        proof: Proof,
    ) -> Result<SessionHandle> {
        let mut live = lock(&self.live);
        let id = loop {
            let id =
                SessionId(getrandom::u64().map_err(|error| Error::Io(io::Error::other(error)))?);
            if !live.contains_key(&id) {
                break id;
            }
        };
        let registration = Arc::new(Registration {
            id,
            authentication,
            proof: Arc::new(Mutex::new(proof)),
            sessions: Arc::clone(&self.live),
            #[cfg(feature = "token-authentication")]
            is_challenge_used: AtomicBool::new(false),
        });
        live.insert(id, Arc::downgrade(&registration));
        drop(live); // A failure below drops the registration, which takes this lock.
        SessionHandle::registered(self, registration, &Permissions::default())
    }

    /// Joins a live session, with `permissions` besides its own.
    pub fn join(&self, id: SessionId, permissions: &Permissions) -> Result<Option<SessionHandle>> {
        let registration = lock(&self.live).get(&id).and_then(Weak::upgrade);
        registration
            .map(|registration| SessionHandle::registered(self, registration, permissions))
            .transpose()
    }
}

impl SessionHandle {
    /// Returns an unregistered session with fixed permissions.
    pub fn fixed(session: Session) -> Self {
        let principal = Principal {
            first: session.into(),
            source: None,
        };
        Self::new(principal, None)
    }

    fn new(principal: Principal, registration: Option<Arc<Registration>>) -> Self {
        Self {
            principal: Arc::new(principal),
            registration,
            subscribers: Mutex::default(),
        }
    }

    fn registered(
        sessions: &Sessions,
        registration: Arc<Registration>,
        permissions: &Permissions,
    ) -> Result<Self> {
        let storage = sessions
            .storage
            .upgrade()
            .ok_or(Error::InternalCommunication)?;
        let admin_commits = storage.version();
        let proof = lock(&registration.proof).clone();
        let grants = storage.grants(&registration.authentication, &proof)?;
        #[allow(clippy::match_wildcard_for_single_variants)] // Features add variants.
        let additional = match registration.authentication {
            SessionAuthentication::Identity(_) => &sessions.baseline,
            _ => &Permissions::default(),
        };
        let additional = Permissions::merged([additional, permissions]);
        let session = Session {
            id: Some(registration.id),
            authentication: registration.authentication.clone(),
            permissions: grants.permissions(&additional),
        };
        let source = GrantSource {
            storage: Weak::clone(&sessions.storage),
            proof: Arc::clone(&registration.proof),
            expiry: proof.expiry,
            has_extra_permissions: *permissions != Permissions::default(),
            additional,
            admin_commits: AtomicU64::new(admin_commits),
            grants: Mutex::new(grants),
            denied: Session {
                permissions: Permissions::default(),
                ..session.clone()
            },
        };
        let principal = Principal {
            first: session.into(),
            source: Some(source),
        };
        Ok(Self::new(principal, Some(registration)))
    }

    pub fn session(&self) -> &Session {
        self.principal.session()
    }

    /// Like [`Principal::is_revoked`], and also true after the session's own change of its password.
    pub fn has_stale_credentials(&self, storage: &impl AccountStore) -> bool {
        let session = self.session_in(storage); // It reads the grants again, if they may have changed.
        self.principal.source.as_ref().is_some_and(|source| {
            // The token has expired, or the grants cannot be read.
            std::ptr::eq(session, &raw const source.denied)
                || lock(&source.grants).are_revoked()
                || lock(&source.proof).has_changed_password()
        })
    }

    /// Like [`session`](Self::session). It writes no shared memory while the accounts are unchanged.
    #[inline]
    pub fn session_in(&self, storage: &impl AccountStore) -> &Session {
        match &self.principal.source {
            Some(source)
                if source.expiry.is_some()
                    || source.admin_commits.load(Ordering::Acquire) != storage.version() =>
            {
                self.session()
            }
            _ => &self.principal.newest().session,
        }
    }

    pub fn proof(&self) -> Proof {
        let registration = self.registration.as_ref();
        registration
            .map(|registration| lock(&registration.proof).clone())
            .unwrap_or_default()
    }

    #[cfg(feature = "password-hashing")]
    pub fn set_proof(&self, proof: Proof) {
        if let Some(registration) = &self.registration {
            *lock(&registration.proof) = proof;
        }
    }

    /// Consumes the session's token challenge. Only the first call returns `true`.
    #[cfg(feature = "token-authentication")]
    pub fn take_challenge(&self) -> bool {
        let registration = self.registration.as_ref();
        registration.is_some_and(|registration| {
            !registration.is_challenge_used.swap(true, Ordering::AcqRel)
        })
    }

    pub fn principal(&self) -> &Arc<Principal> {
        &self.principal
    }

    /// Binds a subscriber to the lifetime and the permissions of the session.
    pub fn add_subscriber(
        &self,
        sessions: &Sessions,
        database: &str,
        relay: &Relay,
        subscriber: u64,
    ) {
        let entry = Arc::new(SessionSubscriber {
            principal: Arc::clone(&self.principal),
            database: database.to_owned(),
            relay: relay.clone(),
            subscriber,
        });
        if self.principal.source.is_some() {
            sessions.subscriptions.add(&entry);
        }
        let mut subscribers = lock(&self.subscribers);
        if subscribers.len().is_power_of_two() {
            subscribers.retain(|one| one.relay.is_connected(one.subscriber));
        }
        subscribers.push(entry);
    }
}

impl Drop for SessionHandle {
    fn drop(&mut self) {
        for entry in lock(&self.subscribers).drain(..) {
            entry.relay.disconnect(entry.subscriber);
        }
    }
}

impl Principal {
    /// Returns the session with its current permissions.
    pub fn session(&self) -> &Session {
        let Some(source) = &self.source else {
            return &self.first.session;
        };
        // A closed storage or an expired token allows nothing.
        let Some(storage) = source
            .storage
            .upgrade()
            .filter(|_| !has_expired(source.expiry))
        else {
            return &source.denied;
        };
        let commits = storage.version();
        if source.admin_commits.load(Ordering::Acquire) != commits {
            let mut known = lock(&source.grants);
            let proof = lock(&source.proof).clone();
            let Ok(grants) =
                Arc::clone(&storage).grants(&self.first.session.authentication, &proof)
            else {
                return &source.denied;
            };
            if grants != *known {
                let session = Session {
                    permissions: grants.permissions(&source.additional),
                    ..self.first.session.clone()
                };
                let _ = self.newest().next.set(Box::new(session.into()));
                *known = grants;
            }
            source.admin_commits.store(commits, Ordering::Release);
        }
        &self.newest().session
    }

    pub fn expiry(&self) -> Option<Duration> {
        self.source.as_ref()?.expiry
    }

    /// Whether all its permissions come from stored groups and from the configuration.
    pub fn has_only_grants(&self) -> bool {
        self.source
            .as_ref()
            .is_some_and(|source| !source.has_extra_permissions)
    }

    pub fn is_revoked(&self) -> bool {
        self.session(); // It reads the grants again, if they may have changed.
        self.source
            .as_ref()
            .is_some_and(|source| has_expired(source.expiry) || lock(&source.grants).are_revoked())
    }

    fn newest(&self) -> &Version {
        let mut newest = &self.first;
        while let Some(next) = newest.next.get() {
            newest = next;
        }
        newest
    }
}

impl From<Session> for Version {
    fn from(session: Session) -> Self {
        Self {
            session,
            next: OnceLock::new(),
        }
    }
}

impl Drop for Version {
    fn drop(&mut self) {
        // Iterate, since recursion could overflow the stack.
        let mut next = self.next.take();
        while let Some(mut version) = next {
            next = version.next.take();
        }
    }
}

impl std::fmt::Debug for Principal {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_tuple("Principal")
            .field(&self.newest().session)
            .finish()
    }
}
