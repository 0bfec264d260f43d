//! The public configuration of a provider.

use std::sync::Arc;

use bonsaidb_core::connection::SensitiveString;
use bonsaidb_core::{Error, Result};
use serde::Serialize;

/// A provider of `OpenID` Connect, for [`add_provider`](crate::HttpExt::add_provider).
#[derive(Clone)]
#[must_use]
pub struct Provider {
    pub(super) name: String,
    pub(super) issuer: String,
    pub(super) client_id: String,
    pub(super) client_secret: SensitiveString,
    pub(crate) redirect_url: Option<String>,
    pub(super) profile: Option<MakeProfile>,
}

type MakeProfile = Arc<dyn Fn(&Claims) -> Result<String> + Send + Sync>;

bonsaidb_core::internal::debug_fields!(self => Provider { name: self.name, issuer: self.issuer });

/// What a provider says of its user.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct Claims {
    /// The user's lasting id at the provider.
    pub subject: String,
    /// The full name.
    pub name: Option<String>,
    /// The preferred short name.
    pub username: Option<String>,
    /// The address, only if the provider has verified it.
    pub email: Option<String>,
}

impl Provider {
    /// Returns the provider that pages call `name`. `issuer` is its exact URL, such as `https://accounts.google.com`. An empty secret
    /// is that of a public client.
    ///
    /// Register `https://YOUR-HOST/api/login/oidc/NAME/callback` with it.
    pub fn new(name: &str, issuer: &str, client_id: &str, client_secret: &str) -> Self {
        Self {
            name: name.to_owned(),
            issuer: issuer.to_owned(),
            client_id: client_id.to_owned(),
            client_secret: client_secret.into(),
            redirect_url: None,
            profile: None,
        }
    }

    /// Makes the profile of a new user. The default is that of the JSON `{}`, which the validator may fill in.
    pub fn profile<P: Serialize>(
        mut self,
        make: impl Fn(&Claims) -> P + Send + Sync + 'static,
    ) -> Self {
        self.profile = Some(Arc::new(move |claims| {
            serde_json::to_string(&make(claims)).map_err(Error::invalid_json)
        }));
        self
    }

    /// Sets the whole URL of the callback, for a server below a path.
    pub fn redirect_url(mut self, url: &str) -> Self {
        self.redirect_url = Some(url.to_owned());
        self
    }
}
