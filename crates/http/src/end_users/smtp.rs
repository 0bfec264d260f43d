//! The SMTP implementation of `Mailer`.

use async_trait::async_trait;
use bonsaidb_core::{Error, Result};
use hyper::Uri;
use lettre::message::Mailbox;
use lettre::message::header::ContentType;
use lettre::{AsyncSmtpTransport, AsyncTransport, Message, Tokio1Executor};

use super::mail::is_loopback;
use super::{Mail, MailError, Mailer};
use crate::tickets::random_secret;

/// A [`Mailer`] that submits to an SMTP server.
#[derive(Clone)]
pub struct Smtp {
    transport: AsyncSmtpTransport<Tokio1Executor>,
    from: Mailbox,
}

impl Smtp {
    /// Returns a mailer for the server at `url`, with a sender such as `Tracker <tracker@example.com>`. It does not connect yet.
    ///
    /// | URL | connection |
    /// |---|---|
    /// | `smtps://user:password@host` | TLS, on port 465 |
    /// | `smtp://user:password@host?tls=required` | STARTTLS, on port 587 |
    /// | `smtp://host?tls=opportunistic` | STARTTLS if the server offers it: only for a trusted network |
    /// | `smtp://localhost` | unencrypted, on port 25 |
    ///
    /// Certificates are checked against the system's roots, or those in the file that `SSL_CERT_FILE` names.
    ///
    /// # Errors
    ///
    /// [`Error::InvalidRequest`] for an invalid sender or URL, which includes one without TLS to another machine.
    pub fn new(url: &str, from: &str) -> Result<Self> {
        // The URL may have a password, so errors do not repeat it.
        let invalid = |reason: &dyn std::fmt::Display| {
            Error::invalid_request(format!("the SMTP URL is invalid: {reason}"))
        };
        let transport =
            AsyncSmtpTransport::<Tokio1Executor>::from_url(url).map_err(|error| invalid(&error))?;
        let uri = url.parse::<Uri>().map_err(|error| invalid(&error))?;
        let has_tls = uri.scheme_str() == Some("smtps")
            || uri.query().is_some_and(|query| query.contains("tls="));
        if !has_tls && !uri.host().is_some_and(is_loopback) {
            return Err(invalid(
                &"links would travel unencrypted: use `smtps://`, or add `?tls=required`",
            ));
        }
        let from = from.parse().map_err(|error| {
            Error::invalid_request(format!("the sender `{from}` is invalid: {error}"))
        })?;
        Ok(Self {
            transport: transport.build(),
            from,
        })
    }
}

#[async_trait]
impl Mailer for Smtp {
    async fn send(&self, mail: &Mail) -> Result<(), MailError> {
        let message = Message::builder()
            .message_id(Some(format!(
                "<{}@{}>",
                random_secret()?,
                self.from.email.domain()
            )))
            .from(self.from.clone())
            .to(Mailbox::new(None, mail.to.parse()?))
            .subject(&mail.subject)
            .header(ContentType::TEXT_PLAIN)
            .body(mail.text.as_str().to_owned())?;
        self.transport.send(message).await?;
        Ok(())
    }
}

bonsaidb_core::internal::debug_fields!(self => Smtp {
    from: self.from,
});
