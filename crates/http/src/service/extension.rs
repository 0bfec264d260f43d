//! The methods that this crate adds to a server.

use std::sync::Arc;

use async_trait::async_trait;
use bonsaidb_core::connection::{AsyncStorageConnection, HasSchema, HasSession};
use bonsaidb_core::internal::boxed;
use bonsaidb_core::schema::SerializedView;
use bonsaidb_core::{Error, Result};
use serde::Serialize;

use super::Http;
use crate::end_users::record::{ByDueTime, BySkeleton, EndUser, now};
use crate::end_users::{EndUsers, Mailer, NewUser, Orphans, SignUp};

/// The HTTP methods of a [`CustomServer`](bonsaidb_server::CustomServer).
#[async_trait]
pub trait HttpExt: HasSession + Sync {
    /// Returns a new HTTP service for this server. It also [enables](Self::enable_json_api) the JSON API on the other listeners.
    fn http(&self) -> Http;

    /// Enables the JSON API over QUIC, WebSockets and Unix sockets, which the command line needs with `--url`.
    fn enable_json_api(&self) {
        drop(self.http());
    }

    /// Lets visitors create accounts by `POST /api/sign-up`, with their profiles in `database`. Call it once on each node.
    ///
    /// # Errors
    ///
    /// [`Error::DatabaseNotFound`]. [`Error::InvalidRequest`] if the configuration lacks
    /// [`with_end_users`](crate::EndUsersExt::with_end_users), or gives administrative permissions to all logged-in users.
    async fn enable_sign_up(&self, database: &str, settings: SignUp) -> Result<()> {
        unrestricted(self)?
            .start_end_users(database, settings)
            .await
    }

    /// Sends end users the links that verify addresses and reset passwords. `public_url` is where they reach the HTTP service.
    ///
    /// # Errors
    ///
    /// [`Error::InvalidRequest`] without sign-up, for a second mailer, or for a URL that is neither HTTPS nor local.
    fn enable_mail(&self, public_url: &str, mailer: impl Mailer) -> Result<()> {
        unrestricted(self)?
            .end_users()?
            .set_mailer(public_url, Box::new(mailer))
    }

    /// Lets end users log in by a provider of `OpenID` Connect.
    ///
    /// # Errors
    ///
    /// [`Error::InvalidRequest`] without sign-up, or if its name or its issuer is invalid or taken.
    #[cfg(feature = "oidc")]
    fn add_provider(&self, provider: crate::Provider) -> Result<()> {
        unrestricted(self)?.end_users()?.add_provider(provider)
    }

    /// Returns the addresses of end users, and the mailer.
    ///
    /// # Errors
    ///
    /// [`Error::InvalidRequest`] without sign-up.
    fn accounts(&self) -> Result<crate::Accounts> {
        Ok(crate::Accounts::of(Some(unrestricted(self)?.end_users()?)))
    }

    /// Creates an end user as a sign-up does, but without an address and without rate limits. Returns the id.
    ///
    /// # Errors
    ///
    /// [`Error::InvalidRequest`] if the name, the password or the profile is refused. [`Error::Unavailable`] if the outcome is unknown.
    async fn create_end_user<P: Serialize + Sync>(
        &self,
        username: &str,
        password: &str,
        profile: &P,
    ) -> Result<u64> {
        let profile = serde_json::to_string(profile).map_err(Error::invalid_json)?;
        let new = NewUser {
            username: username.to_owned(),
            password: password.into(),
            email: None,
            identity: None,
            profile: Some(profile).filter(|profile| profile != "null"),
        };
        unrestricted(self)?.create_end_user(new).await
    }

    /// Returns the accounts without a profile and the profiles without an account, which a restore or a forced failover can leave.
    /// The server also logs them after its start, and each hour.
    ///
    /// # Errors
    ///
    /// [`Error::InvalidRequest`] without sign-up, and the errors of reads.
    async fn orphaned_end_users(&self) -> Result<Orphans> {
        unrestricted(self)?.end_users()?.orphans().await
    }
}

fn unrestricted(server: &(impl HttpExt + ?Sized)) -> Result<Http> {
    let http = server.session().is_none().then(|| server.http());
    http.ok_or_else(|| {
        Error::invalid_request("a handle with a session cannot configure or create end users")
    })
}

impl Http {
    /// Fails if sign-up requires verified addresses, and there is no mailer.
    #[doc(hidden)]
    pub fn check_mailer(&self) -> Result<()> {
        self.state
            .end_users
            .get()
            .map_or(Ok(()), |end_users| end_users.check_mailer())
    }

    /// Fails if there are end users, or profiles that await deletion, but sign-up is not enabled.
    #[doc(hidden)]
    pub async fn check_sign_up(&self) -> Result<()> {
        let admin = self.server.state.storage.admin().await;
        if self.end_users().is_ok() || !admin.schematic().contains_collection::<EndUser>() {
            return Ok(());
        }
        let users = BySkeleton::entries_async(&admin).reduce().await?;
        let due = ByDueTime::entries_async(&admin).with_key_range(0..=now());
        if users == 0 && due.limit(1).query().await?.is_empty() {
            return Ok(());
        }
        Err(Error::invalid_request(
            "this storage has end users, whose password policy, resets and deletion need \
             `sign_up`: keep it in the program, and close sign-up with `users_max(0)`",
        ))
    }

    pub(super) fn end_users(&self) -> Result<&Arc<EndUsers>> {
        self.state
            .end_users
            .get()
            .ok_or_else(|| Error::invalid_request("this program has not enabled sign-up"))
    }

    #[boxed]
    async fn start_end_users(&self, database: &str, settings: SignUp) -> Result<()> {
        let end_users =
            Arc::new(EndUsers::new(Arc::clone(&self.server.state), database, settings).await?);
        let set = self.state.end_users.set(Arc::clone(&end_users));
        set.map_err(|_| Error::invalid_request("sign-up is enabled already"))?;
        end_users.start_recovery().await;
        end_users.start_audits();
        Ok(())
    }

    #[boxed]
    async fn create_end_user(&self, new: NewUser) -> Result<u64> {
        self.end_users()?
            .create(new)
            .await
            .map_err(|problem| match problem.status {
                ..500 => Error::invalid_request(problem.detail),
                _ => Error::unavailable(problem.detail),
            })
    }
}
