//! The sessions of a running storage: whom handles act for, and what they may do.
//!
//! A session ends when the last handle that acts for it is dropped. What it may do follows the changes of its user, its
//! groups and its roles: every check looks whether the administration database has changed since the last one. It
//! may do nothing once its token is deleted, or another session has changed its password.

use std::collections::HashMap;
use std::io;
use std::sync::atomic::AtomicBool;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex, OnceLock, Weak};
use std::time::{Duration, Instant};

use bonsaidb_core::circulate::Relay;
use bonsaidb_core::connection::{Session, SessionAuthentication, SessionId};
use bonsaidb_core::operations::{Needs, PubSubAction};
use bonsaidb_core::permissions::Permissions;

use super::Proof;
use super::grants::{Grants, grants_of};
use super::proof::has_passed;
use super::shared::Shared;
use crate::Error;
use crate::database::OpenDatabase;
use crate::jobs::Jobs;
use crate::sync::lock;

/// All live sessions that have an id, and the subscribers whose permissions may change.
#[derive(Clone, Debug, Default)]
pub(super) struct Sessions {
    live: Arc<Mutex<Live>>,
    listeners: Arc<Mutex<Vec<Weak<Listener>>>>,
    /// Whether a check of expiries is scheduled. It changes under the lock of the listeners.
    is_checking_expiries: Arc<AtomicBool>,
}

type Live = HashMap<SessionId, Weak<Kept>>;

/// A session under its id. It is there as long as a handle has it.
#[derive(Debug)]
struct Kept {
    id: SessionId,
    authentication: SessionAuthentication,
    proof: Arc<Mutex<Proof>>,
    sessions: Arc<Mutex<Live>>,
    /// Whether the challenge of the session was answered, right or wrong.
    #[cfg(feature = "token-authentication")]
    is_answered: AtomicBool,
}

impl Drop for Kept {
    fn drop(&mut self) {
        lock(&self.sessions).remove(&self.id);
    }
}

/// The session that a handle acts for.
#[derive(Debug)]
pub(super) struct SessionHandle {
    acting: Arc<Acting>,
    /// Keeps the session under its id, if it has one.
    kept: Option<Arc<Kept>>,
    /// The subscribers that were made by this handle.
    subscribers: Mutex<Vec<Arc<Listener>>>,
}

/// A subscriber that was made for a session.
#[derive(Debug)]
struct Listener {
    acting: Arc<Acting>,
    database: String,
    relay: Relay,
    subscriber: u64,
}

impl Listener {
    /// Ends the subscriptions that the session may not have any more, and the subscriber itself if the session is revoked.
    fn check(&self) {
        if self.acting.is_revoked() {
            return self.relay.disconnect(self.subscriber);
        }
        let session = self.acting.session();
        self.relay.retain_topics(self.subscriber, |topic| {
            let topic = [topic.to_vec()];
            let needs = Needs::Topics(PubSubAction::SubscribeTo, &topic);
            needs.check(Some(session), &self.database).is_ok()
        });
    }
}

/// Whom a handle or a subscriber acts for, and what it may do now.
pub(crate) struct Acting {
    first: Version,
    /// Where the permissions of an identity come from.
    source: Option<Source>,
}

/// What a session was at some time. The newest one counts; a handle returns references to all of them.
struct Version {
    session: Session,
    next: OnceLock<Box<Self>>,
}

struct Source {
    storage: Weak<Shared>,
    proof: Arc<Mutex<Proof>>,
    /// When the token of the proof expires, since 1970.
    expiry: Option<Duration>,
    /// Whether the program has added permissions of its own.
    has_given_permissions: bool,
    /// What is allowed beside that which the identity is granted.
    besides: Permissions,
    /// The number of commits of the administration database when the grants were last looked at.
    looked_at: AtomicU64,
    /// What the newest version was made of.
    grants: Mutex<Grants>,
    /// The session when its grants cannot be read.
    nothing: Session,
}

impl Sessions {
    /// Begins a session under a new id.
    pub fn begin(
        &self,
        storage: &Arc<Shared>,
        authentication: SessionAuthentication,
        proof: Proof,
    ) -> Result<SessionHandle, Error> {
        let mut live = lock(&self.live);
        let id = loop {
            let id =
                SessionId(getrandom::u64().map_err(|error| Error::Io(io::Error::other(error)))?);
            if !live.contains_key(&id) {
                break id;
            }
        };
        let kept = Arc::new(Kept {
            id,
            authentication,
            proof: Arc::new(Mutex::new(proof)),
            sessions: Arc::clone(&self.live),
            #[cfg(feature = "token-authentication")]
            is_answered: AtomicBool::new(false),
        });
        live.insert(id, Arc::downgrade(&kept));
        drop(live); // The handle may be dropped when it cannot be made.
        SessionHandle::kept(storage, kept, &Permissions::default())
    }

    /// Joins a live session, with `permissions` besides its own.
    pub fn join(
        &self,
        storage: &Arc<Shared>,
        id: SessionId,
        permissions: &Permissions,
    ) -> Result<Option<SessionHandle>, Error> {
        let kept = lock(&self.live).get(&id).and_then(Weak::upgrade);
        kept.map(|kept| SessionHandle::kept(storage, kept, permissions))
            .transpose()
    }
}

impl Sessions {
    /// Ends the subscriptions of expired tokens each second, for as long as a subscriber has a token that will expire.
    fn check_expiries(self, jobs: &Arc<Jobs>) {
        let again = Arc::downgrade(jobs);
        jobs.spawn_at(Instant::now() + Duration::from_secs(1), move || {
            let listeners = lock(&self.listeners);
            let expiring = listeners
                .iter()
                .filter_map(Weak::upgrade)
                .filter(|listener| listener.acting.expiry().is_some());
            let (expired, waiting) =
                expiring.partition::<Vec<_>, _>(|listener| has_passed(listener.acting.expiry()));
            self.is_checking_expiries
                .store(!waiting.is_empty(), Ordering::Relaxed);
            drop(listeners);
            for listener in expired {
                listener.check();
            }
            if let Some(jobs) = again.upgrade().filter(|_| !waiting.is_empty()) {
                self.check_expiries(&jobs);
            }
        });
    }

    /// Takes note that users, groups or roles may have changed.
    pub fn changed(&self, jobs: &Jobs) {
        let listeners = lock(&self.listeners);
        if !listeners.is_empty() {
            let listeners = listeners.clone();
            jobs.spawn(move || {
                for listener in listeners.iter().filter_map(Weak::upgrade) {
                    listener.check();
                }
            });
        }
    }
}

impl SessionHandle {
    /// A session that no other handle can join, and whose permissions stay as they are.
    pub fn unkept(session: Session) -> Self {
        let acting = Acting {
            first: session.into(),
            source: None,
        };
        Self::new(acting, None)
    }

    fn new(acting: Acting, kept: Option<Arc<Kept>>) -> Self {
        Self {
            acting: Arc::new(acting),
            kept,
            subscribers: Mutex::default(),
        }
    }

    fn kept(
        storage: &Arc<Shared>,
        kept: Arc<Kept>,
        permissions: &Permissions,
    ) -> Result<Self, Error> {
        let looked_at = storage.admin_commits();
        let proof = lock(&kept.proof).clone();
        let grants = grants_of(storage, &kept.authentication, &proof)?;
        let besides = if matches!(kept.authentication, SessionAuthentication::Identity(_)) {
            &storage.authenticated_permissions
        } else {
            &Permissions::default()
        };
        let besides = Permissions::merged([besides, permissions]);
        let session = Session {
            id: Some(kept.id),
            authentication: kept.authentication.clone(),
            permissions: grants.permissions(&besides),
        };
        let source = Source {
            storage: Arc::downgrade(storage),
            proof: Arc::clone(&kept.proof),
            expiry: proof.expiry,
            has_given_permissions: *permissions != Permissions::default(),
            besides,
            looked_at: AtomicU64::new(looked_at),
            grants: Mutex::new(grants),
            nothing: Session {
                permissions: Permissions::default(),
                ..session.clone()
            },
        };
        let acting = Acting {
            first: session.into(),
            source: Some(source),
        };
        Ok(Self::new(acting, Some(kept)))
    }

    pub fn session(&self) -> &Session {
        self.acting.session()
    }

    pub fn proof(&self) -> Proof {
        let kept = self.kept.as_ref();
        kept.map(|kept| lock(&kept.proof).clone())
            .unwrap_or_default()
    }

    #[cfg(feature = "password-hashing")]
    pub fn set_proof(&self, proof: Proof) {
        if let Some(kept) = &self.kept {
            *lock(&kept.proof) = proof;
        }
    }

    /// Returns whether the challenge of the session may be answered now, which is so once.
    #[cfg(feature = "token-authentication")]
    pub fn take_challenge(&self) -> bool {
        let kept = self.kept.as_ref();
        kept.is_some_and(|kept| !kept.is_answered.swap(true, Ordering::AcqRel))
    }

    pub fn acting(&self) -> &Arc<Acting> {
        &self.acting
    }

    /// Has a subscriber hear of the end of the session, and lose what the session may not do any more.
    pub fn add_subscriber(&self, sessions: &Sessions, data: &OpenDatabase, subscriber: u64) {
        let listener = Arc::new(Listener {
            acting: Arc::clone(&self.acting),
            database: data.name.clone(),
            relay: Relay::clone(&data.relay),
            subscriber,
        });
        if self.acting.source.is_some() {
            let mut listeners = lock(&sessions.listeners);
            if listeners.len().is_power_of_two() {
                listeners.retain(|listener| listener.strong_count() > 0);
            }
            listeners.push(Arc::downgrade(&listener));
            if self.acting.expiry().is_some()
                && !sessions.is_checking_expiries.swap(true, Ordering::Relaxed)
            {
                sessions.clone().check_expiries(&data.options.jobs);
            }
        }
        let mut subscribers = lock(&self.subscribers);
        if subscribers.len().is_power_of_two() {
            subscribers.retain(|one| one.relay.is_connected(one.subscriber));
        }
        subscribers.push(listener);
    }
}

impl Drop for SessionHandle {
    fn drop(&mut self) {
        for listener in lock(&self.subscribers).drain(..) {
            listener.relay.disconnect(listener.subscriber);
        }
    }
}

impl Acting {
    /// The session as it is now.
    pub fn session(&self) -> &Session {
        let Some(source) = &self.source else {
            return &self.first.session;
        };
        // Without a storage, there is nothing to be allowed.
        let Some(storage) = source
            .storage
            .upgrade()
            .filter(|_| !has_passed(source.expiry))
        else {
            return &source.nothing;
        };
        let commits = storage.admin_commits();
        if source.looked_at.load(Ordering::Acquire) != commits {
            let mut known = lock(&source.grants);
            let proof = lock(&source.proof).clone();
            let Ok(grants) = grants_of(&storage, &self.first.session.authentication, &proof) else {
                return &source.nothing;
            };
            if grants != *known {
                let session = Session {
                    permissions: grants.permissions(&source.besides),
                    ..self.first.session.clone()
                };
                let _ = self.newest().next.set(Box::new(session.into()));
                *known = grants;
            }
            source.looked_at.store(commits, Ordering::Release);
        }
        &self.newest().session
    }

    fn expiry(&self) -> Option<Duration> {
        self.source.as_ref()?.expiry
    }

    /// Whether all its permissions come from stored groups and from the configuration.
    pub fn has_only_grants(&self) -> bool {
        self.source
            .as_ref()
            .is_some_and(|source| !source.has_given_permissions)
    }

    pub fn is_revoked(&self) -> bool {
        self.session(); // It reads the grants again, if they may have changed.
        self.source
            .as_ref()
            .is_some_and(|source| has_passed(source.expiry) || lock(&source.grants).are_revoked())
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
        // One after the other: there may be many.
        let mut next = self.next.take();
        while let Some(mut version) = next {
            next = version.next.take();
        }
    }
}

impl std::fmt::Debug for Acting {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_tuple("Acting")
            .field(&self.newest().session)
            .finish()
    }
}
