//! Authentication methods and credentials: passwords and tokens.

use serde::{Deserialize, Serialize};

use crate::auth::statements::Action;
#[cfg(any(feature = "password-hashing", feature = "token-authentication"))]
pub use credentials::*;

/// A method of authentication.
#[derive(Action, Clone, Copy, Debug, Serialize, Deserialize)]
pub enum AuthenticationMethod {
    /// With a token.
    Token,
    /// With a password.
    PasswordHash,
}

#[cfg(any(feature = "password-hashing", feature = "token-authentication"))]
mod credentials {
    use super::{Deserialize, Serialize};
    use crate::auth::login::SensitiveString;
    #[cfg(feature = "token-authentication")]
    use crate::auth::login::challenge::request_hash;
    #[cfg(feature = "password-hashing")]
    use crate::value::document::{Nameable, NamedReference};
    #[cfg(feature = "token-authentication")]
    use crate::value::key::time::TimestampAsNanoseconds;
    #[cfg(feature = "token-authentication")]
    use arc_bytes::serde::Bytes;

    /// Credentials, or one step of a challenge-response login.
    #[derive(Clone, Debug, Serialize, Deserialize)]
    #[must_use]
    pub enum Authentication {
        /// Starts a token login. The response is a session that holds a challenge.
        #[cfg(feature = "token-authentication")]
        Token {
            /// The id of the token.
            id: u64,
            /// The time of this request.
            now: TimestampAsNanoseconds,
            /// A hash of `now`, keyed by the token.
            now_hash: Bytes,
            /// The algorithm of `now_hash`.
            algorithm: TokenChallengeAlgorithm,
        },
        /// The response to the challenge.
        #[cfg(feature = "token-authentication")]
        TokenChallengeResponse(Bytes),
        /// A name and its password.
        #[cfg(feature = "password-hashing")]
        Password {
            /// The user.
            user: NamedReference<'static, u64>,
            /// Its password.
            password: SensitiveString,
        },
    }

    impl Authentication {
        /// Returns the credentials for a password login.
        ///
        /// # Errors
        ///
        /// The errors of [`Nameable::name`].
        #[cfg(feature = "password-hashing")]
        pub fn password<'user, UsernameOrId: Nameable<'user, u64>>(
            user: UsernameOrId,
            password: SensitiveString,
        ) -> Result<Self, crate::Error> {
            let user = user.name()?.into_owned();
            Ok(Self::Password { user, password })
        }

        /// Returns the first step of a token login.
        ///
        /// # Errors
        ///
        /// None at present.
        #[cfg(feature = "token-authentication")]
        pub fn token(id: u64, token: &SensitiveString) -> Result<Self, crate::Error> {
            let now = TimestampAsNanoseconds::now();
            Ok(Self::Token {
                id,
                now,
                now_hash: request_hash(now, token).as_bytes()[..].into(),
                algorithm: TokenChallengeAlgorithm::Blake3,
            })
        }
    }

    /// The challenge-response algorithm that proves a token's secret without sending it.
    #[cfg(feature = "token-authentication")]
    #[derive(Hash, Eq, PartialEq, Clone, Copy, Debug, Serialize, Deserialize)]
    #[non_exhaustive]
    pub enum TokenChallengeAlgorithm {
        /// A keyed hash of the challenge by BLAKE3.
        Blake3,
    }
}
