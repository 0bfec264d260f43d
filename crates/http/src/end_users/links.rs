//! The links that verify an address and reset a password.
//!
//! 1. A link's secret is `ID.RANDOM`. The record has only its fingerprint, and the transaction that uses a link removes it.
//! 2. A verification needs the link and the password, so nobody verifies an attacker's account by a click.
//! 3. Only a verified address is unique. A reset link goes to it, or else to the claimed one, which that link then verifies.
//! 4. No response depends on whether another account has an address, unless the caller has read mail to it.

use std::net::IpAddr;
use std::sync::Arc;

use bonsaidb_core::Error;
use bonsaidb_core::admin::User;
use bonsaidb_core::connection::{ReadLevel, SensitiveString};
use bonsaidb_core::schema::{NamedCollection, SerializedCollection};
use bonsaidb_local::internal::{Clients, END_USER_IDS, Hashers};
use bonsaidb_server::internal::fingerprint;

use super::account::{Account, suspended};
use super::mail::Outbox;
use super::policy::{check_email, mailbox};
use super::rate_limits::Counter;
use super::record::{EndUser, Link, Record, from_now, now};
use super::{EndUsers, Mail, MailPurpose, enqueue, lookup};
use crate::problem::{Problem, Result};
use crate::tickets::random_secret;

/// The most mails of one purpose to a mailbox in an hour.
const MAILS_HOURLY: u32 = 10;
/// The share of one account in a mailbox's verification mails. Any account can claim any address.
const VERIFICATIONS_HOURLY: u32 = 2;
/// The most addresses that one account claims in an hour, and the most reset mails that it gets.
const REQUESTS_HOURLY: u32 = 5;
/// The most passwords that are hashed for one account in an hour, with a link and separately without one.
const ATTEMPTS_HOURLY: u32 = 10;

impl EndUsers {
    /// Reads a record from this node's replica.
    pub(crate) async fn record(&self, id: u64) -> Result<Option<Record>> {
        let replica = self.admin.with_read_level(ReadLevel::OwnWrites);
        Ok(EndUser::get_async(&id, &replica).await?)
    }

    /// Returns the id of a user whose password is right, but who may not log in before verifying an address.
    pub(crate) async fn find_unverified(
        &self,
        username: &str,
        password: SensitiveString,
    ) -> Result<Option<u64>> {
        let replica = self.admin.with_read_level(ReadLevel::OwnWrites);
        let user = User::load_async(username, &replica).await?;
        let id = user
            .filter(|user| user.contents.argon_hash.is_none())
            .map(|user| user.header.id);
        let Some(id) = id.filter(|id| END_USER_IDS.contains(id)) else {
            return Ok(None);
        };
        let Some(account) = Account::get(id, &replica)
            .await?
            .filter(|account| account.accepts_links() || account.is_suspended())
        else {
            return Ok(None);
        };
        self.admit(Counter::UnverifiedLogins, id, ATTEMPTS_HOURLY)?;
        match self.has_password(&account, password).await? {
            true if account.is_suspended() => Err(suspended()),
            is_right => Ok(is_right.then_some(id)),
        }
    }

    /// Checks a request for mail to `email`, and counts it for the client.
    pub(crate) fn admit_mail(&self, address: Option<IpAddr>, email: &str) -> Result<()> {
        self.outbox()?;
        check_email(email)?;
        self.admit_address(
            Counter::MailRequests,
            address,
            self.settings.per_address_hourly,
        )
    }

    /// Sends a verification link to a new address. The verified one stays in force until the link is used.
    pub(crate) async fn claim_email(self: &Arc<Self>, id: u64, email: String) -> Result<()> {
        let account = Account::get(id, &self.admin)
            .await?
            .filter(Account::accepts_links);
        let mut account =
            account.ok_or_else(|| Error::invalid_request("only end users have email addresses"))?;
        self.admit(Counter::Claims, id, REQUESTS_HOURLY)?;
        let record = &mut account.record.contents;
        if record.claimed_email.as_ref() != Some(&email) {
            (record.claimed_email, record.verification) = (Some(email), None);
            record.claimed_at = Some(now() + 1);
            // It would verify the new address.
            record.reset.take_if(|_| record.verified_email.is_none());
        }
        Ok(self.save_and_verify(account).await?)
    }

    /// Saves an account, and sends a link to its claimed address in the background.
    pub(super) async fn save_and_verify(
        self: &Arc<Self>,
        mut account: Account,
    ) -> Result<(), Error> {
        let mail = self.issue(&mut account, MailPurpose::Verification)?;
        account.save(&self.admin).await?;
        if let Some(mail) = mail {
            let this = Arc::clone(self);
            let queued = self.in_background(async move { this.outbox()?.send(&mail).await });
            queued.unwrap_or_else(|problem| log_unsent(&problem));
        }
        Ok(())
    }

    /// Sends a reset link to the first accounts of an address. Even the lookup is in the background, so the response time reveals nothing.
    pub(crate) fn request_reset(self: &Arc<Self>, email: &str) -> Result<()> {
        let (this, email) = (Arc::clone(self), email.to_ascii_lowercase());
        self.in_background(async move {
            for owner in lookup::find(&this.admin, &email).await? {
                if let Some(mut account) = Account::get(owner.header.id, &this.admin).await?
                    && account.record.contents.email() == owner.contents.email()
                    && let Some(mail) = this.issue(&mut account, MailPurpose::PasswordReset)?
                {
                    account.save(&this.admin).await?;
                    this.outbox()?.send(&mail).await?;
                }
            }
            Ok(())
        })
    }

    /// Verifies the claimed address.
    pub(crate) async fn verify(&self, secret: &str, password: SensitiveString) -> Result<()> {
        let mut account = self.redeem(secret, MailPurpose::Verification).await?;
        self.admit(Counter::LinkUses, account.user.header.id, ATTEMPTS_HOURLY)?;
        if !self.has_password(&account, password).await? {
            return Err(Error::refused("password", "is wrong").into());
        }
        account.activate();
        let record = &mut account.record.contents;
        (record.verified_email, record.reset) = (record.claimed_email.take(), None);
        self.save_verified(account).await
    }

    async fn save_verified(&self, mut account: Account) -> Result<()> {
        account.record.contents.email_issuer = None;
        match account.save(&self.admin).await {
            Err(Error::UniqueKeyViolation { .. }) => Err(Problem::new(
                409,
                "email-taken",
                "another account has this address: reset the password of that one, or use another \
                 address",
            )),
            saved => Ok(saved?),
        }
    }

    /// Sets a new password, which ends the sessions of the old one.
    pub(crate) async fn reset(&self, secret: &str, password: SensitiveString) -> Result<()> {
        let user = self.redeem(secret, MailPurpose::PasswordReset).await?.user;
        self.check_password("password", &password, &user.contents.username)?;
        self.admit(Counter::Resets, user.header.id, ATTEMPTS_HOURLY)?;
        let hash = self.hash(password).await?;
        // Hashing takes long, and the account may have changed.
        let mut account = self.redeem(secret, MailPurpose::PasswordReset).await?;
        account.user.contents.argon_hash = Some(hash);
        account.activate();
        let record = &mut account.record.contents;
        record.verified_email = record.email().map(str::to_owned);
        // An intruder may have linked one, or have founded the account by it.
        (record.identities, record.provider_login) = (Vec::new(), None);
        (record.claimed_email, record.verification) = (None, None);
        self.save_verified(account).await?;
        Clients(&self.server.storage).forget_failed_logins(user.header.id);
        Ok(())
    }

    /// Replaces the link of an account, which the caller saves. Returns `None` if no mail can or may be sent.
    fn issue(&self, account: &mut Account, purpose: MailPurpose) -> Result<Option<Mail>, Error> {
        let (password, accepts_links) = (account.password_fingerprint(), account.accepts_links());
        let record = &mut account.record.contents;
        let (to, link, lifetime) = match purpose {
            MailPurpose::Verification => (
                &record.claimed_email,
                &mut record.verification,
                self.settings.verification_lifetime,
            ),
            _ => (
                if record.verified_email.is_some() {
                    &record.verified_email
                } else {
                    &record.claimed_email
                },
                &mut record.reset,
                self.settings.reset_lifetime,
            ),
        };
        let (Some(outbox), Some(to), true) = (self.outbox.get(), to, accepts_links) else {
            return Ok(None);
        };
        if self
            .count_mail(account.user.header.id, purpose, to)
            .is_err()
        {
            return Ok(None);
        }
        let secret = format!("{}.{}", account.user.header.id, random_secret()?);
        *link = Some(Link {
            secret_hash: fingerprint(&secret),
            password,
            expires_at: from_now(lifetime),
        });
        Ok(Some(outbox.compose(
            purpose,
            to,
            &record.name,
            &secret,
            lifetime,
        )))
    }

    fn count_mail(&self, user: u64, purpose: MailPurpose, to: &str) -> Result<()> {
        let share = match purpose {
            MailPurpose::Verification => VERIFICATIONS_HOURLY,
            _ => REQUESTS_HOURLY,
        };
        let subject = (purpose, mailbox(to));
        self.admit(Counter::AccountMails, (user, &subject), share)?;
        self.admit(Counter::Mails, subject, MAILS_HOURLY)
    }

    /// Returns the account of a valid link, without that link. Saving the account uses it up.
    async fn redeem(&self, secret: &str, purpose: MailPurpose) -> Result<Account> {
        let invalid = || {
            Problem::new(
                403,
                "link-expired",
                "this link has expired, or was used or replaced: ask for a new one",
            )
        };
        let id = secret.split_once('.').and_then(|(id, _)| id.parse().ok());
        let account = Account::get(id.ok_or_else(invalid)?, &self.admin).await?;
        let mut account = account.filter(Account::accepts_links).ok_or_else(invalid)?;
        let link = match purpose {
            MailPurpose::Verification => account.record.contents.verification.take(),
            _ => account.record.contents.reset.take(),
        };
        let is_valid = link.is_some_and(|link| account.is_valid(&link, secret));
        is_valid.then_some(account).ok_or_else(invalid)
    }

    async fn has_password(&self, account: &Account, password: SensitiveString) -> Result<bool> {
        let Some(hash) = account.password_hash().cloned() else {
            return Ok(false);
        };
        self.on_hasher(Hashers(&self.server.storage).matches_hash(password, hash))
            .await
    }

    pub(super) fn outbox(&self) -> Result<&Outbox, Error> {
        self.outbox.get().ok_or_else(|| {
            Error::unsupported("this server sends no mail: ask its administrator for help")
        })
    }

    fn in_background(
        &self,
        send: impl Future<Output = Result<(), Error>> + Send + 'static,
    ) -> Result<()> {
        let permit = enqueue(&self.mail_queue)?;
        self.spawn(async move {
            send.await.unwrap_or_else(|error| log_unsent(&error.into()));
            drop(permit);
        });
        Ok(())
    }
}

fn log_unsent(problem: &Problem) {
    tracing::error!(error = problem.detail, "a mail to an end user was not sent");
}
