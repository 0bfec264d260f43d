//! Authentication, login and logout for one HTTP request.

use std::net::IpAddr;

use async_trait::async_trait;
use bonsaidb_core::Error;
use bonsaidb_core::admin::User;
use bonsaidb_core::connection::{Authentication, HasSession, Identity, SensitiveString};
use bonsaidb_local::AsyncStorage;
use bonsaidb_local::internal::{Clients, Credentials, END_USER_IDS, Hashers, Limiter};
use bonsaidb_server::internal::{BearerSession, ServerState};
use hyper::header::{self, HeaderMap};

use super::Http;
use super::client::HttpClient;
use super::cookie::Cookie;
use super::origin::Origin;
use crate::gateway::{LoggedIn, Logins, Problem};
use crate::problem::Result;
use crate::tickets::random_secret;

/// The authentication state of a request.
#[derive(Debug)]
pub(super) struct Authenticator<'a> {
    http: &'a Http,
    server: &'a ServerState,
    pub caller: &'a HttpClient,
    /// The client's address, if known.
    pub address: Option<IpAddr>,
    pub cookie: Cookie,
    is_by_ticket: bool,
    /// `None` for an anonymous client.
    pub session: Option<BearerSession>,
}

impl<'a> Authenticator<'a> {
    /// Authenticates a request by its `Authorization` header, its ticket, or, if it is same-origin, its cookie.
    pub async fn find(
        http: &'a Http,
        caller: &'a HttpClient,
        headers: &HeaderMap,
        (host, origin): (&str, &Origin),
        ticket: Option<&str>,
    ) -> Result<Self> {
        let cookie = Cookie::of(host, caller.is_secure || caller.is_proxy).for_request(headers);
        let bearer = headers.get(header::AUTHORIZATION);
        let cookie_secret = cookie.find(headers).filter(|_| *origin == Origin::Same);
        let has_credentials = bearer.is_some() || ticket.is_some() || cookie_secret.is_some();
        if has_credentials {
            caller.require_confidential()?;
        }
        let (sessions, anonymous) = (&http.server.state.sessions, caller.client.anonymous());
        let session = if let Some(bearer) = bearer {
            let text = bearer.to_str().unwrap_or_default();
            let (scheme, token) = text.split_once(' ').unwrap_or_default();
            if !scheme.eq_ignore_ascii_case("bearer") {
                let detail = "expected `Authorization: Bearer`, followed by a token";
                return Err(refused(detail));
            }
            let found = sessions
                .find_cached_bearer(&caller.last_bearer, anonymous, token.trim())
                .await?;
            if found.is_none() {
                Credentials(anonymous).count_refused_login();
            }
            Some(found.ok_or_else(|| refused("the token is wrong, was deleted, or has expired"))?)
        } else if let Some(ticket) = ticket {
            match http.state.tickets.redeem(ticket) {
                Some(session) if sessions.is_valid(&session).await? => Some(session),
                _ => return Err(refused("the ticket was already used, or has expired")),
            }
        } else if let Some(secret) = cookie_secret {
            // With an ended session the client is anonymous, and can log in again.
            sessions
                .find_cached_bearer(&caller.last_bearer, anonymous, secret)
                .await?
        } else {
            None
        };
        Ok(Self {
            http,
            server: &http.server.state,
            caller,
            address: Limiter::address_of(caller.address(headers)),
            cookie,
            is_by_ticket: bearer.is_none() && ticket.is_some(),
            session,
        })
    }

    /// Fails if the session has ended since the head of the request. A client can delay its body for that.
    pub async fn revalidate(&self) -> Result<()> {
        match &self.session {
            Some(session) if !self.server.sessions.is_valid(session).await? => {
                Err(refused("the session has ended"))
            }
            _ => Ok(()),
        }
    }

    /// Returns the handle with the request's permissions.
    pub fn storage(&self) -> &AsyncStorage {
        let session = self.session.as_ref().map(|session| &session.storage);
        session.unwrap_or_else(|| self.caller.client.anonymous())
    }

    /// Creates a session for an end user whom a route or a provider has authenticated.
    pub async fn log_in_end_user(
        &self,
        before: &crate::end_users::account::Account,
    ) -> Result<LoggedIn> {
        self.caller.require_confidential()?;
        let (end_users, id) = (self.http.end_users()?, before.user.header.id);
        let login = self.log_in_as(&before.user.contents.username, id).await?;
        // The session is bound to the password of a moment in between. A reset or a suspension must end it.
        let is_unchanged = end_users.active(id).await?.password_hash() == before.password_hash();
        is_unchanged
            .then_some(login)
            .ok_or_else(|| refused("the account has changed"))
    }

    async fn check_password(
        &self,
        username: &str,
        password: SensitiveString,
    ) -> Result<AsyncStorage> {
        self.caller.require_confidential()?;
        let anonymous = self.caller.client.anonymous();

        if self.address.is_none() && self.caller.is_from_router {
            static UNKNOWN: std::sync::Once = std::sync::Once::new();
            UNKNOWN.call_once(|| {
                tracing::warn!(
                    "the router does not provide client addresses, so password guessing can \
                     throttle the owner of an account: serve it with \
                     `into_make_service_with_connect_info::<SocketAddr>()`"
                );
            });
        }
        let password = Authentication::password(username, password)?;
        let login = Clients(anonymous).authenticate(self.address, password);
        login.await.map_err(|error| match error {
            Error::InvalidCredentials => {
                tracing::warn!(address = ?self.address, "a login has failed");
                refused("the name or the password is wrong")
            }

            error => error.into(),
        })
    }

    async fn create_session(&self, username: &str, login: AsyncStorage) -> Result<LoggedIn> {
        let sessions = &self.server.sessions;
        let token = SensitiveString(sessions.create_bearer(&login, &random_secret()?).await?);
        let created = sessions
            .find_bearer(self.caller.client.anonymous(), &token)
            .await?;
        if let Some(session) = created.ok_or(Error::InvalidCredentials)?.storage.session() {
            let client = &self.caller.client;
            self.http.server.notify_authenticated(client, session).await;
        }
        Ok(LoggedIn {
            username: username.to_owned(),
            cookie: self.cookie.set(token.as_str()),
            token,
        })
    }
}

fn refused(detail: &str) -> Problem {
    Problem::new(401, "invalid-credentials", detail)
}

#[async_trait]
impl Logins for Authenticator<'_> {
    async fn log_in(&self, username: &str, password: SensitiveString) -> Result<LoggedIn> {
        let login = self.check_password(username, password).await?;
        self.create_session(username, login).await
    }

    async fn log_in_as(&self, username: &str, id: u64) -> Result<LoggedIn> {
        let login = User::assume_identity_async(id, &self.server.storage).await?;
        self.create_session(username, login).await
    }

    async fn identify(&self, username: &str, password: SensitiveString) -> Result<u64> {
        let login = self.check_password(username, password).await?;
        match login.session().and_then(|session| session.identity()) {
            Some(Identity::User { id, .. }) => Ok(*id),
            _ => Err(Error::InvalidCredentials.into()),
        }
    }

    fn session(&self) -> Option<u128> {
        self.session.as_ref()?.record
    }

    fn anonymous(&self) -> &AsyncStorage {
        self.caller.client.anonymous()
    }

    fn confidential_address(&self) -> Result<Option<IpAddr>> {
        self.caller.require_confidential().map(|()| self.address)
    }

    async fn is_setup_pending(&self) -> bool {
        self.http.state.setup.is_pending(&self.server.storage).await
    }

    async fn complete_setup(
        &self,
        secret: &SensitiveString,
        username: &str,
        password: SensitiveString,
    ) -> Result<LoggedIn> {
        self.caller.require_confidential()?;
        let (setup, storage) = (&self.http.state.setup, &self.server.storage);
        let created = setup.complete(storage, secret, username, password).await?;
        let Some(id) = created else {
            let detail = "the link is no longer valid: it works once, for 30 minutes, and as long \
                          as there are no staff accounts; without any, starting the server again \
                          gives another one";
            return Err(Problem::new(403, "link-expired", detail));
        };
        self.log_in_as(username, id).await
    }

    async fn change_password(
        &self,
        current: SensitiveString,
        new: SensitiveString,
    ) -> Result<LoggedIn> {
        let session = self.storage().session();
        let identity = session.and_then(|session| session.identity());
        let Some(Identity::User { id, username }) = identity else {
            return Err(refused("log in as a user first"));
        };
        if let Some(end_users) = self.http.state.end_users.get()
            && END_USER_IDS.contains(id)
        {
            end_users.check_password("new", &new, username)?;
        }
        let login = self.check_password(username, current).await?;
        Hashers(&self.server.storage)
            .replace_password(&login, *id, new)
            .await?;
        self.create_session(username, login).await
    }

    async fn log_out(&self) -> Result<String> {
        if let Some(session) = &self.session {
            self.server.sessions.log_out_bearer(session).await?;
        }
        Ok(self.cookie.clear())
    }

    fn ticket(&self) -> Result<String> {
        // Chained tickets would turn one leaked URL into a lasting login.
        let session = self.session.clone().filter(|_| !self.is_by_ticket);
        let session = session.ok_or_else(|| {
            refused("log in first: a ticket cannot be used to get another ticket")
        })?;
        let ticket = self.http.state.tickets.issue(session)?;
        ticket.ok_or_else(|| {
            Problem::new(
                429,
                "too-many-tickets",
                "too many tickets are unused: wait 30 seconds",
            )
        })
    }
}
