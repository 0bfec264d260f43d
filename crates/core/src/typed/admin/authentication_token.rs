//! Authentication tokens (API keys): the system collection that stores them, their creation, and their
//! challenge-response login.

use std::time::Duration;

use serde::{Deserialize, Serialize};
use transmog::Format;

use crate::auth::login::verifier;
use crate::typed::connection::{IdentityId, SensitiveString};
use crate::typed::schema::{Collection, SerializedCollection};
use crate::value::key::time::TimestampAsNanoseconds;
use crate::value::serialization::DefaultFormat;
use crate::{Error, Result};

/// A credential with which a program authenticates as a user or role.
#[derive(Clone, Debug, Serialize, Deserialize, Collection)]
#[collection(
    name = "authentication-tokens",
    authority = "bonsaidb",
    serialization = None,
    core = crate
)]
pub struct AuthenticationToken {
    /// The identity that the token proves.
    pub identity: IdentityId,
    /// The secret, in a token that was just created. A stored token has a verifier here, which cannot be used to log in.
    pub token: SensitiveString,
    /// The creation time.
    pub created_at: TimestampAsNanoseconds,
}

impl AuthenticationToken {
    /// Returns when the token expires, as the time since 1970, or `None` if it is valid until it is deleted.
    pub fn expiry(&self) -> Option<Duration> {
        verifier::expiry(&self.token).map(Duration::from_secs)
    }

    /// Returns whether [`token`](Self::token) is the secret, and not its verifier.
    #[must_use]
    pub fn has_secret(&self) -> bool {
        !verifier::is_verifier(&self.token)
    }

    /// Returns the verifier of the secret: the text that is stored.
    pub fn verifier(&self) -> String {
        verifier::text(&self.token)
    }
}

impl SerializedCollection for AuthenticationToken {
    type Contents = Self;
    type Format = DefaultFormat;

    fn format() -> DefaultFormat {
        DefaultFormat
    }

    /// Replaces the secret with its verifier.
    fn serialize(token: &Self) -> Result<Vec<u8>> {
        let stored = Self {
            token: SensitiveString(token.verifier()),
            ..token.clone()
        };
        Self::format()
            .serialize(&stored)
            .map_err(Error::serialization)
    }
}

#[cfg(feature = "token-authentication")]
mod login {
    use super::{AuthenticationToken, Duration, SensitiveString, TimestampAsNanoseconds, verifier};
    use crate::auth::login::challenge;
    use crate::auth::login::challenge::{request_hash, verify_hash};
    #[cfg(feature = "async")]
    use crate::typed::connection::AsyncConnection;
    use crate::typed::connection::{Connection, IdentityReference, TokenChallengeAlgorithm};
    use crate::typed::document::CollectionDocument;
    use crate::typed::schema::SerializedCollection;
    use crate::{Error, Result};

    /// The alphabet of secrets: 64 characters, for six random bits each.
    const CHARACTERS: &[u8; 64] =
        b"abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789-_";

    impl AuthenticationToken {
        /// Fails unless `hash` proves knowledge of the token's secret.
        ///
        /// # Errors
        ///
        /// [`Error::InvalidCredentials`].
        pub fn validate_challenge(
            &self,
            algorithm: TokenChallengeAlgorithm,
            server_timestamp: TimestampAsNanoseconds,
            nonce: &[u8],
            hash: &[u8],
        ) -> Result<()> {
            let TokenChallengeAlgorithm::Blake3 = algorithm;
            challenge::verify(&self.token, nonce, server_timestamp, hash)
        }

        /// Returns the response to a challenge: the client key of the secret, masked as in SCRAM (RFC 5802, section 3).
        pub fn compute_challenge_response_blake3(
            token: &SensitiveString,
            nonce: &[u8],
            timestamp: TimestampAsNanoseconds,
        ) -> blake3::Hash {
            challenge::respond(token, nonce, timestamp)
        }

        /// Fails unless `request_time_check` was made with `token`, which is a secret or its verifier. The time is not compared
        /// with the clock.
        ///
        /// # Errors
        ///
        /// [`Error::InvalidCredentials`].
        pub fn check_request_time(
            request_time: TimestampAsNanoseconds,
            request_time_check: &[u8],
            algorithm: TokenChallengeAlgorithm,
            token: &SensitiveString,
        ) -> Result<()> {
            let TokenChallengeAlgorithm::Blake3 = algorithm;
            verify_hash(request_hash(request_time, token), request_time_check)
        }
    }

    /// The prefix of a token's text, by which a leaked token can be recognized.
    const TEXT_PREFIX: &str = "bdb_";

    impl AuthenticationToken {
        /// Returns the token as text for configuration files: `bdb_`, the id, `_`, and the secret.
        #[must_use]
        pub fn to_text(id: u64, secret: &SensitiveString) -> SensitiveString {
            SensitiveString(format!("{TEXT_PREFIX}{id}_{}", secret.as_str()))
        }

        /// Parses the result of [`to_text`](Self::to_text) into id and secret.
        #[must_use]
        pub fn from_text(text: &str) -> Option<(u64, SensitiveString)> {
            let (id, secret) = text.strip_prefix(TEXT_PREFIX)?.split_once('_')?;
            Some((id.parse().ok()?, SensitiveString(secret.to_owned())))
        }

        /// Makes a token for a user or a role. The returned document has the secret, which cannot be read again.
        ///
        /// # Errors
        ///
        /// [`Error::InvalidCredentials`] if there is no such identity, [`Error::PermissionDenied`].
        pub fn create<C: Connection>(
            identity: &IdentityReference<'_>,
            database: &C,
        ) -> Result<CollectionDocument<Self>> {
            Self::create_expiring(identity, None, database)
        }

        /// The async form of [`create`](Self::create).
        ///
        /// # Errors
        ///
        /// The errors of [`create`](Self::create).
        #[cfg(feature = "async")]
        pub async fn create_async<C: AsyncConnection>(
            identity: IdentityReference<'_>,
            database: &C,
        ) -> Result<CollectionDocument<Self>> {
            Self::create_expiring_async(&identity, None, database).await
        }
    }

    #[bonsaidb_macros::twin(methods, optional)]
    impl AuthenticationToken {
        /// Makes a token that expires after `lifetime`, rounded up to a second. Its sessions end then, too.
        ///
        /// # Errors
        ///
        /// The errors of [`create`](Self::create).
        pub async fn create_expiring_async<C: AsyncConnection>(
            identity: &IdentityReference<'_>,
            lifetime: Option<Duration>,
            database: &C,
        ) -> Result<CollectionDocument<Self>> {
            let identity = identity.resolve_async(database).await?;
            let token = Self::random(identity.ok_or(Error::InvalidCredentials)?, lifetime)?;
            loop {
                match token
                    .clone()
                    .insert_into_async(&random_id()?, database)
                    .await
                {
                    Err(error) if is_id_conflict(&error.error) => {}
                    inserted => return Ok(inserted?),
                }
            }
        }
    }

    impl AuthenticationToken {
        fn random(
            identity: crate::typed::connection::IdentityId,
            lifetime: Option<Duration>,
        ) -> Result<Self> {
            let mut random = [0; 32];
            getrandom::fill(&mut random).map_err(Error::no_entropy)?;
            let character = |byte: u8| char::from(CHARACTERS[usize::from(byte % 64)]);
            let mut secret = random.map(character).iter().collect::<String>();
            if let Some(lifetime) = lifetime {
                let now = crate::typed::keyvalue::Timestamp::now();
                let end = Duration::new(now.seconds, now.nanos).saturating_add(lifetime);
                secret += &verifier::expiry_suffix(end.as_secs().saturating_add(1));
            }
            Ok(Self {
                identity,
                token: SensitiveString(secret),
                created_at: TimestampAsNanoseconds::now(),
            })
        }
    }

    fn random_id() -> Result<u64> {
        getrandom::u64().map_err(Error::no_entropy)
    }

    const fn is_id_conflict(error: &Error) -> bool {
        matches!(error, Error::DocumentConflict(..))
    }

    #[cfg(test)]
    mod tests {
        use super::*;

        #[test]
        fn a_verifier_checks_the_secret_and_cannot_replace_it() {
            let hour = Duration::from_secs(3_600);
            let created = AuthenticationToken::random(
                crate::typed::connection::IdentityId::User(1),
                Some(hour),
            )
            .unwrap();
            let bytes = <AuthenticationToken as SerializedCollection>::serialize(&created).unwrap();
            let stored =
                <AuthenticationToken as SerializedCollection>::deserialize(&bytes).unwrap();
            assert!(created.has_secret() && !stored.has_secret());
            assert!(!String::from_utf8_lossy(&bytes).contains(&created.token[..32]));
            assert!(stored.expiry().is_some() && stored.expiry() == created.expiry());
            assert_eq!(
                <AuthenticationToken as SerializedCollection>::serialize(&stored).unwrap(),
                bytes
            );

            let time = created.created_at;
            let is_accepted =
                |token: &AuthenticationToken, secret: &SensitiveString, nonce: &[u8]| {
                    let response =
                        AuthenticationToken::compute_challenge_response_blake3(secret, nonce, time);
                    token
                        .validate_challenge(
                            TokenChallengeAlgorithm::Blake3,
                            time,
                            b"nonce",
                            response.as_bytes(),
                        )
                        .is_ok()
                };
            assert!(
                is_accepted(&stored, &created.token, b"nonce")
                    && is_accepted(&created, &created.token, b"nonce")
            );
            assert!(!is_accepted(&stored, &created.token, b"another nonce"));
            assert!(!is_accepted(&stored, &stored.token, b"nonce"));
            let without_expiry = SensitiveString(created.token[..32].to_owned());
            assert!(!is_accepted(&stored, &without_expiry, b"nonce"));
        }

        #[test]
        fn the_text_form_encodes_id_and_secret() {
            let secret = SensitiveString("a_b-c".to_owned());
            let text = AuthenticationToken::to_text(42, &secret);
            assert_eq!(text.as_str(), "bdb_42_a_b-c");
            let (id, found) = AuthenticationToken::from_text(&text).unwrap();
            assert_eq!((id, found.as_str()), (42, secret.as_str()));
            for wrong in ["", "42_secret", "bdb_42", "bdb_x_secret"] {
                assert!(AuthenticationToken::from_text(wrong).is_none(), "{wrong}");
            }
        }
    }
}
