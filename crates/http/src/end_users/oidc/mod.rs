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
        found.ok_or_else(|| {
            Problem::new(
                404,
                "no-such-path",
                format!("there is no provider `{name}`"),
            )
        })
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
        let mut account = self.active(id).await?;
        if !account.record.contents.identities.contains(&identity) {
            return Err(expired());
        }
        account.record.contents.provider_login_at = Some(now());
        account.record.update_async(&self.admin).await?;
        Ok(account)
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

    /// Adds that link, in place of an earlier one to the same provider.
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
        identities.retain(|(issuer, _)| *issuer != provider.issuer);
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

    /// Removes a link, unless the user might then have no way in.
    pub(crate) async fn unlink(
        &self,
        user: u64,
        provider: &Provider,
        knows_password: bool,
    ) -> Result<()> {
        let mut account = self.active(user).await?;
        let record = &mut account.record.contents;
        record
            .identities
            .retain(|(issuer, _)| *issuer != provider.issuer);
        (record.linking, record.provider_login_at) = (None, None);
        if record.identities.is_empty() && !knows_password {
            return Err(Error::refused("password", "is needed to remove the last provider").into());
        }
        Ok(account.save(&self.admin).await?)
    }

    async fn sign_up_by(
        self: &Arc<Self>,
        provider: &Provider,
        claims: &Claims,
        address: Option<IpAddr>,
    ) -> Result<u64> {
        let email = claims
            .email
            .clone()
            .filter(|email| check_email(email).is_ok());
        if let Some(email) = &email
            && !ByVerifiedEmail::entries_async(&self.admin)
                .with_key(&email.to_ascii_lowercase())
                .query()
                .await?
                .is_empty()
        {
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
        name.split_whitespace()
            .collect::<Vec<_>>()
            .join("-")
            .to_ascii_lowercase()
    });
    plain
        .find(|name| name.len() <= 25 && check_name(name).is_ok())
        .unwrap_or_else(|| "user".to_owned())
}
