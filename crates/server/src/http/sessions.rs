//! HTTP sessions: the identities behind tokens and cookies.
//!
//! What is stored decides at each request: a token that was deleted, or a password that was changed, ends a session at once. Only
//! the handle that acts for it is kept in memory.

use std::collections::HashMap;
use std::sync::{Mutex, MutexGuard};
use std::time::{Duration, Instant};

use bonsaidb_core::Error;
use bonsaidb_core::admin::{AuthenticationToken, User};
use bonsaidb_core::connection::{
    AsyncConnection, AsyncStorageConnection, HasSession, Identity, IdentityReference, ReadLevel,
    SensitiveString,
};
use bonsaidb_core::schema::{NamedReference, SerializedCollection};
use bonsaidb_local::{AsyncDatabase, AsyncStorage};
use data_encoding::BASE64URL_NOPAD;

use crate::quota::Principal;
use crate::resuming::fingerprint;
use crate::sync::lock;
use crate::web_session::WebSession;

/// How many sessions are kept in memory; the others are read again.
const KNOWN_MAX: usize = 10_000;
/// How long a ticket is good for, and how many there may be.
const TICKET_LASTS: Duration = Duration::from_secs(30);
const TICKETS_MAX: usize = 10_000;
/// How many of them one identity may have.
const TICKETS_EACH: usize = 256;
/// How long the first administrator has time.
const FIRST_LASTS: Duration = Duration::from_secs(30 * 60);
/// What the tokens of sessions begin with.
const PREFIX: &str = "bdb_session_";

/// The sessions of those who ask by HTTP.
#[derive(Debug)]
pub(crate) struct WebSessions {
    storage: AsyncStorage,
    /// That of users and tokens.
    admin: AsyncDatabase,
    /// That of sessions.
    hosted: AsyncDatabase,
    state: Mutex<State>,
}

#[derive(Debug, Default)]
struct State {
    known: HashMap<u128, Known>,
    tickets: HashMap<u128, (Known, Principal, Instant)>,
    /// What the secret of the first administrator is known by, and since when.
    first: Option<(u128, Instant)>,
}

/// A session that was proven.
#[derive(Clone, Debug)]
pub(super) struct Known {
    /// What acts for it.
    pub storage: AsyncStorage,
    proof: Proof,
}

#[derive(Clone, Debug)]
enum Proof {
    /// The id of a token.
    Token(u64),
    Session(WebSession),
}

impl WebSessions {
    pub async fn new(storage: AsyncStorage, hosted: AsyncDatabase) -> Self {
        Self {
            admin: storage.admin().await,
            storage,
            hosted,
            state: Mutex::default(),
        }
    }

    fn lock(&self) -> MutexGuard<'_, State> {
        lock(&self.state)
    }

    /// Finds the session that a text proves, which is a token of a program or one of a session.
    pub(super) async fn find(
        &self,
        anonymous: &AsyncStorage,
        text: &str,
    ) -> Result<Option<Known>, Error> {
        let secret = fingerprint(text.as_bytes());
        let known = self.lock().known.get(&secret).cloned();
        let known = match known {
            Some(known) => known,
            None => match self.prove(anonymous, text, secret).await? {
                Some(known) => known,
                None => return Ok(None),
            },
        };
        let goes_on = if self.storage.as_blocking().is_node() {
            self.is_known(&known).await? // Another node may have ended it.
        } else {
            self.goes_on(&known).await?
        };
        if !goes_on {
            self.lock().known.remove(&secret);
            return Ok(None);
        }
        self.keep(secret, &known);
        Ok(Some(known))
    }

    fn keep(&self, secret: u128, known: &Known) {
        let mut state = self.lock();
        if !state.known.contains_key(&secret) {
            if state.known.len() >= KNOWN_MAX {
                let others = std::mem::take(&mut state.known);
                drop(state);
                drop(others); // Not under the lock.
                state = self.lock();
            }
            state.known.insert(secret, known.clone());
        }
    }

    async fn prove(
        &self,
        anonymous: &AsyncStorage,
        text: &str,
        secret: u128,
    ) -> Result<Option<Known>, Error> {
        if text.starts_with(PREFIX) {
            let mut session = WebSession::get_async(&secret, &self.hosted).await?;
            if session.is_none() {
                // Another node may have begun it a moment ago.
                session = WebSession::get_async(
                    &secret,
                    &self.hosted.with_read_level(ReadLevel::Current),
                )
                .await?;
            }
            let Some(session) = session else {
                return Ok(None);
            };
            let session = session.contents;
            let user = IdentityReference::User(NamedReference::Key(session.user));
            return match self.storage.assume_identity(user).await {
                Ok(storage) => {
                    let proof = Proof::Session(session);
                    Ok(Some(Known { storage, proof }))
                }
                Err(Error::InvalidCredentials) => Ok(None),
                Err(error) => Err(error),
            };
        }
        let Some((id, token)) = AuthenticationToken::from_text(text) else {
            return Ok(None);
        };
        match anonymous.authenticate_with_token(id, &token).await {
            Ok(storage) => {
                let proof = Proof::Token(id);
                Ok(Some(Known { storage, proof }))
            }
            Err(Error::InvalidCredentials) => Ok(None),
            Err(error) => Err(error),
        }
    }

    /// Whether a session has not ended meanwhile.
    pub(super) async fn is_known(&self, known: &Known) -> Result<bool, Error> {
        if let Proof::Session(session) = &known.proof
            && WebSession::get_async(&session.secret, &self.hosted)
                .await?
                .is_none()
        {
            return Ok(false);
        }
        self.goes_on(known).await
    }

    async fn goes_on(&self, known: &Known) -> Result<bool, Error> {
        match &known.proof {
            Proof::Token(id) => {
                // In a cluster, the read waits until this node has the accounts of now.
                let token = AuthenticationToken::get_async(id, &self.admin).await?;
                Ok(token.is_some() && !known.storage.as_blocking().is_revoked())
            }
            Proof::Session(session) => {
                let user = User::get_async(&session.user, &self.admin).await?;
                Ok(user.is_some_and(|user| session.counts_for(&user.contents)))
            }
        }
    }

    /// Begins a session for the handle that a login by password has given. Returns what proves it.
    pub(super) async fn begin(
        &self,
        storage: AsyncStorage,
    ) -> Result<(SensitiveString, Known), Error> {
        let identity = storage.session().and_then(|session| session.identity());
        let Some(Identity::User { id, .. }) = identity else {
            return Err(Error::InvalidCredentials);
        };
        let id = *id;
        self.begin_for(storage, id).await
    }

    /// Begins a session of a user who has just proven to be that.
    pub(super) async fn begin_as(&self, id: u64) -> Result<(SensitiveString, Known), Error> {
        let user = IdentityReference::User(NamedReference::Key(id));
        self.begin_for(self.storage.assume_identity(user).await?, id)
            .await
    }

    async fn begin_for(
        &self,
        storage: AsyncStorage,
        id: u64,
    ) -> Result<(SensitiveString, Known), Error> {
        let user = User::get_async(&id, &self.admin).await?;
        let user = user.ok_or(Error::InvalidCredentials)?;
        self.forget_old().await?;
        let text = SensitiveString(format!("{PREFIX}{}", random()?));
        let session = WebSession::begin(&text, id, &user.contents);
        session.clone().push_into_async(&self.hosted).await?;
        let proof = Proof::Session(session);
        let known = Known { storage, proof };
        self.keep(fingerprint(text.as_bytes()), &known);
        Ok((text, known))
    }

    /// Deletes some of the sessions that are over.
    async fn forget_old(&self) -> Result<(), Error> {
        let after = fingerprint(random()?.as_bytes());
        let some = WebSession::list_async(after.., &self.hosted)
            .limit(10)
            .await?;
        for session in some.iter().filter(|session| session.contents.is_over()) {
            self.remove(session.contents.secret).await?;
        }
        Ok(())
    }

    async fn remove(&self, secret: u128) -> Result<(), Error> {
        let sessions = self.hosted.collection::<WebSession>();
        if let Some(found) = sessions.get(&secret).await? {
            match sessions.delete(&found).await {
                Err(Error::DocumentNotFound(..) | Error::DocumentConflict(..)) => {}
                deleted => deleted?,
            }
        }
        Ok(())
    }

    /// Ends a session. A token of a program stays what it is.
    pub(super) async fn end(&self, known: &Known) -> Result<(), Error> {
        if let Proof::Session(session) = &known.proof {
            self.lock().known.remove(&session.secret);
            self.remove(session.secret).await?;
        }
        Ok(())
    }

    /// Returns a text that stands for a session once, unless there are too many.
    pub(super) fn give_ticket(&self, known: Known) -> Result<Option<String>, Error> {
        let text = random()?;
        let owner = Principal::of(
            known
                .storage
                .session()
                .and_then(|session| session.identity()),
        );
        let mut state = self.lock();
        let now = Instant::now();
        state
            .tickets
            .retain(|_, (_, _, made)| now < *made + TICKET_LASTS);
        let own = state
            .tickets
            .values()
            .filter(|(_, other, _)| *other == owner)
            .count();
        if own >= TICKETS_EACH || state.tickets.len() >= TICKETS_MAX {
            return Ok(None);
        }
        state
            .tickets
            .insert(fingerprint(text.as_bytes()), (known, owner, now));
        Ok(Some(text))
    }

    /// Returns the session that a ticket stands for, which is of no use afterwards.
    pub(super) async fn take_ticket(&self, text: &str) -> Result<Option<Known>, Error> {
        let ticket = self.lock().tickets.remove(&fingerprint(text.as_bytes()));
        match ticket {
            Some((known, _, made)) if made.elapsed() < TICKET_LASTS => {
                Ok(self.is_known(&known).await?.then_some(known))
            }
            _ => Ok(None),
        }
    }

    /// Returns a secret by which the first administrator can be created, unless there are users.

    pub async fn await_first(&self) -> Result<Option<String>, Error> {
        if User::all_async(&self.admin).limit(1).count().await? > 0 {
            return Ok(None);
        }
        let secret = random()?;
        let first = (fingerprint(secret.as_bytes()), Instant::now());
        self.lock().first = Some(first);
        self.storage.as_blocking().prepare_passwords();
        Ok(Some(secret))
    }

    pub(super) async fn awaits_first(&self) -> bool {
        let first = self.lock().first;
        if first.is_none_or(|(_, since)| since.elapsed() >= FIRST_LASTS) {
            return false;
        }
        // There may be users by another way.
        let users = User::all_async(&self.admin).limit(1).count().await;
        let awaits = users.is_ok_and(|users| users == 0);
        if !awaits {
            self.lock().first = None;
        }
        awaits
    }

    /// Creates the first administrator, and returns its id, unless the secret is not the one that is awaited.
    pub(super) async fn create_first(
        &self,
        secret: &str,
        username: &str,
        password: SensitiveString,
    ) -> Result<Option<u64>, Error> {
        let first = self.lock().first;
        let is_right = first.is_some_and(|(awaited, since)| {
            awaited == fingerprint(secret.as_bytes()) && since.elapsed() < FIRST_LASTS
        });
        if !is_right {
            return Ok(None);
        }
        let created = self.storage.create_first_administrator(username, password);
        let created = created.await?;
        self.lock().first = None;
        Ok(created)
    }
}

/// Returns a text that cannot be guessed.
fn random() -> Result<String, Error> {
    let mut random = [0; 32];
    getrandom::fill(&mut random).map_err(Error::no_entropy)?;
    Ok(BASE64URL_NOPAD.encode(&random))
}
