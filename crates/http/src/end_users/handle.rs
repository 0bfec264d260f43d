//! [`Accounts`]: the end users as a program's routes and tasks see them.

use std::sync::{Arc, OnceLock, Weak};

use bonsaidb_core::Error;

use super::policy::{check_email, mailbox};
use super::rate_limits::Counter;
use super::{EndUsers, Mail, MailPurpose};
use crate::problem::{Problem, Result};

/// The most mails that one user causes in an hour: in all, and to one mailbox.
const USER_MAILS_HOURLY: u32 = 20;
const PAIR_MAILS_HOURLY: u32 = 3;

/// The addresses of end users, and the server's mailer. It is an extractor of routes, and needs sign-up.
#[derive(Clone, Debug, Default)]
pub struct Accounts(Arc<OnceLock<Weak<EndUsers>>>);

impl Accounts {
    pub(crate) fn of(end_users: Option<&Arc<EndUsers>>) -> Self {
        Self(Arc::new(
            end_users.map(Arc::downgrade).unwrap_or_default().into(),
        ))
    }

    /// Makes the clones of a default handle work.
    #[doc(hidden)]
    pub fn bind(&self, other: &Self) {
        self.0
            .get_or_init(|| other.0.get().cloned().unwrap_or_default());
    }

    /// Returns the verified address of a user.
    ///
    /// # Errors
    ///
    /// Those of a read.
    pub async fn email(&self, user: u64) -> Result<Option<String>, Problem> {
        let record = self
            .end_users()?
            .record(user)
            .await?
            .filter(|record| record.contents.is_signed_up());
        Ok(record.and_then(|record| record.contents.verified_email))
    }

    /// Returns the URL that links in mail begin with, without a slash at its end.
    ///
    /// # Errors
    ///
    /// The server has no mailer.
    pub fn public_url(&self) -> Result<String, Problem> {
        Ok(self.end_users()?.outbox()?.public_url.clone())
    }

    /// Sends plain text, and waits until the mail server has accepted it. It has no rate limit.
    ///
    /// # Errors
    ///
    /// The status 422 for an invalid address or subject, and 503 if the mailer fails. Or the server has none.
    pub async fn send_mail(&self, to: &str, subject: &str, text: &str) -> Result<(), Problem> {
        check_email(to)?;
        if subject.contains(char::is_control) {
            return Err(Error::refused("subject", "must be one line").into());
        }
        let mail = Mail {
            purpose: MailPurpose::Application,
            to: to.to_owned(),
            username: String::new(),
            link: "".into(),
            secret: "".into(),
            subject: subject.to_owned(),
            text: text.into(),
        };
        Ok(self.end_users()?.outbox()?.send(&mail).await?)
    }

    /// Sends a mail that a user has asked for, such as an invitation: at most 20 an hour, and 3 to one mailbox.
    ///
    /// # Errors
    ///
    /// Those of [`send_mail`](Self::send_mail), and the status 429.
    pub async fn send_mail_for(
        &self,
        user: u64,
        to: &str,
        subject: &str,
        text: &str,
    ) -> Result<(), Problem> {
        let end_users = self.end_users()?;
        end_users.admit(
            Counter::ApplicationMails,
            (user, mailbox(to)),
            PAIR_MAILS_HOURLY,
        )?;
        end_users.admit(Counter::ApplicationMails, user, USER_MAILS_HOURLY)?;
        self.send_mail(to, subject, text).await
    }

    pub(crate) fn end_users(&self) -> Result<Arc<EndUsers>, Error> {
        let found = self.0.get().and_then(Weak::upgrade);
        found.ok_or_else(|| Error::unsupported("accounts need a running server with sign-up"))
    }
}
