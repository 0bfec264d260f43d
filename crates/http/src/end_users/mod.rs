//! End users: accounts that visitors create themselves, each with a profile in the application's database.
//!
//! An end user is a `User` of `_admin` with an id in `END_USER_IDS`, and an [`EndUser`] record with the same id. All durable
//! state is in those documents, so any node of a cluster can continue what another has begun. Rate limits are per node.

pub mod account;
mod audit;
mod cascade;
mod handle;
mod links;
mod lookup;
mod mail;
#[cfg(feature = "oidc")]
pub mod oidc;
mod policy;
mod rate_limits;
pub mod record;
mod recovery;
mod settings;
mod sign_up;
#[cfg(feature = "smtp")]
mod smtp;

use std::collections::HashSet;
use std::sync::{Arc, Mutex, OnceLock};

use bonsaidb_core::Error;
use bonsaidb_core::connection::{AsyncStorageConnection, HasSchema, ReadLevel, SensitiveString};
use bonsaidb_local::AsyncDatabase;
use bonsaidb_local::internal::{Credentials, Hashers, Limits};
use bonsaidb_server::internal::ServerState;
use tokio::sync::{OwnedSemaphorePermit, Semaphore};
use tokio::task::JoinHandle;

pub use self::audit::Orphans;
pub use self::handle::Accounts;
use self::mail::Outbox;
pub use self::mail::{Mail, MailError, MailPurpose, Mailer};
use self::record::EndUser;
pub use self::settings::{EndUsersExt, SignUp, SignUpStep};
pub use self::sign_up::NewUser;
#[cfg(feature = "smtp")]
pub use self::smtp::Smtp;
use crate::lookup::Collection;
use crate::problem::{Problem, Result};

/// The most requests that wait for a password hash, and separately for the mail server.
const QUEUE_MAX: usize = 64;
/// The most passwords of end users in the queue of the hashers, which logins share.
const HASHES_MAX: usize = 2;

/// The end users of a server.
#[derive(Debug)]
pub struct EndUsers {
    server: Arc<ServerState>,
    /// An unrestricted handle with linearizable reads.
    admin: AsyncDatabase,
    /// The name of the database with the profiles.
    pub(crate) database: String,
    settings: SignUp,
    outbox: OnceLock<Outbox>,
    #[cfg(feature = "oidc")]
    providers: Mutex<Vec<Arc<oidc::Issuer>>>,
    /// The ids whose sign-up is running in this process.
    running: Mutex<HashSet<u64>>,
    hash_queue: Arc<Semaphore>,
    mail_queue: Arc<Semaphore>,
    hashers: Semaphore,
}

impl EndUsers {
    /// Checks the settings against the server.
    pub(crate) async fn new(
        server: Arc<ServerState>,
        database: &str,
        settings: SignUp,
    ) -> Result<Self, Error> {
        let storage = &server.storage;
        let admin = storage.admin().await.with_read_level(ReadLevel::Current);
        if !admin.schematic().contains_collection::<EndUser>() {
            return Err(Error::invalid_request(
                "sign-up needs `with_end_users()` in the configuration of the server",
            ));
        }
        policy::check_permissions(Credentials(storage).authenticated_permissions(), database)?;
        let profiles = storage.database_by_name(database).await?;
        if let Some(name) = &settings.profile
            && !profiles
                .schematic()
                .collection(name)
                .is_ok_and(|known| known.json.is_some())
        {
            return Err(Error::invalid_request(format!(
                "the database `{database}` has no collection `{name}` with serde's traits for the \
                 profiles"
            )));
        }
        admin.as_blocking().limit_end_users(settings.limits);
        Ok(Self {
            server,
            admin,
            database: database.to_owned(),
            settings,
            outbox: OnceLock::new(),
            #[cfg(feature = "oidc")]
            providers: Mutex::default(),
            running: Mutex::default(),
            hash_queue: Semaphore::new(QUEUE_MAX).into(),
            mail_queue: Semaphore::new(QUEUE_MAX).into(),
            hashers: Semaphore::new(HASHES_MAX),
        })
    }

    pub(crate) fn set_mailer(
        &self,
        public_url: &str,
        mailer: Box<dyn Mailer>,
    ) -> Result<(), Error> {
        let set = self.outbox.set(Outbox::new(public_url, mailer)?);
        set.map_err(|_| Error::invalid_request("this server has a mailer already"))
    }

    /// Fails if new users could never log in.
    pub(crate) fn check_mailer(&self) -> Result<(), Error> {
        if self.settings.requires_verification && self.outbox.get().is_none() {
            return Err(Error::unsupported(
                "sign-up requires verified addresses, but there is no mailer: use `serve --smtp`, \
                 or `enable_mail`",
            ));
        }
        Ok(())
    }

    /// Applies the password policy to the request field `field`.
    pub(crate) fn check_password(
        &self,
        field: &str,
        password: &str,
        username: &str,
    ) -> Result<(), Error> {
        let checked = policy::check_password(password, username, self.settings.password_length_min);
        checked.map_err(|reason| Error::refused(field, reason))
    }

    /// Returns the profiles' collection, and an unrestricted handle with linearizable reads.
    pub(crate) async fn profiles(&self) -> Result<Option<(AsyncDatabase, Collection)>, Error> {
        let Some(name) = &self.settings.profile else {
            return Ok(None);
        };
        let database = self.server.storage.database_by_name(&self.database).await?;
        let collection = Collection::of(database.schematic(), name);
        Ok(Some((
            database.with_read_level(ReadLevel::Current),
            collection,
        )))
    }

    /// Returns the bytes and the documents that a user has stored, if this node has the database.
    pub(crate) async fn usage(&self, user: u64) -> Option<[u64; 2]> {
        let database = self
            .server
            .storage
            .database_by_name(&self.database)
            .await
            .ok()?
            .into_blocking();
        tokio::task::spawn_blocking(move || database.usage_of(user))
            .await
            .ok()?
            .ok()
    }

    /// Returns an account that may log in without its password.
    pub(crate) async fn active(&self, id: u64) -> Result<account::Account> {
        match account::Account::get(id, &self.admin).await? {
            Some(found) if found.is_suspended() => Err(account::suspended()),
            Some(found) if found.accepts_links() && found.user.contents.argon_hash.is_some() => {
                Ok(found)
            }
            _ => Err(Problem::new(
                401,
                "invalid-credentials",
                "this is no active account of an end user",
            )),
        }
    }

    /// Deletes the HTTP sessions of a user, so that the end of a suspension revives none.
    pub(crate) async fn log_out(&self, user: u64) -> Result<()> {
        Ok(self.server.sessions.delete_web_of(user).await?)
    }

    /// Whether visitors can sign up.
    pub(crate) const fn is_open(&self) -> bool {
        self.settings.users_max > 0
    }

    pub(crate) const fn limits(&self) -> &Limits {
        &self.settings.limits
    }

    async fn hash(&self, password: SensitiveString) -> Result<SensitiveString> {
        self.on_hasher(Hashers(&self.server.storage).hash_password(password))
            .await
    }

    async fn on_hasher<T>(
        &self,
        work: impl Future<Output = Result<T, bonsaidb_local::Error>>,
    ) -> Result<T> {
        let _permits = (enqueue(&self.hash_queue)?, self.hashers.acquire().await);
        Ok(work.await?)
    }

    /// Runs `work` until it ends or the server closes, even if its request is cancelled.
    fn spawn<T: Send + 'static>(
        &self,
        work: impl Future<Output = T> + Send + 'static,
    ) -> JoinHandle<Option<T>> {
        let (shutdown, work) = (Arc::clone(&self.server.shutdown), Box::pin(work));
        tokio::spawn(async move {
            tokio::select! {
                done = work => Some(done),
                () = shutdown.closed() => None,
            }
        })
    }
}

fn enqueue(queue: &Arc<Semaphore>) -> Result<OwnedSemaphorePermit> {
    let permit = Arc::clone(queue).try_acquire_owned();
    permit.map_err(|_| {
        Problem::new(
            503,
            "overloaded",
            "too many requests for accounts are waiting: try again",
        )
    })
}
