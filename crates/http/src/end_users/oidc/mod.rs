//! Logins by `OpenID` Connect, and their accounts.
//!
//! 1. Only the issuer and the subject identify a user. An address never does.
//! 2. A provider is linked to an existing account only by its user, after a confirmation, in one browser.
//! 3. A reset of the password removes all links.

mod https;
mod issuer;
mod provider;

use std::net::IpAddr;
use std::sync::Arc;
use std::time::Duration;

use bonsaidb_core::Error;
use bonsaidb_core::schema::SerializedView;
use bonsaidb_server::internal::{fingerprint, lock};
use unicode_normalization::UnicodeNormalization;
use unicode_normalization::char::is_combining_mark;

pub use self::issuer::{Issuer, Secrets};
pub use self::provider::{Claims, Provider};
use super::account::Account;
use super::policy::{check_email, check_name};
use super::rate_limits::Counter;
use super::record::{ByIdentity, ByVerifiedEmail, EndUser, Link, from_now, now};
use super::{EndUsers, NewUser};
use crate::problem::{Problem, Result};
use crate::tickets::random_secret;

/// The time that a user has at the provider.
pub const FLOW_LIFETIME: Duration = Duration::from_secs(15 * 60);
/// The most logins from one address in an hour. Each sends requests to a provider.
const LOGINS_HOURLY: u32 = 1_000;
const NAME_ATTEMPTS_MAX: usize = 5;

impl EndUsers {
    pub(crate) fn add_provider(&self, provider: Provider) -> Result<(), Error> {
        let mut all = lock(&self.providers);
        if all.iter().any(|known| known.provider.name == provider.name) {
            return Err(Error::invalid_request(format!(
                "the provider `{}` is given twice",
                provider.name
            )));
        }
        all.push(Arc::new(Issuer::new(provider)?));
        Ok(())
    }

    pub(crate) fn issuer(&self, name: &str) -> Result<Arc<Issuer>> {
        let found = lock(&self.providers)
            .iter()
            .find(|one| one.provider.name == name)
            .cloned();
        found.ok_or_else(|| Problem::no_such_path(format!("there is no provider `{name}`")))
    }

    /// Returns the names of all providers, or of those that a user has linked.
    pub(crate) fn provider_names(&self, user: Option<&EndUser>) -> Vec<String> {
        let is_linked = |one: &&Provider| {
            user.is_none_or(|user| {
                user.identities
                    .iter()
                    .any(|(issuer, _)| *issuer == one.issuer)
            })
        };
        lock(&self.providers)
            .iter()
            .map(|one| &one.provider)
            .filter(is_linked)
            .map(|one| one.name.clone())
            .collect()
    }

    pub(crate) fn admit_provider_login(&self, address: Option<IpAddr>) -> Result<()> {
        self.admit_address(Counter::ProviderLogins, address, LOGINS_HOURLY)
    }

    /// Returns the account of a provider's user, who is signed up at the first login.
    pub(crate) async fn account_of(
        self: &Arc<Self>,
        provider: &Provider,
        claims: &Claims,
        address: Option<IpAddr>,
    ) -> Result<Account> {
        let identity = (provider.issuer.clone(), claims.subject.clone());
        let id = match ByIdentity::entries_async(&self.admin)
            .with_key(&identity)
            .query()
            .await?
            .first()
        {
            Some(known) => known.source.id,
            None => self.sign_up_by(provider, claims, address).await?,
        };
        let account = self.active(id).await?;
        account
            .record
            .contents
            .identities
            .contains(&identity)
            .then_some(account)
            .ok_or_else(expired)
    }

    /// Records the new session of that account, and its current address. It fails if the account has changed meanwhile.
    pub(crate) async fn record_login(
        &self,
        mut account: Account,
        provider: &Provider,
        claims: &Claims,
        token: &str,
    ) -> Result<()> {
        let (record, email) = (&mut account.record.contents, valid_email(claims));
        record.provider_login = Some((fingerprint(token), now()));
        // The next owner of the former address could reset the password.
        let lower = |email: Option<&str>| email.map(str::to_ascii_lowercase);
        if email.is_some()
            && record.email_issuer.as_ref() == Some(&provider.issuer)
            && lower(email.as_deref()) != lower(record.verified_email.as_deref())
        {
            let is_free = !self.is_taken(email.as_deref()).await?;
            (record.verified_email, record.reset) = (email.filter(|_| is_free), None);
        }
        Ok(account.save(&self.admin).await?)
    }

    async fn is_taken(&self, email: Option<&str>) -> Result<bool> {
        let Some(email) = email.map(str::to_ascii_lowercase) else {
            return Ok(false);
        };
        Ok(!ByVerifiedEmail::entries_async(&self.admin)
            .with_key(&email)
            .query()
            .await?
            .is_empty())
    }

    /// Lets the login with these secrets add a link to a user, who has confirmed that.
    pub(crate) async fn allow_link(&self, user: u64, secrets: &Secrets) -> Result<()> {
        let mut account = self.active(user).await?;
        account.record.contents.linking = Some(Link {
            secret_hash: fingerprint(&secrets.verifier),
            password: account.password_fingerprint(),
            expires_at: from_now(FLOW_LIFETIME),
        });
        Ok(account.save(&self.admin).await?)
    }

    /// Adds that link.
    pub(crate) async fn link(
        &self,
        user: u64,
        secrets: &Secrets,
        provider: &Provider,
        claims: Claims,
    ) -> Result<()> {
        let mut account = self.active(user).await?;
        let allowed = account.record.contents.linking.take();
        allowed
            .filter(|link| account.is_valid(link, &secrets.verifier))
            .ok_or_else(expired)?;
        let identities = &mut account.record.contents.identities;
        if identities
            .iter()
            .any(|(issuer, _)| *issuer == provider.issuer)
        {
            return Err(Problem::new(
                409,
                "identity-taken",
                "this provider is linked already",
            ));
        }
        identities.push((provider.issuer.clone(), claims.subject));
        match account.save(&self.admin).await {
            Err(Error::UniqueKeyViolation { .. }) => Err(Problem::new(
                409,
                "identity-taken",
                "this login belongs to another account",
            )),
            saved => Ok(saved?),
        }
    }

    /// Removes a link and all sessions, unless the user might then have no way in.
    pub(crate) async fn unlink(
        &self,
        user: u64,
        provider: &Provider,
        knows_password: bool,
    ) -> Result<()> {
        let mut account = self.active(user).await?;
        let record = &mut account.record.contents;
        let position = record
            .identities
            .iter()
            .position(|(issuer, _)| *issuer == provider.issuer);
        record
            .identities
            .remove(position.ok_or_else(|| Problem::invalid("this provider is not linked"))?);
        (record.linking, record.provider_login) = (None, None);
        if record.identities.is_empty() && !knows_password {
            return Err(Error::refused("password", "is needed to remove the last provider").into());
        }
        account.save(&self.admin).await?;
        self.log_out(user).await
    }

    async fn sign_up_by(
        self: &Arc<Self>,
        provider: &Provider,
        claims: &Claims,
        address: Option<IpAddr>,
    ) -> Result<u64> {
        let email = valid_email(claims);
        if self.is_taken(email.as_deref()).await? {
            return Err(Problem::new(
                409,
                "email-taken",
                "an account has this address, and has not linked this provider",
            ));
        }
        let (base, mut attempts) = (base_name(claims), 1..NAME_ATTEMPTS_MAX);
        let mut username = base.clone();
        loop {
            let new = NewUser {
                username,
                // Nobody knows it. Sessions and suspensions depend on there being one.
                password: random_secret()?.repeat(4).into(),
                email: email.clone(),
                profile: provider
                    .profile
                    .as_ref()
                    .map(|profile| profile(claims))
                    .transpose()?,
                identity: Some((provider.issuer.clone(), claims.subject.clone())),
            };
            match self.sign_up(address, new).await {
                Err(problem)
                    if problem.field.as_deref() == Some("username")
                        && attempts.next().is_some() => {}
                signed_up => return signed_up.map(|(id, _)| id),
            }
            username = format!(
                "{base}-{}",
                getrandom::u32().map_err(Error::no_entropy)? % 1_000_000
            );
        }
    }
}

fn valid_email(claims: &Claims) -> Option<String> {
    claims
        .email
        .clone()
        .filter(|email| check_email(email).is_ok())
}

pub fn expired() -> Problem {
    Problem::new(
        403,
        "login-expired",
        "this login has expired, or has begun in another browser",
    )
}

/// Returns a valid name from those at the provider. Others see it, so it has no part of an address.
fn base_name(claims: &Claims) -> String {
    let given = [&claims.username, &claims.name]
        .into_iter()
        .flatten()
        .filter(|name| !name.contains('@'));
    let mut plain = given.map(|name| {
        name.nfkd()
            .filter(|code| !is_combining_mark(*code))
            .collect::<String>()
            .split_whitespace()
            .collect::<Vec<_>>()
            .join("-")
            .to_ascii_lowercase()
    });
    plain
        .find(|name| name.len() <= 25 && check_name(name).is_ok())
        .unwrap_or_else(|| "user".to_owned())
}
