//! Mail to end users: the `Mailer` trait, and the default texts.

use std::fmt::Debug;
use std::time::Duration;

use async_trait::async_trait;
use bonsaidb_core::connection::SensitiveString;
use bonsaidb_core::{Error, Result};
use hyper::Uri;

const SEND_TIMEOUT: Duration = Duration::from_secs(60);

/// A transport for mail to end users.
#[async_trait]
pub trait Mailer: Debug + Send + Sync + 'static {
    /// Sends one mail, within a minute.
    ///
    /// # Errors
    ///
    /// Any. It is logged, and the user can ask for another mail.
    async fn send(&self, mail: &Mail) -> Result<(), MailError>;
}

/// The error of a [`Mailer`].
pub type MailError = Box<dyn std::error::Error + Send + Sync>;

/// A mail. A [`Mailer`] may send a text of its own instead of the English one.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct Mail {
    /// The effect of the link.
    pub purpose: MailPurpose,
    /// The recipient's address.
    pub to: String,
    /// The name of the account.
    pub username: String,
    /// The URL of the built-in page, with the secret in its fragment.
    pub link: SensitiveString,
    /// The secret alone, for a page of the application.
    pub secret: SensitiveString,
    /// The subject.
    pub subject: String,
    /// The plain text, which contains the link.
    pub text: SensitiveString,
}

/// The effect of a mail's link.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
#[non_exhaustive]
pub enum MailPurpose {
    /// It verifies the address.
    Verification,
    /// It sets a new password.
    PasswordReset,
    /// The program has [sent it](crate::Accounts::send_mail). Its name, link and secret are empty.
    Application,
}

/// A mailer, and the URL that links begin with. That is never taken from a request, whose `Host` an attacker chooses.
#[derive(Debug)]
pub(super) struct Outbox {
    mailer: Box<dyn Mailer>,
    pub public_url: String,
    host: String,
}

impl Outbox {
    pub fn new(public_url: &str, mailer: Box<dyn Mailer>) -> Result<Self> {
        let uri = public_url.parse::<Uri>().unwrap_or_default();
        let host = uri.host().unwrap_or_default().to_owned();
        if !is_confidential(&uri) || public_url.contains(['?', '#', '@']) {
            return Err(Error::invalid_request(format!(
                "`{public_url}` is not a public URL such as https://example.com or \
                 http://localhost:5645"
            )));
        }
        Ok(Self {
            mailer,
            public_url: public_url.trim_end_matches('/').to_owned(),
            host,
        })
    }

    pub fn compose(
        &self,
        purpose: MailPurpose,
        to: &str,
        username: &str,
        secret: &str,
        lifetime: Duration,
    ) -> Mail {
        let Self {
            public_url, host, ..
        } = self;
        let (page, subject, action) = match purpose {
            MailPurpose::Verification => ("verify", "Verify your address", "verify this address"),
            _ => ("reset", "Reset your password", "choose a new password"),
        };
        let link = format!("{public_url}/api/account/#{page}={secret}&user={username}");
        let lifetime = match lifetime.as_secs() / 60 {
            minutes @ ..120 => format!("{minutes} minutes"),
            minutes => format!("{} hours", minutes / 60),
        };
        let text = format!(
            "Open this link to {action} for the account \"{username}\" at {host}:\n\n{link}\n\nIt \
             works once, for {lifetime}. If you did not ask for it, ignore this mail.\n"
        );
        Mail {
            purpose,
            to: to.to_owned(),
            username: username.to_owned(),
            link: link.into(),
            secret: secret.into(),
            subject: format!("{subject} at {host}"),
            text: text.into(),
        }
    }

    pub async fn send(&self, mail: &Mail) -> Result<()> {
        let sent = tokio::time::timeout(SEND_TIMEOUT, self.mailer.send(mail)).await;
        sent.unwrap_or_else(|elapsed| Err(elapsed.into()))
            .map_err(|error| Error::unavailable(format!("the mailer failed: {error}")))
    }
}

pub(super) fn is_confidential(uri: &Uri) -> bool {
    match uri.scheme_str() {
        Some("http") => uri.host().is_some_and(is_loopback),
        scheme => scheme == Some("https"),
    }
}

pub(super) fn is_loopback(host: &str) -> bool {
    matches!(host, "localhost" | "127.0.0.1" | "[::1]")
}
