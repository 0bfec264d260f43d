//! The `serve` options for mail to end users.

use bonsaidb_core::connection::SensitiveString;
use bonsaidb_core::{Error, Result};
use bonsaidb_http::{HttpExt, Smtp};
use bonsaidb_server::Server;
use bonsaidb_server::cli::serve::Serve;
use clap::Args;

#[derive(Args, Clone, Debug)]
pub struct MailOptions {
    /// The server for mail to end users, such as `smtps://user:password@mail.example.com`. Prefer the variable, which other processes cannot see
    #[arg(
        long,
        env = "BONSAIDB_SMTP",
        hide_env_values = true,
        value_name = "URL",
        requires = "mail_from"
    )]
    smtp: Option<SensitiveString>,
    /// The sender of that mail, such as `Tracker <tracker@example.com>`
    #[arg(
        long,
        env = "BONSAIDB_MAIL_FROM",
        value_name = "ADDRESS",
        requires = "smtp"
    )]
    mail_from: Option<String>,
    /// The URL that links in mail begin with; `https://DOMAIN` if there is a domain
    #[arg(
        long,
        env = "BONSAIDB_PUBLIC_URL",
        value_name = "URL",
        requires = "smtp"
    )]
    public_url: Option<String>,
}

impl MailOptions {
    pub(super) fn apply(&self, serve: &Serve, server: &Server) -> Result<()> {
        let (Some(url), Some(from)) = (&self.smtp, &self.mail_from) else {
            return Ok(());
        };
        let of_domain = serve.domain().map(|domain| format!("https://{domain}"));
        let public_url = self.public_url.clone().or(of_domain);
        let public_url = public_url.ok_or_else(|| {
            Error::invalid_request("`--smtp` needs a domain or `--public-url`, for the links")
        })?;
        server.enable_mail(&public_url, Smtp::new(url, from)?)
    }
}
