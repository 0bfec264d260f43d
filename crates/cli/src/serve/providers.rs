//! The option of `serve` for logins by `OpenID` Connect.

use bonsaidb_core::connection::SensitiveString;
use bonsaidb_core::{Error, Result};
use bonsaidb_http::{HttpExt, Provider};
use bonsaidb_server::Server;
use clap::Args;

#[derive(Args, Clone, Debug)]
pub struct ProviderOptions {
    /// A provider for the logins of end users, such as `google,https://accounts.google.com,ID,SECRET`. Prefer the variable, with spaces between several
    #[arg(
        long,
        env = "BONSAIDB_OIDC",
        hide_env_values = true,
        value_name = "NAME,ISSUER,ID,SECRET"
    )]
    oidc: Vec<SensitiveString>,
}

impl ProviderOptions {
    pub(super) fn apply(&self, server: &Server) -> Result<()> {
        for text in self.oidc.iter().flat_map(|all| all.split_whitespace()) {
            let [name, issuer, id, secret] = text.splitn(4, ',').collect::<Vec<_>>()[..] else {
                return Err(Error::invalid_request(
                    "`--oidc` takes NAME,ISSUER,ID,SECRET",
                ));
            };
            server.add_provider(Provider::new(name, issuer, id, secret))?;
        }
        Ok(())
    }
}
