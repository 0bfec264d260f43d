//! [`Issuer`]: the code flow with PKCE at one provider, by the crate `openidconnect`.

use std::sync::Mutex;
use std::time::{Duration, Instant};

use bonsaidb_core::Error;
use bonsaidb_server::internal::lock;
use openidconnect::core::{
    CoreAuthenticationFlow, CoreClient, CoreClientAuthMethod, CoreProviderMetadata,
    CoreUserInfoClaims,
};
use openidconnect::{
    AuthType, AuthorizationCode, ClaimsVerificationError, ClientId, ClientSecret, CsrfToken,
    EndpointMaybeSet, EndpointNotSet, EndpointSet, IssuerUrl, Nonce, OAuth2TokenResponse,
    PkceCodeChallenge, PkceCodeVerifier, RedirectUrl, Scope, TokenResponse,
};
use serde::{Deserialize, Serialize};

use super::https::Https;
use super::{Claims, Provider};
use crate::end_users::policy::check_name;
use crate::problem::{Problem, Result};
use crate::tickets::random_secret;

/// The time for which a key that the provider has withdrawn may still count.
const METADATA_LIFETIME: Duration = Duration::from_secs(60 * 60);
/// By `OpenID` Connect Core 1.0, section 2.
const SUBJECT_BYTES_MAX: usize = 255;

type Client = CoreClient<
    EndpointSet,
    EndpointNotSet,
    EndpointNotSet,
    EndpointNotSet,
    EndpointMaybeSet,
    EndpointMaybeSet,
>;

#[derive(Debug)]
pub struct Issuer {
    pub provider: Provider,
    url: IssuerUrl,
    https: Https,
    /// The endpoints and keys, from the first login on. So a provider that is down delays no start.
    metadata: Mutex<Option<(CoreProviderMetadata, Instant)>>,
}

/// The random values of one login.
#[derive(Serialize, Deserialize)]
pub struct Secrets {
    pub state: String,
    nonce: String,
    pub(super) verifier: String,
}

impl Secrets {
    pub fn new() -> Result<Self> {
        Ok(Self {
            state: random_secret()?,
            nonce: random_secret()?,
            verifier: random_secret()?,
        })
    }
}

/// Reads the claims of an ID token or of the user's info, which share no trait.
macro_rules! claims {
    ($given:expr) => {
        Claims {
            subject: $given.subject().to_string(),
            name: $given
                .name()
                .and_then(|name| Some(name.get(None)?.to_string())),
            username: $given.preferred_username().map(|name| name.to_string()),
            email: $given
                .email()
                .filter(|_| $given.email_verified() == Some(true))
                .map(|email| email.to_string()),
        }
    };
}

impl Issuer {
    pub fn new(provider: Provider) -> Result<Self, Error> {
        let invalid = |reason: &dyn std::fmt::Display| {
            Error::invalid_request(format!(
                "the provider `{}` is invalid: {reason}",
                provider.name
            ))
        };
        check_name(&provider.name)
            .map_err(|_| invalid(&"its name must be a word such as `google`"))?;
        Https::check(&provider.issuer.parse().map_err(|error| invalid(&error))?)
            .map_err(|error| invalid(&error))?;
        Ok(Self {
            url: IssuerUrl::new(provider.issuer.clone()).map_err(|error| invalid(&error))?,
            https: Https::new().map_err(|error| invalid(&error))?,
            metadata: Mutex::default(),
            provider,
        })
    }

    /// Whether the `iss` of a callback is this one (RFC 9207).
    pub fn is(&self, issuer: &str) -> bool {
        self.provider.issuer == issuer
    }

    /// Returns the URL at which the user logs in.
    pub async fn begin(&self, callback: &str, secrets: &Secrets) -> Result<String> {
        let client = self.client(callback, METADATA_LIFETIME).await?;
        let (state, nonce) = (
            CsrfToken::new(secrets.state.clone()),
            Nonce::new(secrets.nonce.clone()),
        );
        let challenge = PkceCodeChallenge::from_code_verifier_sha256(&PkceCodeVerifier::new(
            secrets.verifier.clone(),
        ));
        let request = client.authorize_url(
            CoreAuthenticationFlow::AuthorizationCode,
            || state,
            || nonce,
        );
        let scopes = ["email", "profile"].map(|name| Scope::new(name.to_owned()));
        Ok(request
            .add_scopes(scopes)
            .set_pkce_challenge(challenge)
            .url()
            .0
            .into())
    }

    /// Exchanges the code for the verified claims of its user.
    pub async fn finish(&self, callback: &str, secrets: &Secrets, code: String) -> Result<Claims> {
        let mut client = self.client(callback, METADATA_LIFETIME).await?;
        let exchange = client
            .exchange_code(AuthorizationCode::new(code))
            .map_err(failed)?;
        let exchange = exchange.set_pkce_verifier(PkceCodeVerifier::new(secrets.verifier.clone()));
        let tokens = exchange.request_async(&self.https).await.map_err(failed)?;
        let token = tokens
            .id_token()
            .ok_or_else(|| failed(Error::protocol("there is no ID token")))?;
        let nonce = Nonce::new(secrets.nonce.clone());
        let mut verified = token.claims(&client.id_token_verifier(), &nonce);
        if let Err(ClaimsVerificationError::SignatureVerification(_)) = verified {
            // The provider may have rotated its keys.
            client = self.client(callback, Duration::ZERO).await?;
            verified = token.claims(&client.id_token_verifier(), &nonce);
        }
        let given = verified.map_err(failed)?;
        if !(1..=SUBJECT_BYTES_MAX).contains(&given.subject().len()) {
            return Err(failed(Error::protocol("the subject is invalid")));
        }
        // In the code flow, a provider need not put the other claims into the token.
        match client.user_info(tokens.access_token().clone(), Some(given.subject().clone())) {
            Ok(request) if given.email().is_none() => {
                let info: CoreUserInfoClaims =
                    request.request_async(&self.https).await.map_err(failed)?;
                Ok(claims!(info))
            }
            _ => Ok(claims!(given)),
        }
    }

    async fn client(&self, callback: &str, age_max: Duration) -> Result<Client> {
        let known = lock(&self.metadata)
            .clone()
            .filter(|(_, read)| read.elapsed() < age_max);
        let metadata = if let Some((known, _)) = known {
            known
        } else {
            let found = CoreProviderMetadata::discover_async(self.url.clone(), &self.https)
                .await
                .map_err(failed)?;
            *lock(&self.metadata) = Some((found.clone(), Instant::now()));
            found
        };
        let authentication = match metadata.token_endpoint_auth_methods_supported() {
            Some(methods) if !methods.contains(&CoreClientAuthMethod::ClientSecretBasic) => {
                AuthType::RequestBody
            }
            _ => AuthType::BasicAuth,
        };
        let Provider {
            client_id,
            client_secret,
            ..
        } = &self.provider;
        let secret = (!client_secret.is_empty())
            .then(|| ClientSecret::new(client_secret.as_str().to_owned()));
        let client =
            CoreClient::from_provider_metadata(metadata, ClientId::new(client_id.clone()), secret);
        Ok(client
            .set_auth_type(authentication)
            .set_redirect_uri(RedirectUrl::new(callback.to_owned()).map_err(failed)?))
    }
}

fn failed(error: impl std::error::Error) -> Problem {
    let causes = std::iter::successors(Some(&error as &dyn std::error::Error), |error| {
        error.source()
    });
    Problem::new(
        502,
        "provider-failed",
        causes
            .map(ToString::to_string)
            .collect::<Vec<_>>()
            .join(": "),
    )
}
